package clustercmd

import (
	"context"
	"strings"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
	"github.com/metaqio/metaq/internal/cluster/health"
	"github.com/metaqio/metaq/internal/cluster/operator"
)

func newRebalance() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "rebalance",
		Short: "Spread replicas and leads evenly, and add or remove shards",
		Long: "Evens out the replicas, leads, traffic and disk use of the nodes, while they serve. It shows its plan first.\n" +
			"With --shards, topics get more or fewer queues, so order keys move to other queues: in steps that keep their order, where a consumer may need it.\n" +
			"With fewer, or with --remove, shards take no new messages, and are dropped when nothing is left on them. With --yes, consumed messages do not count.",
		Example: "  metaq cluster rebalance --dry-run\n  metaq cluster rebalance --shards 5 --yes\n  metaq cluster rebalance --remove broker-c",
		Args:    cli.Args(cobra.NoArgs),
	}
	node, yes, dryRun := addMoveFlags(cmd), cli.YesFlag(cmd), cli.DryRunFlag(cmd)
	shards := cmd.Flags().Int("shards", 0, "add or remove shards until there are so many")
	remove := cmd.Flags().String("remove", "", "remove the shard of that `NAME`")
	cmd.MarkFlagsMutuallyExclusive("shards", "remove")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if *shards < 0 {
			return cli.Usagef("--shards is %d: the control shard stays, so at least 1", *shards)
		}
		return node.run(cmd, func(ctx context.Context, o clusterClient, status health.Status) error {
			if err := cli.Confirm(cmd, *yes || *dryRun || *shards <= len(status.Shards), "add shards, which moves order keys to other queues"); err != nil {
				return err
			}
			if *yes && (*remove != "" || *shards > 0 && *shards < len(status.Shards)) {
				o = discarding(o)
			}
			rebalance := func(dryRun bool) (string, error) {
				if *remove != "" {
					return o.RemoveShard(ctx, *remove, dryRun)
				}
				return o.Rebalance(ctx, *shards, dryRun)
			}
			outcome, err := rebalance(true)
			if err == nil && !*dryRun {
				if strings.Contains(outcome, "\n") { // something changes
					cli.DoneLines(cmd, "the plan: "+outcome)
				}
				outcome, err = rebalance(false)
			}
			if err == nil {
				cli.DoneLines(cmd, outcome)
			}
			if err == nil && !*dryRun && *shards > len(status.Shards) {
				cli.Done(cmd, "note: a topic whose keys keep their order reaches the new shards in steps; `metaq topic show` names the step")
			}
			return err
		})
	}
	return cmd
}

// discarding is the client whose rebalance drops consumed messages.
func discarding(o clusterClient) clusterClient {
	switch o := o.(type) {
	case operator.Client:
		o.Discard = true
		return o
	case apiOperator:
		o.discard = true
		return o
	}
	return o
}

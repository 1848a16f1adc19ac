package clustercmd

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
	"github.com/metaqio/metaq/internal/cluster/health"
	"github.com/metaqio/metaq/internal/cluster/operator"
)

func newRebalance() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "rebalance",
		Short: "Spread replicas and leads evenly, and add or remove shards",
		Long: "Spreads the replicas and leads of the shards evenly over the nodes, while they serve.\n" +
			"With --shards, topics get more or fewer queues, so messages with the same order key may go to another queue than before.\n" +
			"With fewer, the last shards take no new messages, and are dropped when nothing is left on them. With --yes, consumed messages do not count.",
		Example: "  metaq cluster rebalance --dry-run\n  metaq cluster rebalance --shards 5 --yes",
		Args:    cli.Args(cobra.NoArgs),
	}
	node, yes, dryRun := addMoveFlags(cmd), cli.YesFlag(cmd), cli.DryRunFlag(cmd)
	shards := cmd.Flags().Int("shards", 0, "add or remove shards until there are so many")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if *shards < 0 {
			return cli.Usagef("--shards is %d: the control shard stays, so at least 1", *shards)
		}
		return node.run(cmd, func(ctx context.Context, o clusterClient, status health.Status) error {
			if err := cli.Confirm(cmd, *yes || *dryRun || *shards <= len(status.Shards), "add shards, which moves order keys to other queues"); err != nil {
				return err
			}
			if *yes && *shards > 0 && *shards < len(status.Shards) {
				o = discarding(o)
			}
			outcome, err := o.Rebalance(ctx, *shards, *dryRun)
			if err == nil {
				cli.DoneLines(cmd, outcome)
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

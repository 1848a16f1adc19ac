package clustercmd

import (
	"context"
	"strings"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
)

func newMoveLeader() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "move-leader [NODE]",
		Short: "Give the lead to another node",
		Long: "Gives the lead of a shard to a node, by default the follower that is least behind, and waits until it leads.\n" +
			"With several shards, that node is the preferred leader until the next rebalance.",
		Example: "  metaq cluster move-leader\n  metaq cluster move-leader b:10911 --shard broker-c --dry-run",
		Args:    cli.Args(cobra.MaximumNArgs(1)),
	}
	node, dryRun := addOperatorFlags(cmd), cli.DryRunFlag(cmd)
	cmd.Flags().StringVar(&node.shard, "shard", "", "`NAME` of the shard, if it is not the first")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		return node.changeNodes(cmd, []string{strings.Join(args, "")}, func(ctx context.Context, o clusterClient, nodes []string) (string, error) {
			return o.MoveLeader(ctx, nodes[0], *dryRun)
		})
	}
	return cmd
}

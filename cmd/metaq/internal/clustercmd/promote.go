package clustercmd

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
)

func newPromote() *cobra.Command {
	cmd := &cobra.Command{
		Use:     "promote NODE",
		Short:   "Give a learner a vote",
		Long:    "Makes a node that joined with --learner a voter as soon as it has caught up, and waits until it has its share of the shards.",
		Example: "  metaq cluster promote d:10911 --dry-run\n  metaq cluster promote d:10911",
		Args:    cli.Args(cobra.ExactArgs(1)),
	}
	node, dryRun := addMoveFlags(cmd), cli.DryRunFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		return node.changeNodes(cmd, args, func(ctx context.Context, o clusterClient, nodes []string) (string, error) {
			return o.Promote(ctx, nodes[0], *dryRun)
		})
	}
	return cmd
}

package clustercmd

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
)

func newAdd() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "add NODE",
		Short: "Wait until a new node has its share of the shards",
		Long: "Says how to start a new node, and shows its progress until it is a member and has its share of the shards.\n" +
			"For a node whose removal was interrupted, it calls that off.",
		Example: "  metaq cluster add d:10911 --dry-run\n  metaq cluster add d:10911",
		Args:    cli.Args(cobra.ExactArgs(1)),
	}
	node, dryRun := addMoveFlags(cmd), cli.DryRunFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		return node.changeNodes(cmd, args, func(ctx context.Context, o clusterClient, nodes []string) (string, error) {
			return o.Add(ctx, nodes[0], *dryRun)
		})
	}
	return cmd
}

package clustercmd

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
)

func newRemove() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "remove NODE",
		Short: "Take a node out of the cluster",
		Long: "Takes a node out of the cluster for good; it stops if it runs. A majority of the others has to be up.\n" +
			"It first delivers its spool, and its shards move to the other nodes.",
		Example: "  metaq cluster remove c:10911 --dry-run\n  metaq cluster remove c:10911 --yes",
		Args:    cli.Args(cobra.ExactArgs(1)),
	}
	node, yes, dryRun := addMoveFlags(cmd), cli.YesFlag(cmd), cli.DryRunFlag(cmd)
	node.addDiscardSpoolFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if err := cli.Confirm(cmd, *yes || *dryRun, "remove node "+args[0]); err != nil {
			return err
		}
		return node.changeNodes(cmd, args, func(ctx context.Context, o clusterClient, nodes []string) (string, error) {
			return o.Remove(ctx, nodes[0], *dryRun)
		})
	}
	return cmd
}

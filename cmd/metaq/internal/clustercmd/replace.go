package clustercmd

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
)

func newReplace() *cobra.Command {
	cmd := &cobra.Command{
		Use:     "replace OLD [NEW]",
		Short:   "Put an empty node in the place of another",
		Long:    "Waits until an empty node has joined, at the same address or at NEW, and then removes the old one, which may be down.",
		Example: "  metaq cluster replace c:10911\n  metaq cluster replace c:10911 d:10911 --yes",
		Args:    cli.Args(cobra.RangeArgs(1, 2)),
	}
	node, yes, dryRun := addMoveFlags(cmd), cli.YesFlag(cmd), cli.DryRunFlag(cmd)
	node.addDiscardSpoolFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		old, by := args[0], args[len(args)-1]
		if err := cli.Confirm(cmd, *yes || *dryRun || old == by, "remove node "+old); err != nil {
			return err
		}
		return node.changeNodes(cmd, []string{old, by}, func(ctx context.Context, o clusterClient, nodes []string) (string, error) {
			return o.Replace(ctx, nodes[0], nodes[1], *dryRun)
		})
	}
	return cmd
}

package main

import (
	"context"
	"strings"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/internal/cluster"
)

func newClusterMoveLeader() *cobra.Command {
	cmd := &cobra.Command{
		Use:     "move-leader [NODE]",
		Short:   "Give the lead to another node",
		Long:    "Gives the lead to a node, by default the follower that is least behind, and waits until it leads.",
		Example: "  metaq cluster move-leader\n  metaq cluster move-leader b:10911 --dry-run",
		Args:    arguments(cobra.MaximumNArgs(1)),
	}
	node, dryRun := addOperatorFlags(cmd), cmd.Flags().Bool("dry-run", false, "only say what would be done")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		return node.run(cmd, func(ctx context.Context, o cluster.Operator, _ cluster.Status) error {
			outcome, err := o.MoveLeader(ctx, strings.Join(args, ""), *dryRun)
			if err == nil {
				done(cmd, "%s", outcome)
			}
			return err
		})
	}
	return cmd
}

package clustercmd

import (
	"context"
	"strings"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
	"github.com/metaqio/metaq/internal/cluster"
)

func newMoveLeader() *cobra.Command {
	cmd := &cobra.Command{
		Use:     "move-leader [NODE]",
		Short:   "Give the lead to another node",
		Long:    "Gives the lead to a node, by default the follower that is least behind, and waits until it leads.",
		Example: "  metaq cluster move-leader\n  metaq cluster move-leader b:10911 --dry-run",
		Args:    cli.Args(cobra.MaximumNArgs(1)),
	}
	node, dryRun := addOperatorFlags(cmd), cli.DryRunFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		return node.run(cmd, func(ctx context.Context, o cluster.Operator, _ cluster.Status) error {
			outcome, err := o.MoveLeader(ctx, strings.Join(args, ""), *dryRun)
			if err == nil {
				cli.Done(cmd, "%s", outcome)
			}
			return err
		})
	}
	return cmd
}

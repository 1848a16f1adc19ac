package clustercmd

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
)

func newSwitchover() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "switchover REGION",
		Short: "Make a standby region the active one, and lose nothing",
		Long: "Moves all votes and leads to a standby region while both regions run. The region that had them becomes a standby, " +
			"so the same command with its name goes back.",
		Example: "  metaq cluster switchover west --dry-run\n  metaq cluster switchover west",
		Args:    cli.Args(cobra.ExactArgs(1)),
	}
	node, dryRun := addMoveFlags(cmd), cli.DryRunFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		return node.change(cmd, func(ctx context.Context, o clusterClient) (string, error) { return o.Switchover(ctx, args[0], *dryRun) })
	}
	return cmd
}

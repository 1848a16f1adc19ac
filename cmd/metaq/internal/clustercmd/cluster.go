package clustercmd

import (
	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
)

// New returns the command `metaq cluster`.
func New() *cobra.Command {
	cmd := cli.Parent(&cobra.Command{
		Use:     "cluster",
		Short:   "Show the nodes and their settings, and change the cluster",
		Example: "  metaq cluster status\n  metaq cluster config --broker broker-a",
	})
	cmd.AddCommand(newShow(), newConfig(), newStatus(), newMoveLeader(), newAdd(), newRemove(), newReplace(), newRebalance(), newPromote(), newRecover(), newSecret())
	cmd.AddCommand(newSpools(), newSwitchover(), newTakeover(), newSalvage(), newRejoin())
	return cmd
}

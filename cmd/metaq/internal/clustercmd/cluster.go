package clustercmd

import (
	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
)

// New returns `metaq cluster`.
func New() *cobra.Command {
	cmd := cli.Parent(&cobra.Command{
		Use:     "cluster",
		GroupID: cli.GroupAdmin,
		Short:   "Show brokers and their configuration, and manage the nodes of a cluster",
		Example: "  metaq cluster show\n  metaq cluster config --broker broker-a",
	})
	cmd.AddCommand(newShow(), newConfig(), newStatus(), newMoveLeader(), newAdd(), newRemove(), newReplace(), newRebalance(), newPromote(), newRecover(), newSecret())
	cmd.AddCommand(newSpools(), newSwitchover(), newTakeover(), newSalvage(), newRejoin())
	return cmd
}

package lettercmd

import (
	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
)

// New makes `metaq dead-letter`.
func New() *cobra.Command {
	cmd := cli.Parent(&cobra.Command{
		Use:     "dead-letter",
		GroupID: cli.GroupAdmin,
		Short:   "List, resend and dismiss dead letters",
		Long:    "A dead letter is a message that a consumer group has given up. It is new until it is sent again or dismissed.",
		Example: "  metaq dead-letter list\n  metaq dead-letter list --group billing\n  metaq dead-letter resend --group billing --from earliest",
	})
	cmd.AddCommand(newList(), NewResend("dead-letter"), newDismiss())
	return cmd
}

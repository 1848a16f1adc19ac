package lettercmd

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
)

// New returns the command `metaq dead-letter`.
func New() *cobra.Command {
	cmd := cli.Parent(&cobra.Command{
		Use:     "dead-letter",
		Short:   "List, resend and dismiss dead letters",
		Long:    "A dead letter is a message that a consumer group has given up. It is new until it is sent again or dismissed.",
		Example: "  metaq dead-letter list\n  metaq dead-letter list --group billing\n  metaq dead-letter resend --group billing --from earliest",
	})
	cmd.AddCommand(newList(), NewResend("dead-letter"), newDismiss())
	return cmd
}

// run is [cli.Admin.RunOn] also for a key that has rights only on its group. api is nil if the server has no use cases.
func run(cmd *cobra.Command, server *cli.Admin, fn func(ctx context.Context, c *admin.Client, api *cli.UseCases) error) error {
	return server.Run(cmd, func(ctx context.Context, c *admin.Client) error {
		api, err := server.AnyBroker(ctx, c)
		if err != nil && !cli.Unserved(err) {
			return err
		}
		return fn(ctx, c, api)
	})
}

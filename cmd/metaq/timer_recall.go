package main

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
)

func newTimerRecall() *cobra.Command {
	cmd := &cobra.Command{
		Use:     "recall POSITION",
		Short:   "Cancel a pending delayed message",
		Example: "  metaq timer recall 1048576 --yes",
		Args:    cli.Args(cobra.ExactArgs(1)),
	}
	server, broker, yes := cli.RemoteFlags(cmd), brokerFlag(cmd), cli.YesFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		position, err := parsePosition(args[0], "timer")
		if err != nil {
			return err
		}
		if err := cli.Confirm(cmd, *yes, "recall the message at "+args[0]); err != nil {
			return err
		}
		return server.Run(cmd, func(ctx context.Context, c *admin.Client) error {
			t, err := c.Timer(ctx, *broker, position)
			if err != nil {
				return err
			}
			if err := c.RecallTimer(ctx, t); err != nil {
				return err
			}
			cli.Done(cmd, "message at %d of %s recalled", position, t.Broker)
			return nil
		})
	}
	return cmd
}

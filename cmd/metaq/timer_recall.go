package main

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/client/admin"
)

func newTimerRecall() *cobra.Command {
	cmd := &cobra.Command{
		Use:     "recall POSITION",
		Short:   "Cancel a pending delayed message",
		Example: "  metaq timer recall 1048576 --yes",
		Args:    arguments(cobra.ExactArgs(1)),
	}
	server, broker, yes := addRemoteFlags(cmd), brokerFlag(cmd), yesFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		position, err := parsePosition(args[0], "timer")
		if err != nil {
			return err
		}
		if err := confirm(cmd, *yes, "recall the message at "+args[0]); err != nil {
			return err
		}
		return server.run(cmd, func(ctx context.Context, c *admin.Client) error {
			t, err := c.Timer(ctx, *broker, position)
			if err != nil {
				return err
			}
			if err := c.RecallTimer(ctx, t); err != nil {
				return err
			}
			done(cmd, "message at %d of %s recalled", position, t.Broker)
			return nil
		})
	}
	return cmd
}

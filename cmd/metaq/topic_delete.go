package main

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
)

func newTopicDelete() *cobra.Command {
	cmd := &cobra.Command{
		Use:     "delete TOPIC",
		Short:   "Delete a topic with its messages and the offsets of its groups",
		Example: "  metaq topic delete orders --yes",
		Args:    cli.Args(cobra.ExactArgs(1)),
	}
	server, yes := cli.RemoteFlags(cmd), cli.YesFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if err := cli.Confirm(cmd, *yes, "delete topic "+args[0]+" and all its messages"); err != nil {
			return err
		}
		return server.Run(cmd, func(ctx context.Context, c *admin.Client) error {
			if err := c.DeleteTopic(ctx, args[0]); err != nil {
				return err
			}
			cli.Done(cmd, "topic %s deleted", args[0])
			if auto, _ := firstSetting(ctx, c, "autoCreateTopicEnable"); auto.Value == "true" { // it is deleted, even if this is not answered
				cli.Done(cmd, "note: a producer that still sends to it creates it again, with default queues and no attributes (autoCreateTopicEnable)")
			}
			return nil
		})
	}
	return cmd
}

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
		Example: "  metaq topic delete orders --yes\n  metaq topic delete orders --broker broker-b",
		Args:    cli.Args(cobra.ExactArgs(1)),
	}
	server, yes := cli.RemoteFlags(cmd), cli.YesFlag(cmd)
	broker := cmd.Flags().String("broker", "", "only on the broker of that `NAME`; the others keep their messages")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		what := "delete topic " + args[0] + " and all its messages"
		if *broker != "" {
			what += " on " + *broker
		}
		if err := cli.Confirm(cmd, *yes, what); err != nil {
			return err
		}
		return server.Run(cmd, func(ctx context.Context, c *admin.Client) error {
			if err := c.DeleteTopicOn(ctx, args[0], *broker); err != nil {
				return err
			}
			if *broker == "" {
				cli.Done(cmd, "topic %s deleted", args[0])
			} else if err := reportTopic(ctx, cmd, c, args[0], *broker, "deleted"); err != nil {
				return err
			}
			if auto, _ := firstSetting(ctx, c, "autoCreateTopicEnable"); auto.Value == "true" { // it is deleted, even if this is not answered
				cli.Done(cmd, "note: a producer that still sends to it creates it again, with default queues and no attributes (autoCreateTopicEnable)")
			}
			return nil
		})
	}
	return cmd
}

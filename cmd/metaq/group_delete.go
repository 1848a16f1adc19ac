package main

import (
	"context"
	"strings"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
	"github.com/metaqio/metaq/message"
)

func newGroupDelete() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "delete GROUP",
		Short: "Delete a consumer group",
		Long: "Deletes a consumer group and its offsets. Stop its members first: if the broker creates groups automatically, they create it again,\n" +
			"with the settings that it had.",
		Example: "  metaq group delete billing --yes\n  metaq group delete billing --keep-offsets --yes",
		Args:    cli.Args(cobra.ExactArgs(1)),
	}
	server, yes := cli.RemoteFlags(cmd), cli.YesFlag(cmd)
	keep := cmd.Flags().Bool("keep-offsets", false, "keep how far it has consumed: a group of that name goes on from there")
	topics := cmd.Flags().Bool("topics", false, "also delete its retry and dead-letter topics, with their messages")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		group, offsets := args[0], " with its offsets"
		if *keep {
			offsets = ", keeping its offsets"
		}
		what := "delete group " + group + offsets
		if *topics {
			what += ", and delete its retries and dead letters"
		}
		if err := cli.CanConfirm(cmd, *yes, what); err != nil {
			return err
		}
		return server.Run(cmd, func(ctx context.Context, c *admin.Client) error {
			if err := warnOfMembers(ctx, cmd, c, group); err != nil {
				return err
			}
			if err := cli.Confirm(cmd, *yes, what); err != nil {
				return err
			}
			if err := c.DeleteGroup(ctx, group, !*keep); err != nil {
				return err
			}
			cli.Done(cmd, "group %s deleted%s", group, offsets)
			return settleTopics(ctx, cmd, c, group, *topics)
		})
	}
	return cmd
}

// warnOfMembers says who is connected for a group that is about to be deleted, and what they will do.
func warnOfMembers(ctx context.Context, cmd *cobra.Command, c *admin.Client, group string) error {
	m, err := c.Members(ctx, group)
	if err != nil || len(m.Members) == 0 {
		return err
	}
	auto, err := firstSetting(ctx, c, "autoCreateSubscriptionGroup")
	if err != nil {
		return err
	}
	const again = "Members go on consuming and committing, and so create the group again, with "
	next := again + "the settings that it has now. To delete it for good, stop them first"
	switch {
	case auto.Value == "false":
		next = "Members get no messages until the group is created again"
	case auto.Source == "": // Apache RocketMQ
		next = again + "default settings. To delete it for good, stop them first"
	}
	cli.Done(cmd, "warning: group %s has %s, such as %s. %s.", group, cli.Counted(len(m.Members), "connected member"), m.Members[0].ClientID, next)
	return nil
}

// settleTopics deletes the retry and dead-letter topics of a group, or says that they stay.
func settleTopics(ctx context.Context, cmd *cobra.Command, c *admin.Client, group string, remove bool) error {
	all, err := c.Topics(ctx)
	if err != nil {
		return err
	}
	for _, t := range all {
		switch {
		case t.Name != message.RetryTopic(group) && t.Name != message.DLQTopic(group) && !strings.HasPrefix(t.Name, message.PopRetryTopicV2(group, "")):
		case !remove:
			cli.Done(cmd, "topic %s stays; `metaq topic delete` deletes it", t.Name)
		default:
			if err := c.DeleteTopic(ctx, t.Name); err != nil {
				return err
			}
			cli.Done(cmd, "topic %s deleted", t.Name)
		}
	}
	return nil
}

package main

import (
	"context"
	"fmt"
	"net/http"
	"net/url"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
	"github.com/metaqio/metaq/cmd/metaq/internal/fallback"
	"github.com/metaqio/metaq/internal/protocols/apiclient"
	"github.com/metaqio/metaq/internal/usecases/manage"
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
	server, yes := cli.AdminFlags(cmd), cli.YesFlag(cmd)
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
		return server.RunOn(cmd, "", func(ctx context.Context, c *admin.Client, api *cli.UseCases) error {
			if err := warnOfMembers(ctx, cmd, c, api, group); err != nil && !cli.Forbidden(err) { // a warning is no reason to need a right
				return err
			}
			if err := cli.Confirm(cmd, *yes, what); err != nil {
				return err
			}
			own, err := deleteGroup(ctx, cmd, c, api, group, manage.GroupDeletion{KeepOffsets: *keep, Topics: *topics})
			if err != nil {
				return err
			}
			cli.Done(cmd, "group %s deleted%s", group, offsets)
			for _, topic := range own {
				if *topics {
					cli.Done(cmd, "topic %s deleted", topic)
				} else {
					cli.Done(cmd, "topic %s stays; `metaq topic delete` deletes it", topic)
				}
			}
			return nil
		})
	}
	return cmd
}

// warnOfMembers warns that a group about to be deleted has connected members, and explains how the members will react.
func warnOfMembers(ctx context.Context, cmd *cobra.Command, c *admin.Client, api *cli.UseCases, group string) error {
	count, example, err := connectedMembers(ctx, c, api, group)
	if err != nil || count == 0 {
		return err
	}
	auto, err := firstSetting(ctx, c, api, "autoCreateSubscriptionGroup")
	if err != nil && !cli.Forbidden(err) {
		return err
	}
	const again = "Members go on consuming and committing, and so create the group again, with "
	next := again + "the settings that it has now. To delete it for good, stop them first"
	switch {
	case err != nil:
		next = "To delete it for good, stop them first"
	case auto.Value == "false":
		next = "Members get no messages until the group is created again"
	case auto.Source == "": // Apache RocketMQ
		next = again + "default settings. To delete it for good, stop them first"
	}
	cli.Done(cmd, "warning: group %s has %s, such as %s. %s.", group, cli.Counted(count, "connected member"), example, next)
	return nil
}

// connectedMembers counts the members of a group, and returns the client ID of one.
func connectedMembers(ctx context.Context, c *admin.Client, api *cli.UseCases, group string) (count int, example string, err error) {
	if api != nil {
		var g manage.Group
		err = api.Do(ctx, http.MethodGet, cli.Path("groups", group), nil, &g)
		if len(g.Clients) > 0 {
			count, example = g.Members, g.Clients[0].ID
		}
		return count, example, err
	}
	m, err := c.Members(ctx, group)
	if len(m.Members) > 0 {
		count, example = len(m.Members), m.Members[0].ClientID
	}
	return count, example, err
}

// deleteGroup deletes a group, and returns the retry and dead-letter topics that it had.
func deleteGroup(ctx context.Context, cmd *cobra.Command, c *admin.Client, api *cli.UseCases, group string, d manage.GroupDeletion) (topics []string, err error) {
	if api == nil {
		return fallback.DeleteGroup(ctx, c, group, d)
	}
	found, err := apiclient.All[manage.TopicSummary](ctx, api, "/topics?system=true&search="+url.QueryEscape("%"+group), 0)
	if cli.Forbidden(err) { // the server finds the topics by itself
		err = nil
	} else if err != nil {
		return nil, err
	}
	for _, t := range found {
		if manage.BelongsToGroup(t.Name, group) {
			topics = append(topics, t.Name)
		}
	}
	if err := api.Do(ctx, http.MethodDelete, fmt.Sprintf("%s?keep_offsets=%t&topics=%t", cli.Path("groups", group), d.KeepOffsets, d.Topics), nil, nil); err != nil {
		return nil, err
	}
	for i := 0; d.Topics && i < len(topics) && err == nil; i++ {
		_, err = deleteRoute(ctx, cmd, c, api, topics[i], "")
	}
	return topics, err
}

package main

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"slices"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/message"
)

func newTopicDelete() *cobra.Command {
	cmd := &cobra.Command{
		Use:     "delete TOPIC",
		Short:   "Delete a topic with its messages and the offsets of its groups",
		Example: "  metaq topic delete orders --yes\n  metaq topic delete orders --broker broker-b",
		Args:    cli.Args(cobra.ExactArgs(1)),
	}
	server, yes := cli.AdminFlags(cmd), cli.YesFlag(cmd)
	broker := cmd.Flags().String("broker", "", "only on the broker of that `NAME`; the others keep their messages")
	discard := cmd.Flags().Bool("discard", false, "with --broker, give up what is pending there, such as unread or delayed messages")
	dryRun := cli.DryRunFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if *dryRun {
			return server.RunOn(cmd, *broker, func(ctx context.Context, _ *admin.Client, api *cli.UseCases) error {
				if api == nil {
					return errors.New("--dry-run needs a MetaQ server")
				}
				return printPlan(ctx, cmd, api.Do, args[0], *broker)
			})
		}
		what := "delete topic " + args[0] + " and all its messages"
		if *broker != "" {
			what += " on " + *broker
		} else {
			what += " and bindings"
		}
		if err := cli.Confirm(cmd, *yes, what); err != nil {
			return err
		}
		return server.RunOn(cmd, *broker, func(ctx context.Context, c *admin.Client, api *cli.UseCases) error {
			if err := deleteTopic(ctx, cmd, c, api, args[0], *broker, *discard); err != nil {
				return err
			}
			if *broker == "" {
				cli.Done(cmd, "topic %s deleted", args[0])
			} else if err := reportTopic(ctx, cmd, c, args[0], *broker, "deleted"); err != nil {
				return err
			}
			if auto, _ := firstSetting(ctx, c, api, "autoCreateTopicEnable"); auto.Value == "true" { // it is deleted, even if this is not answered
				cli.Done(cmd, "note: a producer that still sends to it creates it again, with default queues and no attributes (autoCreateTopicEnable)")
			}
			return nil
		})
	}
	return cmd
}

// deleteTopic deletes a topic from one broker or from all, and its route if no broker has the topic any more.
func deleteTopic(ctx context.Context, cmd *cobra.Command, c *admin.Client, api *cli.UseCases, topic, broker string, discard bool) error {
	if api == nil {
		return c.DeleteTopicOn(ctx, topic, broker)
	}
	query := url.Values{"shard": {broker}}
	if discard {
		query.Set("discard", "true")
	}
	err := api.Do(ctx, http.MethodDelete, cli.Path("topics", topic)+"?"+query.Encode(), nil, nil)
	if err != nil && (cli.ProblemCode(err) != "topic-not-found" || message.IsRetryTopic(topic)) { // retry topics have a route before they exist
		return err
	}
	if found, err := deleteRoute(ctx, cmd, c, api, topic, broker); found { // also of a topic that was deleted earlier
		return err
	}
	return err
}

// deleteRoute deletes the route that a separate name server still has of a deleted topic, unless the route names other brokers than the given one.
func deleteRoute(ctx context.Context, cmd *cobra.Command, c *admin.Client, api *cli.UseCases, topic, broker string) (found bool, err error) {
	route, _ := c.Route(ctx, topic) // the topic is deleted, even if this is not answered
	if len(route.Brokers) == 0 || slices.ContainsFunc(route.Brokers, func(b admin.RouteBroker) bool { return broker != "" && b.Name != broker }) {
		return false, nil
	}
	err = c.DeleteRoute(ctx, topic)
	if e, ok := errors.AsType[*admin.Error](err); ok && e.Code == protocol.RespNoPermission && api.Token+api.AccessKey != "" {
		cli.Done(cmd, "note: the name server may still have a route of topic %s, and does not accept this login: %v", topic, err)
		return true, nil
	}
	return true, err
}

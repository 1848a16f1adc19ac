package main

import (
	"context"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
	"github.com/metaqio/metaq/internal/protocols/apiclient"
	"github.com/metaqio/metaq/internal/usecases/manage"
)

func newTopicPurge() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "purge TOPIC",
		Short: "Delete the stored messages of a topic, and keep the topic",
		Long: "Deletes the messages that the topic has now, also those in the archive. Groups keep their offsets, and count what they had not read as lost.\n" +
			"Delayed and half messages still arrive later, and dead letters stay. An open Kafka transaction refuses the purge.",
		Example: "  metaq topic purge orders --dry-run\n  metaq topic purge orders --yes",
		Args:    cli.Args(cobra.ExactArgs(1)),
	}
	server, yes, dryRun := cli.APIFlags(cmd), cli.YesFlag(cmd), cli.DryRunFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if !*dryRun {
			if err := cli.Confirm(cmd, *yes, "delete all stored messages of topic "+args[0]); err != nil {
				return err
			}
		}
		return server.Run(cmd, func(ctx context.Context, api *apiclient.Client) error {
			if *dryRun {
				var t manage.Topic
				if err := api.Do(ctx, http.MethodGet, cli.Path("topics", args[0]), nil, &t); err != nil {
					return err
				}
				cli.Done(cmd, "%s", describePurge(&t))
				return printPlan(ctx, cmd, api.Do, args[0], "", manage.PendingBinding)
			}
			var purged manage.Purged
			if err := api.Do(ctx, http.MethodPost, cli.Path("topics", args[0], "purge"), nil, &purged); err != nil {
				return err
			}
			cli.Done(cmd, "deleted %s of topic %s", cli.Counted(purged.Messages, "message"), args[0])
			return nil
		})
	}
	return cmd
}

// describePurge names the shards whose messages are not counted, because a purge deletes those too.
func describePurge(t *manage.Topic) string {
	deleted := cli.Counted(t.Messages, "stored message")
	if len(t.Missing) > 0 {
		deleted += ", and all those on " + strings.Join(t.Missing, ", ") + ", which could not be counted,"
	}
	return deleted + " would be deleted; leases, delayed and half messages and dead letters would stay; an open Kafka transaction refuses the purge"
}

// printPlan says what is pending in a topic on one shard, or on all. It leaves out the kinds that the change does not concern.
func printPlan(ctx context.Context, cmd *cobra.Command, do func(ctx context.Context, method, path string, in, out any) error, topic, shard string,
	unconcerned ...manage.PendingKind,
) error {
	var plan manage.Plan
	if err := do(ctx, http.MethodGet, cli.Path("topics", topic, "plan")+"?shard="+url.QueryEscape(shard), nil, &plan); err != nil {
		return err
	}
	plan.Pending = slices.DeleteFunc(plan.Pending, func(p manage.Pending) bool { return slices.Contains(unconcerned, p.Kind) })
	cli.DoneLines(cmd, cli.ShowNames(cmd, "nothing was changed; "+describePending(plan)))
	return nil
}

func describePending(plan manage.Plan) string {
	if lines := plan.Lines(); len(lines) > 0 {
		return "pending:\n  " + strings.Join(lines, "\n  ")
	}
	return "nothing is pending"
}

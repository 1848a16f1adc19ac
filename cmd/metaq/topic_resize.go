package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
	"github.com/metaqio/metaq/internal/base/period"
	"github.com/metaqio/metaq/internal/broker/lifecycle/resizing"
	"github.com/metaqio/metaq/internal/protocols/apiclient"
	"github.com/metaqio/metaq/internal/usecases/manage"
)

func newTopicResize() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "resize TOPIC",
		Short: "Give a topic more or fewer shards and queues, and keep the order of its keys",
		Long: "Changes on how many shards a topic is written, and how many queues it has on each. Producers go on meanwhile.\n" +
			"If a consumer may need the order of keys, this takes up to two steps of 40 s, in which ordered consumers get some messages later.\n" +
			"The server completes the change also if the command is interrupted. Queues that are no longer written are still read.\n" +
			"With --drain, the server removes those queues as soon as nothing is pending there.",
		Example: "  metaq topic resize orders --shards 6\n  metaq topic resize orders --queues 12 --keep-order --dry-run",
		Args:    cli.Args(cobra.ExactArgs(1)),
	}
	var r manage.ResizeRequest
	server, dryRun := cli.APIFlags(cmd), cli.DryRunFlag(cmd)
	cmd.Flags().IntVar(&r.Shards, "shards", 0, "shards on which the topic is written")
	cmd.Flags().Int32VarP(&r.Queues, "queues", "n", 0, "queues that are written on each shard")
	cmd.Flags().BoolVar(&r.KeepOrder, "keep-order", false, "keep the order of each key, even if no consumer seems to need it")
	cmd.Flags().BoolVar(&r.Drain, "drain", false, "then remove the queues that are only read, when nothing is pending there; a resize without it calls that off")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		r.DryRun = *dryRun
		if r.Shards < 0 || r.Queues < 0 || r.Shards == 0 && r.Queues == 0 {
			return cli.Usagef("give a positive number with --shards, --queues or both")
		}
		return server.Run(cmd, func(ctx context.Context, api *apiclient.Client) error {
			var resize manage.Resize
			if err := api.Do(ctx, http.MethodPost, cli.Path("topics", args[0], "resize"), r, &resize); err != nil {
				return err
			}
			if err := awaitResize(ctx, cmd, api, args[0], resize); err != nil {
				return err
			}
			cli.Done(cmd, "%s", describeResize(args[0], resize, r.DryRun))
			if resize.Drain && r.DryRun {
				cli.DoneLines(cmd, cli.ShowNames(cmd, "the queues that are only read would then be removed; "+describePending(resize.Plan)))
			} else if resize.Drain {
				cli.Done(cmd, "the queues that were only read are removed")
			}
			if resize.Kafka && len(resize.Routes) > 1 {
				cli.Done(cmd, "note: Kafka's producers send to each queue that is read, so their partitions never become fewer")
			}
			return nil
		})
	}
	return cmd
}

// awaitResize reports each step until a resize that has begun is over.
func awaitResize(ctx context.Context, cmd *cobra.Command, api *apiclient.Client, topic string, begun manage.Resize) error {
	told := ""
	for !begun.Begun.IsZero() {
		var t manage.Topic
		if !period.Sleep(ctx, time.Second) {
			return fmt.Errorf("the resize goes on, and `metaq topic show` tells how far it is: %w", context.Cause(ctx))
		}
		if err := api.Do(ctx, http.MethodGet, cli.Path("topics", topic), nil, &t); err != nil {
			return fmt.Errorf("the resize goes on, and `metaq topic show` tells how far it is: %w", err)
		}
		if t.Resize == nil || !t.Resize.Begun.Equal(begun.Begun) {
			if begun.Drain && slices.ContainsFunc(t.Shards, func(shard string) bool { c := t.ConfigOn(shard); return c.ReadQueues > c.WriteQueues }) {
				return errors.New("another change of the topic has ended the drain, and the old queues are still read")
			}
			return nil
		}
		if step := describeStep(t.Resize); step != told && (t.Resize.Step > 0 || t.Resize.Draining()) {
			told = step
			cli.Done(cmd, "%s", step)
		}
	}
	return nil
}

func describeStep(r *manage.Resize) string {
	if lines := r.Plan.Lines(); r.Draining() && len(lines) > 0 {
		return "resize: the old queues are removed when nothing is pending: " + strings.Join(lines, "; ")
	} else if r.Draining() {
		return "resize: the old queues are removed when producers have learnt the new route"
	}
	return fmt.Sprintf("resize, step %d of %d: producers are learning to use %s", r.Step, len(r.Routes)-1, describeRoute(r.Routes[r.Step]))
}

func describeRoute(route resizing.Route) string {
	return fmt.Sprintf("%d queues on %s", route.Len(), strings.Join(route.Shards(), ", "))
}

func describeResize(topic string, r manage.Resize, dryRun bool) string {
	verb, order := "is", "Keys move to other queues at once, because no consumer seems to need their order: --keep-order would keep it"
	if dryRun {
		verb = "would be"
	}
	switch {
	case len(r.Routes) == 1:
		return fmt.Sprintf("%s is written to %s already", topic, describeRoute(r.Routes[0]))
	case len(r.Routes) > 2:
		order = "Each key keeps its order, by way of " + describeRoute(r.Routes[1])
	case r.KeepsOrder:
		order = "Each key keeps its order"
	}
	return fmt.Sprintf("%s %s written to %s. %s", topic, verb, describeRoute(r.Routes[len(r.Routes)-1]), order)
}

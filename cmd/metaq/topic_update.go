package main

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
	"github.com/metaqio/metaq/cmd/metaq/internal/fallback"
	"github.com/metaqio/metaq/internal/usecases/manage"
)

func newTopicUpdate() *cobra.Command {
	cmd := &cobra.Command{
		Use:     "update TOPIC",
		Short:   "Change the given options of a topic",
		Example: "  metaq topic update orders --queues 32\n  metaq topic update orders --perm r --broker broker-a",
		Args:    cli.Args(cobra.ExactArgs(1)),
	}
	server, flags := cli.AdminFlags(cmd), addTopicFlags(cmd)
	discard := cmd.Flags().Bool("discard", false, "give up what is pending in queues that are no longer read, and the old messages that a shorter retention deletes")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		change, err := flags.change()
		if err != nil {
			return err
		}
		change.Discard = *discard
		return server.RunOn(cmd, flags.broker, func(ctx context.Context, c *admin.Client, api *cli.UseCases) error {
			warnings, err := unreadQueueWarnings(ctx, c, args[0], change)
			if err != nil && !cli.Forbidden(err) { // Skip the warnings if the user may not read their data.
				return err
			}
			if api != nil {
				err = flags.storeTopic(ctx, api, http.MethodPatch, cli.Path("topics", args[0]), change)
			} else {
				err = fallback.UpdateTopic(ctx, c, args[0], change)
			}
			if err != nil {
				return err
			}
			for _, warning := range withoutKeptQueues(ctx, c, args[0], warnings) {
				cli.Done(cmd, "note: %s", warning)
			}
			return reportTopic(ctx, cmd, c, args[0], flags.broker, "updated")
		})
	}
	return cmd
}

// unreadQueues is a warning of the messages in those of a broker's read queues that a change removes.
type unreadQueues struct {
	topic, broker string
	readQueues    int32 // before the change
	messages      int64
}

func (u unreadQueues) String() string {
	return fmt.Sprintf("%d messages lie in queues of %s on %s that are not read any more; --read-queues %d brings them back",
		u.messages, u.topic, u.broker, u.readQueues)
}

// withoutKeptQueues drops the warnings for the brokers on which the server has kept the read queues, as it does for Kafka's partitions.
func withoutKeptQueues(ctx context.Context, c *admin.Client, topic string, warnings []unreadQueues) []unreadQueues {
	if len(warnings) == 0 {
		return nil
	}
	t, err := c.Topic(ctx, topic)
	if err != nil { // the change is made, so a needless warning is better than an error
		return warnings
	}
	for _, b := range t.Brokers {
		warnings = slices.DeleteFunc(warnings, func(u unreadQueues) bool { return u.broker == b.Broker && u.readQueues <= b.ReadQueues })
	}
	return warnings
}

// unreadQueueWarnings returns, for each broker, a warning with the number of messages in queues that a change makes unreadable.
func unreadQueueWarnings(ctx context.Context, c *admin.Client, topic string, ch manage.TopicChange) (warnings []unreadQueues, err error) {
	read := cmp.Or(ch.ReadQueues, ch.Queues)
	if read == nil {
		return nil, nil
	}
	t, err := c.Topic(ctx, topic)
	if err != nil {
		return nil, err
	}
	var stats []admin.QueueStats
	for _, b := range t.Brokers {
		if *read >= b.ReadQueues || ch.Shard != "" && ch.Shard != b.Broker {
			continue
		}
		if stats == nil {
			if stats, err = c.TopicStats(ctx, topic); err != nil {
				return nil, err
			}
		}
		var n int64
		for _, q := range stats {
			if q.Broker == b.Broker && q.ID >= *read {
				n += q.Max - q.Min
			}
		}
		if n > 0 {
			warnings = append(warnings, unreadQueues{topic, b.Broker, b.ReadQueues, n})
		}
	}
	return warnings, nil
}

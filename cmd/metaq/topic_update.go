package main

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
)

func newTopicUpdate() *cobra.Command {
	cmd := &cobra.Command{
		Use:     "update TOPIC",
		Short:   "Change the given options of a topic",
		Example: "  metaq topic update orders --queues 32\n  metaq topic update orders --perm r --broker broker-a",
		Args:    cli.Args(cobra.ExactArgs(1)),
	}
	server, flags := cli.RemoteFlags(cmd), addTopicFlags(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if err := flags.apply(&admin.TopicConfig{ReadQueues: 1, WriteQueues: 1}); err != nil {
			return err
		}
		return server.Run(cmd, func(ctx context.Context, c *admin.Client) error {
			t, err := c.Topic(ctx, args[0])
			if err != nil {
				return err
			}
			changed := 0
			for _, config := range t.Brokers {
				if flags.broker != "" && flags.broker != config.Broker {
					continue
				}
				read := config.ReadQueues
				if err := flags.apply(&config); err != nil {
					return err
				}
				if err := warnUnread(ctx, cmd, c, t.Name, config, read); err != nil {
					return err
				}
				if err := c.PutTopic(ctx, t.Name, config); err != nil {
					return err
				}
				changed++
			}
			if changed == 0 {
				return fmt.Errorf("topic %s on broker %s %w", t.Name, flags.broker, admin.ErrNotThere)
			}
			cli.Done(cmd, "topic %s updated", t.Name)
			return nil
		})
	}
	return cmd
}

// warnUnread says how many messages lie in queues that are not going to be read any more.
func warnUnread(ctx context.Context, cmd *cobra.Command, c *admin.Client, topic string, to admin.TopicConfig, read int32) error {
	if to.ReadQueues >= read {
		return nil
	}
	stats, err := c.TopicStats(ctx, topic)
	if err != nil {
		return err
	}
	var n int64
	for _, q := range stats {
		if q.Broker == to.Broker && q.ID >= to.ReadQueues {
			n += q.Max - q.Min
		}
	}
	if n > 0 {
		cli.Done(cmd, "note: %d messages lie in queues of %s on %s that are not read any more; --read-queues %d brings them back", n, topic, to.Broker, read)
	}
	return nil
}

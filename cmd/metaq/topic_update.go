package main

import (
	"context"
	"fmt"
	"reflect"
	"slices"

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
			var configs []admin.TopicConfig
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
				configs = append(configs, config)
			}
			if len(configs) == 0 {
				return fmt.Errorf("topic %s on broker %s %w", t.Name, flags.broker, admin.ErrNotThere)
			}
			if err := putConfigs(ctx, c, t.Name, configs); err != nil {
				return err
			}
			return reportTopic(ctx, cmd, c, t.Name, flags.broker, "updated")
		})
	}
	return cmd
}

// putConfigs stores the configurations of a topic: as one change if they are the same for all brokers.
func putConfigs(ctx context.Context, c *admin.Client, topic string, configs []admin.TopicConfig) error {
	brokers, err := c.Brokers(ctx)
	if err != nil {
		return err
	}
	common := configs[0]
	common.Broker = ""
	differs := func(config admin.TopicConfig) bool { config.Broker = ""; return !reflect.DeepEqual(config, common) }
	if len(configs) == len(brokers) && !slices.ContainsFunc(configs, differs) {
		configs = []admin.TopicConfig{common}
	}
	for _, config := range configs {
		if err := c.PutTopic(ctx, topic, config); err != nil {
			return err
		}
	}
	return nil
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

package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
	"github.com/metaqio/metaq/message"
)

// topicFlags are the flags by which a topic is configured.
type topicFlags struct {
	cmd                 *cobra.Command
	broker              string
	queues, read, write int32
	perm                string
	order, multiTag     bool
	force               bool
	attributes          []string
}

func addTopicFlags(cmd *cobra.Command) *topicFlags {
	f := &topicFlags{cmd: cmd}
	flags := cmd.Flags()
	flags.StringVar(&f.broker, "broker", "", "only on the broker of that `NAME`, instead of on all")
	flags.Int32VarP(&f.queues, "queues", "n", 8, "queues that are read and written on each broker")
	flags.Int32Var(&f.read, "read-queues", 0, "queues that are read, when they are not --queues")
	flags.Int32Var(&f.write, "write-queues", 0, "queues that are written, when they are not --queues")
	flags.StringVar(&f.perm, "perm", "rw", "what clients may do: rw, r, w or -")
	flags.BoolVar(&f.order, "order", false, "for ordered messages: a broker that goes away does not move them to other queues; with one queue, a cluster keeps the topic on one shard")
	flags.BoolVar(&f.multiTag, "multi-tag", false, "messages have several tags")
	flags.BoolVar(&f.force, "force", false, "also when more queues are written than read: what is in the others is not consumed")
	flags.StringArrayVar(&f.attributes, "attribute", nil, "`NAME=VALUE`, for example message.type=FIFO or retention.time=24h; an empty value removes it; may be given more than once")
	flags.String("dedup", "off", "whether a message is stored once however often it is sent, and by which key: off, unique-key or `key:PROPERTY`")
	flags.Duration("dedup-time", 10*time.Minute, "how long a message is remembered for that")
	flags.Int("dedup-count", 1_000_000, "how many messages are remembered for that, at the most")
	return f
}

// apply changes what was given.
func (f *topicFlags) apply(c *admin.TopicConfig) error {
	flags := f.cmd.Flags()
	if flags.Changed("queues") {
		c.ReadQueues, c.WriteQueues = f.queues, f.queues
	}
	if flags.Changed("read-queues") {
		c.ReadQueues = f.read
	}
	if flags.Changed("write-queues") {
		c.WriteQueues = f.write
	}
	if c.ReadQueues < 1 || c.WriteQueues < 1 {
		return cli.Usagef("a topic has at least one queue to read and one to write")
	}
	if c.WriteQueues > c.ReadQueues && !f.force {
		return cli.Usagef("%d queues are written and %d are read: what is in the others is not consumed; --force does it all the same", c.WriteQueues, c.ReadQueues)
	}
	if flags.Changed("perm") {
		perm, err := parsePerm(f.perm)
		if err != nil {
			return err
		}
		c.Perm = perm
	}
	if flags.Changed("order") {
		c.Order = f.order
	}
	if flags.Changed("multi-tag") {
		c.MultiTag = f.multiTag
	}
	attributes, err := parseAttributes(f.attributes)
	if err != nil {
		return err
	}
	for flag, name := range dedupFlags {
		if flags.Changed(flag) {
			attributes[name] = flags.Lookup(flag).Value.String()
		}
	}
	c.Attributes = attributes
	return nil
}

// dedupFlags are shorter names of attributes.
var dedupFlags = map[string]string{"dedup": "dedup", "dedup-time": "dedup.window.time", "dedup-count": "dedup.window.count"}

func parseAttributes(list []string) (map[string]string, error) {
	attributes := map[string]string{}
	for _, a := range list {
		name, value, ok := strings.Cut(a, "=")
		if !ok || name == "" {
			return nil, cli.Usagef("attribute %q: it is NAME=VALUE", a)
		}
		attributes[name] = value
	}
	return attributes, nil
}

func newTopicCreate() *cobra.Command {
	cmd := &cobra.Command{
		Use:     "create TOPIC",
		Short:   "Create a topic",
		Example: "  metaq topic create orders --queues 16\n  metaq topic create payments --queues 4 --attribute message.type=FIFO\n  metaq topic create orders --dedup unique-key --dedup-time 1h",
		Args:    cli.Args(cobra.ExactArgs(1)),
	}
	server, flags := cli.RemoteFlags(cmd), addTopicFlags(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		name := args[0]
		if err := message.ValidTopic(name); err != nil {
			return cli.Usagef("%w", err)
		}
		config := admin.TopicConfig{Broker: flags.broker, ReadQueues: flags.queues, WriteQueues: flags.queues, Perm: admin.PermRead | admin.PermWrite}
		if err := flags.apply(&config); err != nil {
			return err
		}
		return server.Run(cmd, func(ctx context.Context, c *admin.Client) error {
			switch t, err := c.Topic(ctx, name); {
			case err == nil && (flags.broker == "" || hasBroker(t, flags.broker)):
				return fmt.Errorf("topic %s exists already; `metaq topic update` changes it", name)
			case err != nil && !errors.Is(err, admin.ErrNotThere):
				return err
			}
			if err := c.PutTopic(ctx, name, config); err != nil {
				return err
			}
			return reportTopic(ctx, cmd, c, name, flags.broker, "created")
		})
	}
	return cmd
}

// reportTopic says what was done to a topic on a broker, or on all if that is empty, and on how many shards of a cluster the topic lies now.
func reportTopic(ctx context.Context, cmd *cobra.Command, c *admin.Client, name, broker, done string) error {
	shards, err := c.Shards(ctx)
	var route admin.Route
	if err == nil && len(shards) > 1 {
		route, err = c.Route(ctx, name)
	}
	var on []string
	for _, b := range route.Brokers {
		if slices.ContainsFunc(shards, func(shard admin.Broker) bool { return shard.Name == b.Name }) {
			on = append(on, b.Name)
		}
	}
	if broker != "" {
		if done != "deleted" && len(on) > 0 && !slices.ContainsFunc(route.Brokers, func(b admin.RouteBroker) bool { return b.Name == broker }) {
			return fmt.Errorf("topic %s is on %s, not on %s: see its attributes with `metaq topic show %[1]s`", name, strings.Join(on, ", "), broker)
		}
		done += " on " + broker
	}
	if err == nil && len(on) > 0 { // the change is made, even if the route is not answered
		done += fmt.Sprintf("; it lies on %d of %d shards: %s", len(on), len(shards), strings.Join(on, ", "))
	}
	cli.Done(cmd, "topic %s %s", name, done)
	return nil
}

func hasBroker(t admin.Topic, broker string) bool {
	for _, b := range t.Brokers {
		if b.Broker == broker {
			return true
		}
	}
	return false
}

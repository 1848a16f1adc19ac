package main

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
	"github.com/metaqio/metaq/cmd/metaq/internal/fallback"
	"github.com/metaqio/metaq/internal/broker/delivery/sending"
	"github.com/metaqio/metaq/internal/usecases/manage"
	"github.com/metaqio/metaq/internal/usecases/problem"
)

// topicFlags are the flags by which a topic is configured.
type topicFlags struct {
	cmd                 *cobra.Command
	broker              string
	queues, read, write int32
	perm, messageType   string
	order, multiTag     bool
	force               bool
	attributes          []string
}

func addTopicFlags(cmd *cobra.Command) *topicFlags {
	f := &topicFlags{cmd: cmd}
	flags := cmd.Flags()
	flags.StringVar(&f.broker, "broker", "", "only on the broker of that `NAME`, instead of on all")
	flags.Int32VarP(&f.queues, "queues", "n", 0, "queues that are read and written on each broker; for a new topic the server's default-topic-queues, or 8 with Apache RocketMQ")
	flags.Int32Var(&f.read, "read-queues", 0, "queues that are read, when they are not --queues")
	flags.Int32Var(&f.write, "write-queues", 0, "queues that are written, when they are not --queues")
	flags.StringVar(&f.perm, "perm", "rw", "what clients may do: rw, r, w or -")
	flags.StringVar(&f.messageType, "type", "", "the `TYPE` of messages that gRPC clients may send: "+strings.Join(sending.TopicTypes, ", ")+"; without it, all")
	flags.BoolVar(&f.order, "order", false, "for ordered messages: a broker that goes away does not move them to other queues; with one queue, a cluster keeps the topic on one shard")
	flags.BoolVar(&f.multiTag, "multi-tag", false, "messages have several tags")
	flags.BoolVar(&f.force, "force", false, "also when more queues are written than read: what is in the others is not consumed")
	flags.StringArrayVar(&f.attributes, "attribute", nil, "`NAME=VALUE`, for example retention.time=2d or retention.bytes=1GiB; an empty value removes it; may be given more than once")
	flags.String("dedup", "off", "whether a message is stored once however often it is sent, and by which key: off, unique-key or `key:PROPERTY`")
	cli.DurationVar(flags, new(time.Duration), "dedup-time", 10*time.Minute, "how long a message is remembered for that")
	flags.Int("dedup-count", 1_000_000, "how many messages are remembered for that, at the most")
	return f
}

// given returns the value of a flag if the command line has it, and otherwise nil.
func given[T any](cmd *cobra.Command, flag string, value T) *T {
	if !cmd.Flags().Changed(flag) {
		return nil
	}
	return &value
}

// change returns the change of the topic's configuration that the flags request.
func (f *topicFlags) change() (ch manage.TopicChange, err error) {
	ch = manage.TopicChange{
		Queues: given(f.cmd, "queues", f.queues), ReadQueues: given(f.cmd, "read-queues", f.read), WriteQueues: given(f.cmd, "write-queues", f.write),
		Ordered: given(f.cmd, "order", f.order), MultiTag: given(f.cmd, "multi-tag", f.multiTag), Shard: f.broker, Force: f.force,
	}
	read, write := cmp.Or(ch.ReadQueues, ch.Queues), cmp.Or(ch.WriteQueues, ch.Queues)
	least := int32(1)
	if f.cmd.Name() == "update" { // one of the two may be 0, to drain the topic
		least = 0
	}
	if read != nil && *read < least || write != nil && *write < least || ch.Queues != nil && f.queues < 1 {
		return ch, cli.Usagef("a topic has at least one queue to read and one to write")
	}
	if read != nil && write != nil {
		if err := fallback.CheckUnread(*read, *write, f.force); err != nil {
			return ch, err
		}
	}
	if f.cmd.Flags().Changed("perm") {
		perm, err := parsePerm(f.perm)
		if err != nil {
			return ch, err
		}
		ch.Readable, ch.Writable = new(perm&admin.PermRead != 0), new(perm&admin.PermWrite != 0)
	}
	if ch.Attributes, err = parseAttributes(f.attributes); err != nil {
		return ch, err
	}
	for flag, name := range dedupFlags {
		if f.cmd.Flags().Changed(flag) {
			ch.Attributes[name] = f.cmd.Flags().Lookup(flag).Value.String()
		}
	}
	return ch, f.addType(ch.Attributes)
}

// addType adds the attribute that --type stands for.
func (f *topicFlags) addType(attributes map[string]string) error {
	if !f.cmd.Flags().Changed("type") {
		return nil
	}
	kind := strings.ToUpper(f.messageType)
	if !slices.Contains(sending.TopicTypes, kind) {
		return cli.Usagef("--type %q: it is one of %s", f.messageType, strings.Join(sending.TopicTypes, ", "))
	}
	if other, ok := attributes[sending.AttributeMessageType]; ok && other != kind {
		return cli.Usagef("--type %s contradicts --attribute %s=%s", kind, sending.AttributeMessageType, other)
	}
	attributes[sending.AttributeMessageType] = kind
	return nil
}

// storeTopic has the server create or change a topic.
func (f *topicFlags) storeTopic(ctx context.Context, api *cli.UseCases, method, path string, body any) error {
	var result manage.TopicConfig
	err := api.Do(ctx, method, path, body, &result)
	flags := f.cmd.Flags()
	oneSided := flags.Changed("read-queues") != flags.Changed("write-queues") && !flags.Changed("queues") // only the server knows the other number
	if oneSided && !f.force && cli.ProblemCode(err) == "invalid-parameter" {
		return cli.Usagef("%s; more queues for writing than for reading need --force", problem.Of(err).Cause)
	}
	if result.Note != "" {
		cli.Done(f.cmd, "note: %s", result.Note)
	}
	return err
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
		Example: "  metaq topic create orders --queues 16\n  metaq topic create payments --queues 4 --type FIFO\n  metaq topic create orders --dedup unique-key --dedup-time 1h",
		Args:    cli.Args(cobra.ExactArgs(1)),
	}
	server, flags := cli.AdminFlags(cmd), addTopicFlags(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		name := args[0]
		change, err := flags.change()
		if err != nil {
			return err
		}
		return server.RunOn(cmd, flags.broker, func(ctx context.Context, c *admin.Client, api *cli.UseCases) error {
			if api != nil {
				err = flags.storeTopic(ctx, api, http.MethodPost, "/topics", manage.NewTopic{Name: name, TopicChange: change})
			} else {
				err = fallback.CreateTopic(ctx, c, name, change)
			}
			if err != nil {
				return err
			}
			if err := reportTopic(ctx, cmd, c, name, flags.broker, "created"); err != nil {
				return err
			}
			printStoredName(cmd, cli.KindTopic, name)
			return nil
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

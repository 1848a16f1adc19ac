package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
	"github.com/metaqio/metaq/internal/base/largebody"
	"github.com/metaqio/metaq/internal/base/names"
	"github.com/metaqio/metaq/internal/usecases/manage"
	"github.com/metaqio/metaq/message"
)

// getFlags select the messages to get.
type getFlags struct {
	topic, tag, key, from string
	only                  *cli.Queues
	contains, field, sql  string
	maxSearch             int64
	count                 int
	raw                   bool
	end                   string
}

func newMessageGet() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "get [ID]",
		Short: "Get messages by ID, key, offset, time, text or condition",
		Long: "Without an id, gets messages of a topic: the newest ones, or those from a place on.\n" +
			"An id is an offset id or a unique key. MetaQ finds an id or a key in all topics; other servers need --topic. Nothing is committed.\n" +
			"With --topic, it also searches the messages that are older than the log, if it finds no other or if --from is given.",
		Example: "  metaq message get --topic orders\n  metaq message get --key order-17\n  metaq message get --topic orders --contains timeout --from 2h\n" +
			"  metaq message get --topic orders --queue 3 --from 1200 --count 5 --output json\n" +
			"  metaq message get 7F00000100002A9F0000000000003F29 --raw > body",
		Args: cli.Args(cobra.MaximumNArgs(1)),
	}
	server, output := cli.AdminFlags(cmd), cli.OutputFlag(cmd)
	f := &getFlags{only: cli.QueueFlags(cmd)}
	flags := cmd.Flags()
	flags.StringVarP(&f.topic, "topic", "t", "", "`TOPIC`")
	flags.StringVar(&f.from, "from", "", "the first ones from a `PLACE` on: earliest, an offset, a date, or how long ago; otherwise the newest")
	flags.IntVarP(&f.count, "count", "c", 10, "how many")
	flags.StringVar(&f.tag, "tag", "*", "only with a tag; several are joined by ||")
	flags.StringVar(&f.sql, "sql", "", "only with properties that meet an SQL92 `CONDITION`, such as \"amount > 100\"; needs MetaQ")
	flags.StringVarP(&f.key, "key", "k", "", "only with that key")
	flags.StringVar(&f.contains, "contains", "", "only with a `TEXT` in the body, the oldest first; needs MetaQ")
	flags.StringVar(&f.field, "field", "", "with --contains, the JSON field at a `PATH` such as customer.id must equal that text")
	flags.Int64Var(&f.maxSearch, "max-search", 1_000_000, "in bodies and beyond the log, stop the search after about so many messages")
	flags.BoolVar(&f.raw, "raw", false, "print only bodies, byte for byte as their producers gave them")
	flags.StringVar(&f.end, "terminator", "", "with --raw, `TEXT` to print after each body; by default a line break if there are several, else nothing")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if err := f.check(cmd, args); err != nil {
			return err
		}
		start, err := cli.ParsePosition(cmp.Or(f.from, "latest"), time.Now())
		if err != nil {
			return err
		}
		return server.Run(cmd, func(ctx context.Context, c *admin.Client) (err error) {
			var found []admin.Message
			finder := finder{server, c}
			switch {
			case len(args) == 1:
				m, err := finder.byIDAtAnyAge(ctx, cmd, f, args[0])
				if err != nil {
					return err
				}
				return f.print(cmd, *output, []admin.Message{m}, true)
			case f.contains != "":
				found, err = finder.inBodies(ctx, cmd, f)
			case f.topic == "":
				found, err = finder.byKey(ctx, f)
			case f.sql != "" || strings.Contains(f.key, " "): // the classic protocol finds only the single words of a Kafka key
				found, err = finder.inTopic(ctx, cmd, f)
			default:
				found, err = f.find(ctx, cmd, c, start)
			}
			if err == nil && f.topic != "" && f.key != "" && f.contains == "" {
				found, err = finder.withOlder(ctx, cmd, f, found)
			}
			if err != nil {
				return err
			}
			return f.print(cmd, *output, found, false)
		})
	}
	return cmd
}

func (f *getFlags) check(cmd *cobra.Command, args []string) error {
	switch contains := cmd.Flags().Changed("contains"); {
	case f.topic+f.key == "" && len(args) == 0:
		return cli.Usagef("an id, --key or --topic is needed")
	case contains && (f.contains == "" || f.topic == "" || len(args) > 0):
		return cli.Usagef("--contains needs a text and --topic, and no id")
	case cmd.Flags().Changed("sql") && (f.sql == "" || f.topic == "" || len(args) > 0):
		return cli.Usagef("--sql needs a condition and --topic, and no id")
	case f.sql != "" && cmd.Flags().Changed("tag"):
		return cli.Usagef("--sql and --tag exclude each other: in a condition the tag is TAGS")
	case f.field != "" && !contains:
		return cli.Usagef("--field needs its value in --contains")
	case f.count < 1 || f.count > 100_000:
		return cli.Usagef("--count must be 1 to 100000")
	case f.maxSearch < 1:
		return cli.Usagef("--max-search must be at least 1")
	case f.topic == "" && len(args) == 0 && (f.count > manage.MaxLimit || f.tag != "*" || f.namesQueues()):
		return cli.Usagef("--tag, --broker, --queue, and a --count above %d, need --topic", manage.MaxLimit)
	}
	return nil
}

func (f *getFlags) namesQueues() bool { return f.only.Broker != "" || f.only.ID >= 0 }

// find finds messages by key or from a start position, oldest first.
func (f *getFlags) find(ctx context.Context, cmd *cobra.Command, c *admin.Client, start admin.Place) ([]admin.Message, error) {
	r, err := c.Route(ctx, f.topic)
	if group, dead := strings.CutPrefix(f.topic, message.DLQPrefix); dead && errors.Is(err, admin.ErrNotThere) {
		return nil, fmt.Errorf("group %s has no dead letters: there is no topic %s", names.ShownGroup(group), f.topic)
	}
	if err != nil {
		return nil, err
	}
	var found []admin.Message
	switch queues, noQueue := f.only.Select(f.topic, r.ReadQueues(), "read"); {
	case noQueue != nil && (f.key == "" || f.namesQueues()): // a key is also found in a topic that consumers may not read
		err = noQueue
	case f.key != "":
		found, err = f.withKey(ctx, cmd, c, start)
	default:
		found, err = f.inQueues(ctx, c, queues, start)
	}
	if err != nil {
		return nil, err
	}
	slices.SortStableFunc(found, func(a, b admin.Message) int {
		return cmp.Or(cmp.Compare(a.Stored, b.Stored), cmp.Compare(a.Position, b.Position))
	})
	if len(found) > f.count {
		if f.from == "" {
			return found[len(found)-f.count:], nil
		}
		return found[:f.count], nil
	}
	return found, nil
}

// mostByKey is the largest number of messages with which a broker answers a query for a key.
const mostByKey = 64

// withKey gets the messages with --key that pass the other filters, which a broker's query does not have.
func (f *getFlags) withKey(ctx context.Context, cmd *cobra.Command, c *admin.Client, start admin.Place) (found []admin.Message, _ error) {
	limit := f.count
	if f.tag != "*" || f.from != "" || f.namesQueues() {
		limit = max(limit, mostByKey)
	}
	all, err := c.ByKey(ctx, f.topic, f.key, false, limit)
	if err != nil {
		return nil, err
	}
	starts, answered := map[admin.Queue]int64{}, map[string]int{}
	for _, m := range all {
		if answered[m.Broker]++; answered[m.Broker] == mostByKey {
			cli.Done(cmd, "note: %s may have older messages with that key: a query returns only the newest %d", m.Broker, mostByKey)
		}
		if !f.only.Has(m.Queue) || !f.hasTag(m.Tag) {
			continue
		}
		if _, known := starts[m.Queue]; !known && f.from != "" {
			if starts[m.Queue], err = c.Find(ctx, m.Queue, start); err != nil {
				return nil, err
			}
		}
		if m.Offset >= starts[m.Queue] {
			found = append(found, m)
		}
	}
	return found, nil
}

func (f *getFlags) hasTag(tag string) bool {
	return f.tag == "*" || f.tag == "" || slices.ContainsFunc(strings.Split(f.tag, "||"), func(wanted string) bool { return strings.TrimSpace(wanted) == tag })
}

// inQueues gets the newest messages of each queue, or those from --from on.
func (f *getFlags) inQueues(ctx context.Context, c *admin.Client, queues []admin.Queue, start admin.Place) (found []admin.Message, err error) {
	for _, q := range queues {
		var of []admin.Message
		if f.from == "" {
			of, err = f.newest(ctx, c, q)
		} else {
			of, err = f.after(ctx, c, q, start)
		}
		if err != nil {
			return nil, err
		}
		found = append(found, of...)
	}
	return found, nil
}

// after returns the first messages of a queue from a start position on.
func (f *getFlags) after(ctx context.Context, c *admin.Client, q admin.Queue, start admin.Place) ([]admin.Message, error) {
	offset, err := c.Find(ctx, q, start)
	if err != nil {
		return nil, err
	}
	_, next, err := c.Bounds(ctx, q)
	if err != nil {
		return nil, err
	}
	return f.between(ctx, c, q, offset, next)
}

// newest gets the last messages of a queue, looking back further as long as not enough have the tag.
func (f *getFlags) newest(ctx context.Context, c *admin.Client, q admin.Queue) (found []admin.Message, err error) {
	first, end, err := c.Bounds(ctx, q)
	if err != nil {
		return nil, err
	}
	for step := int64(f.count); end > first && len(found) < f.count; step *= 2 {
		start := max(first, end-step)
		wide := *f
		wide.count = int(end - start)
		of, err := wide.between(ctx, c, q, start, end)
		if err != nil {
			return nil, err
		}
		found = append(of, found...)
		end = start
	}
	return found, nil
}

// between gets up to --count messages with offsets in [offset, end).
func (f *getFlags) between(ctx context.Context, c *admin.Client, q admin.Queue, offset, end int64) (found []admin.Message, err error) {
	for offset < end && len(found) < f.count {
		p, err := c.Pull(ctx, q, offset, min(f.count-len(found), 1024), f.tag, 0)
		if err != nil {
			return nil, err
		}
		for _, m := range p.Messages {
			if m.Offset < end {
				found = append(found, m)
			}
		}
		if p.Next <= offset {
			break
		}
		offset = p.Next
	}
	return found, nil
}

func (f *getFlags) print(cmd *cobra.Command, output cli.Format, found []admin.Message, single bool) error {
	switch {
	case f.raw:
		return f.printRaw(cmd, found)
	case output == cli.FormatTable && single:
		return cli.Print(cmd, output, nil, messageDetails(&found[0]))
	case len(found) == 0 && output == cli.FormatTable:
		cli.Done(cmd, "no messages")
		return nil
	}
	grid := messageGrid
	if message.IsDLQTopic(f.topic) {
		grid = deadLetterGrid
	} else if f.topic == "" {
		grid = topicsGrid
	}
	return cli.Print(cmd, output, shown(found), grid(found))
}

// warnOfStoredBody says when a message's body is not what its producer gave.
func warnOfStoredBody(cmd *cobra.Command, m *admin.Message) {
	if m.Packed != "" {
		cli.Done(cmd, "warning: message %s is printed as it is stored: its compression (%s) cannot be undone", m.OffsetID, m.Packed)
	}
	if m.Properties[largebody.Property] != "" {
		cli.Done(cmd, "warning: message %s has a large body, and only the reference to it is printed; `metaq export parquet` reads the body", m.OffsetID)
	}
}

func (f *getFlags) printRaw(cmd *cobra.Command, found []admin.Message) error {
	if len(found) == 0 {
		cli.Done(cmd, "no messages")
	}
	end := f.end
	if len(found) > 1 && !cmd.Flags().Changed("terminator") {
		end = "\n"
	}
	for _, m := range found {
		warnOfStoredBody(cmd, &m)
		if err := cli.WriteRaw(cmd.OutOrStdout(), append(m.Body, end...)); err != nil {
			return err
		}
	}
	return nil
}

// messageDetails has a row for everything that is known of a message.
func messageDetails(m *admin.Message) cli.Grid {
	g := cli.Grid{Header: []any{"FIELD", "VALUE"}}
	g.Add("topic", names.ShownTopic(m.Topic))
	g.Add("broker", m.Broker)
	g.Add("queue", m.Queue.ID)
	g.Add("offset", m.Offset)
	g.Add("id", m.ID)
	g.Add("offset id", m.OffsetID)
	g.Add("position", m.Position)
	g.Add("born", cli.Moment(m.Born).String()+" at "+m.BornHost)
	g.Add("stored", cli.Moment(m.Stored).String()+" at "+m.StoreHost)
	if m.Reconsumed > 0 {
		g.Add("retries", m.Reconsumed)
	}
	for _, name := range slices.Sorted(maps.Keys(m.Properties)) {
		g.Add("property "+name, m.Properties[name])
	}
	g.Add("size", len(m.Body))
	g.Add("body", bodyText(m, 2000))
	return g
}

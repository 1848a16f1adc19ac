package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
	"github.com/metaqio/metaq/cmd/metaq/internal/feed"
	"github.com/metaqio/metaq/internal/broker/observe/search"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/message"
)

// sendFlags describe the messages to send.
type sendFlags struct {
	topic, tag, orderKey string
	body, file, lines    string
	keys, properties     []string
	count, batch         int
	inFlight, rate, skip int
	parquet              string
	delay                time.Duration
	only                 *cli.Queues
	quiet                bool
	bodyGiven            bool
	newTopic             bool // the first message creates it
}

func newMessageSend() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "send",
		Short: "Send messages",
		Long: "Sends messages: one with the body given by --body or --file, or one for each line of --lines or standard input that is not empty.\n" +
			"They go to the queues of the topic in turn, from a random one on, or all to the queue of their --order-key; in a compacted topic, of their --key.\n" +
			"Each queue stores its lines in their order. After a failure, the error says which lines were sent.\n" +
			"--from-parquet replays the files of `metaq export parquet`, with their IDs, tags, keys and properties, and in the order of each queue.\n" +
			"A topic that does not exist is made by the first message, if the server does so.",
		Example: "  metaq message send --topic orders --body 'hello' --tag new --key 4711 --property customer=7\n" +
			"  metaq message send --topic orders --file order.json --delay 10m\n" +
			"  metaq message send --topic orders --lines events.jsonl --order-key customer-7 --quiet\n" +
			"  seq 1000 | metaq message send --topic orders --batch 100\n" +
			"  metaq message send --topic orders-again --from-parquet ./orders/date=2026-11-30 --rate 5000",
		Args: cli.Args(cobra.NoArgs),
	}
	server, output := cli.RemoteFlags(cmd), cli.OutputFlag(cmd)
	f := &sendFlags{only: cli.QueueFlags(cmd)}
	flags := cmd.Flags()
	flags.StringVarP(&f.topic, "topic", "t", "", "`TOPIC`")
	flags.StringVar(&f.tag, "tag", "", "tag, by which consumers filter")
	flags.StringArrayVarP(&f.keys, "key", "k", nil, "key without spaces, by which messages are found; may be given more than once")
	flags.StringVar(&f.orderKey, "order-key", "", "messages with the same `KEY` go to the same queue, as with the HTTP API and the Go client")
	cli.DurationVar(flags, &f.delay, "delay", 0, "time after which consumers get the messages")
	flags.StringArrayVarP(&f.properties, "property", "p", nil, "`NAME=VALUE`; may be given more than once")
	flags.StringVarP(&f.body, "body", "b", "", "`TEXT` of the body")
	flags.StringVarP(&f.file, "file", "f", "", "`FILE` that is the body, byte for byte; - is standard input")
	flags.StringVar(&f.lines, "lines", "", "text `FILE` with a body in each line; - is standard input")
	flags.StringVar(&f.parquet, "from-parquet", "", "`LOCATION` with a message in each row: a Parquet file, a folder, or a prefix of a bucket")
	flags.IntVar(&f.skip, "skip", 0, "with --from-parquet, leave out so many rows at the start")
	flags.IntVar(&f.rate, "rate", 0, fmt.Sprintf("messages a second; 0: no limit. With --from-parquet, %d by default", replayRate))
	flags.IntVarP(&f.count, "count", "c", 1, "how often each message is sent")
	flags.IntVar(&f.batch, "batch", 1, "messages that are sent together")
	flags.IntVar(&f.inFlight, "in-flight", feed.MaxInFlight, "requests that are under way at once; under a rate limit, give less than a second's worth")
	flags.BoolVar(&f.quiet, "quiet", false, "do not print where each message went, only how many were sent")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		f.bodyGiven = flags.Changed("body")
		if err := cmp.Or(f.check(cmd), f.checkReplay(cmd)); err != nil {
			return err
		}
		return server.Run(cmd, func(ctx context.Context, c *admin.Client) error {
			if f.parquet != "" {
				return f.replay(ctx, cmd, c)
			}
			return f.withSource(cmd, func(source *feed.Source) error {
				queues, err := f.queues(ctx, c)
				if err != nil {
					return err
				}
				return f.send(ctx, cmd, c, source, queues, *output)
			})
		})
	}
	return cmd
}

func (f *sendFlags) check(cmd *cobra.Command) error {
	for _, name := range []string{"file", "lines", "order-key", "from-parquet"} { // an unset variable of a script
		if flag := cmd.Flags().Lookup(name); flag.Changed && flag.Value.String() == "" {
			return cli.Usagef("--%s is empty", name)
		}
	}
	switch {
	case f.topic == "":
		return cli.Usagef("--topic is needed")
	case f.bodyGiven && f.file+f.lines != "", f.file != "" && f.lines != "":
		return cli.Usagef("--body, --file and --lines exclude each other")
	case f.count < 1:
		return cli.Usagef("--count must be at least 1")
	case f.batch < 1 || f.batch > message.MaxBatch:
		return cli.Usagef("--batch must be 1 to %d", message.MaxBatch)
	case f.delay != 0 && f.delay < time.Millisecond:
		return cli.Usagef("--delay must be at least 1ms")
	case f.inFlight < 1 || f.inFlight > feed.MaxInFlight:
		return cli.Usagef("--in-flight must be 1 to %d", feed.MaxInFlight)
	case f.rate < 0 || f.skip < 0:
		return cli.Usagef("--rate and --skip cannot be negative")
	case f.delay != 0 && f.batch > 1:
		return cli.Usagef("--delay and --batch exclude each other: a server cannot delay a batch")
	}
	if err := cmp.Or(message.ValidTopic(f.topic), search.CheckKeys(f.keys...)); err != nil {
		return cli.Usagef("%w", err)
	}
	for _, p := range f.properties {
		name, value, ok := strings.Cut(p, "=")
		if !ok || !message.ValidProperty(name, value) {
			return cli.Usagef("property %q: it is NAME=VALUE, neither empty", p)
		}
		if slices.ContainsFunc(f.ownProperties(), func(own [2]string) bool { return own[0] == name }) {
			return cli.Usagef("property %s is set by --order-key or --delay: give only one of them", name)
		}
	}
	return nil
}

// withSource calls send with the bodies that the flags name.
func (f *sendFlags) withSource(cmd *cobra.Command, send func(*feed.Source) error) error {
	switch {
	case f.bodyGiven:
		return send(feed.Body([]byte(f.body), f.count))
	case f.file != "":
		body, err := cli.ReadFile(cmd, f.file, feed.MaxBody)
		if err != nil {
			return err
		}
		return send(feed.Body(body, f.count))
	case !f.linesFromStdin():
		file, err := os.Open(f.lines)
		if err != nil {
			return err
		}
		defer file.Close()
		return send(feed.Lines(file, f.count))
	case cli.IsTerminal(cmd.InOrStdin()):
		cli.Done(cmd, "each line that you type is a message; Ctrl-D ends")
	}
	return send(feed.Lines(cmd.InOrStdin(), f.count))
}

func (f *sendFlags) linesFromStdin() bool {
	return !f.bodyGiven && f.file+f.parquet == "" && (f.lines == "" || f.lines == cli.Stdin)
}

// ownProperties are the properties that flags other than --property stand for.
func (f *sendFlags) ownProperties() (list [][2]string) {
	if f.orderKey != "" {
		list = append(list, [2]string{message.PropertyShardingKey, f.orderKey})
	}
	if f.delay != 0 {
		list = append(list, [2]string{message.PropertyTimerDelayMs, strconv.FormatInt(f.delay.Milliseconds(), 10)})
	}
	return list
}

// message returns the fields that all sent messages share.
func (f *sendFlags) message() admin.Outgoing {
	m := admin.Outgoing{Tag: f.tag, Keys: strings.Join(f.keys, " "), Properties: f.ownProperties()}
	for _, p := range f.properties {
		name, value, _ := strings.Cut(p, "=")
		m.Properties = append(m.Properties, [2]string{name, value})
	}
	return m
}

// send sends all bodies, and prints where they went. What was stored before an error is printed too.
func (f *sendFlags) send(ctx context.Context, cmd *cobra.Command, c *admin.Client, source *feed.Source, queues []admin.Queue, output cli.Format) error {
	o := feed.Options{Queues: queues, Message: f.message(), Batch: f.batch, InFlight: f.inFlight, Rate: f.rate}
	var sent []admin.Sent
	g := cli.Grid{Header: []any{"BROKER", "QUEUE", "OFFSET", "ID", "STATUS"}}
	if f.delay > 0 {
		g.Header[2] = "DUE" // a delayed message gets its offset then
	}
	if !f.quiet {
		o.Stored = func(list []admin.Sent) {
			sent = append(sent, list...)
			for i := range list {
				g.Add(f.row(&list[i])...)
			}
		}
	}
	status, began := cli.NewStatusLine(cmd), time.Now()
	if typed := f.linesFromStdin() && cli.IsTerminal(cmd.InOrStdin()); !typed {
		o.Progress = func(n int, share float64) {
			text := fmt.Sprintf("%s sent, %s a second", cli.Counted(n, "message"), cli.Thousands(float64(n)/time.Since(began).Seconds()))
			if share >= 0 {
				text = cli.Bar(share) + " " + text
			}
			status.Set("%s", text)
		}
	}
	n, err := feed.Send(ctx, c, source, o)
	status.Clear()
	if n > 0 && f.newTopic {
		reportCreatedTopic(ctx, cmd, c, f.topic)
	}
	switch {
	case n == 0 && err == nil && !f.linesFromStdin() && f.parquet == "":
		return cli.Usagef("--lines: %s has only empty lines or none, so nothing was sent", f.lines)
	case n == 0 && err == nil && !f.quiet:
		cli.Done(cmd, "0 messages sent")
	case f.quiet && f.delay > 0 && n > 0:
		cli.Done(cmd, "%d messages sent; the last is due at %s", n, f.due())
		return err
	case f.quiet:
		cli.Done(cmd, "%d messages sent", n)
		return err
	case n == 0 && err != nil:
		return err
	}
	return errors.Join(cli.Print(cmd, output, sent, g), err)
}

// due returns the delivery time of a delayed message that has just been stored.
func (f *sendFlags) due() cli.Time { return cli.Second(time.Now().Add(f.delay)) }

func (f *sendFlags) row(s *admin.Sent) []any {
	if f.delay > 0 {
		return []any{s.Broker, s.Queue.ID, f.due(), s.ID, s.Status}
	}
	return []any{s.Broker, s.Queue.ID, s.Offset, s.ID, s.Status}
}

// reportCreatedTopic tells the user that a send has created its topic, because the name may be a typing error.
func reportCreatedTopic(ctx context.Context, cmd *cobra.Command, c *admin.Client, topic string) {
	hint := ""
	if near := cli.ClassicDirectory(c).Nearest(ctx, cli.Name{Kind: cli.KindTopic, Stored: topic}); near != "" {
		hint = fmt.Sprintf("; did you mean %q?", near)
	}
	cli.Done(cmd, "note: topic %s did not exist, and this send has created it%s", topic, hint)
	printStoredName(cmd, cli.KindTopic, topic)
}

// writeQueues gives the queues that the flags allow, and how keys choose among them.
func (f *sendFlags) writeQueues(ctx context.Context, c *admin.Client, withKeys bool) (to feed.Destination, err error) {
	r, fresh, err := c.SendRoute(ctx, f.topic)
	if err != nil {
		return to, err
	}
	f.newTopic = fresh
	if to.Queues, err = f.only.Select(f.topic, r.WriteQueues(), "written"); err != nil {
		return to, err
	}
	if to.IndexOf, to.ByKeys = r.Partitioner(to.Queues), r.UsesKeys(); to.ByKeys || !withKeys || len(to.Queues) == 1 || fresh {
		return to, nil
	}
	// Apache's name server does not say that a topic is compacted, and its broker may refuse to tell a producer the attributes.
	t, err := c.Topic(ctx, f.topic)
	if _, refused := errors.AsType[*admin.Error](err); err != nil && !refused && !errors.Is(err, admin.ErrNotThere) {
		return to, err
	}
	to.ByKeys = slices.ContainsFunc(t.Brokers, func(b admin.TopicConfig) bool { return b.Attributes[entry.AttributeCleanup] == entry.Compaction })
	return to, nil
}

// firstQueue chooses where a command begins, so that successive commands do not fill one queue. Tests replace it.
var firstQueue = rand.IntN

// queues gives the queues to send to.
func (f *sendFlags) queues(ctx context.Context, c *admin.Client) ([]admin.Queue, error) {
	orderKey, keys := f.orderKey, strings.Join(f.keys, " ")
	to, err := f.writeQueues(ctx, c, orderKey == "" && keys != "")
	if err != nil {
		return nil, err
	}
	if to.ByKeys {
		orderKey = cmp.Or(orderKey, keys)
	}
	if orderKey == "" {
		first := firstQueue(len(to.Queues))
		return slices.Concat(to.Queues[first:], to.Queues[:first]), nil
	}
	return to.Queues[to.IndexOf(orderKey):][:1], nil
}

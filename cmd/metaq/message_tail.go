package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/jedib0t/go-pretty/v6/text"
	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
	"github.com/metaqio/metaq/internal/transport/protocol"
)

// How long a pull waits for a message, and how long we wait after a failure.
const (
	tailPollTimeout = 15 * time.Second
	tailPause       = time.Second
)

func newMessageTail() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "tail",
		Short: "Follow a topic: print messages as they arrive",
		Long: "Prints the messages of a topic as they arrive, from the end of its queues or from a place on, until it is interrupted.\n" +
			"It belongs to no consumer group: nothing is committed, and nobody's share of messages changes.",
		Example: "  metaq message tail --topic orders\n  metaq message tail --topic orders --tag 'new || paid' --from 10m --output json | jq .body",
		Args:    cli.Args(cobra.NoArgs),
	}
	server, output := cli.RemoteFlags(cmd), cli.OutputFlag(cmd)
	flags := cmd.Flags()
	topic := flags.StringP("topic", "t", "", "`TOPIC`")
	only := cli.QueueFlags(cmd)
	from := flags.String("from", "latest", "`PLACE` to begin with: earliest, latest, an offset, a date, or how long ago")
	tag := flags.String("tag", "*", "only with a tag; several are joined by ||")
	count := flags.IntP("count", "c", 0, "end after so many messages; 0: never")
	raw := flags.Bool("raw", false, "print only bodies, byte for byte as their producers gave them")
	terminator := flags.String("terminator", "\n", "with --raw, `TEXT` to print after each body")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if *topic == "" {
			return cli.Usagef("--topic is needed")
		}
		if *count < 0 {
			return cli.Usagef("--count cannot be negative")
		}
		start, err := cli.ParsePosition(*from, time.Now())
		if err != nil {
			return err
		}
		return server.Run(cmd, func(ctx context.Context, c *admin.Client) error {
			r, err := c.Route(ctx, *topic)
			if err != nil {
				return err
			}
			queues, err := only.Select(*topic, r.ReadQueues(), "read")
			if err != nil {
				return err
			}
			t := &tail{cmd: cmd, c: c, tag: *tag, output: *output, raw: *raw, terminator: *terminator, left: *count, endless: *count == 0}
			return t.follow(ctx, queues, start)
		})
	}
	return cmd
}

// tail prints what arrives in some queues.
type tail struct {
	cmd    *cobra.Command
	c      *admin.Client
	tag    string
	output cli.Format

	raw        bool
	terminator string
	zone       cli.ZoneAnnouncer

	mu      sync.Mutex
	left    int // messages still to be printed
	endless bool
	stop    context.CancelFunc
	err     error // the first one that ended a queue
}

// follow pulls all queues at the same time.
func (t *tail) follow(ctx context.Context, queues []admin.Queue, start admin.Place) error {
	ctx, t.stop = context.WithCancel(ctx)
	defer t.stop()
	offsets := make([]int64, len(queues))
	for i, q := range queues {
		var err error
		if offsets[i], err = t.c.Find(ctx, q, start); err != nil {
			return err
		}
	}
	var pulls sync.WaitGroup
	for i, q := range queues {
		pulls.Go(func() { t.queue(ctx, q, offsets[i]) })
	}
	pulls.Wait()
	return t.err
}

// queue pulls one queue until ctx ends.
func (t *tail) queue(ctx context.Context, q admin.Queue, offset int64) {
	for ctx.Err() == nil {
		p, err := t.c.Pull(ctx, q, offset, 32, t.tag, tailPollTimeout)
		switch e, refused := errors.AsType[*admin.Error](err); {
		case ctx.Err() != nil:
			return
		case err == nil:
			offset = p.Next
			t.print(p.Messages)
		case refused && e.Code != protocol.RespSystemBusy:
			t.fail(err)
			return
		default: // it is away, or busy: perhaps not for long
			t.mu.Lock()
			cli.Done(t.cmd, "queue %d of %s: %v", q.ID, q.Broker, err)
			t.mu.Unlock()
			select {
			case <-ctx.Done():
			case <-time.After(tailPause):
			}
		}
	}
}

func (t *tail) fail(err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.err = cmp.Or(t.err, err)
	t.stop()
}

// print prints messages of one queue, each as one line.
func (t *tail) print(messages []admin.Message) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for i := range messages {
		if !t.endless && t.left == 0 {
			return
		}
		if err := t.line(&messages[i], locationOf(&messages[i])); err != nil {
			t.err = cmp.Or(t.err, err)
			t.stop()
			return
		}
		if t.left--; t.left == 0 && !t.endless {
			t.stop()
		}
	}
}

func locationOf(m *admin.Message) string {
	return fmt.Sprintf("%s/%d@%d", m.Broker, m.Queue.ID, m.Offset)
}

func (t *tail) line(m *admin.Message, start string) error {
	w := t.cmd.OutOrStdout()
	switch {
	case t.raw:
		warnOfStoredBody(t.cmd, m)
		return cli.WriteRaw(w, slices.Concat(m.Body, []byte(t.terminator)))
	case t.output == cli.FormatJSON:
		return cli.WriteJSONLine(w, shownMessage{*m})
	}
	tag := ""
	if m.Tag != "" {
		tag = " " + string(cli.Colour(w, text.FgCyan, m.Tag))
	}
	stored := time.UnixMilli(m.Stored)
	t.zone.Announce(t.cmd, stored)
	_, err := fmt.Fprintf(w, "%s %s%s %s\n", cli.Colour(w, text.Faint, stored.Format("15:04:05.000")), cli.Escape(start), tag, cli.Escape(bodyText(m, 4000)))
	return err
}

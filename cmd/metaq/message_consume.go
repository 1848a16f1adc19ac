package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
	"github.com/metaqio/metaq/internal/base/largebody"
	"github.com/metaqio/metaq/internal/base/period"
	"github.com/metaqio/metaq/internal/broker/delivery/popping"
	"github.com/metaqio/metaq/internal/protocols/apiclient"
	"github.com/metaqio/metaq/internal/usecases/manage"
	"github.com/metaqio/metaq/internal/usecases/messaging"
	"github.com/metaqio/metaq/internal/usecases/problem"
)

const (
	consumePoll  = 15 * time.Second
	consumeLease = 30 * time.Second // extended while a program runs
)

// consumer receives one message at a time, so that no message stays invisible when the command ends.
type consumer struct {
	cmd              *cobra.Command
	api              *apiclient.Client
	output           *cli.Format
	topic, group     string
	tag              string
	count            int
	idle, retryAfter time.Duration
	lines            tail
	program          []string
}

func newMessageConsume() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "consume [-- PROGRAM [ARGUMENT…]]",
		Short: "Consume as a group: print messages, or pass each to a program",
		Long: "Receives the messages of a topic as a consumer group, prints and acknowledges them, until it is interrupted. A new group begins with the oldest message.\n" +
			"Retention does not wait for a group that this command creates and nothing else uses: for a lasting consumer, run `metaq group create` first.\n" +
			"A program gets each body on its standard input, and METAQ_MESSAGE_ID, _TOPIC, _TAG, _KEYS and _ATTEMPT in its environment.\n" +
			"Exit code 0 acknowledges the message. After any other the message comes again, and in the end becomes a dead letter.\n" +
			"The last line of the program's standard error goes with the message. A line like \"retry-after: 90s\" or \"retry-at: 2030-01-31T14:00:00Z\" there sets the time.",
		Example: "  metaq message consume --topic orders --group billing\n  metaq message consume --topic orders --group mailer -- ./send-mail.sh",
		Args: cli.Args(func(cmd *cobra.Command, args []string) error {
			if len(args) > 0 && cmd.ArgsLenAtDash() != 0 {
				return errors.New("the topic and the group are flags: write -- before the program")
			}
			return nil
		}),
	}
	server, flags := cli.APIFlags(cmd), cmd.Flags()
	c := &consumer{cmd: cmd, lines: tail{cmd: cmd}, output: cli.OutputFlag(cmd)}
	flags.StringVarP(&c.topic, "topic", "t", "", "`TOPIC`")
	flags.StringVarP(&c.group, "group", "g", "", "consumer `GROUP`")
	flags.StringVar(&c.tag, "tag", "", "only with a tag; several are joined by ||. The group passes over other messages")
	flags.IntVarP(&c.count, "count", "c", 0, "end after so many deliveries; 0: never")
	cli.DurationVar(flags, &c.idle, "idle", 0, "end when no message has come for so long; 0: never")
	cli.DurationVar(flags, &c.retryAfter, "retry-after", 10*time.Second, "when a message comes again after the program has failed")
	flags.BoolVar(&c.lines.raw, "raw", false, "print only bodies, byte for byte as their producers gave them")
	flags.StringVar(&c.lines.terminator, "terminator", "\n", "with --raw, `TEXT` to print after each body")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		switch c.program = args; {
		case c.topic == "" || c.group == "":
			return cli.Usagef("--group and --topic are needed; to look at messages without a group, use `metaq message tail`")
		case c.count < 0 || c.idle < 0 || c.retryAfter < 0:
			return cli.Usagef("--count, --idle and --retry-after cannot be negative")
		case len(args) > 0:
			if _, err := exec.LookPath(args[0]); err != nil { // or each message would spend its attempts
				return err
			}
		}
		return server.Run(cmd, func(ctx context.Context, api *apiclient.Client) error {
			c.api, api.Agent = api, messaging.CommandAgent
			if api.Timeout > 0 {
				api.Timeout, api.DialTimeout = api.Timeout+consumePoll, api.Timeout/2
			}
			return c.run(ctx)
		})
	}
	return cmd
}

func (c *consumer) call(ctx context.Context, verb string, query url.Values, in, out any) error {
	query.Set("group", c.group)
	return c.api.Do(ctx, http.MethodPost, cli.Path("topics", c.topic, verb)+"?"+query.Encode(), in, out)
}

// run consumes messages. Once the server has answered, run continues through elections and restarts.
func (c *consumer) run(ctx context.Context) error {
	for last, done, reached := time.Now(), 0, false; c.count == 0 || done < c.count; {
		wait := consumePoll
		if c.idle > 0 {
			wait = min(wait, max(c.idle-time.Since(last), 0))
		}
		if !reached {
			wait = 0
		}
		query := url.Values{"wait": {wait.Truncate(time.Millisecond).String()}, "invisible": {consumeLease.String()}}
		if c.tag != "" {
			query.Set("tag", c.tag)
		}
		var got manage.Page[messaging.Delivery]
		err := c.call(ctx, "receive", query, nil, &got)
		refusal, refused := errors.AsType[*problem.Problem](err)
		switch {
		case err == nil && len(got.Items) > 0:
			if err := c.handle(ctx, &got.Items[0]); err != nil {
				return err
			}
			last, done = time.Now(), done+1
		case ctx.Err() != nil:
			return nil
		case err != nil && (!reached || refused && refusal.Status < http.StatusInternalServerError && refusal.Status != http.StatusTooManyRequests):
			return err
		case err != nil:
			cli.Done(c.cmd, "%v; trying again", err)
			period.Sleep(ctx, tailPause)
		case c.idle > 0 && time.Since(last) >= c.idle:
			return nil
		}
		reached = true
	}
	return nil
}

// handle settles a message even if ctx ends meanwhile.
func (c *consumer) handle(ctx context.Context, d *messaging.Delivery) error {
	settle := context.WithoutCancel(ctx)
	if d.Compression != "" {
		return errors.Join(fmt.Errorf("message %s cannot be decompressed (%s), and comes again", d.ID, d.Compression), c.extend(settle, d, c.retryAfter))
	}
	if d.Properties[largebody.Property] != "" {
		return errors.Join(fmt.Errorf("message %s has a large body, which only the Go client reads, and comes again", d.ID), c.extend(settle, d, c.retryAfter))
	}
	var complaints lastBytes
	err := c.print(d)
	if err == nil && len(c.program) > 0 {
		err = c.runProgram(ctx, d, &complaints)
	}
	if exit, failed := errors.AsType[*exec.ExitError](err); failed {
		cli.Done(c.cmd, "attempt %d of message %s has failed: %v", d.Attempts+1, d.ID, exit)
		text, after, err := readFailure(string(complaints), exit, c.retryAfter)
		if err != nil {
			cli.Done(c.cmd, "%v; --retry-after applies", err)
		}
		return c.call(settle, "extend", invisibleFor(after), map[string]string{"receipt": d.Receipt, "error": text}, nil)
	}
	if err != nil { // such as a closed pipe
		return errors.Join(err, c.extend(settle, d, 0))
	}
	if err := c.call(settle, "ack", url.Values{}, map[string]any{"receipts": []string{d.Receipt}}, nil); err != nil {
		return fmt.Errorf("message %s is not acknowledged, and may come again: %w", d.ID, err)
	}
	return nil
}

func (c *consumer) print(d *messaging.Delivery) error {
	if *c.output == cli.FormatJSON && !c.lines.raw {
		return cli.WriteJSONLine(c.cmd.OutOrStdout(), d.Message)
	}
	m := admin.Message{Queue: admin.Queue{Broker: d.Shard, ID: d.Queue}, Offset: d.Offset, Stored: d.Stored.UnixMilli(), Tag: d.Tag, Body: d.Bytes()}
	location := locationOf(&m)
	if receipt, err := popping.ParseReceipt(c.group, c.topic, d.Receipt); err == nil && receipt.Kind != popping.PopTopic {
		location = fmt.Sprintf("%s/retry-%d", d.Shard, d.Attempts) // its queue and offset are those of the retry topic
	}
	return c.lines.line(&m, location)
}

func invisibleFor(d time.Duration) url.Values {
	return url.Values{"invisible": {max(d.Round(time.Millisecond), time.Millisecond).String()}}
}

// extend makes a message invisible for a time from now on.
func (c *consumer) extend(ctx context.Context, d *messaging.Delivery, invisible time.Duration) error {
	return c.call(ctx, "extend", invisibleFor(invisible), map[string]string{"receipt": d.Receipt}, &struct{ Receipt *string }{&d.Receipt})
}

// runProgram keeps the message invisible until the program has ended.
func (c *consumer) runProgram(ctx context.Context, d *messaging.Delivery, complaints io.Writer) error {
	program := exec.CommandContext(ctx, c.program[0], c.program[1:]...)
	program.Cancel, program.WaitDelay = func() error { return program.Process.Signal(os.Interrupt) }, consumeLease/3
	program.Stdin, program.Stdout, program.Stderr = bytes.NewReader(d.Bytes()), c.cmd.OutOrStdout(), io.MultiWriter(complaints, c.cmd.ErrOrStderr())
	program.Env = os.Environ()
	for pair := range slices.Chunk([]string{"ID", d.ID, "TOPIC", c.topic, "TAG", d.Tag, "KEYS", strings.Join(d.Keys, " "), "ATTEMPT", strconv.Itoa(int(d.Attempts) + 1)}, 2) {
		program.Env = append(program.Env, "METAQ_MESSAGE_"+pair[0]+"="+strings.ReplaceAll(pair[1], "\x00", ""))
	}
	ended := make(chan error, 1)
	go func() { ended <- program.Run() }()
	for {
		select {
		case err := <-ended:
			return err
		case <-time.After(consumeLease / 3):
			_ = c.extend(ctx, d, consumeLease) // two more tries follow before the lease ends
		}
	}
}

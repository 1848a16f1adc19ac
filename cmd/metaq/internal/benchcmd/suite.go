package benchcmd

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
	"github.com/metaqio/metaq/internal/tools/bench"
	"github.com/metaqio/metaq/internal/tools/localcluster"
	"github.com/metaqio/metaq/internal/transport/protocol"
)

// suite runs the loads that make one table.
type suite struct {
	cmd      *cobra.Command
	server   *cli.Remote
	c        *admin.Client
	encoding protocol.Encoding
	duration time.Duration
	warmUp   time.Duration
	prefix   string             // of its topics
	own      *localcluster.Node // nil with --server
}

// suiteRow is the result of one load.
type suiteRow struct {
	Run      string         `json:"run"`
	Messages int64          `json:"messages"`
	Rate     float64        `json:"rate"`
	MB       float64        `json:"mb_per_second"`
	Latency  *bench.Latency `json:"latency,omitempty"`
	CPU      float64        `json:"server_cpu_us_per_message,omitempty"` // processor time of the server
	Problems []string       `json:"problems,omitempty"`
}

// suiteQueues is how many queues a topic of the suite has.
const suiteQueues = 16

// A suiteLoad is one line of the table.
type suiteLoad struct {
	name string
	run  func(s *suite, ctx context.Context, name string) (suiteRow, error)
}

var suiteLoads = []suiteLoad{
	{"sync sends, 64 connections", sends("sync", bench.ProduceOptions{Connections: 64, InFlight: 1, Size: 100})},
	{"pipelined, 4 x 1024", sends("pipelined", bench.ProduceOptions{Connections: 4, InFlight: 1024, Size: 100})},
	{"pipelined, 4 x 1024, 1 KB", sends("pipelined-1k", bench.ProduceOptions{Connections: 4, InFlight: 1024, Size: 1024})},
	{"batches of 32, 4 x 1", sends("batch", bench.ProduceOptions{Connections: 4, InFlight: 1, Batch: 32, Size: 100})},
	{"consume, pulls of 32", drain("pipelined", 32, false)},
	{"consume, pops of 32", drain("pipelined", 32, true)},
	{"consume, pulls of 1000", drain("pipelined", 1000, false)},
	{"end to end, 1000/s", (*suite).endToEnd},
}

func newSuite() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "suite",
		Short: "Run a short series of loads and print a table",
		Long: "Starts a server of this program on free loopback ports with its data in a temporary folder, runs a series of loads against it,\n" +
			"and stops and removes it again. With --server, another server is measured; its topics metaq-suite-… are made for it and deleted.\n\n" +
			"Client and server share the machine, so compare tables only with others of the same machine and hour.",
		Example: "  metaq bench suite\n  metaq bench suite --durability async --duration 10s\n  metaq bench suite --server 127.0.0.1:9876 --output json",
		Args:    cli.Args(cobra.NoArgs),
	}
	server, flags := cli.RemoteFlags(cmd), cmd.Flags()
	var remoteFlags []string
	flags.VisitAll(func(f *pflag.Flag) { remoteFlags = append(remoteFlags, f.Name) })
	address := flags.Lookup("server")
	address.Usage, address.DefValue, server.Server = "`ADDRESS` of the name server or broker to be measured, instead of a server of its own", "", ""
	output := cli.OutputFlag(cmd)
	encoding := flags.String("header", "json", "encoding of headers: json or binary")
	duration := new(time.Duration)
	cli.DurationVarP(flags, duration, "duration", "d", 3*time.Second, "of each load")
	durability := flags.String("durability", "sync", "of the server that is started: sync or async")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		s := &suite{cmd: cmd, server: server, duration: *duration, warmUp: min(time.Second, *duration/3), prefix: fmt.Sprintf("metaq-suite-%d-", time.Now().Unix())}
		var err error
		if s.encoding, err = (&benchFlags{encoding: *encoding}).header(); err != nil {
			return err
		}
		if *duration <= 0 || *durability != "sync" && *durability != "async" {
			return cli.Usagef("--duration must be positive, --durability sync or async")
		}
		if server.Server != "" {
			return server.Run(cmd, func(ctx context.Context, c *admin.Client) error { return s.measure(ctx, c, *output) })
		}
		if i := slices.IndexFunc(remoteFlags, func(name string) bool { return name != "server" && flags.Changed(name) }); i >= 0 {
			return cli.Usagef("--%s goes with --server: a server of its own is measured in plain text and without a login", remoteFlags[i])
		}
		return cli.Interruptible(cmd, func(ctx context.Context) error {
			return withOwnServer(ctx, *durability, func(own *localcluster.Node) error {
				s.own = own
				c, err := admin.Connect(ctx, own.Ready.Addresses["nameserver"], admin.Options{})
				if err != nil {
					return err
				}
				return errors.Join(s.measure(ctx, c, *output), c.Close())
			})
		})
	}
	return cmd
}

// measure runs all loads and prints the table.
func (s *suite) measure(ctx context.Context, c *admin.Client, output cli.Format) (err error) {
	s.c = c
	rows := []suiteRow{}
	for _, l := range suiteLoads {
		row, err := l.run(s, ctx, l.name)
		if err != nil {
			return fmt.Errorf("%s: %w", l.name, errors.Join(err, s.cleanUp()))
		}
		rows = append(rows, row)
		if ctx.Err() != nil {
			break
		}
	}
	if err := s.cleanUp(); err != nil {
		return err
	}
	g := cli.Grid{Header: append([]any{"LOAD", "MSG/S", "MB/S"}, append(latencyHeader, "SERVER CPU A MSG")...)}
	failed := false
	for _, r := range rows {
		cpu := "-"
		if r.CPU > 0 {
			cpu = fmt.Sprintf("%.2f µs", r.CPU)
		}
		g.Add(append([]any{r.Run, cli.Thousands(r.Rate), megabytes(r.MB)}, append(latencyCells(r.Latency), cpu)...)...)
	}
	err = cli.Print(s.cmd, output, rows, g)
	for _, r := range rows {
		for _, p := range r.Problems {
			cli.Done(s.cmd, "problem: %s: %s", r.Run, p)
			failed = true
		}
	}
	if failed {
		return errors.Join(err, &cli.ReportedError{What: "a load met problems"})
	}
	return err
}

// suiteTopics are the names of the topics behind the prefix.
var suiteTopics = []string{"sync", "pipelined", "pipelined-1k", "batch", "e2e"}

// cleanUp deletes the suite's topics.
func (s *suite) cleanUp() error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(s.cmd.Context()), 30*time.Second)
	defer cancel()
	var errs []error
	for _, name := range suiteTopics {
		if err := s.c.DeleteTopic(ctx, s.prefix+name); err != nil && !errors.Is(err, admin.ErrNotThere) {
			errs = append(errs, err)
		}
	}
	return errors.Join(errs...)
}

// row runs a load and fills in the columns that all loads share.
func (s *suite) row(name string, run func(show func(bench.Progress)) (suiteRow, loads, error)) (suiteRow, error) {
	show, clear := showProgress(s.cmd, name)
	before := s.serverCPUTime()
	r, l, err := run(show)
	used := s.serverCPUTime() - before
	clear()
	if err != nil {
		return r, err
	}
	r.Run, r.Problems = name, l.problems()
	if r.Messages > 0 {
		r.CPU = float64(used) / float64(time.Microsecond) / float64(r.Messages)
	}
	return r, nil
}

// serverCPUTime is the processor time that the server has used, or 0 if that is unknown.
func (s *suite) serverCPUTime() time.Duration {
	if s.own == nil {
		return 0
	}
	return s.own.CPUTime()
}

// sends gives a load that sends to a topic.
func sends(topic string, o bench.ProduceOptions) func(*suite, context.Context, string) (suiteRow, error) {
	return func(s *suite, ctx context.Context, name string) (suiteRow, error) {
		f := &benchFlags{server: s.server, topic: s.prefix + topic, queues: suiteQueues}
		r, err := f.route(ctx, s.c)
		if err != nil {
			return suiteRow{}, err
		}
		o.Target, o.Encoding, o.WarmUp, o.Duration = f.target(r, true), s.encoding, s.warmUp, s.duration
		return s.row(name, func(show func(bench.Progress)) (suiteRow, loads, error) {
			o.Progress = show
			r, err := bench.Produce(ctx, o)
			if err != nil {
				return suiteRow{}, loads{}, err
			}
			return suiteRow{Messages: r.Total, Rate: r.Rate, MB: r.MB, Latency: r.Latency}, loads{produce: r}, nil
		})
	}
}

// drain gives a load that consumes what an earlier one has sent to a topic.
func drain(topic string, batch int, pop bool) func(*suite, context.Context, string) (suiteRow, error) {
	return func(s *suite, ctx context.Context, name string) (row suiteRow, err error) {
		f := &benchFlags{server: s.server, topic: s.prefix + topic}
		r, err := f.route(ctx, s.c)
		if err != nil {
			return suiteRow{}, err
		}
		o := bench.ConsumeOptions{Target: f.target(r, false), Connections: 1, Batch: batch, Encoding: s.encoding, Duration: 4 * s.duration, Pop: pop}
		if pop {
			o.Group = popGroup()
			defer func() { err = errors.Join(err, dropGroup(ctx, s.server, s.c, o.Group)) }()
		}
		if o.Starts, err = f.starts(ctx, s.c, o.Target, admin.Earliest(), true); err != nil {
			return suiteRow{}, err
		}
		return s.row(name, func(show func(bench.Progress)) (suiteRow, loads, error) {
			o.Progress = show
			r, err := bench.Consume(ctx, o)
			if err != nil {
				return suiteRow{}, loads{}, err
			}
			return suiteRow{Messages: r.Total, Rate: r.Rate, MB: r.MB}, loads{consume: r}, nil
		})
	}
}

// endToEnd sends a thousand messages a second and consumes them.
func (s *suite) endToEnd(ctx context.Context, name string) (suiteRow, error) {
	f := &benchFlags{server: s.server, topic: s.prefix + "e2e", queues: suiteQueues}
	var o bench.E2EOptions
	if err := f.aim(ctx, s.c, &o); err != nil {
		return suiteRow{}, err
	}
	o.Produce.Rate, o.Produce.Encoding, o.Produce.WarmUp, o.Produce.Duration = 1000, s.encoding, s.warmUp, s.duration
	o.Consume.Encoding = s.encoding
	return s.row(name, func(show func(bench.Progress)) (suiteRow, loads, error) {
		o.Produce.Progress = show
		r, err := bench.E2E(ctx, o)
		if err != nil {
			return suiteRow{}, loads{}, err
		}
		return suiteRow{Messages: r.Produce.Total, Rate: r.Consume.Rate, MB: r.Consume.MB, Latency: r.Consume.Latency},
			loads{produce: r.Produce, consume: r.Consume, lost: r.Lost}, nil
	})
}

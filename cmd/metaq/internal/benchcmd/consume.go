package benchcmd

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
	"github.com/metaqio/metaq/internal/tools/bench"
)

func newConsume() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "consume",
		Short: "Pull or pop messages and check them",
		Long: "Pulls all queues of a topic and checks each message: stored CRC, its own checksum, queue, offset and number.\n\n" +
			"It takes no part in the balancing of a group, and commits only if told to. Messages that no load generator made are counted, not checked.\n" +
			"With gRPC it receives and acknowledges, in a group of its own, and a message counts when it is acknowledged.",
		Example: "  metaq bench consume --to-end\n  metaq bench consume --from latest --duration 30s --connections 4\n" +
			"  metaq bench consume --to-end --pull 1000 --header binary --output json\n  metaq bench consume --to-end --pop\n" +
			"  metaq bench consume --to-end --protocol grpc",
		Args: cli.Args(cobra.NoArgs),
	}
	output, common := cli.OutputFlag(cmd), addBenchFlags(cmd)
	var o bench.ConsumeOptions
	flags := cmd.Flags()
	flags.IntVarP(&o.Connections, "connections", "c", 1, "connections that pull; the queues are dealt out to them")
	flags.IntVar(&o.Batch, "pull", 32, "messages that a pull asks for; RocketMQ gives 32 at most")
	flags.StringVarP(&o.Group, "group", "g", "metaq-bench", "consumer `GROUP`")
	flags.Int64Var(&o.Count, "count", 0, "end after so many messages; 0: by time")
	flags.BoolVar(&o.Commit, "commit", false, "commit what was consumed")
	flags.Uint32Var(&o.Run, "run", 0, "check only messages of that run, whose `NUMBER` bench produce prints; 0: all")
	flags.BoolVar(&o.Pop, "pop", false, "pop messages and acknowledge them, as pop consumers do, in a group of its own")
	from := flags.String("from", "earliest", "`PLACE` to begin with: earliest, latest, an offset, a date, or how long ago")
	toEnd := flags.Bool("to-end", false, "end when everything is consumed that is there now")
	addAckFlags(cmd, &o)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		var err error
		if o.Encoding, err = common.header(); err != nil {
			return err
		}
		position, err := cli.ParsePosition(*from, time.Now())
		if err != nil {
			return err
		}
		o.WarmUp, o.Duration, o.Live = common.warmUp, common.duration, *from == "latest"
		if (*toEnd || o.Count > 0) && !flags.Changed("duration") {
			o.Duration = 0
		}
		o.Pop = o.Pop || common.usesGRPC()
		own := o.Pop && !flags.Changed("group") // the group is the run's, and goes with it
		switch {
		case common.usesGRPC() && !own && (*toEnd || flags.Changed("from")):
			return cli.Usagef("with gRPC, --group goes on at that group's offsets: --from and --to-end need a group of the run's own")
		case !common.usesGRPC() && o.Pop && (*from != "earliest" || o.Commit):
			return cli.Usagef("--pop begins with the earliest message, and commits by acknowledging")
		case own:
			o.Group = popGroup()
		}
		if err := o.Check(); err != nil {
			return cli.Usagef("%w", err)
		}
		return common.server.Run(cmd, func(ctx context.Context, c *admin.Client) error {
			result, err := common.consume(ctx, cmd, c, o, consumeRange{position, *toEnd, own})
			if err != nil {
				return common.explain(err)
			}
			return errors.Join(cli.Print(cmd, *output, result, consumeGrid(result)), loads{consume: result}.verdict(cmd))
		})
	}
	return cmd
}

// consumeRange says which messages a run consumes.
type consumeRange struct {
	from     admin.Place
	toEnd    bool
	ownGroup bool
}

// consume finds the queues, and runs the load.
func (f *benchFlags) consume(ctx context.Context, cmd *cobra.Command, c *admin.Client, o bench.ConsumeOptions, r consumeRange) (_ *bench.ConsumeResult, err error) {
	route, err := c.Route(ctx, f.topic)
	if err != nil {
		return nil, err
	}
	o.Target = f.target(route, false)
	if o.Starts, err = f.starts(ctx, c, o.Target, r.from, r.toEnd); err != nil {
		return nil, err
	}
	if r.ownGroup {
		defer func() { err = errors.Join(err, dropGroup(ctx, f.server, c, o.Group)) }()
	}
	if r.ownGroup && f.usesGRPC() {
		if err := createGroupAt(ctx, c, o.Group, f.topic, r.from); err != nil {
			return nil, err
		}
	}
	show, clear := showProgress(cmd, "consume")
	defer clear()
	o.Progress = show
	return bench.Consume(ctx, o)
}

// popGroup returns an unused group name, because a group never pops again what it has acknowledged.
func popGroup() string { return fmt.Sprintf("metaq-bench-pop-%d", time.Now().UnixNano()) }

// dropGroup deletes a group that a run had for itself.
func dropGroup(ctx context.Context, server *cli.Remote, c *admin.Client, name string) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 30*time.Second)
	defer cancel()
	err := c.DeleteGroup(ctx, name, true)
	if cli.Forbidden(err) { // that request first lists all groups, and the use case does not
		if api, _ := (&cli.Admin{Remote: server}).UseCases(ctx, c, ""); api != nil {
			err = api.Do(ctx, http.MethodDelete, cli.Path("groups", name), nil, nil)
		}
	}
	if errors.Is(err, admin.ErrNotThere) || cli.ProblemCode(err) == "group-not-found" {
		return nil
	}
	return err
}

func consumeGrid(r *bench.ConsumeResult) cli.Grid {
	g := cli.Grid{Header: append([]any{"RECEIVED", "SECONDS", "MSG/S", "MB/S", "A PULL"}, latencyHeader...)}
	g.Add(append([]any{
		cli.Thousands(float64(r.Received)), seconds(r.Seconds), cli.Thousands(r.Rate), megabytes(r.MB), fmt.Sprintf("%.1f", r.PerPull),
	}, latencyCells(r.Latency)...)...)
	return g
}

func seconds(s float64) string    { return fmt.Sprintf("%.1f", s) }
func megabytes(mb float64) string { return fmt.Sprintf("%.1f", mb) }

package benchcmd

import (
	"context"
	"errors"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
	"github.com/metaqio/metaq/internal/tools/bench"
)

// produceFlags are those of a load that sends.
type produceFlags struct {
	o bench.ProduceOptions
}

func addProduceFlags(cmd *cobra.Command, rate float64) *produceFlags {
	f := &produceFlags{}
	flags := cmd.Flags()
	flags.IntVarP(&f.o.Connections, "connections", "c", 1, "connections that send")
	flags.IntVarP(&f.o.InFlight, "in-flight", "i", 0, "requests that a connection has under way; 0: one, or 1024 with --rate")
	flags.IntVarP(&f.o.Batch, "batch", "b", 1, "messages in a request")
	cli.SizeVar(flags, &f.o.Size, "size", 100, "bytes of a body")
	flags.Float64VarP(&f.o.Rate, "rate", "r", rate, "messages a second by a fixed schedule, over all connections; 0: as many as the server takes")
	flags.Int64Var(&f.o.Count, "count", 0, "end after so many messages, instead of by time; 0: by time")
	cli.DurationVar(flags, &f.o.Delay, "delay", 0, "delay of each message, to the millisecond; 0: none")
	flags.BoolVar(&f.o.Together, "together", false, "have all messages consumed at one moment: --delay after the start")
	flags.BoolVar(&f.o.Transaction, "transaction", false, "send half messages, and commit each; measured is the time until the commit is answered")
	flags.StringVar(&f.o.Group, "producer-group", "metaq-bench", "producer `GROUP`")
	return f
}

// options completes the options but for the target.
func (f *produceFlags) options(cmd *cobra.Command, of *benchFlags) (bench.ProduceOptions, error) {
	o := f.o
	encoding, err := of.header()
	if err != nil {
		return o, err
	}
	o.Encoding, o.WarmUp, o.Duration = encoding, of.warmUp, of.duration
	if o.Count > 0 && !cmd.Flags().Changed("duration") {
		o.Duration = 0
	}
	if err := o.Check(); err != nil {
		return o, cli.Usagef("%w", err)
	}
	return o, nil
}

func newProduce() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "produce",
		Short: "Send at full speed or at a fixed rate",
		Long: "Sends messages and measures the time until they are acknowledged.\n\n" +
			"Without --rate, each connection keeps its window of requests full (closed loop). With --rate, each message has a time at which\n" +
			"it is due, and its latency counts from then, so that a server that stalls is charged for all that had to wait. The topic is\n" +
			"made if it does not exist.",
		Example: "  metaq bench produce --connections 64\n  metaq bench produce --connections 4 --in-flight 1024 --header binary\n" +
			"  metaq bench produce --rate 20000 --connections 4 --duration 30s --output json\n" +
			"  metaq bench produce --connections 4 --batch 32 --size 1024\n" +
			"  metaq bench produce --connections 64 --transaction\n  metaq bench produce --connections 64 --delay 10s\n" +
			"  metaq bench produce --protocol grpc --in-flight 64",
		Args: cli.Args(cobra.NoArgs),
	}
	output, common := cli.OutputFlag(cmd), addBenchFlags(cmd)
	load := addProduceFlags(cmd, 0)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		o, err := load.options(cmd, common)
		if err != nil {
			return err
		}
		return common.server.Run(cmd, func(ctx context.Context, c *admin.Client) error {
			r, err := common.route(ctx, c)
			if err != nil {
				return err
			}
			o.Target = common.target(r, true)
			show, clear := showProgress(cmd, "produce")
			o.Progress = show
			result, err := bench.Produce(ctx, o)
			clear()
			if err != nil {
				return common.explain(err)
			}
			return errors.Join(cli.Print(cmd, *output, result, produceGrid(result)), loads{produce: result}.verdict(cmd))
		})
	}
	return cmd
}

func produceGrid(r *bench.ProduceResult) cli.Grid {
	g := cli.Grid{Header: append([]any{"SENT", "SECONDS", "MSG/S", "MB/S"}, latencyHeader...)}
	g.Add(append([]any{cli.Thousands(float64(r.Acked)), seconds(r.Seconds), cli.Thousands(r.Rate), megabytes(r.MB)}, latencyCells(r.Latency)...)...)
	if r.Lateness != nil {
		g.Add(append([]any{"", "", "", "late by"}, latencyCells(r.Lateness)...)...)
	}
	return g
}

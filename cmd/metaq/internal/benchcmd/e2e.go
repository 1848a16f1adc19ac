package benchcmd

import (
	"context"
	"errors"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
	"github.com/metaqio/metaq/internal/tools/bench"
)

func newE2E() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "e2e",
		Short: "Measure end-to-end latency at a fixed rate",
		Long: "Sends by a fixed schedule, consumes at the same time from the ends of the queues, and waits until everything that was\n" +
			"acknowledged has arrived. The latency counts from when a message was due, whatever became of those before it.",
		Example: "  metaq bench e2e --rate 1000 --duration 30s\n  metaq bench e2e --rate 50000 --connections 4 --consumers 4 --output json\n" +
			"  metaq bench e2e --protocol grpc --rate 1000",
		Args: cli.Args(cobra.NoArgs),
	}
	output, common := cli.OutputFlag(cmd), addBenchFlags(cmd)
	load := addProduceFlags(cmd, 1000)
	var consume bench.ConsumeOptions
	cmd.Flags().IntVar(&consume.Connections, "consumers", 1, "connections that pull")
	cmd.Flags().IntVar(&consume.Batch, "pull", 32, "messages that a pull asks for")
	cmd.Flags().StringVarP(&consume.Group, "group", "g", "metaq-bench", "consumer `GROUP`")
	addAckFlags(cmd, &consume)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		o := bench.E2EOptions{Consume: consume}
		var err error
		if o.Produce, err = load.options(cmd, common); err != nil {
			return err
		}
		o.Consume.Encoding, o.Consume.Pop = o.Produce.Encoding, common.usesGRPC()
		if err := o.Consume.Check(); err != nil {
			return cli.Usagef("%w", err)
		}
		return common.server.Run(cmd, func(ctx context.Context, c *admin.Client) (err error) {
			if err := common.aim(ctx, c, &o); err != nil {
				return err
			}
			if common.usesGRPC() && !cmd.Flags().Changed("group") {
				o.Consume.Group = popGroup()
				defer func() { err = errors.Join(err, dropGroup(ctx, common.server, c, o.Consume.Group)) }()
				if err := createGroupAt(ctx, c, o.Consume.Group, common.topic, admin.Latest()); err != nil {
					return err
				}
			}
			show, clear := showProgress(cmd, "e2e")
			o.Produce.Progress = show
			result, err := bench.E2E(ctx, o)
			clear()
			if err != nil {
				return common.explain(err)
			}
			l := loads{produce: result.Produce, consume: result.Consume, lost: result.Lost}
			return errors.Join(cli.Print(cmd, *output, result, e2eGrid(result)), l.verdict(cmd))
		})
	}
	return cmd
}

// aim sets the target queues of a run's producers and consumers.
func (f *benchFlags) aim(ctx context.Context, c *admin.Client, o *bench.E2EOptions) error {
	r, err := f.route(ctx, c)
	if err != nil {
		return err
	}
	o.Produce.Target, o.Consume.Target = f.target(r, true), f.target(r, false)
	o.Consume.Starts, err = f.starts(ctx, c, o.Consume.Target, admin.Latest(), false)
	return err
}

func e2eGrid(r *bench.E2EResult) cli.Grid {
	g := cli.Grid{Header: append([]any{"WHAT", "MESSAGES", "MSG/S"}, latencyHeader...)}
	row := func(what string, n int64, rate float64, l *bench.Latency) {
		g.Add(append([]any{what, cli.Thousands(float64(n)), cli.Thousands(rate)}, latencyCells(l)...)...)
	}
	row("end to end", r.Consume.Received, r.Consume.Rate, r.Consume.Latency)
	row("acknowledged", r.Produce.Acked, r.Produce.Rate, r.Produce.Latency)
	if r.Produce.Lateness != nil {
		g.Add(append([]any{"sent late by", "", ""}, latencyCells(r.Produce.Lateness)...)...)
	}
	return g
}

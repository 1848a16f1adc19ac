package importcmd

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
	"github.com/metaqio/metaq/internal/tools/importer/source"
	"github.com/metaqio/metaq/internal/tools/moveback"
)

// NewMoveBack returns the command `metaq export rocketmq`.
func NewMoveBack() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "rocketmq",
		Short: "Move back to Apache RocketMQ, with the unconsumed messages and each group's progress",
		Long: "Copies topics, groups, and the unconsumed and delayed messages to a RocketMQ that has name servers of its own. Stop the clients first.\n" +
			"It begins by naming what cannot be copied, and changes nothing in MetaQ. If it is interrupted, run it again.",
		Example: "  metaq export rocketmq --to new-ns:9876 --dry-run\n  metaq export rocketmq --to new-ns:9876 --yes",
		Args:    cli.Args(cobra.NoArgs),
	}
	server, to := cli.AdminFlags(cmd), addRocketMQFlags(cmd, "to", "`ADDRESS` of RocketMQ's name server")
	yes, dryRun, output, m := cli.YesFlag(cmd), cli.DryRunFlag(cmd), cli.OutputFlag(cmd), new(moveback.Mover)
	cmd.Flags().StringSliceVar(&m.Without, "without", nil, "leave these `TOPICS` behind")
	cmd.Flags().BoolVar(&m.Consumed, "consumed", false, "also copy the messages that all groups have consumed")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		o, err := to.options(cmd)
		if err != nil {
			return err
		}
		if len(o.Nameservers) == 0 {
			return cli.Usagef("--to is needed: the address of RocketMQ's name server")
		}
		return server.Run(cmd, func(ctx context.Context, c *admin.Client) error {
			api, err := server.UseCases(ctx, c, "")
			switch {
			case err != nil:
				return err
			case api == nil:
				return errors.New("--server must be a MetaQ whose name server knows no other brokers")
			}
			var shards struct{ Items []string } // UseCases does not report why it was refused these
			if err := api.Do(ctx, http.MethodGet, "/shards/names", nil, &shards); err != nil {
				return err
			}
			api.Classic = false // the classic protocol carries only a part of the API
			line, printed := cli.NewStatusLine(cmd), time.Now()
			m.Source, m.API, m.Shards, m.Target = c, api, shards.Items, source.New(o)
			defer m.Target.Close()
			m.Progress = func(step string, done, total int64) {
				text := fmt.Sprintf("%s: %s of %s", step, number(done), cli.Counted(total, "message"))
				line.Set("%s %s", cli.Bar(float64(done)/float64(max(total, 1))), text)
				if !line.Live() && time.Since(printed) >= printPeriod {
					printed = time.Now()
					fmt.Fprintln(cmd.ErrOrStderr(), text)
				}
			}
			plan, err := m.Plan(ctx)
			line.Clear()
			if err != nil {
				return err
			}
			if err := errors.Join(printPlan(cmd, *output, plan), plan.Err()); err != nil {
				return err
			}
			if *dryRun {
				cli.Done(cmd, "nothing was changed")
				return nil
			}
			if err := cli.Confirm(cmd, *yes, "copy to RocketMQ"); err != nil {
				return err
			}
			result, err := plan.Copy(ctx)
			line.Clear()
			copied := fmt.Sprintf("copied %s and %s", cli.Counted(result.Messages, "message"), cli.Counted(result.Delayed, "delayed message"))
			if err != nil {
				return fmt.Errorf("%w\n%s, but the copy is not complete: once the cause is mended, run the command again to go on", err, copied)
			}
			cli.Done(cmd, "%s, and set the progress of %s: the clients can use RocketMQ now", copied, cli.Counted(plan.Groups, "group"))
			return nil
		})
	}
	return cmd
}

func printPlan(cmd *cobra.Command, output cli.Format, plan *moveback.Plan) error {
	g := cli.Grid{Header: []any{"TOPIC", "QUEUES", "MESSAGES TO COPY", "DELAYED", "SIZE"}}
	for _, t := range plan.Topics {
		g.Add(t.Topic, t.Queues, t.Messages, t.Delayed, cli.Size(t.Bytes))
	}
	err := cli.Print(cmd, output, plan, g)
	printRemarks(cmd, plan.Notes)
	return err
}

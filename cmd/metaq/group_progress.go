package main

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
)

func newGroupProgress() *cobra.Command {
	cmd := &cobra.Command{
		Use:     "progress GROUP",
		Short:   "Show the offset and lag of a group in each queue",
		Example: "  metaq group progress billing\n  metaq group progress billing --output json | jq 'map(.lag) | add'",
		Args:    cli.Args(cobra.ExactArgs(1)),
	}
	server, output := cli.RemoteFlags(cmd), cli.OutputFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		return server.Run(cmd, func(ctx context.Context, c *admin.Client) error {
			progress, err := c.Progress(ctx, args[0])
			if err != nil {
				return err
			}
			if len(progress) == 0 {
				return fmt.Errorf("group %s has consumed nothing yet, or %w", args[0], admin.ErrNotThere)
			}
			g := cli.Grid{Header: []any{"TOPIC", "BROKER", "QUEUE", "COMMITTED", "MAX", "LAG", "LOST", "IN FLIGHT", "LAST CONSUMED"}}
			lag, lost, inFlight := int64(0), int64(0), int64(0)
			for _, q := range progress {
				g.Add(q.Topic, q.Broker, q.ID, q.Committed, q.Max, q.Lag, q.Lost, q.InFlight, cli.Moment(q.Last))
				lag += q.Lag
				lost += q.Lost
				inFlight += q.InFlight
			}
			g.Add("total", "", "", "", "", lag, lost, inFlight, "")
			return cli.Print(cmd, *output, progress, g)
		})
	}
	return cmd
}

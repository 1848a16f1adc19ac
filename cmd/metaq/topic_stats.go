package main

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
)

func newTopicStats() *cobra.Command {
	cmd := &cobra.Command{
		Use:     "stats TOPIC",
		Short:   "Show what the queues of a topic hold",
		Example: "  metaq topic stats orders",
		Args:    cli.Args(cobra.ExactArgs(1)),
	}
	server, output, only := cli.RemoteFlags(cmd), cli.OutputFlag(cmd), cli.QueueFlags(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		return server.Run(cmd, func(ctx context.Context, c *admin.Client) error {
			stats, err := c.TopicStats(ctx, args[0])
			if err == nil {
				stats, err = cli.InQueues(only, stats, func(s admin.QueueStats) admin.Queue { return s.Queue })
			}
			if err != nil {
				return err
			}
			g := cli.Grid{Header: []any{"BROKER", "QUEUE", "MIN", "MAX", "MESSAGES", "LAST"}}
			total := int64(0)
			for _, q := range stats {
				g.Add(q.Broker, q.ID, q.Min, q.Max, q.Max-q.Min, cli.Moment(q.Last))
				total += q.Max - q.Min
			}
			g.Add("total", "", "", "", total, "")
			return cli.Print(cmd, *output, stats, g)
		})
	}
	return cmd
}

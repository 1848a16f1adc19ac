package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
	"github.com/metaqio/metaq/internal/broker/state/clients"
)

func newGroupRunning() *cobra.Command {
	cmd := &cobra.Command{
		Use:     "running GROUP",
		Short:   "Ask the members of a consumer group what they are doing",
		Example: "  metaq group running billing\n  metaq group running billing --client 10.0.0.1@4711 --stacks",
		Args:    cli.Args(cobra.ExactArgs(1)),
	}
	server, output := cli.RemoteFlags(cmd), cli.OutputFlag(cmd)
	client := cmd.Flags().String("client", "", "only the member with that client `ID`")
	stacks := cmd.Flags().Bool("stacks", false, "with what their threads do")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		return server.Run(cmd, func(ctx context.Context, c *admin.Client) error {
			ids := []string{*client}
			if *client == "" {
				m, err := c.Members(ctx, args[0])
				if err != nil {
					return err
				}
				ids = ids[:0]
				for _, member := range m.Members {
					ids = append(ids, member.ClientID)
				}
			}
			if len(ids) == 0 {
				return cmp.Or(cli.ClassicDirectory(c).Require(ctx), fmt.Errorf("nobody of group %s is connected", args[0]))
			}
			list, failed := []admin.Running{}, error(nil)
			g := cli.Grid{Header: []any{"CLIENT", "TOPIC", "BROKER", "QUEUE", "COMMITTED", "CACHED", "LAST PULLED", "LAST CONSUMED"}}
			for _, id := range ids {
				r, err := c.Running(ctx, args[0], id, *stacks)
				failed = errors.Join(failed, err)
				if err != nil { // the other members are still shown
					continue
				}
				list = append(list, r)
				switch {
				case r.Properties["PROP_CONSUME_TYPE"] == clients.ConsumePop:
					g.Add(id, "-", "all", "all", "-", "-", "-", "-")
				case len(r.Queues) == 0:
					g.Add(id, "-", "none", "none", "-", "-", "-", "-")
				}
				for _, q := range r.Queues {
					g.Add(id, q.Topic, q.Broker, q.ID, q.Committed, q.Cached, cli.Moment(q.LastPulled), cli.Moment(q.LastConsumed))
				}
			}
			if len(list) == 0 {
				return failed
			}
			if err := cli.Print(cmd, *output, list, g); err != nil || *output != cli.FormatTable {
				return errors.Join(err, failed)
			}
			for _, r := range list {
				if r.Stacks != "" {
					if _, err := fmt.Fprintf(cmd.OutOrStdout(), "\n%s\n%s\n", cli.Escape(r.ClientID), cli.EscapeLines(r.Stacks)); err != nil {
						return err
					}
				}
			}
			return failed
		})
	}
	return cmd
}

package main

import (
	"context"
	"time"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
	"github.com/metaqio/metaq/internal/base/names"
)

func newTxnShow() *cobra.Command {
	cmd := &cobra.Command{
		Use:     "show POSITION",
		Short:   "Show an open transaction and its message",
		Example: "  metaq txn show 1048576",
		Args:    cli.Args(cobra.ExactArgs(1)),
	}
	server, output, broker := cli.RemoteFlags(cmd), cli.OutputFlag(cmd), brokerFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		position, err := parsePosition(args[0], "txn")
		if err != nil {
			return err
		}
		return server.Run(cmd, func(ctx context.Context, c *admin.Client) error {
			t, err := c.Transaction(ctx, *broker, position)
			if err != nil {
				return err
			}
			m, err := c.HalfMessage(ctx, t)
			if err != nil {
				return err
			}
			shown := struct {
				admin.Transaction
				Message shownMessage `json:"message"`
			}{t, shownMessage{m}}
			return cli.Print(cmd, *output, shown, txnDetails(&t, &m, time.Now()))
		})
	}
	return cmd
}

// txnDetails has a row for everything that is known of a transaction.
func txnDetails(t *admin.Transaction, m *admin.Message, now time.Time) cli.Grid {
	g := cli.Grid{Header: []any{"FIELD", "VALUE"}}
	g.Add("broker", t.Broker)
	g.Add("position", t.Position)
	g.Add("group", names.ShownGroup(t.Group))
	g.Add("producers online", t.Online)
	g.Add("age", age(t.Stored, now))
	g.Add("checks", t.Checks)
	g.Add("next check", cli.Moment(t.NextCheck))
	if t.Immunity != nil {
		g.Add("immunity", time.Duration(*t.Immunity)*time.Millisecond)
	}
	g.Add("for topic", names.ShownTopic(t.Topic))
	g.Add("for queue", t.Queue)
	rest := messageDetails(m)
	g.Rows = append(g.Rows, rest.Rows[4:]...) // without where the half message lies
	return g
}

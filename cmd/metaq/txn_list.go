package main

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
)

func newTxnList() *cobra.Command {
	cmd := &cobra.Command{
		Use:     "list",
		Short:   "List open transactions, oldest first",
		Example: "  metaq txn list\n  metaq txn list --group payments --output json",
		Args:    cli.Args(cobra.NoArgs),
	}
	server, output := cli.RemoteFlags(cmd), cli.OutputFlag(cmd)
	group := cmd.Flags().StringP("group", "g", "", "only those of that `GROUP` of producers")
	broker := cmd.Flags().StringP("broker", "b", "", "only those of the broker of that `NAME`")
	limit := cmd.Flags().IntP("limit", "l", 100, "so many of each broker")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if *limit < 1 {
			return cli.Usagef("--limit must be 1 or more")
		}
		return server.Run(cmd, func(ctx context.Context, c *admin.Client) error {
			if err := cli.CheckBroker(ctx, c, *broker); err != nil {
				return err
			}
			list, open, err := c.Transactions(ctx, *group, *limit)
			if err != nil {
				return err
			}
			list = slices.DeleteFunc(list, func(t admin.Transaction) bool { return *broker != "" && t.Broker != *broker })
			if len(list) == 0 && *output == cli.FormatTable {
				cli.Done(cmd, "no open transactions%s", ofProducerGroup(*group))
				return nil
			}
			if len(list) < open && *group == "" && *broker == "" {
				cli.Done(cmd, "%d of %d open transactions", len(list), open)
			}
			return cli.Print(cmd, *output, list, txnGrid(list, time.Now()))
		})
	}
	return cmd
}

// ofProducerGroup repeats a filter that has left nothing. A server keeps no list of producer groups by which the name could be checked.
func ofProducerGroup(group string) string {
	if group == "" {
		return ""
	}
	return " of producer group " + group
}

// txnGrid has a row for each transaction.
func txnGrid(list []admin.Transaction, now time.Time) cli.Grid {
	g := cli.Grid{Header: []any{"BROKER", "POSITION", "GROUP", "ONLINE", "TOPIC", "AGE", "CHECKS", "NEXT CHECK", "ID", "KEYS"}}
	for _, t := range list {
		g.Add(t.Broker, t.Position, t.Group, t.Online, cmp.Or(t.Topic, "unreadable"), age(t.Stored, now), t.Checks, cli.Moment(t.NextCheck),
			cmp.Or(t.ID, "-"), cmp.Or(t.Keys, "-"))
	}
	return g
}

// age is how long ago a time is, to the second.
func age(ms int64, now time.Time) time.Duration {
	return max(now.Sub(time.UnixMilli(ms)), 0).Truncate(time.Second)
}

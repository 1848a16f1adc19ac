package main

import (
	"cmp"
	"context"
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
	group := cmd.Flags().StringP("group", "g", "", "only those of that `GROUP` of producers")
	return pendingList[admin.Transaction]{
		filter: group, grid: txnGrid, plural: "open transactions",
		read: func(ctx context.Context, c *admin.Client, limit int) ([]admin.Transaction, int, error) {
			return c.Transactions(ctx, *group, limit)
		},
		brokerOf: func(t admin.Transaction) string { return t.Broker },
		none:     func() string { return "no open transactions" + ofProducerGroup(*group) },
	}.command(cmd)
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

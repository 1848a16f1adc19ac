package main

import (
	"context"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
)

// pendingList is a command that lists what waits on each broker: delayed messages or open transactions.
type pendingList[T any] struct {
	filter *string // the command's own flag
	// read returns up to limit items of each broker, and the number of all items, whatever the filter is.
	read     func(ctx context.Context, c *admin.Client, limit int) (list []T, total int, err error)
	brokerOf func(T) string
	grid     func(list []T, now time.Time) cli.Grid
	none     func() string // printed instead of an empty table
	plural   string        // of an item
}

// command gives cmd the shared flags, and what it does.
func (l pendingList[T]) command(cmd *cobra.Command) *cobra.Command {
	server, output := cli.RemoteFlags(cmd), cli.OutputFlag(cmd)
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
			list, total, err := l.read(ctx, c, *limit)
			if err != nil {
				return err
			}
			list = slices.DeleteFunc(list, func(item T) bool { return *broker != "" && l.brokerOf(item) != *broker })
			if len(list) == 0 && *output == cli.FormatTable {
				cli.Done(cmd, "%s", l.none())
				return nil
			}
			if len(list) < total && *l.filter == "" && *broker == "" {
				cli.Done(cmd, "%d of %d %s", len(list), total, l.plural)
			}
			return cli.Print(cmd, *output, list, l.grid(list, time.Now()))
		})
	}
	return cmd
}

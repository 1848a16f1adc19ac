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

func newTimerList() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "list",
		Short: "List pending delayed messages, earliest first",
		Long: "Lists messages that wait for their time, the next ones first: those with a delay level, those with a time, and retries.\n" +
			"With --topic it looks through all of them, which takes its time when there are millions.",
		Example: "  metaq timer list\n  metaq timer list --topic orders --output json",
		Args:    cli.Args(cobra.NoArgs),
	}
	server, output := cli.RemoteFlags(cmd), cli.OutputFlag(cmd)
	topic := cmd.Flags().StringP("topic", "t", "", "only those for that `TOPIC`")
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
			list, pending, err := c.Timers(ctx, *topic, *limit)
			if err == nil && len(list) == 0 {
				err = cli.ClassicDirectory(c).Require(ctx)
			}
			if err != nil {
				return err
			}
			list = slices.DeleteFunc(list, func(t admin.Timer) bool { return *broker != "" && t.Broker != *broker })
			if len(list) == 0 && *output == cli.FormatTable {
				cli.Done(cmd, "no message waits for its time")
				return nil
			}
			if len(list) < pending && *topic == "" && *broker == "" {
				cli.Done(cmd, "%d of %d messages that wait", len(list), pending)
			}
			return cli.Print(cmd, *output, list, timerGrid(list, time.Now()))
		})
	}
	return cmd
}

// timerGrid has a row for each message.
func timerGrid(list []admin.Timer, now time.Time) cli.Grid {
	g := cli.Grid{Header: []any{"BROKER", "POSITION", "TOPIC", "DUE", "IN", "LEVEL", "SIZE", "ID", "KEYS"}}
	for _, t := range list {
		g.Add(t.Broker, t.Position, cmp.Or(t.Topic, "unreadable"), cli.Moment(t.Due), until(t.Due, now), levelText(t.Level), t.Size, cmp.Or(t.ID, "-"), cmp.Or(t.Keys, "-"))
	}
	return g
}

// until is how long it is to a time, to the second.
func until(ms int64, now time.Time) time.Duration {
	return max(time.UnixMilli(ms).Sub(now), 0).Truncate(time.Second)
}

func levelText(level int32) any {
	if level == 0 {
		return "-"
	}
	return level
}

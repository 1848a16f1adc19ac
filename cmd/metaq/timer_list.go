package main

import (
	"cmp"
	"context"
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
	topic := cmd.Flags().StringP("topic", "t", "", "only those for that `TOPIC`")
	return pendingList[admin.Timer]{
		filter: topic, grid: timerGrid, plural: "messages that wait",
		read: func(ctx context.Context, c *admin.Client, limit int) ([]admin.Timer, int, error) {
			list, pending, err := c.Timers(ctx, *topic, limit)
			if err == nil && len(list) == 0 {
				err = cli.ClassicDirectory(c).Require(ctx)
			}
			return list, pending, err
		},
		brokerOf: func(t admin.Timer) string { return t.Broker },
		none:     func() string { return "no message waits for its time" },
	}.command(cmd)
}

// timerGrid has a row for each message.
func timerGrid(list []admin.Timer, now time.Time) cli.Grid {
	g := cli.Grid{Header: []any{"BROKER", "POSITION", "TOPIC", "DUE", "IN", "LEVEL", "SIZE", "ID", "KEYS"}}
	for _, t := range list {
		g.Add(t.Broker, t.Position, cmp.Or(t.Topic, "unreadable"), cli.Moment(t.Due), until(t.Due, now), levelText(t.Level), t.Size, cmp.Or(t.ID, "-"), cmp.Or(t.Keys, "-"))
	}
	return g
}

// until returns the time that remains until a given moment, to the second.
func until(ms int64, now time.Time) time.Duration {
	return max(time.UnixMilli(ms).Sub(now), 0).Truncate(time.Second)
}

func levelText(level int32) any {
	if level == 0 {
		return "-"
	}
	return level
}

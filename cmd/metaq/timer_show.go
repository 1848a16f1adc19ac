package main

import (
	"context"
	"time"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
	"github.com/metaqio/metaq/internal/base/names"
)

func newTimerShow() *cobra.Command {
	cmd := &cobra.Command{
		Use:     "show POSITION",
		Short:   "Show a pending delayed message",
		Example: "  metaq timer show 1048576",
		Args:    cli.Args(cobra.ExactArgs(1)),
	}
	server, output, broker := cli.RemoteFlags(cmd), cli.OutputFlag(cmd), brokerFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		position, err := parsePosition(args[0], "timer")
		if err != nil {
			return err
		}
		return server.Run(cmd, func(ctx context.Context, c *admin.Client) error {
			t, err := c.Timer(ctx, *broker, position)
			if err != nil {
				return err
			}
			m, err := c.TimedMessage(ctx, t)
			if err != nil {
				return err
			}
			shown := struct {
				admin.Timer
				Message shownMessage `json:"message"`
			}{t, shownMessage{m}}
			return cli.Print(cmd, *output, shown, timerDetails(&t, &m, time.Now()))
		})
	}
	return cmd
}

// timerDetails has a row for everything that is known of a message that waits.
func timerDetails(t *admin.Timer, m *admin.Message, now time.Time) cli.Grid {
	g := cli.Grid{Header: []any{"FIELD", "VALUE"}}
	g.Add("broker", t.Broker)
	g.Add("position", t.Position)
	g.Add("due", cli.Moment(t.Due))
	g.Add("in", until(t.Due, now))
	g.Add("delay level", levelText(t.Level))
	g.Add("for topic", names.ShownTopic(t.Topic))
	g.Add("for queue", t.Queue)
	g.Add("recall handle", t.RecallHandle)
	g.Rows = append(g.Rows, messageDetails(m).Rows[4:]...) // without where the message waits
	return g
}

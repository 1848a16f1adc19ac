package main

import (
	"context"
	"time"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/client/admin"
)

func newTimerShow() *cobra.Command {
	cmd := &cobra.Command{
		Use:     "show POSITION",
		Short:   "Show a pending delayed message",
		Example: "  metaq timer show 1048576",
		Args:    arguments(cobra.ExactArgs(1)),
	}
	server, output, broker := addRemoteFlags(cmd), outputFlag(cmd), brokerFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		position, err := parsePosition(args[0], "timer")
		if err != nil {
			return err
		}
		return server.run(cmd, func(ctx context.Context, c *admin.Client) error {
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
			return printResult(cmd, *output, shown, timerDetails(&t, &m, time.Now()))
		})
	}
	return cmd
}

// timerDetails has a row for everything that is known of a message that waits.
func timerDetails(t *admin.Timer, m *admin.Message, now time.Time) grid {
	g := grid{Header: []any{"FIELD", "VALUE"}}
	g.add("broker", t.Broker)
	g.add("position", t.Position)
	g.add("due", moment(t.Due))
	g.add("in", until(t.Due, now))
	g.add("delay level", levelText(t.Level))
	g.add("for topic", t.Topic)
	g.add("for queue", t.Queue)
	g.add("recall handle", t.RecallHandle)
	g.Rows = append(g.Rows, messageDetails(m).Rows[4:]...) // without where the message waits
	return g
}

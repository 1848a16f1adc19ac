package main

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
	"github.com/metaqio/metaq/message"
)

func newMessageTrace() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "trace ID",
		Short: "Show the trace that clients recorded for a message",
		Long: "Shows the trace of a message: what producers and consumers that trace have told of it, in the order of their clocks.\n" +
			"The id is the message's unique key. Traces of the Java, Go and C++ clients are understood.",
		Example: "  metaq message trace C0A8006400002A9F0000018C2F3B0001\n  metaq message trace C0A8006400002A9F0000018C2F3B0001 --trace-topic my-traces",
		Args:    cli.Args(cobra.ExactArgs(1)),
	}
	server, output := cli.RemoteFlags(cmd), cli.OutputFlag(cmd)
	topics := cmd.Flags().StringSlice("trace-topic", nil, "`TOPIC` with traces; otherwise those that clients use by themselves")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		return server.Run(cmd, func(ctx context.Context, c *admin.Client) error {
			in := *topics
			if len(in) == 0 {
				var err error
				if in, err = c.TraceTopics(ctx); cli.Forbidden(err) { // the caller may not list topics
					in = []string{message.TopicTrace}
				} else if err != nil {
					return err
				}
			}
			if len(in) == 0 {
				return fmt.Errorf("the server has no trace topic; --trace-topic names another one")
			}
			events, err := c.Trace(ctx, in, args[0])
			if err != nil {
				return err
			}
			if len(events) == 0 && *output == cli.FormatTable {
				cli.Done(cmd, "no client has told of message %s", args[0])
				return nil
			}
			if events == nil {
				events = []admin.TraceEvent{}
			}
			return cli.Print(cmd, *output, events, traceGrid(events))
		})
	}
	return cmd
}

// traceGrid has a row for each event.
func traceGrid(events []admin.TraceEvent) cli.Grid {
	g := cli.Grid{Header: []any{"TIME", "EVENT", "GROUP", "CLIENT", "COST", "RESULT", "RETRIES", "TOPIC"}}
	for i := range events {
		e := &events[i]
		cost := ""
		if e.Kind != admin.TraceGiven {
			cost = fmt.Sprint(e.Cost, " ms")
		}
		g.Add(cli.Moment(e.Time), traceEvent(e.Kind), e.Group, e.Client, cost, traceResult(e), e.Retries, e.Topic)
	}
	return g
}

// traceEvent says in a word what an event is.
func traceEvent(kind string) string {
	switch kind {
	case admin.TraceSent:
		return "sent"
	case admin.TraceGiven:
		return "given"
	case admin.TraceConsumed:
		return "consumed"
	case admin.TraceTransaction:
		return "decided"
	case admin.TraceRecalled:
		return "recalled"
	}
	return kind
}

// traceResult says how it ended.
func traceResult(e *admin.TraceEvent) string {
	switch {
	case e.State != "":
		return e.State
	case e.Outcome != "" && e.Success != nil && !*e.Success:
		return "failed: " + e.Outcome
	case e.Success == nil:
		return ""
	case *e.Success:
		return "success"
	}
	return "failed"
}

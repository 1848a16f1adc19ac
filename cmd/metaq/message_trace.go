package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
	"github.com/metaqio/metaq/internal/usecases/browse"
	"github.com/metaqio/metaq/internal/usecases/journey"
	"github.com/metaqio/metaq/internal/usecases/problem"
	"github.com/metaqio/metaq/message"
)

func newMessageTrace() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "trace ID",
		Short: "Show the way of a message, as clients and the server have recorded it",
		Long: "Shows the trace of a message: what producers and consumers that trace have told of it, in the order of their clocks.\n" +
			"The id is the message's unique key. Traces of the Java, Go and C++ clients are understood.\n" +
			"Where no client has traced, as with gRPC clients, it shows what the server knows: storing, retries, dead letters and the state in each group.",
		Example: "  metaq message trace C0A8006400002A9F0000018C2F3B0001\n  metaq message trace C0A8006400002A9F0000018C2F3B0001 --trace-topic my-traces",
		Args:    cli.Args(cobra.ExactArgs(1)),
	}
	server, output := cli.AdminFlags(cmd), cli.OutputFlag(cmd)
	topic := cmd.Flags().StringP("topic", "t", "", "the message's `TOPIC`, which RocketMQ needs for the state in each group")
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
			if way, err := journeyOf(ctx, server, c, args[0]); err == nil {
				events = addJourney(events, &way)
			} else if p, ok := errors.AsType[*problem.Problem](err); !cli.Forbidden(err) && (!ok || p.Status != http.StatusNotFound) {
				cli.Done(cmd, "the server's own record is left out: %v", err)
			}
			if len(events) == 0 {
				if err := cli.ClassicDirectory(c).Require(ctx); err != nil {
					return err
				}
			}
			if len(events) == 0 && *output == cli.FormatTable {
				cli.Done(cmd, "no client has told of message %s", args[0])
				return printGroups(ctx, cmd, finder{server, c}, *topic, args[0])
			}
			if events == nil {
				events = []admin.TraceEvent{}
			}
			if err := cli.Print(cmd, *output, events, traceGrid(events)); err != nil || *output != cli.FormatTable {
				return err
			}
			return printGroups(ctx, cmd, finder{server, c}, *topic, args[0])
		})
	}
	return cmd
}

// printGroups adds the state of a message in each group, if the message is still stored and the user may see that.
func printGroups(ctx context.Context, cmd *cobra.Command, f finder, topic, id string) error {
	var tracks []admin.Track
	if m, err := f.byID(ctx, topic, id); err == nil {
		tracks, _ = track(ctx, f.server, f.client, m)
	}
	if len(tracks) == 0 {
		return nil
	}
	fmt.Fprintln(cmd.OutOrStdout())
	return cli.Print(cmd, cli.FormatTable, tracks, trackGrid(tracks))
}

// journeyOf asks the server about a message. The journey is empty if the server has no API for that.
func journeyOf(ctx context.Context, server *cli.Admin, c *admin.Client, id string) (way journey.Journey, err error) {
	api, err := server.UseCases(ctx, c, "")
	if err != nil || api == nil {
		return way, err
	}
	var m browse.Message
	if err := api.Do(ctx, http.MethodGet, cli.Path("messages", id), nil, &m); err != nil {
		return way, err
	}
	err = api.Do(ctx, http.MethodGet, cli.Path("messages", m.Shard, m.Position, "journey"), nil, &way)
	return way, err
}

// addJourney adds the server's steps for the producer and the groups that have not traced.
func addJourney(traced []admin.TraceEvent, way *journey.Journey) (events []admin.TraceEvent) {
	add := func(group string, steps []journey.Step) {
		for _, s := range steps {
			e := admin.TraceEvent{Kind: string(s.Kind), MessageID: way.ID, Topic: way.Topic, Group: group, Client: s.Client, Outcome: s.Reason, Retries: int64(max(s.Attempt-1, 0))}
			if !s.Time.IsZero() {
				e.Time = s.Time.UnixMilli()
			}
			events = append(events, e)
		}
	}
	if !slices.ContainsFunc(traced, func(e admin.TraceEvent) bool { return e.Kind == admin.TraceSent }) {
		add("", way.Steps)
	}
	events = append(events, traced...)
	for _, c := range way.Copies {
		e := admin.TraceEvent{Kind: "copied", MessageID: way.ID, Topic: c.Topic, Time: c.Time.UnixMilli(), Outcome: "by binding " + c.Binding}
		if c.Refused {
			e.Kind = "refused"
		}
		if c.Binding != "" {
			events = append(events, e)
		}
	}
	for _, path := range way.Groups {
		if !slices.ContainsFunc(traced, func(e admin.TraceEvent) bool { return e.Group == path.Group }) {
			add(path.Group, path.Steps)
		}
	}
	return events
}

// traceGrid has a row for each event.
func traceGrid(events []admin.TraceEvent) cli.Grid {
	g := cli.Grid{Header: []any{"TIME", "EVENT", "GROUP", "CLIENT", "COST", "RESULT", "RETRIES", "TOPIC"}}
	for i := range events {
		e := &events[i]
		cost := ""
		if e.Kind != admin.TraceGiven && (e.Success != nil || e.Cost > 0 || e.State != "") {
			cost = fmt.Sprint(e.Cost, " ms")
		}
		g.Add(cli.Moment(e.Time), traceEvent(e.Kind), e.Group, e.Client, cost, traceResult(e), e.Retries, e.Topic)
	}
	return g
}

// traceEvent returns a one-word name for a trace event.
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

// traceResult describes the outcome of a trace event.
func traceResult(e *admin.TraceEvent) string {
	switch {
	case e.State != "":
		return e.State
	case e.Outcome != "" && e.Success != nil && !*e.Success:
		return "failed: " + e.Outcome
	case e.Success == nil:
		return e.Outcome
	case *e.Success:
		return "success"
	}
	return "failed"
}

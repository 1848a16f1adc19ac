package main

import (
	"cmp"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/client/outbox"
	"github.com/metaqio/metaq/client/outbox/outboxfile"
	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
)

// keptMessage is a message as `metaq outbox list` shows it.
type keptMessage struct {
	Number   int64     `json:"number"`
	Added    time.Time `json:"added"`
	Topic    string    `json:"topic"`
	ID       string    `json:"id"`
	Keys     []string  `json:"keys,omitempty"`
	OrderKey string    `json:"orderKey,omitempty"`
	Bytes    int       `json:"bytes"`
	Attempts int       `json:"attempts"`
	Refused  bool      `json:"refused"`
	Problem  string    `json:"problem,omitempty"`
}

func newOutboxList() *cobra.Command {
	cmd := &cobra.Command{
		Use:     "list FILE",
		Short:   "List unsent messages, oldest first",
		Example: "  metaq outbox list ./outbox\n  metaq outbox list ./outbox --refused --output json",
		Args:    cli.Args(cobra.ExactArgs(1)),
	}
	output := cli.OutputFlag(cmd)
	limit := cmd.Flags().IntP("limit", "l", 100, "so many at most")
	refused := cmd.Flags().Bool("refused", false, "only those that no server takes")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if *limit < 1 {
			return cli.Usagef("--limit must be 1 or more")
		}
		s, err := outboxfile.OpenReadOnly(args[0])
		if err != nil {
			return inUse(err)
		}
		defer s.Close()
		list := []keptMessage{}
		err = eachKept(cmd.Context(), s, func(e *outbox.Entry) bool {
			if e.Refused || !*refused {
				m := &e.Message
				list = append(list, keptMessage{
					Number: e.Seq, Added: e.Added, Topic: m.Topic, ID: m.ID, Keys: m.Keys, OrderKey: m.OrderKey, Bytes: len(m.Body),
					Attempts: e.Attempts, Refused: e.Refused, Problem: e.Problem,
				})
			}
			return len(list) < *limit
		})
		if err != nil {
			return err
		}
		stats, err := s.Stats(cmd.Context())
		if err != nil {
			return err
		}
		cli.Done(cmd, "%d messages wait, %d were refused", stats.Waiting, stats.Refused)
		if len(list) == 0 && *output == cli.FormatTable {
			return nil
		}
		return cli.Print(cmd, *output, list, keptGrid(list, time.Now()))
	}
	return cmd
}

func keptGrid(list []keptMessage, now time.Time) cli.Grid {
	g := cli.Grid{Header: []any{"NUMBER", "AGE", "TOPIC", "BYTES", "ATTEMPTS", "STATE", "ID", "KEYS", "PROBLEM"}}
	for _, m := range list {
		state := "waits"
		if m.Refused {
			state = "refused"
		}
		g.Add(m.Number, age(m.Added.UnixMilli(), now), cmp.Or(m.Topic, "damaged"), m.Bytes, m.Attempts, state, m.ID, cmp.Or(strings.Join(m.Keys, " "), "-"),
			cmp.Or(m.Problem, "-"))
	}
	return g
}

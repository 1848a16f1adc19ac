package main

import (
	"cmp"
	"encoding/json"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/storage/commitlog"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/message"
)

// shownChange is something that an administrator changed.
type shownChange struct {
	Time     int64         `json:"time"` // ms since 1970, the server's clock
	Position int64         `json:"position"`
	Actor    string        `json:"actor"` // client id, as far as it was known, and address
	Command  string        `json:"command"`
	Fields   entry.Command `json:"fields"`
	Shard    string        `json:"shard,omitempty"` // if several are shown
}

// showChanges prints what administrators changed.
func (f *showFlags) showChanges(cmd *cobra.Command, output cli.Format, dirs []string) error {
	all := []shownChange{}
	for _, dir := range dirs {
		var list []shownChange
		err := commitlog.Walk(dir, nil, message.Position(f.from), func(_ string, frame commitlog.Frame) error {
			_, err := readFrame(frame, func(item logItem) error {
				if f.topic != "" && item.topic != f.topic || item.command == nil {
					return nil
				}
				actor := entry.ActorOf(item.command)
				if actor == "" || f.several && actor == broker.CatalogSyncActor { // the original is shown
					return nil
				}
				if f.limit > 0 && len(list) == f.limit {
					list = append(list[:0], list[1:]...)
				}
				list = append(list, shownChange{frame.Time, int64(frame.Position), actor, item.command.Kind().String(), item.command, f.shard(dir)})
				return nil
			})
			_ = err // what cannot be read is log verify's to tell
			return nil
		})
		if err != nil {
			return err
		}
		all = append(all, list...)
	}
	g := cli.Grid{Header: []any{"TIME", "WHO", "CHANGE", "WHAT"}}
	if f.several {
		g.Header = append(g.Header, "SHARD")
		slices.SortStableFunc(all, func(a, b shownChange) int { return cmp.Compare(a.Time, b.Time) })
	}
	if f.limit > 0 {
		all = all[max(len(all)-f.limit, 0):]
	}
	for _, c := range all {
		what, err := describe(c.Fields)
		if err != nil {
			return err
		}
		g.Add([]any{cli.Moment(c.Time), c.Actor, c.Command, what, c.Shard}[:len(g.Header)]...)
	}
	return cli.Print(cmd, output, all, g)
}

// describe formats a command of the log as one line, without its author.
func describe(c entry.Command) (string, error) {
	b, err := json.Marshal(c)
	if err != nil {
		return "", err
	}
	var fields map[string]json.RawMessage
	if err := json.Unmarshal(b, &fields); err != nil {
		return "", err
	}
	delete(fields, "Actor")
	if b, err = json.Marshal(fields); err != nil {
		return "", err
	}
	return strings.TrimSpace(string(b)), nil
}

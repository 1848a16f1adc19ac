package admin

import (
	"context"
	"slices"
	"strings"

	"github.com/metaqio/metaq/internal/storage/entry"
)

// Note writes down what an administrator changed that is kept elsewhere: settings of the process, what name servers keep.
func (a *Admin) Note(ctx context.Context, what, detail string) error {
	return a.f.Store.Do(ctx, &entry.Note{What: what, Detail: detail, Actor: a.caller.Actor()})
}

// NoteSettings writes down that settings of the running process were changed, by RocketMQ's names.
func (a *Admin) NoteSettings(ctx context.Context, changes map[string]string) error {
	var commands []entry.Command
	for name, value := range changes {
		commands = append(commands, &entry.PutSetting{Name: name, Value: value, Actor: a.caller.Actor()})
	}
	slices.SortFunc(commands, func(x, y entry.Command) int {
		return strings.Compare(x.(*entry.PutSetting).Name, y.(*entry.PutSetting).Name)
	})
	return a.f.Store.Do(ctx, commands...)
}

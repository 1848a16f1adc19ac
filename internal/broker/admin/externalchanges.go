package admin

import (
	"context"
	"slices"
	"strings"

	"github.com/metaqio/metaq/internal/storage/entry"
)

// AuditExternalChange records an administrator's change to state outside the shard, such as process settings or name server data.
func (a *Admin) AuditExternalChange(ctx context.Context, what, detail string) error {
	return a.f.Store.Do(ctx, &entry.AuditRecord{What: what, Detail: detail, Actor: a.caller.Actor()})
}

// AuditSettings records that settings of the running process were changed. The keys of changes are RocketMQ's setting names.
func (a *Admin) AuditSettings(ctx context.Context, changes map[string]string) error {
	var commands []entry.Command
	for name, value := range changes {
		commands = append(commands, &entry.PutSetting{Name: name, Value: value, Actor: a.caller.Actor()})
	}
	slices.SortFunc(commands, func(x, y entry.Command) int {
		return strings.Compare(x.(*entry.PutSetting).Name, y.(*entry.PutSetting).Name)
	})
	return a.f.Store.Do(ctx, commands...)
}

package admin

import (
	"context"

	"github.com/metaqio/metaq/internal/broker/observe/audit"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/message"
)

// HaveOffsets reports for each group whether it has offsets in this shard.
func (a *Admin) HaveOffsets(groups []string) []bool {
	a.f.Store.Shard.RLock()
	defer a.f.Store.Shard.RUnlock()
	have := make([]bool, len(groups))
	for i, name := range groups {
		have[i] = a.f.Store.Offsets.Has(name)
	}
	return have
}

// ExpireGroups deletes groups with their offsets and retry topics, in one entry, and returns their names. It leaves out those that have
// members or no longer expire.
func (a *Admin) ExpireGroups(ctx context.Context, names []string) (expired []string, _ error) {
	a.f.Registry.Changing.Lock()
	defer a.f.Registry.Changing.Unlock()
	var commands []entry.Command
	var audits []func()
	for _, name := range names {
		g, ok := a.f.Store.Group(name)
		if !ok || !g.Expires() || a.f.Clients.Size(name) > 0 {
			continue
		}
		expired = append(expired, name)
		commands = append(commands, a.f.Registry.WithTombstones([]entry.Command{
			&entry.DeleteGroup{Name: name, CleanOffsets: true, Actor: a.caller.Actor()},
			&entry.DeleteTopic{Name: message.RetryTopic(name), Actor: a.caller.Actor()},
		})...)
		audits = append(audits, a.auditOffsets(ctx, name), func() {
			a.f.Audit.RecordCompleted(ctx, a.caller, audit.Change{Action: "delete", Kind: "group", Name: name, Before: g})
		})
	}
	if err := a.f.Store.Do(ctx, commands...); err != nil {
		return nil, err
	}
	for _, record := range audits {
		record()
	}
	return expired, nil
}

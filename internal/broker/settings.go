package broker

import (
	"context"

	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/view/setting"
)

// Settings returns the name server settings that a cluster stores in the log instead of in files, as far as this node has applied the log.
func (b *Broker) Settings() map[setting.Key]string {
	b.store.Shard.RLock()
	defer b.store.Shard.RUnlock()
	return b.settings.All()
}

// SettingsChanged returns a channel, for a single receiver, that signals each change of the settings.
func (b *Broker) SettingsChanged() <-chan struct{} { return b.settings.Changed }

// ChangeSettings stores how after differs from before, in one entry. If ctx ends first, that may happen all the same.
func (b *Broker) ChangeSettings(ctx context.Context, actor string, before, after map[setting.Key]string) error {
	var commands []entry.Command
	for k := range before {
		if _, stays := after[k]; !stays {
			commands = append(commands, &entry.PutSetting{Scope: k.Scope, Name: k.Name, Delete: true, Actor: actor})
		}
	}
	for k, value := range after {
		if old, was := before[k]; !was || old != value {
			commands = append(commands, &entry.PutSetting{Scope: k.Scope, Name: k.Name, Value: value, Actor: actor})
		}
	}
	return b.store.Do(ctx, commands...)
}

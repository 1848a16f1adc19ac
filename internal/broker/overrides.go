package broker

import (
	"context"
	"slices"

	"github.com/metaqio/metaq/internal/storage/entry"
)

// Overrides lists the stored settings that administrators have set over the network, in no order.
func (b *Broker) Overrides() (list []entry.Override) {
	b.store.Shard.RLock()
	defer b.store.Shard.RUnlock()
	for name := range b.overrides.Names() {
		list = append(list, *b.overrides.Get([]byte(name)))
	}
	return list
}

// StoreOverrides replaces all stored overrides, in one entry; it writes none if they are the same. Calls must not overlap.
func (b *Broker) StoreOverrides(ctx context.Context, list []entry.Override) error {
	var commands []entry.Command
	stored := b.Overrides()
	for _, old := range stored {
		if !slices.ContainsFunc(list, func(o entry.Override) bool { return o.Name == old.Name }) {
			commands = append(commands, &entry.DeleteOverride{Name: old.Name})
		}
	}
	for _, o := range list {
		if !slices.Contains(stored, o) {
			commands = append(commands, &entry.PutOverride{Override: o})
		}
	}
	if commands == nil {
		return nil
	}
	return b.store.Do(ctx, commands...)
}

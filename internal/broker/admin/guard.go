package admin

import (
	"cmp"
	"context"

	"github.com/metaqio/metaq/internal/storage/entry"
)

// A Guard refuses to change a topic to new configurations, by shard, if that would lose pending messages. It asks the shards, so it runs
// without Registry.Changing.
type Guard func(ctx context.Context, old *entry.Topic, after map[string]entry.Topic) error

// Counted returns an Admin that skips the [Guard], for a caller that has counted what its change takes.
func (a *Admin) Counted(discards bool) *Admin {
	return &Admin{f: a.f, caller: a.caller, counted: true, discards: discards}
}

// AtOnce returns an Admin for tests, whose changes take no steps, whatever is pending.
func (a *Admin) AtOnce() *Admin { return &Admin{f: a.f, caller: a.caller, counted: true, atOnce: true} }

func (a *Admin) guard(ctx context.Context, name, only string, edit TopicEdit) error {
	if a.counted || a.f.Guard == nil {
		return nil
	}
	if old, after := a.Preview(name, only, edit); old != nil {
		return a.f.Guard(ctx, old, after)
	}
	return nil
}

// Preview returns a topic, and the configurations that an edit would give the shards that have the topic now. old is nil if there is no
// such topic, or if the edit is invalid: the change itself then says why.
func (a *Admin) Preview(name, only string, edit TopicEdit) (old *entry.Topic, after map[string]entry.Topic) {
	if old = a.topicRow(name); old == nil {
		return nil, nil
	}
	after = old.Configs(a.allShards())
	for shard, before := range after {
		if cmp.Or(only, shard) != shard {
			continue
		}
		t, err := edit(&before)
		if err != nil {
			return nil, nil
		} else if t == nil {
			continue
		}
		t.Attributes, err = changeAttributes(before.Attributes, a.unappliedChanges(before.Attributes, inStoredForm(t.Attributes)), false)
		if err != nil || checkQueues(t, true) != nil {
			return nil, nil
		}
		after[shard] = *t
	}
	return old, after
}

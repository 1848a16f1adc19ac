package admin

import (
	"context"

	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/audit"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/message"
)

// auditTopic audits what happens to a topic until done is called. REQUIRES: Registry.Changing, until then.
func (a *Admin) auditTopic(ctx context.Context, name string) (_ context.Context, done func()) {
	return a.f.Audit.Watch(ctx, a.caller, "topic", name, func() any { return ifThere(a.f.Store.CatalogTopic(name)) })
}

// auditGroup is auditTopic for a consumer group.
func (a *Admin) auditGroup(ctx context.Context, name string) (_ context.Context, done func()) {
	return a.f.Audit.Watch(ctx, a.caller, "group", name, func() any { return ifThere(a.f.Store.Group(name)) })
}

func ifThere(state any, ok bool) any {
	if !ok {
		return nil
	}
	return state
}

// offsetState is offsets by topic and queue.
type offsetState map[string]map[int32]message.QueueOffset

// reset makes resets of one group by f, and audits them.
func (a *Admin) reset(ctx context.Context, f func(context.Context, ...*entry.ResetOffsets) error, resets ...*entry.ResetOffsets) error {
	if len(resets) == 0 {
		return nil
	}
	before, after := offsetState{}, offsetState{}
	for _, r := range resets {
		was, now := byQueue(a.f.Store.Committed(r.Group, r.Topic)), byQueue(r.Items)
		for queue := range was {
			if _, changes := now[queue]; !changes {
				delete(was, queue)
			}
		}
		before[r.Topic], after[r.Topic] = was, now
	}
	change := audit.Change{Action: "reset offsets", Kind: "group", Name: resets[0].Group, Before: before, After: after}
	return a.f.Audit.Do(ctx, a.caller, &change, func(ctx context.Context) error { return f(ctx, resets...) })
}

func byQueue(items []entry.QueueAt) map[int32]message.QueueOffset {
	offsets := map[int32]message.QueueOffset{}
	for _, at := range items {
		offsets[at.Queue] = at.Offset
	}
	return offsets
}

// popModeState is a pop mode without its actor.
func popModeState(m *entry.PopMode) any {
	return map[string]any{"topic": m.Topic, "pop": m.Pop, "share": m.Share}
}

// admitNew asks whether the caller may add a name to the catalog.
func (a *Admin) admitNew(kind admission.Kind, name string) error {
	return a.f.Store.Admit(&a.caller.Identity, admission.Define, kind.Named(name), 0)
}

package admin

import (
	"context"
	"slices"
	"strings"

	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/observe/audit"
	"github.com/metaqio/metaq/internal/broker/state/clients"
	"github.com/metaqio/metaq/internal/broker/state/store"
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

// offsetState is offsets by topic and queue. Those of a member or a subgroup are under TOPIC@MEMBER.
type offsetState map[string]map[int32]message.QueueOffset

// reset applies offset resets of one group by calling f, and audits them.
func (a *Admin) reset(ctx context.Context, f func(context.Context, ...*entry.ResetOffsets) error, resets ...*entry.ResetOffsets) error {
	if len(resets) == 0 {
		return nil
	}
	name, before, after := resets[0].Group, offsetState{}, offsetState{}
	for _, r := range resets {
		was, now := a.offsetsBefore(r.Group, r.Topic), byQueue(r.Items)
		for queue := range was {
			if _, changes := now[queue]; !changes {
				delete(was, queue)
			}
		}
		key := r.Topic
		if group, client, member := store.SplitMember(r.Group); member && len(resets) > 1 {
			name, key = group, r.Topic+"@"+client
		}
		before[key], after[key] = was, now
	}
	change := audit.Change{Action: "reset offsets", Kind: "group", Name: name, Before: before, After: after}
	if err := a.f.Audit.Do(ctx, a.caller, &change, func(ctx context.Context) error { return f(ctx, resets...) }); err != nil {
		return err
	}
	for _, m := range a.f.Clients.Members(name) {
		if m.Client.Traits().Coordinated { // its fetches name no group, so they cannot be redirected
			m.Client.Peer.OffsetsReset(&clients.ClientReset{Group: name})
		}
	}
	return nil
}

// offsetsBefore returns the offsets that undo a reset. A broadcast member that commits nothing is where it last pulled.
func (a *Admin) offsetsBefore(name, topic string) map[int32]message.QueueOffset {
	offsets := byQueue(a.f.Store.Committed(name, topic))
	if store.IsMember(name) {
		for _, b := range a.Backlog(name, topic) {
			if b.Offset >= 0 {
				offsets[b.Queue] = b.Offset
			}
		}
	}
	return offsets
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

// admitNew checks that the caller may create a topic or group with the name.
func (a *Admin) admitNew(kind admission.Kind, name string) error {
	return a.f.Store.Admit(&a.caller.Identity, admission.Define, kind.Named(name))
}

// auditOffsets reads the offsets of a group that are about to be deleted. Calling deleted writes them to the audit trail. Each shard audits
// its own offsets, even when it only repeats a deletion of the control shard.
func (a *Admin) auditOffsets(ctx context.Context, group string) (deleted func()) {
	st, before, by := a.f.Store, offsetState{}, a.caller
	st.Shard.RLock()
	names := append(st.MembersOf(group), group)
	st.Shard.RUnlock()
	for _, name := range names {
		for _, topic := range st.TopicsOf(name) {
			before[topic+strings.TrimPrefix(name, group)] = byQueue(st.Committed(name, topic))
		}
	}
	if !by.Addr.IsValid() && by.User == "" {
		by = &clients.Caller{Identity: clients.Identity{Protocol: by.Protocol, User: audit.Server}}
	}
	return func() {
		if len(before) > 0 {
			ofQueue := by.User == audit.Server && before[group] != nil // a queue's group has the name of its topic
			a.f.Audit.RecordCompleted(ctx, by, audit.Change{Action: "delete offsets", Kind: "group", Name: group, Before: before, Routine: ofQueue})
		}
	}
}

// auditPopModes reads the pop modes that the deletion of a topic or group may remove. Calling done audits the removed modes.
func (a *Admin) auditPopModes(ctx context.Context, affected func(entry.PopMode) bool) (done func()) {
	before := slices.DeleteFunc(a.PopModes(), func(m entry.PopMode) bool { return !affected(m) })
	return func() {
		if len(before) == 0 {
			return
		}
		after := a.PopModes()
		for _, m := range before {
			if !slices.Contains(after, m) {
				a.f.Audit.RecordCompleted(ctx, a.caller, audit.Change{Action: "set pop mode", Kind: "group", Name: m.Group, Before: popModeState(&m)})
			}
		}
	}
}

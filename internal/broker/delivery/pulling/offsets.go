package pulling

import (
	"github.com/metaqio/metaq/internal/broker/state/clients"
	"github.com/metaqio/metaq/internal/broker/state/store"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/view/offset"
	"github.com/metaqio/metaq/internal/storage/view/queue"
	"github.com/metaqio/metaq/message"
)

// table returns the offset table that applies to a group or a subgroup. A subgroup without its own offset uses that of its group.
func (p *Pass) table(name string, o groupQueue) *offset.Table {
	t := p.tx.Offsets(name, o.topic)
	if name != o.group && t.At(o.queue) == offset.None {
		return p.store.Offsets.Named(o.group, o.topic)
	}
	return t
}

// factsOf collects the facts for rules.go from an offset table and a queue.
func factsOf(t *offset.Table, q *queue.Queue) facts {
	f := facts{at: t.At(q.ID()), min: q.Min(), end: q.End()}
	if t.Pending(q.ID()) {
		f.reset = t.Reset()
	}
	return f
}

// memberOf describes a client as a member, for rules.go.
func memberOf(client *clients.Client, role *clients.Role) member {
	m := member{client: client, name: role.Name}
	if c := role.Consumer; c != nil {
		m.subgroup, m.active = c.Subgroup(), c.Type == clients.ConsumeActively
	}
	return m
}

// open returns the locked read state of a group in a queue, with the fence loaded from the log.
func (p *Pass) open(o groupQueue) *reading {
	g := p.readings.findOrAdd(o)
	g.mu.Lock()
	if !g.loaded {
		g.load(p.store.Offsets.Named(o.group, o.topic).Fence(o.queue))
	}
	return g
}

// save puts the fence into the batch if the log needs it. It waits for the group's first offset in the topic, which max-subscriptions may refuse.
// REQUIRES: the lock of g.
func (p *Pass) save(g *reading, o groupQueue) {
	if g.needsSaving() && p.store.Offsets.Named(o.group, o.topic) != nil {
		p.tx.Batch.Command(&entry.CommitOffsets{Group: o.group, Topic: o.topic, Fence: g.saved(o.queue)})
	}
}

// Offset returns the committed offset of a group in a queue, or that of the client if the server stores each member's progress. A group
// without an offset begins at the queue's first message if that is young or still to come. Otherwise the error's reason is NoOffset, and
// the client decides where to begin. After ErrCold, call [store.Store.FirstOffset].
func (p *Pass) Offset(group, topic []byte, queueID int32, zeroIfNone bool, client *clients.Client) (message.QueueOffset, error) {
	o := groupQueue{string(group), string(topic), queueID}
	role := p.clients.Role(client, o.group)
	name, t := role.Name, p.table(role.Name, o)
	if m := clients.ProgressName(p.store.GroupOf(group), client); m != "" && (role.ReplacedBroadcast || role.Consumer != nil && !role.Divides()) {
		name, t = m, p.store.Offsets.Named(m, o.topic)
		client.Pulls.SetCommits(o.group) // a member that resumes from here must not be moved on by its pulls
	}
	if at := t.At(queueID); at != offset.None {
		return at, nil
	}
	if at := p.firsts.find(groupQueue{name, o.topic, queueID}); at != offset.None {
		return at, nil
	}
	q := p.tx.Find(topic).Queue(queueID)
	if !zeroIfNone || q == nil {
		return 0, store.ErrNoOffset
	}
	if q.Min() == q.End() { // told that there is none, the client would ask for the end, and skip what came in between
		return q.End(), nil
	}
	if q.Min() > 0 {
		return 0, store.ErrNoOffset
	}
	var first [1]queue.Entry
	if _, err := q.Read(0, first[:]); err != nil {
		return 0, store.ErrCold
	}
	return 0, p.store.MustBeYoung(first[0])
}

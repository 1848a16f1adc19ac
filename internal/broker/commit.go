package broker

import (
	"cmp"
	"context"
	"errors"
	"net/netip"
	"slices"
	"time"

	"github.com/metaqio/metaq/internal/entry"
	"github.com/metaqio/metaq/internal/shard"
	"github.com/metaqio/metaq/internal/view/offset"
	"github.com/metaqio/metaq/internal/view/queue"
	"github.com/metaqio/metaq/message"
)

// CommitRequest says how far a group has consumed a queue.
type CommitRequest struct {
	Group, Topic []byte
	QueueID      int32
	Offset       message.QueueOffset
	Client       *Client        // nil: the connection has sent no heartbeat
	From         netip.AddrPort // the other end of the connection
}

// Committed says what became of a commit.
type Committed byte

const (
	// CommitKnown: there is nothing new in it.
	CommitKnown Committed = iota
	// CommitPending: it is stored once the pass's batch is done.
	CommitPending
	// CommitLate: it does not count, for its client has lost the queue or has not heard of a reset.
	CommitLate
	// CommitUnknown: it does not count, for the connection has to say first whose it is.
	CommitUnknown
)

// startGrace is how long after a start a connection without a heartbeat may be that of a member: they send one every 30 s.
const startGrace = 30 * time.Second

// Commit stores a group's offset. The member that reads the queue may set it anywhere, and so may a client from outside the group. Other members can
// only move it forward, and not even that once it was taken back. A connection without a heartbeat is taken for the member at its address: Java
// clients up to 4.4 commit over a second one. ErrCold: call ColdCommit.
func (p *Pass) Commit(r *CommitRequest) (Committed, error) {
	g := p.b.groupOf(r.Group)
	if g == nil {
		if p.mayCreateGroup(string(r.Group)) {
			return CommitKnown, ErrCold
		}
		return CommitKnown, refuse(GroupNotFound, "Group %s not exist!", r.Group)
	}
	d := p.find(r.Topic)
	if d == nil {
		return CommitKnown, refuse(TopicNotFound, "Topic %s not exist!", r.Topic)
	}
	if r.QueueID < 0 || int(r.QueueID) >= len(d.queues.Queues) {
		return CommitKnown, refuse(InvalidParameter, "queueId %d is illegal, topic %s has %d queues", r.QueueID, r.Topic, len(d.queues.Queues))
	}
	if r.Offset < 0 { // so Go clients say that they have consumed nothing yet
		return CommitKnown, nil
	}
	o, q := committed{g.Name, d.topic.Name, r.QueueID}, d.queues.Queues[r.QueueID]
	m := p.b.memberOf(g, r.Client)
	if err := p.b.checkSubscription(cmp.Or(m, o.group), o.topic); err != nil {
		return CommitKnown, err
	}
	if m != "" {
		r.Offset = p.b.before.credible(o, q, r.Client, r.Offset, p.b.offsets.Of([]byte(m), r.Topic).At(o.queue))
		return p.commitOwn(r, m), nil
	}
	outcome := p.judge(r, o, q)
	p.durable = p.durable || outcome == CommitPending
	if outcome >= CommitLate {
		p.b.Stats.IgnoredCommits.Add(1)
	}
	return outcome, nil
}

// judge finds out whose a commit is, and stores it as far as it counts.
func (p *Pass) judge(r *CommitRequest, o committed, q *queue.Queue) Committed {
	g := p.b.readings.reach(o)
	g.mu.Lock()
	defer g.mu.Unlock()
	client, sure := r.Client, true
	if client == nil {
		client, sure = p.b.clients.at(o.group, r.Topic, r.From.Addr(), g.reader)
	}
	role := p.b.clients.role(client, o.group)
	early := r.Client == nil && p.b.resumed[o.group] && time.Since(p.b.started) < startGrace
	if !sure || role.split != nil && (early || r.Client == nil && g.leftFrom(r.From.Addr())) { // it would count for the wrong subgroup
		return CommitUnknown
	}
	p.arrange(g, o, role.split)
	var c *pullCursor
	if client != nil {
		c = g.cursor(client)
	}
	if c != nil && role.consumer == nil {
		role.name = c.name // it has left the group
	}
	at := p.table(role.name, o).At(o.queue)
	off := p.b.before.credible(o, q, r.Client, r.Offset, at)
	back := off == r.Offset && !early
	off = min(off, q.End())
	var stored, late bool
	if c == nil && role.consumer == nil {
		stored, late = p.commitOutside(g, r, o, off, back)
	} else {
		stored, late = p.commitInside(g, client, role.name, o, off, back)
	}
	if role.split != nil {
		p.follow(g, o)
		g.release(q)
	}
	switch {
	case stored:
		return CommitPending
	case off < at && early:
		return CommitUnknown
	case off < at || off > at && late:
		return CommitLate
	}
	return CommitKnown
}

// commitInside is the commit of a client that is a member, or was one.
func (p *Pass) commitInside(g *reading, client *Client, name string, o committed, off message.QueueOffset, back bool) (stored, late bool) {
	t := p.table(name, o)
	if t.Pending(o.queue) || p.b.locks.denies(o.group, o.topic, o.queue, client) {
		return false, true
	}
	c, reader := g.cursor(client), g.reader(name)
	if c != nil {
		g.rename(c, name)
		if c.void {
			return false, true
		}
	}
	if c == nil || c != reader {
		vacant := reader == nil || c == nil && p.b.clients.consumer(reader.client, o.group) == nil
		if vacant || reader.at() == offset.None && off > t.At(o.queue) || p.b.locks.holds(o, client) { // where nobody pulls, it is who commits
			c = g.join(client, name)
			g.promote(c)
		} else {
			back = false
		}
	}
	return p.store(g, c, name, o, off, back), false
}

// commitOutside is the commit of an administrator or a tool. It counts for all subgroups, and takes the place of a reset that nobody has heard of.
func (p *Pass) commitOutside(g *reading, r *CommitRequest, o committed, off message.QueueOffset, back bool) (stored, late bool) {
	for i := -1; i < len(g.split.all()); i++ {
		name := o.group
		if i >= 0 {
			name = g.split.subgroups[i].name
		}
		t := p.table(name, o)
		at, pending := t.At(o.queue), t.Pending(o.queue)
		switch {
		case back && (off < at || !pending && off < g.outside || pending && off > at && r.Client != nil):
			g.rewind(name)
			p.rewind(name, o, off, pending, Actor(r.Client, r.From))
		case off > at && !pending:
			p.forward(name, o, off)
		default:
			late = true
			continue
		}
		stored = true
		if h := g.share(name); h != nil {
			h.restart(off)
		}
	}
	if stored {
		g.outside = off
	}
	return stored, late
}

// store puts a member's offset into the batch, if it is further than the one that is known, or else if it may go back. c may be nil if it may not.
// REQUIRES: the lock of g.
func (p *Pass) store(g *reading, c *pullCursor, name string, o committed, off message.QueueOffset, back bool) bool {
	at := p.table(name, o).At(o.queue)
	switch {
	case back && off < max(at, c.committed) && !p.b.poppedBeyond(o, c, at): // its last commit may be on its way still
		g.rewind(name)
		who := Actor(c.client, c.client.Peer.Addr())
		p.rewind(name, o, off, false, who)
		if whole := p.table(o.group, o); name != o.group && off < whole.At(o.queue) && !whole.Pending(o.queue) {
			p.rewind(o.group, o, off, false, who)
		}
	case off > at:
		p.forward(name, o, off)
	default:
		return false
	}
	if c != nil {
		c.committed = off
	}
	if h := g.share(name); h != nil {
		h.commit(off)
	}
	return true
}

// poppedBeyond says whether pops have taken a queue over from the member that pulled it last.
func (b *Broker) poppedBeyond(o committed, c *pullCursor, at message.QueueOffset) bool {
	mode, _ := b.pops.Mode(o.group, o.topic)
	return at > c.committed && (mode.Pop || b.pops.Out([]byte(o.group), []byte(o.topic), o.queue) > 0)
}

// Actor is how the log names who has changed something over a connection; c may be nil.
func Actor(c *Client, from netip.AddrPort) string {
	if c == nil {
		return from.String()
	}
	return c.ID + " at " + from.String()
}

// at finds the member of a group at an address, of several the one that reads a queue; nil when there is none. It is not sure when they belong to
// different subgroups that subscribe the topic (nil: any).
func (t *clients) at(group string, topic []byte, addr netip.Addr, reader func(name string) *pullCursor) (found *Client, sure bool) {
	t.mu.RLock()
	defer t.mu.RUnlock()
	members := t.groups[group]
	if len(members) == 0 {
		return nil, true
	}
	s, name := t.splits[group], ""
	for c := range members {
		n, own := c.consumers[group], group
		if s.has(n.subgroup) {
			own = n.subgroup
		}
		if c.Peer.Addr().Addr() != addr || own != group && topic != nil && n.Of(topic) == nil {
			continue
		}
		if found != nil && own != name {
			return nil, false
		}
		if r := reader(own); found == nil || r != nil && r.client == c {
			found, name = c, own
		}
	}
	return found, true
}

// Asker is the client that asks about a group and a topic (nil: any): c, or for a connection without a heartbeat a member at its address, or nil.
func (b *Broker) Asker(group string, topic []byte, c *Client, from netip.Addr) *Client {
	if c == nil && b.clients.role(nil, group).split != nil { // else all are told the same
		c, _ = b.clients.at(group, topic, from, func(string) *pullCursor { return nil })
	}
	return c
}

// ColdCommit is Commit for a group that has to be made first. It returns when the offset is stored.
func (b *Broker) ColdCommit(ctx context.Context, r *CommitRequest) error {
	if err := b.EnsureGroups(ctx, []string{string(r.Group)}); err != nil {
		return err
	}
	p, batch := b.coldPass(), &shard.Batch{}
	done := make(chan struct{})
	batch.Done = func(*shard.Batch) {
		b.Landed(batch, nil, nil)
		close(done)
	}
	p.Begin(batch)
	_, err := p.Commit(r)
	submitted := p.End()
	switch {
	case errors.Is(err, ErrCold):
		return refuse(GroupNotFound, "Group %s not exist!", r.Group)
	case err != nil || !submitted:
		return err
	}
	select {
	case <-done:
		return batch.Err
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// rewind sets an offset with the pass's batch, in the place of what the pass has committed there. Who asks for it right behind is told the new one.
func (p *Pass) rewind(name string, o committed, off message.QueueOffset, pending bool, actor string) {
	p.commits = slices.DeleteFunc(p.commits, func(c pendingCommit) bool { return c.group == name && c.topic == o.topic && c.at.Queue == o.queue })
	p.b.offsets.Named(name, o.topic).AnnounceReset(o.queue, off)
	p.batch.Command(&entry.ResetOffsets{Group: name, Topic: o.topic, Items: []entry.QueueAt{{Queue: o.queue, Offset: off}}, Pending: pending, Actor: actor})
}

package pulling

import (
	"cmp"
	"context"
	"errors"
	"net/netip"

	"github.com/metaqio/metaq/internal/broker/observe/metrics"
	"github.com/metaqio/metaq/internal/broker/state/clients"
	"github.com/metaqio/metaq/internal/broker/state/store"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/view/queue"
	"github.com/metaqio/metaq/message"
)

// CommitRequest says how far a group has consumed a queue.
type CommitRequest struct {
	Group, Topic []byte
	QueueID      int32
	Offset       message.QueueOffset

	// What follows is set by the broker.
	Client *clients.Client // nil: the connection has sent no heartbeat
	From   netip.AddrPort  // the other end of the connection
}

// Committed is the outcome of an offset commit.
type Committed byte

const (
	// CommitKnown means that the commit changes nothing.
	CommitKnown Committed = iota
	// CommitPending means that the commit is accepted, and is answered when it is stored.
	CommitPending
	// CommitLate means that the commit is ignored, at least in part, because its client has lost the queue or has missed a reset or a loss.
	CommitLate
	// CommitUnknown means that the commit is ignored until the connection has identified its client by a heartbeat.
	CommitUnknown
)

// Commit stores a group's offset. The member that reads the queue may set it anywhere, and so may a client from outside the group. Other members can
// only move it forward, and not even that while their position is doubted (rules.go). A connection without a heartbeat is taken for the member at its address: Java
// clients up to 4.4 commit over a second one. ErrCold: call [Service.Commit].
func (p *Pass) Commit(r *CommitRequest) (Committed, error) {
	g := p.store.GroupOf(r.Group)
	if g == nil {
		if p.tx.Config.MayCreateGroup(string(r.Group)) {
			return CommitKnown, store.ErrCold
		}
		return CommitKnown, refusal.Missing(refusal.GroupNotFound, "Group %s not exist!", r.Group)
	}
	if p.store.MustEstablish(g, nil) {
		return CommitKnown, store.ErrCold
	}
	d := p.tx.Find(r.Topic)
	if d == nil {
		return CommitKnown, refusal.Missing(refusal.TopicNotFound, "Topic %s not exist!", r.Topic)
	}
	if r.QueueID < 0 || int(r.QueueID) >= len(d.Queues.Queues) {
		return CommitKnown, refusal.New(refusal.InvalidParameter, "queueId %d is illegal, topic %s has %d queues", r.QueueID, r.Topic, len(d.Queues.Queues))
	}
	if r.Offset < 0 { // so Go clients say that they have consumed nothing yet
		return CommitKnown, nil
	}
	o, q := groupQueue{g.Name, d.Config.Name, r.QueueID}, d.Queues.Queues[r.QueueID]
	if ofFormerTopic(r.Client, o, d.Config.ID) {
		p.meters.Stats.IgnoredCommits.Add(1)
		return CommitLate, nil
	}
	m := p.clients.MemberOf(g, r.Client)
	if err := p.store.CheckSubscription(cmp.Or(m, o.group), o.topic); err != nil {
		return CommitKnown, err
	}
	if m != "" {
		asked := r.Offset
		r.Offset = p.guard.Load().credible(o, q, r.Client, asked, p.store.Offsets.Of([]byte(m), r.Topic).At(o.queue))
		outcome := p.commitOwn(r, m, o)
		if r.Offset == asked {
			return outcome, nil
		}
		return CommitLate, nil
	}
	outcome := p.judge(r, o, q)
	p.tx.Durable = p.tx.Durable || outcome == CommitPending
	if outcome >= CommitLate {
		p.meters.Stats.IgnoredCommits.Add(1)
	}
	return outcome, nil
}

// judge determines which member a commit comes from, and stores the commit as far as it is valid.
func (p *Pass) judge(r *CommitRequest, o groupQueue, q *queue.Queue) Committed {
	g := p.open(o)
	defer g.mu.Unlock()
	client, sure := r.Client, true
	if client == nil {
		client, sure = p.clients.At(o.group, r.Topic, r.From.Addr(), g.readerClient)
	}
	role := p.clients.Role(client, o.group)
	if role.ReplacedBroadcast { // one member's progress must not become the group's offset
		return CommitLate
	}
	early := r.Client == nil && p.clients.Returning(o.group)
	if !sure || role.Split != nil && (early || r.Client == nil && g.leftFrom(r.From.Addr(), false)) { // it would count for the wrong subgroup
		return CommitUnknown
	}
	p.arrange(g, o, role.Split)
	var c *pullCursor
	if client != nil {
		c = g.cursor(client)
	}
	m := memberOf(client, &role)
	if c != nil && role.Consumer == nil {
		m = c.member // it has left the group
	}
	if c == nil && role.Consumer == nil && r.Client != nil && p.clients.MayBeAbandoned(r.Client) {
		early = true // it may be a former member's commit that a frozen node or a broken link has delayed
	}
	f := factsOf(p.table(m.name, o), q)
	at := f.at
	off := p.guard.Load().credible(o, q, r.Client, r.Offset, at)
	shortened := off < r.Offset
	back := !shortened && !early
	off = min(off, q.End())
	if off > at && g.fenced(&f) && (early || client == nil && g.leftFrom(r.From.Addr(), true)) { // it may be from before the reset or seek
		return CommitUnknown
	}
	var stored, late bool
	if c == nil && role.Consumer == nil {
		stored, late = p.commitOutside(g, r, o, q, off, back)
	} else {
		stored, late = p.commitInside(g, &m, o, &f, off, back)
	}
	if role.Split != nil {
		p.follow(g, o, q)
		g.release(q)
	}
	p.save(g, o)
	switch {
	case shortened: // the client has to repeat it, because the rest may count once it has pulled
		return CommitLate
	case stored, off == at && p.awaitAnnounced(m.name, o, off):
		return CommitPending
	case off < at && early:
		return CommitUnknown
	case off < at || off > at && late:
		return CommitLate
	}
	return CommitKnown
}

// awaitAnnounced reports whether a commit repeats an offset that the replicas have not stored yet. It then puts the offset into the batch,
// so that the answer waits for a majority.
func (p *Pass) awaitAnnounced(name string, o groupQueue, off message.QueueOffset) bool {
	if t := p.tx.Offsets(name, o.topic); !p.store.Replicated() || !t.Announced(o.queue) || t.At(o.queue) != off {
		return false
	}
	p.tx.Forward(name, o.topic, o.queue, off)
	return true
}

// commitInside is the commit of a client that is a member, or was one.
func (p *Pass) commitInside(g *reading, m *member, o groupQueue, f *facts, off message.QueueOffset, back bool) (stored, late bool) {
	if p.locks.Denies(o.group, o.topic, o.queue, m.client) {
		return false, true
	}
	c, reader := g.cursor(m.client), g.reader(m.name)
	takes := reader != nil && c != reader &&
		(c == nil && p.clients.Consumer(reader.client, o.group) == nil || p.locks.Holds(o.group, o.topic, o.queue, m.client))
	to := g.commit(m, f, off, back && !p.poppedBeyond(o, c, f, off), takes)
	return p.apply(g, m, o, f, off, to), to == ignored
}

// commitOutside stores the commit of an administrator or a tool. It applies to all subgroups, and replaces a reset that no member has seen
// yet.
func (p *Pass) commitOutside(g *reading, r *CommitRequest, o groupQueue, q *queue.Queue, off message.QueueOffset, back bool) (stored, late bool) {
	for i := -1; i < len(g.split.All()); i++ {
		name := o.group
		if i >= 0 {
			name = g.split.Subgroups[i].Name
		}
		t := p.table(name, o)
		at, pending := t.At(o.queue), t.Pending(o.queue)
		switch {
		case back && (off < at || !pending && off < g.outside || pending && off > at && r.Client != nil):
			if reader := g.reader(name); reader != nil {
				g.invalidatePositions(name, q.End(), reader)
			}
			g.rewind(name)
			p.rewind(name, o, off, pending, clients.Actor(r.Client, r.From))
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

// apply puts the move of a member's offset into the batch, and says whether there is one. REQUIRES: the lock of g.
func (p *Pass) apply(g *reading, m *member, o groupQueue, f *facts, off message.QueueOffset, to move) bool {
	switch to {
	case backward:
		if p.store.Resetting(o.group, o.topic) { // behind the reset in the log, the seek would mean that the member has heard of the reset
			return false
		}
		g.rewind(m.name)
		p.recordSeek(o, f.at-off, metrics.JumpBack)
		who := clients.Actor(m.client, m.client.Peer.Addr())
		p.rewind(m.name, o, off, false, who)
		if whole := p.table(o.group, o); m.name != o.group && off < whole.At(o.queue) && !whole.Pending(o.queue) {
			p.rewind(o.group, o, off, false, who)
		}
	case forward:
		p.forward(m.name, o, off)
	default:
		return false
	}
	if h := g.share(m.name); h != nil {
		if c := g.cursor(m.client); off > h.done && (c == nil || off > c.at()) {
			h.from = off // it has not pulled those before from this leader, and may only have passed over them
		}
		h.commit(off)
	}
	return true
}

// poppedBeyond reports whether a commit is below the committed offset because pops have taken the queue over from its member. c may be nil.
func (s *Service) poppedBeyond(o groupQueue, c *pullCursor, f *facts, off message.QueueOffset) bool {
	if off >= f.at || c != nil && f.at <= c.committed {
		return false
	}
	mode, _ := s.pops.Mode(o.group, o.topic)
	return mode.Pop || s.pops.Out([]byte(o.group), []byte(o.topic), o.queue) > 0
}

// forward adds a commit that advances an offset to the pass's batch.
func (p *Pass) forward(name string, o groupQueue, off message.QueueOffset) {
	p.commitOffset(name, o.topic, o.queue, off)
	p.gets.Committed(o.topic, o.group, o.queue, off)
}

// recordSeek records a jump if a member has moved its offset further than reordered commits could explain.
func (p *Pass) recordSeek(o groupQueue, by message.QueueOffset, cause string) {
	const usual = 2000 // Java consumers pull so far ahead of their offset: consumeConcurrentlyMaxSpan
	if by > usual {
		p.meters.Jumped(o.group, o.topic, int64(by), cause)
	}
}

// rewind sets an offset with the pass's batch.
func (p *Pass) rewind(name string, o groupQueue, off message.QueueOffset, pending bool, actor string) {
	p.tx.Rewind(name, o.topic, entry.QueueAt{Queue: o.queue, Offset: off}, pending, actor)
}

// Commit is the form of [Pass.Commit] that creates the group first. It returns when the offset is stored.
func (s *Service) Commit(ctx context.Context, r *CommitRequest) (Committed, error) {
	if err := s.registry.EnsureGroups(ctx, []string{string(r.Group)}); err != nil {
		return CommitKnown, err
	}
	p := s.begin()
	outcome, err := p.Commit(r)
	if errors.Is(err, store.ErrCold) {
		err = refusal.Missing(refusal.GroupNotFound, "Group %s not exist!", r.Group)
	}
	return outcome, cmp.Or(err, p.tx.Commit(ctx))
}

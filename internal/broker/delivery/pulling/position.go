package pulling

import (
	"github.com/metaqio/metaq/internal/broker/observe/metrics"
	"github.com/metaqio/metaq/internal/broker/state/clients"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/view/offset"
	"github.com/metaqio/metaq/message"
)

// version5 is the ordinal of RocketMQ 5.0.0, as clients send it.
const version5 = 413

// key returns the group and the queue of the pull.
func (q *pull) key() groupQueue { return groupQueue{q.group.Name, q.dest.Config.Name, q.Queue.ID()} }

// pushed reports whether the pull is from a push consumer that should not get an offset correction. Such a consumer drops the queue, before
// version 5 for up to 30 s. A broadcasting one may forget the correction meanwhile, and begin at the end or at the same wrong offset again.
func (q *pull) pushed() bool {
	c := q.role.Consumer
	return c != nil && c.Type == "CONSUME_PASSIVELY" && (c.Model == clients.Broadcasting || q.client.Version < version5)
}

// balances reports whether a member's queues are those that a rebalance gave it. A client asks only one shard for its partners, so that
// question is the evidence only for a pull consumer, which may also choose its queues.
func (q *pull) balances() bool {
	return q.role.Consumer.Type != clients.ConsumeActively || q.client.Balances.Load()
}

// lostRole reports whether the pull is on a replaced connection, and cannot be served without its member's role. It would get the messages
// of other subgroups, or be positioned by the group's offset instead of a broadcast member's progress.
func (q *pull) lostRole() bool {
	return q.role.Replaced && q.role.Split != nil || q.role.ReplacedBroadcast
}

// soften turns an offset correction into an empty result with a next offset, which every client follows, for consumers that mishandle
// corrections.
func (q *pull) soften(res *Result) {
	if q.pushed() && !q.role.Divides() && q.client.Version < version5 {
		res.Status = NoMatchedMessage
	}
}

// offsets returns the offset table of the pull's consumer.
func (p *Pass) offsets(q *pull) *offset.Table {
	if q.member != "" {
		return p.store.Offsets.Of([]byte(q.member), q.dest.Name)
	}
	return p.table(q.role.Name, q.key())
}

// position decides from which offset a pull reads, and applies the pull's commit. moved means that the client is redirected to another
// offset. r is nil for a pull that has waited.
func (p *Pass) position(q *pull, r *Request) (res Result, moved bool) {
	if q.group == noGroup {
		return res, false
	}
	o, t := q.key(), p.offsets(q)
	q.denied = p.locks.Denies(o.group, o.topic, o.queue, q.client)
	q.cursor, q.share, q.Claim, q.LeftToOther = nil, nil, nil, false
	if q.denied {
		return res, false
	}
	if q.role.Divides() {
		return p.positionMember(q, r, t)
	}
	if q.role.Consumer != nil {
		if res, moved = p.followMemberReset(q, r); moved {
			return res, true
		}
	}
	if q.member == "" && p.positionOutsider(q, r, t) {
		return p.redirect(q, t.At(o.queue)), true
	}
	if r == nil {
		return res, false
	}
	if res, moved = p.sendBack(r, q, t.At(o.queue)); moved {
		return res, true
	}
	r.Commit = min(p.guard.Load().credible(o, q.Queue, r.Client, r.Commit, t.At(o.queue)), q.Queue.End())
	switch {
	case q.member != "":
		p.bufferProgress(r, q, q.member)
	case r.Commit > t.At(o.queue) && q.role.Split == nil: // else nobody knows for which subgroup
		p.forward(o.group, o, r.Commit)
	}
	switch {
	case q.role.Consumer != nil:
		q.client.Pulls.Set(o.group, o.topic, o.queue, q.Offset)
	case q.client != nil:
		p.readings.findOrAdd(o).pulled.Store(int64(q.Offset))
	}
	return res, false
}

// positionOutsider reports whether the pull of a broadcast member or a non-member has to be redirected to the group's offset. It removes
// the commit from a request whose commit does not count.
func (p *Pass) positionOutsider(q *pull, r *Request, t *offset.Table) (moved bool) {
	o := q.key()
	f := factsOf(t, q.Queue)
	switch {
	case f.reset == 0 && (r == nil || r.Commit <= f.at || q.role.Consumer != nil), f.reset != 0 && p.resetIsForOthers(q):
		return false
	case q.role.Split != nil:
		return f.reset != 0 && q.Offset != f.at
	case p.cold:
		return true
	}
	g := p.open(o)
	defer g.mu.Unlock()
	p.arrange(g, o, nil)
	v, ends := g.admitUnknown(&f, q.Offset, q.role.Consumer == nil && g.mayBeMember(p.clients.Returning(o.group)))
	if ends {
		p.endReset(o.group, o, t, r)
		p.save(g, o)
	}
	if v == followed && r != nil {
		r.Commit = offset.None
	}
	return v == redirected
}

// positionMember does the work of position for a member that divides queues with others.
func (p *Pass) positionMember(q *pull, r *Request, t *offset.Table) (res Result, moved bool) {
	o := q.key()
	g := p.open(o)
	defer g.mu.Unlock()
	p.arrange(g, o, q.role.Split)
	m, f := memberOf(q.client, &q.role), factsOf(t, q.Queue)
	c, h := g.enter(&m), g.share(m.name)
	q.reading, q.cursor = g, c
	if f.reset != 0 && !g.announced(c.name, &f) {
		p.restartShares(g, o)
	}
	v := g.admit(c, &f, q.Offset, r != nil)
	if v == redirected {
		return p.redirect(q, f.at), true
	}
	if r != nil {
		defer p.save(g, o)
		if v == followed {
			r.Commit = offset.None
		}
		if f.reset != 0 {
			p.endReset(c.name, o, t, r)
		}
		if res, moved = p.sendBack(r, q, f.at); moved {
			return res, true
		}
		p.recordPull(q, r, &f)
	}
	if h != nil && q.balances() && g.contested(h, q.Offset) { // a consumer that chooses its own queues gets what it asks for
		q.share, q.Claim, q.LeftToOther, q.locked = h, q.claim, h.waits(q.Offset), p.locks.Holds(o.group, o.topic, o.queue, q.client)
	}
	return res, false
}

// recordPull records where a member's new pull reads, and how far the member has consumed. REQUIRES: the lock of q.reading.
func (p *Pass) recordPull(q *pull, r *Request, f *facts) {
	g, c, o := q.reading, q.cursor, q.key()
	h, was := g.share(c.name), c.at()
	if q.Offset > was && was != offset.None {
		p.recordSeek(o, min(q.Offset, f.end)-max(was, f.at, f.min), metrics.JumpAhead)
	}
	if beyond := q.Offset - f.end; beyond > 0 {
		p.meters.Jumped(o.group, o.topic, int64(beyond), metrics.JumpBeyond)
	}
	if h != nil && q.Offset > max(h.done, was) {
		h.from = q.Offset // nobody knows what it got of those before
	}
	off := min(p.guard.Load().credible(o, q.Queue, r.Client, r.Commit, f.at), f.end)
	back := off >= 0 && off == r.Commit && !p.poppedBeyond(o, c, f, off)
	stored := p.apply(g, &c.member, o, f, off, g.commitWithPull(c, f, q.Offset, off, back))
	if h != nil {
		p.follow(g, o, q.Queue)
		if stored || was != q.Offset {
			g.release(q.Queue)
		}
	}
}

// restartShares has the subgroups with a pending reset forget what they have consumed. REQUIRES: the lock of g.
func (p *Pass) restartShares(g *reading, o groupQueue) {
	for _, h := range g.shares {
		if own := p.table(h.Name, o); own.Pending(o.queue) {
			h.restart(own.At(o.queue))
		}
	}
}

// redirect is the result of a pull that has to go on elsewhere.
func (p *Pass) redirect(q *pull, to message.QueueOffset) Result {
	p.guard.Load().recordAnswer(q.dest.Name, q.Queue.ID(), to, q.client)
	q.cursor.setNext(offset.None)
	res := q.bounds()
	res.Status, res.Next = OffsetReset, to
	return res
}

// endReset records that the consumers under a name have followed the pending reset in t. That takes effect at once, because on a replicated
// shard the next pulls arrive before the entry is committed. r may be nil.
func (p *Pass) endReset(name string, o groupQueue, t *offset.Table, r *Request) {
	if p.cold {
		return
	}
	if r != nil {
		r.Commit = offset.None // it is older than the reset
	}
	p.tx.Batch.Command(&entry.ResetOffsets{Group: name, Topic: o.topic, Items: []entry.QueueAt{{Queue: o.queue, Offset: t.At(o.queue)}}, Actor: entry.ActorTold})
	p.store.Offsets.Named(name, o.topic).AnnounceResetEnd(o.queue)
}

package pulling

import (
	"github.com/metaqio/metaq/internal/broker/clients"
	"github.com/metaqio/metaq/internal/broker/metrics"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/view/offset"
	"github.com/metaqio/metaq/message"
)

// Where a pull reads is its client's choice, but for a reset by an administrator. That binds until the consumer is seen to have heard of it, for the
// answer may be lost, and clients go on committing their old offset for seconds.

// version5 is the ordinal of RocketMQ 5.0.0, as clients send it.
const version5 = 413

// key names the offset of the pull's group.
func (q *pull) key() committed { return committed{q.group.Name, q.dest.Config.Name, q.Queue.ID()} }

// pushed says whether the pull is a push consumer's that is better not told to correct its offset. It would drop the queue, before version 5 for up to
// 30 s; one that broadcasts may forget the correction meanwhile, and begin at the end, or at the same wrong offset again.
func (q *pull) pushed() bool {
	c := q.role.Consumer
	return c != nil && c.Type == "CONSUME_PASSIVELY" && (c.Model == clients.Broadcasting || q.client.Version < version5)
}

// soften turns a correction into "nothing up to here" for a consumer that cannot follow one: every client goes on where that says.
func (q *pull) soften(res *Result) {
	if q.pushed() && !q.role.Divides() && q.client.Version < version5 {
		res.Status = NoMatchedMessage
	}
}

// offsets are those of the pull's consumer.
func (p *Pass) offsets(q *pull) *offset.Table {
	if q.member != "" {
		return p.store.Offsets.Of([]byte(q.member), q.dest.Name)
	}
	return p.table(q.role.Name, q.key())
}

// place decides where a pull reads, and takes what it commits. moved says that its client has to go on elsewhere. r is nil for a pull that is looked at again.
func (p *Pass) place(q *pull, r *Request) (res Result, moved bool) {
	o, t := q.key(), p.offsets(q)
	q.denied = p.locks.Denies(o.group, o.topic, o.queue, q.client)
	q.cursor, q.share, q.Claim, q.Held = nil, nil, nil, false
	if q.denied {
		return res, false
	}
	if q.role.Divides() {
		return p.placeMember(q, r, t)
	}
	if q.role.Consumer != nil {
		if res, moved = p.followMemberReset(q, r); moved {
			return res, true
		}
	}
	if at := t.At(o.queue); q.member == "" && t.Pending(o.queue) && !p.resetIsForOthers(q) { // what the pull commits is older than the reset, and void
		if q.role.Split == nil {
			p.settle(q.role.Name, o, t, r)
		}
		if q.role.Split == nil || q.Offset != at {
			return p.redirect(q, at), true
		}
	}
	if r == nil {
		return res, false
	}
	if to, back := p.before.Load().sendBack(r, q, t.At(o.queue)); back {
		res = p.redirect(q, to)
		q.soften(&res)
		return res, true
	}
	r.Commit = min(p.before.Load().credible(o, q.Queue, r.Client, r.Commit, t.At(o.queue)), q.Queue.End())
	switch {
	case q.member != "":
		p.advance(r, q, q.member)
	case r.Commit > t.At(o.queue) && q.role.Split == nil: // else nobody knows for which subgroup
		p.forward(o.group, o, r.Commit)
	}
	switch {
	case q.role.Consumer != nil:
		q.client.Pulls.Set(o.group, o.topic, o.queue, q.Offset)
	case q.client != nil:
		p.readings.reach(o).pulled.Store(int64(q.Offset))
	}
	return res, false
}

// placeMember is place for a member that divides queues with others.
func (p *Pass) placeMember(q *pull, r *Request, t *offset.Table) (res Result, moved bool) {
	o := q.key()
	g := p.readings.reach(o)
	g.mu.Lock()
	defer g.mu.Unlock()
	p.arrange(g, o, q.role.Split)
	c, h, at := g.join(q.client, q.role.Name), g.share(q.role.Name), t.At(o.queue)
	q.reading, q.cursor = g, c
	if t.Pending(o.queue) && !p.heardOfReset(q, t, r) {
		return p.redirect(q, at), true
	}
	if c.misplaced {
		c.misplaced = false
		continues := q.Offset == c.at() || at < q.Offset && q.Offset < c.at() // the cursor is ahead after an answer that was cut short or lost
		if continues && q.Offset != at && at != offset.None {
			return p.redirect(q, at), true
		}
	}
	if r != nil {
		if to, back := p.before.Load().sendBack(r, q, at); back {
			return p.redirect(q, to), true
		}
		p.pulls(q, r, t)
	}
	if h != nil && q.client.Balances.Load() && g.contested(h, q.Offset) { // who chooses its queues itself gets what it asks for
		q.share, q.Claim, q.Held, q.locked = h, q.claim, h.waits(q.Offset), p.locks.Holds(o.group, o.topic, o.queue, q.client)
	}
	return res, false
}

// pulls notes what a member's new pull says: where it reads, and how far it has consumed. REQUIRES: the lock of q.reading.
func (p *Pass) pulls(q *pull, r *Request, t *offset.Table) {
	g, c, o := q.reading, q.cursor, q.key()
	h, at, was := g.share(c.name), t.At(o.queue), c.at()
	rereads := g.reader(c.name) == c && was != offset.None && q.Offset < at // else a lower commit is just older than one that came another way
	g.pull(c, q.Offset)
	if q.Offset > was && was != offset.None {
		p.seeked(o, min(q.Offset, q.Queue.End())-max(was, at, q.Queue.Min()), metrics.JumpAhead)
	}
	if beyond := q.Offset - q.Queue.End(); beyond > 0 {
		p.meters.Jumped(o.group, o.topic, int64(beyond), metrics.JumpBeyond)
	}
	off := min(p.before.Load().credible(o, q.Queue, r.Client, r.Commit, at), q.Queue.End())
	if h != nil && q.Offset > max(h.done, was) {
		h.from = q.Offset // nobody knows what it got of those before
	}
	stored := off >= 0 && !t.Pending(o.queue) && !c.void && p.accept(g, c, c.name, o, off, rereads && off == r.Commit)
	if h != nil {
		p.follow(g, o)
		if stored || was != q.Offset {
			g.release(q.Queue)
		}
	}
}

// heardOfReset says whether a member knows of the reset that is pending, and ends it if the member has asked anew (r is not nil). Else it is to be told.
// REQUIRES: the lock of q.reading.
func (p *Pass) heardOfReset(q *pull, t *offset.Table, r *Request) bool {
	g, c, o := q.reading, q.cursor, q.key()
	at, told := t.At(o.queue), false
	for _, other := range g.cursors {
		told = told || other.name == c.name && other.told == t.Reset()
	}
	if !told {
		for _, other := range g.cursors {
			if other.name == c.name {
				other.void, other.misplaced, other.committed = true, true, offset.None
			}
		}
		for _, h := range g.shares {
			if own := p.table(h.Name, o); own.Pending(o.queue) {
				h.restart(own.At(o.queue))
			}
		}
	}
	heard := c.told == t.Reset() || told && q.Offset == at
	c.told, c.misplaced = t.Reset(), false
	if heard && r != nil {
		p.settle(c.name, o, t, r)
	}
	return heard
}

// redirect is the result of a pull that has to go on elsewhere.
func (p *Pass) redirect(q *pull, to message.QueueOffset) Result {
	p.before.Load().answer(q.dest.Name, q.Queue.ID(), to, q.client)
	q.cursor.lead(offset.None)
	res := q.bounds()
	res.Status, res.Next = OffsetReset, to
	return res
}

// settle notes that the pending reset in t has reached those whose offsets are kept under a name. That counts at once: on a replicated shard the
// next pulls come before the entry is committed. r may be nil.
func (p *Pass) settle(name string, o committed, t *offset.Table, r *Request) {
	if p.cold {
		return
	}
	if r != nil {
		r.Commit = offset.None // it is older than the reset
	}
	p.tx.Batch.Command(&entry.ResetOffsets{Group: name, Topic: o.topic, Items: []entry.QueueAt{{Queue: o.queue, Offset: t.At(o.queue)}}, Actor: entry.ActorTold})
	p.store.Offsets.Named(name, o.topic).AnnounceResetEnd(o.queue)
}

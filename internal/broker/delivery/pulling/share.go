package pulling

import (
	"math"
	"slices"
	"time"

	"github.com/metaqio/metaq/internal/broker/delivery/match"
	"github.com/metaqio/metaq/internal/broker/state/clients"
	"github.com/metaqio/metaq/internal/broker/state/store"
	"github.com/metaqio/metaq/internal/storage/view/offset"
	"github.com/metaqio/metaq/internal/storage/view/queue"
	"github.com/metaqio/metaq/message"
)

// Each subgroup of a split group (see package clients) reads every queue. A message that matches several subgroups goes to the subgroup
// that already has it, or else to the one with priority in that queue; priorities are spread by the numbers of members. The other subgroups
// wait before the message: they skip it once it is committed, and get it if that subgroup leaves first. This state is in memory, so a
// restart may deliver such messages twice.

// share is a subgroup's progress in a queue. It is guarded by the lock of its reading.
type share struct {
	clients.Subgroup
	filter func(props []byte) bool // whether it wants a message
	first  bool                    // the subgroup has priority in this queue
	// What it wants between from and done has been consumed. What it reads before most, it reads again on purpose.
	from, done, most message.QueueOffset
	blockedAt        message.QueueOffset // the message in front of which it waits, or offset.None
	blockedSince     time.Time
	awaited          time.Time // since when others wait for its commit; zero: they do not
}

// arrange brings shares and cursors up to date with the subgroups. REQUIRES: the lock of r.
func (p *Pass) arrange(r *reading, o groupQueue, s *clients.Split) {
	if r.split == s {
		return
	}
	resetting := p.table(o.group, o).Pending(o.queue)
	for _, c := range slices.Clone(r.cursors) {
		if role := p.clients.Role(c.client, o.group); role.Consumer != nil || s == nil {
			r.regroup(c, role.Name, r.split != nil, resetting)
		}
	}
	var shares []*share
	members := 0
	for _, g := range s.All() {
		if g.Consumer == nil || g.Consumer.Of([]byte(o.topic)) == nil {
			continue
		}
		h := r.share(g.Name)
		followed := h != nil && h.Members == 0 && p.tx.Offsets(g.Name, o.topic).At(o.queue) > h.done // see package absentees
		if h == nil || !h.Came.Equal(g.Came) || followed {
			h = &share{}
			h.restart(p.table(g.Name, o).At(o.queue))
			if c := r.reader(g.Name); c != nil && h.from == offset.None { // otherwise the other subgroups would begin behind its first commit
				h.from = c.began
			}
		}
		h.Subgroup, h.blockedAt, h.filter = g, offset.None, g.Consumer.Of([]byte(o.topic)).Filter.MatchProperties
		if o.topic == message.RetryTopic(o.group) {
			h.filter = func(props []byte) bool { return s.Retries(&g, props) }
		}
		shares, members = append(shares, h), members+g.Members
	}
	slot := int(o.queue) % max(members, 1)
	for _, h := range shares {
		h.first = slot >= 0 && slot < h.Members
		slot -= h.Members
	}
	r.split, r.shares = s, shares
}

// restart forgets what a subgroup has consumed: it goes on at an offset.
func (h *share) restart(at message.QueueOffset) {
	h.from, h.done, h.most, h.blockedAt, h.awaited = at, at, at, offset.None, time.Time{}
}

// commit records how far a subgroup has consumed.
func (h *share) commit(off message.QueueOffset) {
	if off != h.done {
		h.done, h.most, h.awaited = off, max(h.most, off), time.Time{}
	}
}

// waits reports whether a subgroup was just blocked at an offset, so that the message need not be read again.
func (h *share) waits(off message.QueueOffset) bool {
	return h.blockedAt == off && time.Since(h.blockedSince) < time.Second
}

// share returns the progress of a subgroup, or nil.
func (r *reading) share(name string) *share {
	for _, h := range r.shares {
		if h.Name == name {
			return h
		}
	}
	return nil
}

// rename moves a cursor to the subgroup that its member belongs to now. If that was there before, it is elsewhere in the queue.
func (r *reading) rename(c *pullCursor, name string) {
	if c.name == name {
		return
	}
	if store.IsMember(c.name) && r.split.Has(name) {
		c.mustRewind = true
		r.cursors = append(slices.DeleteFunc(r.cursors, func(o *pullCursor) bool { return o == c }), c)
	}
	c.name = name
}

// release wakes the subgroups that wait for another subgroup.
func (r *reading) release(q *queue.Queue) {
	blocked := false
	for _, h := range r.shares {
		blocked, h.blockedAt = blocked || h.blockedAt != offset.None, offset.None
	}
	if blocked {
		q.Waiters.NotifyAll()
	}
}

// contested reports whether other subgroups may have, or have had, messages that one reads from an offset on.
func (r *reading) contested(own *share, off message.QueueOffset) bool {
	return slices.ContainsFunc(r.shares, func(h *share) bool { return h != own && (h.Members > 0 || h.done > off) })
}

// claim says what a pull does with a message that other subgroups may want too.
func (q *pull) claim(off message.QueueOffset, props []byte) match.Verdict {
	r, own := q.reading, q.share
	r.mu.Lock()
	defer r.mu.Unlock()
	if message.IsRetryTopic(q.dest.Config.Name) && !own.filter(props) {
		return match.Skip
	}
	var awaited *share
	for _, h := range r.shares {
		if h == own || off < own.most || off < h.from || !h.filter(props) {
			continue
		}
		if off < h.done {
			q.skippedConsumed = true
			return match.Skip
		}
		if c := r.reader(h.Name); c != nil && h.Members > 0 && (h.first || c.at() > off) && (h.awaited.IsZero() || time.Since(h.awaited) < clients.SharePatience) {
			awaited = h
		}
	}
	if awaited == nil || q.locked { // who has the lock is the only one that can go on
		q.cursor.advance(off + 1)
		return match.Deliver
	}
	if awaited.awaited.IsZero() {
		awaited.awaited = time.Now()
	}
	own.blockedAt, own.blockedSince = off, time.Now()
	return match.StopBefore
}

// follow has the offset of a split group follow its slowest subgroup, and gives those an offset of their own that have none. REQUIRES: the lock of r.
func (p *Pass) follow(r *reading, o groupQueue, q *queue.Queue) {
	p.carry(r, o, q)
	whole := p.table(o.group, o)
	const unknown message.QueueOffset = math.MaxInt64
	slowest, resetting := unknown, false
	for _, h := range r.shares {
		t := p.table(h.Name, o)
		if h.done == offset.None {
			h.restart(r.begun(h))
		}
		if h.Members > 0 {
			slowest, resetting = min(slowest, h.done), resetting || t.Pending(o.queue)
		}
		if t == whole && h.done != offset.None && !t.Pending(o.queue) {
			p.tx.Forward(h.Name, o.topic, o.queue, h.done)
		}
	}
	if resetting || slowest == unknown {
		return
	}
	if whole.Pending(o.queue) {
		r.invalidatePositions(o.group, q.End(), nil)
		p.endReset(o.group, o, whole, nil)
	} else if slowest > whole.At(o.queue) {
		p.tx.Forward(o.group, o.topic, o.queue, slowest)
	}
}

// begun is where a subgroup has begun to read a queue in which its group had no offset, or else where another one has; offset.None: none has.
func (r *reading) begun(own *share) message.QueueOffset {
	for _, h := range append([]*share{own}, r.shares...) {
		if h.from != offset.None {
			return h.from
		}
		if h.done != offset.None {
			return h.done
		}
	}
	return offset.None
}

// carry advances other subgroups with the subgroup that has the queue's lock, if that subgroup consumes all messages that they want. They
// cannot pull to skip those messages themselves.
func (p *Pass) carry(r *reading, o groupQueue, q *queue.Queue) {
	if len(r.cursors) == 0 || !p.locks.Holds(o.group, o.topic, o.queue, r.cursors[0].client) || message.IsRetryTopic(o.topic) {
		return
	}
	owner := r.share(r.cursors[0].name)
	if owner == nil || p.table(owner.Name, o).Pending(o.queue) {
		return
	}
	all := owner.Consumer.Of([]byte(o.topic))
	for _, h := range r.shares {
		covered := all.Filter.All() || all.Same(h.Consumer.Of([]byte(o.topic)))
		if !covered || h.done < owner.from || h.done >= owner.done {
			continue
		}
		if t := p.table(h.Name, o); t.Pending(o.queue) {
			r.invalidatePositions(h.Name, q.End(), nil)
			p.endReset(h.Name, o, t, nil)
		}
		h.commit(owner.done)
		p.tx.Forward(h.Name, o.topic, o.queue, owner.done)
	}
}

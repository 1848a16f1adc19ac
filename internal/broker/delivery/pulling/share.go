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

// Each subgroup of a split group (see package clients) reads every queue. A message that several of them want goes to the one whose turn that queue is, by their
// numbers of members, or to the one that has it already. The others wait in front of it: they pass over it when it is committed, and get it if that
// subgroup leaves first. This is kept in memory, so a restart may give such messages twice.

// share is how far a subgroup is in a queue. It is guarded by the lock of its reading.
type share struct {
	clients.Subgroup
	filter func(props []byte) bool // whether it wants a message
	first  bool                    // the queue is its turn
	// What it wants between from and done has been consumed. What it reads before most, it reads again on purpose.
	from, done, most message.QueueOffset
	heldAt           message.QueueOffset // the message in front of which it waits, or offset.None
	heldSince        time.Time
	awaited          time.Time // since when others wait for its commit; zero: they do not
}

// arrange brings shares and cursors up to date with the subgroups. REQUIRES: the lock of r.
func (p *Pass) arrange(r *reading, o committed, s *clients.Split) {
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
		if h == nil || !h.Came.Equal(g.Came) {
			h = &share{}
			h.restart(p.table(g.Name, o).At(o.queue))
			if c := r.reader(g.Name); c != nil && h.from == offset.None { // otherwise the other subgroups would begin behind its first commit
				h.from = c.began
			}
		}
		h.Subgroup, h.heldAt, h.filter = g, offset.None, g.Consumer.Of([]byte(o.topic)).Filter.MatchProperties
		if o.topic == message.RetryTopic(o.group) {
			h.filter = func(props []byte) bool { return s.Retries(&g, props) }
		}
		shares, members = append(shares, h), members+g.Members
	}
	turn := int(o.queue) % max(members, 1)
	for _, h := range shares {
		h.first = turn >= 0 && turn < h.Members
		turn -= h.Members
	}
	r.split, r.shares = s, shares
}

// restart forgets what a subgroup has consumed: it goes on at an offset.
func (h *share) restart(at message.QueueOffset) {
	h.from, h.done, h.most, h.heldAt, h.awaited = at, at, at, offset.None, time.Time{}
}

// commit notes how far a subgroup has consumed.
func (h *share) commit(off message.QueueOffset) {
	if off != h.done {
		h.done, h.most, h.awaited = off, max(h.most, off), time.Time{}
	}
}

// waits says whether a subgroup has just been held at an offset, so that the message need not be read again.
func (h *share) waits(off message.QueueOffset) bool {
	return h.heldAt == off && time.Since(h.heldSince) < time.Second
}

// share is that of a subgroup; nil when it has none.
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
		c.void = true
		r.cursors = append(slices.DeleteFunc(r.cursors, func(o *pullCursor) bool { return o == c }), c)
	}
	c.name = name
}

// release has the subgroups look again that wait for another one.
func (r *reading) release(q *queue.Queue) {
	held := false
	for _, h := range r.shares {
		held, h.heldAt = held || h.heldAt != offset.None, offset.None
	}
	if held {
		q.Waiters.NotifyAll()
	}
}

// contested says whether other subgroups may have, or have had, messages that one reads from an offset on.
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
	own.heldAt, own.heldSince = off, time.Now()
	return match.Hold
}

// follow has the offset of a split group follow its slowest subgroup, and gives those an offset of their own that have none. REQUIRES: the lock of r.
func (p *Pass) follow(r *reading, o committed, q *queue.Queue) {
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
		r.set(o.group, q.End(), nil)
		p.settle(o.group, o, whole, nil)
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

// carry takes subgroups along with the one that has the lock of a queue, where that consumes all they want: they cannot pull to pass over it themselves.
func (p *Pass) carry(r *reading, o committed, q *queue.Queue) {
	if len(r.cursors) == 0 || !p.locks.Holds(o.group, o.topic, o.queue, r.cursors[0].client) || message.IsRetryTopic(o.topic) {
		return
	}
	holder := r.share(r.cursors[0].name)
	if holder == nil || p.table(holder.Name, o).Pending(o.queue) {
		return
	}
	all := holder.Consumer.Of([]byte(o.topic))
	for _, h := range r.shares {
		covered := all.Filter.All() || all.Same(h.Consumer.Of([]byte(o.topic)))
		if !covered || h.done < holder.from || h.done >= holder.done {
			continue
		}
		if t := p.table(h.Name, o); t.Pending(o.queue) {
			r.set(h.Name, q.End(), nil)
			p.settle(h.Name, o, t, nil)
		}
		h.commit(holder.done)
		p.tx.Forward(h.Name, o.topic, o.queue, holder.done)
	}
}

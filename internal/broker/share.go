package broker

import (
	"slices"
	"time"

	"github.com/metaqio/metaq/internal/view/offset"
	"github.com/metaqio/metaq/internal/view/queue"
	"github.com/metaqio/metaq/message"
)

// Each subgroup of a split group (subgroups.go) reads every queue. A message that several of them want goes to the one whose turn that queue is, by their
// numbers of members, or to the one that has it already. The others wait in front of it: they pass over it when it is committed, and get it if that
// subgroup leaves first. This is kept in memory, so a restart may give such messages twice.

// sharePatience is how long a subgroup is waited for that commits nothing. After that, others get its messages too.
const sharePatience = time.Minute

// share is how far a subgroup is in a queue. It is guarded by the lock of its reading.
type share struct {
	subgroup
	filter func(props []byte) bool // whether it wants a message
	first  bool                    // the queue is its turn
	// What it wants between from and done has been consumed. What it reads before most, it reads again on purpose.
	from, done, most message.QueueOffset
	heldAt           message.QueueOffset // the message in front of which it waits, or offset.None
	heldSince        time.Time
	awaited          time.Time // since when others wait for its commit; zero: they do not
}

// arrange brings shares and cursors up to date with the subgroups. REQUIRES: the lock of r.
func (p *Pass) arrange(r *reading, o committed, s *split) {
	if r.split == s {
		return
	}
	for _, c := range slices.Clone(r.cursors) {
		if role := p.b.clients.role(c.client, o.group); role.consumer != nil || s == nil {
			r.rename(c, role.name)
		}
	}
	var shares []*share
	members := 0
	for _, g := range s.all() {
		if g.consumer == nil || g.consumer.Of([]byte(o.topic)) == nil {
			continue
		}
		h := r.share(g.name)
		if h == nil || !h.came.Equal(g.came) {
			h = &share{}
			h.restart(p.table(g.name, o).At(o.queue))
		}
		h.subgroup, h.heldAt, h.filter = g, offset.None, g.consumer.Of([]byte(o.topic)).filter.MatchProperties
		if o.topic == message.RetryTopic(o.group) {
			h.filter = func(props []byte) bool { return s.retries(&g, props) }
		}
		shares, members = append(shares, h), members+g.members
	}
	turn := int(o.queue) % max(members, 1)
	for _, h := range shares {
		h.first = turn >= 0 && turn < h.members
		turn -= h.members
	}
	r.split, r.shares = s, shares
}

// retries says whether a message of the retry topic is for a subgroup: it subscribes what the message was, or nobody does who is connected.
func (s *split) retries(g *subgroup, props []byte) bool {
	topic, _ := message.Property(props, message.PropertyRetryTopic)
	wants := func(g *subgroup) bool {
		own := g.consumer.Of(topic)
		return own != nil && own.filter.MatchProperties(props)
	}
	return wants(g) || g.members > 0 && !slices.ContainsFunc(s.subgroups, func(o subgroup) bool { return o.members > 0 && wants(&o) })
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
		if h.name == name {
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
	if isMember(c.name) && r.split.has(name) {
		c.void, c.misplaced = true, true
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

// wakeSubgroups has pulls and pops look again that may wait for a subgroup whose last member has just left. REQUIRES: the state lock.
func (b *Broker) wakeSubgroups(group string) {
	for _, g := range b.clients.role(nil, group).split.all() {
		if g.members > 0 || g.consumer == nil || time.Since(g.left) > sharePatience {
			continue
		}
		for i := range g.consumer.Subscriptions {
			if t := b.queues.Topic([]byte(g.consumer.Subscriptions[i].Topic)); t != nil {
				for _, q := range t.Queues {
					q.Waiters.NotifyAll()
				}
			}
		}
	}
}

// contested says whether other subgroups may have, or have had, messages that one reads from an offset on.
func (r *reading) contested(own *share, off message.QueueOffset) bool {
	return slices.ContainsFunc(r.shares, func(h *share) bool { return h != own && (h.members > 0 || h.done > off) })
}

// verdict is what a pull does with a message.
type verdict byte

const (
	deliver verdict = iota
	skip
	hold // it stops in front of it
)

// decide says what a pull of a split group does with the message at an offset, which its filter wants or not.
func (q *pull) decide(off message.QueueOffset, props []byte, wanted bool) verdict {
	switch {
	case !wanted:
		if q.leaves(props) {
			return hold
		}
		return skip
	case q.share == nil:
		return deliver
	}
	return q.claim(off, props)
}

// claim is decide for a message that other subgroups may want too.
func (q *pull) claim(off message.QueueOffset, props []byte) verdict {
	r, own := q.reading, q.share
	r.mu.Lock()
	defer r.mu.Unlock()
	if message.IsRetryTopic(q.dest.topic.Name) && !own.filter(props) {
		return skip
	}
	var awaited *share
	for _, h := range r.shares {
		if h == own || off < own.most || off < h.from || !h.filter(props) {
			continue
		}
		if off < h.done {
			return skip
		}
		if c := r.reader(h.name); c != nil && h.members > 0 && (h.first || c.at() > off) && (h.awaited.IsZero() || time.Since(h.awaited) < sharePatience) {
			awaited = h
		}
	}
	if awaited == nil || q.locked { // who has the lock is the only one that can go on
		q.cursor.lead(off + 1)
		return deliver
	}
	if awaited.awaited.IsZero() {
		awaited.awaited = time.Now()
	}
	own.heldAt, own.heldSince = off, time.Now()
	return hold
}

// follow has the offset of a split group follow its slowest subgroup, and gives those an offset of their own that have none. REQUIRES: the lock of r.
func (p *Pass) follow(r *reading, o committed) {
	p.carry(r, o)
	whole := p.table(o.group, o)
	slowest, resetting := NoCorrection, false
	for _, h := range r.shares {
		t := p.table(h.name, o)
		if h.done == offset.None {
			h.restart(r.begun(h))
		}
		if h.members > 0 {
			slowest, resetting = min(slowest, h.done), resetting || t.Pending(o.queue)
		}
		if t == whole && h.done != offset.None && !t.Pending(o.queue) {
			p.forward(h.name, o, h.done)
		}
	}
	if resetting || slowest == NoCorrection {
		return
	}
	if whole.Pending(o.queue) {
		p.settle(o.group, o.topic, o.queue, whole.At(o.queue))
	} else if slowest > whole.At(o.queue) {
		p.forward(o.group, o, slowest)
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
func (p *Pass) carry(r *reading, o committed) {
	if len(r.cursors) == 0 || !p.b.locks.holds(o, r.cursors[0].client) || message.IsRetryTopic(o.topic) {
		return
	}
	holder := r.share(r.cursors[0].name)
	if holder == nil || p.table(holder.name, o).Pending(o.queue) {
		return
	}
	all := holder.consumer.Of([]byte(o.topic))
	for _, h := range r.shares {
		covered := all.filter.All() || all.same(h.consumer.Of([]byte(o.topic)))
		if !covered || h.done < holder.from || h.done >= holder.done {
			continue
		}
		if t := p.table(h.name, o); t.Pending(o.queue) {
			p.settle(h.name, o.topic, o.queue, t.At(o.queue))
		}
		h.commit(holder.done)
		p.forward(h.name, o, holder.done)
	}
}

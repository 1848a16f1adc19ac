package pop

import (
	"slices"

	"github.com/metaqio/metaq/internal/base/minheap"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/message"
)

// FIFO is the messages of a queue that a group has read by message group and not finished. The group's offset is behind all of them.
// A delivered message also has a single lease, so it is acknowledged, hidden and ended like any other.
type FIFO struct {
	queue    *queue
	messages map[message.QueueOffset]*Queued
	groups   map[uint64]*messageGroup
	ready    minheap.Heap[*messageGroup, byHead] // those without a lease
	attempts map[string][]*messageGroup          // those with a lease, by the attempt ID of the request
	leased   int                                 // messages
	end      message.QueueOffset                 // no message has this offset or a higher one
}

// Queued is a message of a FIFO.
type Queued struct {
	entry.Queued
	Attempts int32  // deliveries that have failed
	Filter   uint32 // see [entry.PopFIFO]

	leased     bool
	group      *messageGroup
	prev, next *Queued
}

// messageGroup is the list of one message group, by offset.
type messageGroup struct {
	head, tail *Queued
	leased     int    // messages; the others wait until there is none
	attempt    string // of the request that has leased them
	index      int    // in FIFO.ready; -1: it is not there
}

func (v *View) foldFIFO(c entry.Raw) error {
	command, err := c.Parse()
	switch c := command.(type) {
	case *entry.PopFIFO:
		t := v.table([]byte(c.Group), []byte(c.Topic))
		if q := t.of(v, c.Queue); !q.read(c) || !q.fifo.lease(c) {
			v.refuse(t, c.Queue, c.Time, RefusedAt(c), 0)
		}
	case *entry.RequeuePop:
		v.FIFO([]byte(c.Group), []byte(c.Topic), c.Queue).requeue(c)
	case *entry.FilterQueued:
		v.FIFO([]byte(c.Group), []byte(c.Topic), c.Queue).filter(c)
	}
	return err
}

// RefusedAt is the [Refusal.Offset] of a pop by message group.
func RefusedAt(c *entry.PopFIFO) message.QueueOffset {
	if len(c.Leased) > 0 {
		return c.Leased[0]
	}
	return c.From
}

// read moves the group's offset, and appends the messages that were read to their message groups.
func (q *queue) read(c *entry.PopFIFO) bool {
	if c.From == c.Next {
		return true
	}
	if !q.view.offsets.Advance([]byte(c.Group), []byte(c.Topic), c.Queue, c.From, c.Next) {
		return false
	}
	if o := q.order; o != nil { // its messages were read again
		q.gone(o.all, o.all, o.locations)
		q.order = nil
		q.markDirty()
	}
	if len(c.Read) == 0 {
		return true
	}
	q.fifo.rewind(c.Read[0].Offset)
	q.view.taken = min(q.view.taken, c.Read[0].Place.Position)
	for _, m := range c.Read {
		if q.find(m.Offset) != nil {
			q.goBack(m.Offset)
		}
		q.enqueue(&Queued{Queued: m, Filter: c.Filter}, "")
	}
	q.markDirty()
	q.table.unblock(q.view)
	return true
}

// enqueue appends a message to its message group; attempt is that of a leased message.
func (q *queue) enqueue(m *Queued, attempt string) {
	if q.fifo == nil {
		q.fifo = &FIFO{queue: q, messages: map[message.QueueOffset]*Queued{}, groups: map[uint64]*messageGroup{}, attempts: map[string][]*messageGroup{}}
		q.view.fifos[q.table]++
	}
	f := q.fifo
	g := f.groups[m.Key]
	if g == nil {
		g = &messageGroup{head: m, index: -1}
		f.groups[m.Key] = g
	} else {
		g.tail.next, m.prev = m, g.tail
	}
	g.tail, m.group = m, g
	f.messages[m.Offset], f.end = m, max(f.end, m.Offset+1)
	q.view.waiting++
	if q.singles[m.Offset] != nil {
		f.block(m, attempt)
	} else if g.head == m {
		f.ready.Push(g)
	}
}

// lease gives messages to a request: all of them, or none if one would overtake another of its message group.
func (f *FIFO) lease(c *entry.PopFIFO) bool {
	for _, off := range c.Leased {
		m := f.find(off)
		switch {
		case m == nil, m.prev != nil && !slices.Contains(c.Leased, m.prev.Offset):
			return false
		case c.Repeat && (!f.running(m) || m.group.attempt != c.Attempt), !c.Repeat && m.group.leased > 0:
			return false
		}
	}
	for _, off := range c.Leased {
		m, q := f.messages[off], f.queue
		l := q.singles[off]
		if l == nil {
			l = q.view.lease()
			if q.singles == nil {
				q.singles = map[message.QueueOffset]*lease{}
			}
			q.singles[off] = l
			q.out++
			q.view.out++
			f.block(m, c.Attempt)
		}
		l.leaveHeap()
		// A repeat ends the receipts of the lost answer, so that giving them back cannot take the messages from the client.
		*l = lease{
			queue: q, base: off, all: 1, left: 1, first: c.Time, popped: c.Time, due: c.Time + c.Invisible, single: true, fresh: true,
			locations: entry.AppendLocation(l.locations[:0], entry.Location{}, m.Place),
		}
		l.enterHeap(&q.view.due)
		q.markDirty()
	}
	return true
}

func (f *FIFO) find(off message.QueueOffset) *Queued {
	if f == nil {
		return nil
	}
	return f.messages[off]
}

// running reports whether a message has a lease that has not ended.
func (f *FIFO) running(m *Queued) bool { return m.leased && !f.queue.singles[m.Offset].ended }

// block records that a message is leased, which blocks its message group.
func (f *FIFO) block(m *Queued, attempt string) {
	g := m.group
	m.leased = true
	f.leased++
	f.queue.view.waiting--
	if g.leased++; g.leased > 1 {
		return
	}
	if g.index >= 0 {
		f.ready.Remove(g.index)
	}
	g.attempt = attempt
	if attempt != "" {
		f.attempts[attempt] = append(f.attempts[attempt], g)
	}
}

// unblock records that a message's lease has ended.
func (f *FIFO) unblock(m *Queued) {
	g := m.group
	m.leased = false
	f.leased--
	f.queue.view.waiting++
	if g.leased--; g.leased > 0 {
		return
	}
	f.ready.Push(g)
	if rest := slices.DeleteFunc(f.attempts[g.attempt], func(other *messageGroup) bool { return other == g }); len(rest) > 0 {
		f.attempts[g.attempt] = rest
	} else {
		delete(f.attempts, g.attempt)
	}
	g.attempt = ""
}

// requeue drops a lease that has ended. The message keeps its position in its message group.
func (f *FIFO) requeue(c *entry.RequeuePop) {
	m := f.find(c.Offset)
	if m == nil || !m.leased || f.running(m) {
		return
	}
	if !c.Uncounted {
		m.Attempts++
	}
	q := f.queue
	f.unblock(m)
	q.take(q.singles[m.Offset], 1)
	q.table.unblock(q.view)
}

// finish removes a message whose lease is gone for good: it was acknowledged, or has left for another topic.
func (f *FIFO) finish(off message.QueueOffset) {
	if m := f.find(off); m != nil && m.leased {
		f.unblock(m)
		f.remove(m)
	}
}

func (f *FIFO) filter(c *entry.FilterQueued) {
	for _, off := range c.Offsets {
		switch m := f.find(off); {
		case m == nil || m.leased:
		case c.Drop:
			f.remove(m)
		default:
			m.Filter = c.Filter
			f.queue.markDirty()
			f.queue.table.unblock(f.queue.view)
		}
	}
}

// remove forgets a message, with its lease if it has one.
func (f *FIFO) remove(m *Queued) {
	v, q, g := f.queue.view, f.queue, m.group
	if m.leased {
		q.take(q.singles[m.Offset], 1) // calls finish
		return
	}
	if m.prev != nil {
		m.prev.next = m.next
	} else {
		g.head = m.next
	}
	if m.next != nil {
		m.next.prev = m.prev
	} else {
		g.tail = m.prev
	}
	switch {
	case g.head == nil:
		f.ready.Remove(g.index)
		delete(f.groups, m.Key)
	case g.index >= 0:
		f.ready.Fix(g.index)
	}
	delete(f.messages, m.Offset)
	if len(f.messages) == 0 {
		q.fifo = nil
		if v.fifos[q.table]--; v.fifos[q.table] == 0 {
			delete(v.fifos, q.table)
		}
	}
	if m.Place.Position < q.keptBefore() {
		v.over = append(v.over, m.Place.Position)
	}
	v.waiting--
	q.markDirty()
	q.table.unblock(v)
}

// removeIf forgets some messages.
func (f *FIFO) removeIf(which func(*Queued) bool) {
	if f == nil {
		return
	}
	for _, m := range f.messages {
		if which(m) {
			f.remove(m)
		}
	}
}

// rewind forgets the messages from an offset on, because they are read again.
func (f *FIFO) rewind(from message.QueueOffset) {
	if f != nil && from < f.end {
		f.removeIf(func(m *Queued) bool { return m.Offset >= from })
		f.end = from
	}
}

// leave folds an acknowledgement, or with back a return, of messages without a lease. It gives those that wait for another delivery.
func (f *FIFO) leave(base message.QueueOffset, b uint64, back bool) (stay uint64) {
	for i := range message.QueueOffset(64) {
		switch m := f.find(base + i); {
		case b>>i&1 == 0 || m == nil:
		case back:
			f.remove(m)
		default:
			stay |= 1 << i
		}
	}
	return stay
}

// unblock records that pops of the table may find new messages: see [View.Unblocked].
func (t *table) unblock(v *View) {
	if !t.unblocked {
		t.unblocked = true
		v.unblocked = append(v.unblocked, t)
	}
}

// byHead orders message groups by the offset of their first message.
type byHead struct{}

func (byHead) Less(a, b *messageGroup) bool    { return a.head.Offset < b.head.Offset }
func (byHead) SetIndex(g *messageGroup, i int) { g.index = i }

package pop

import (
	"math/bits"
	"sort"

	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/message"
)

// table is what a group has popped of a topic.
type table struct {
	group, topic string
	queues       map[int32]*queue
	unblocked    bool // it is in View.unblocked
}

// queue is what a group has popped of a queue.
type queue struct {
	view  *View
	table *table
	id    int32
	// runs are the leases as they were given, by base, which is also the order of their offsets; some may have nothing left.
	runs []*lease
	dead int // so many
	// singles are messages that were hidden anew, each on its own.
	singles map[message.QueueOffset]*lease
	order   *ordered
	fifo    *FIFO // nil: no message group has messages
	out     int   // messages, but for those popped in order
	dirty   bool
	// storedEnd is behind the positions of the records that the last checkpoint needs for this queue.
	storedEnd message.Position
}

// find gives the lease of the message at an offset; nil when it is not out.
func (q *queue) find(off message.QueueOffset) *lease {
	if len(q.singles) > 0 {
		if l := q.singles[off]; l != nil {
			return l
		}
	}
	i := sort.Search(len(q.runs), func(i int) bool { return q.runs[i].base > off }) - 1
	if i < 0 || !q.runs[i].has(off) {
		return nil
	}
	return q.runs[i]
}

// add records the lease of a pop.
func (q *queue) add(l *lease) {
	if n := len(q.runs); n > 0 && l.base <= q.runs[n-1].base+63 && l.base < q.runs[n-1].base+message.QueueOffset(bits.Len64(q.runs[n-1].all)) {
		q.goBack(l.base)
	}
	q.fifo.rewind(l.base)
	q.runs = append(q.runs, l)
	q.out += bits.OnesCount64(l.left)
	q.view.out += bits.OnesCount64(l.left)
	l.enterHeap(&q.view.due)
	q.markDirty()
}

// goBack forgets what is out from an offset on, because it is about to be given again.
func (q *queue) goBack(from message.QueueOffset) {
	for i := len(q.runs) - 1; i >= 0 && q.runs[i].base+63 >= from; i-- {
		l := q.runs[i]
		q.take(l, l.left&window(^uint64(0), max(from, l.base), l.base))
	}
	for off, l := range q.singles {
		if off >= from {
			q.take(l, 1)
		}
	}
	n := sort.Search(len(q.runs), func(i int) bool { return q.runs[i].base >= from })
	for _, l := range q.runs[n:] { // nothing is left in them
		q.view.release(l)
	}
	q.dead -= len(q.runs) - n
	clear(q.runs[n:])
	q.runs = q.runs[:n]
}

// take takes messages out of a lease, which has them. A lease that is empty then stays in runs until tidy.
func (q *queue) take(l *lease, taken uint64) {
	if taken == 0 {
		return
	}
	l.left &^= taken
	q.gone(l.all, taken, l.locations)
	n := bits.OnesCount64(taken)
	q.out -= n
	q.view.out -= n
	q.markDirty()
	if l.left != 0 {
		return
	}
	l.leaveHeap()
	if l.single {
		delete(q.singles, l.base)
		q.fifo.finish(l.base)
		q.view.release(l)
		return
	}
	q.dead++
}

// tidy drops empty leases from the front, and all of them when they are the most.
func (q *queue) tidy() {
	n := 0
	for n < len(q.runs) && q.runs[n].left == 0 {
		q.view.release(q.runs[n])
		q.runs[n] = nil
		n++
	}
	q.runs, q.dead = q.runs[n:], q.dead-n
	if q.dead <= 16 || q.dead*2 < len(q.runs) {
		return
	}
	kept := q.runs[:0]
	for _, l := range q.runs {
		if l.left == 0 {
			q.view.release(l)
			continue
		}
		kept = append(kept, l)
	}
	clear(q.runs[len(kept):])
	q.runs, q.dead = kept, 0
}

// leave takes messages out, which are acknowledged or, when back, returned. It gives those that stay, because the receipt is not theirs any more, and those that
// were not out.
func (q *queue) leave(a *entry.Acked, back bool) (stay, missing uint64) {
	for rest := a.Bits; rest != 0; {
		one := rest & -rest
		l := q.find(a.Base + message.QueueOffset(bits.TrailingZeros64(rest)))
		switch {
		case l == nil:
			missing |= one
			rest &^= one
			continue
		case l.ended != back, !back && !l.named(a.Time):
			stay |= one
			rest &^= one
			continue
		}
		taken := l.left & window(rest, a.Base, l.base)
		rest &^= window(taken, l.base, a.Base)
		if back {
			q.view.returned.add(l, taken)
		}
		q.take(l, taken)
	}
	q.tidy()
	return stay, missing
}

// hide gives the message of a lease a time of its own.
func (q *queue) hide(l *lease, c *entry.HidePop) {
	if !l.single {
		one := q.view.lease()
		i := int(c.Offset - l.base)
		one.queue, one.base, one.all, one.left, one.first, one.popped, one.single = q, c.Offset, 1, 1, l.first, l.popped, true
		one.locations = entry.AppendLocation(one.locations[:0], entry.Location{}, l.location(i))
		q.take(l, 1<<i)
		q.tidy()
		if q.singles == nil {
			q.singles = map[message.QueueOffset]*lease{}
		}
		q.singles[c.Offset] = one
		q.out++
		q.view.out++
		l = one
	}
	l.leaveHeap()
	l.fresh = false
	l.first, l.popped, l.due = min(l.first, c.Time), max(l.popped, c.Time), c.Time+c.Invisible // the clock may have been set back
	l.enterHeap(&q.view.due)
	q.markDirty()
}

// clear forgets everything that is out.
func (q *queue) clear() {
	q.fifo.removeIf(func(*Queued) bool { return true })
	for _, l := range q.runs {
		if l.left != 0 {
			q.gone(l.all, l.left, l.locations)
			l.leaveHeap()
		}
	}
	for _, l := range q.singles {
		q.gone(l.all, l.left, l.locations)
		l.leaveHeap()
	}
	if o := q.order; o != nil {
		q.gone(o.all, o.all, o.locations)
	}
	if q.out > 0 || q.order != nil {
		q.markDirty()
	}
	q.view.out -= q.out
	q.runs, q.dead, q.singles, q.order, q.out = nil, 0, nil, nil, 0
}

// markDirty adds the queue to the list that the next checkpoint writes.
func (q *queue) markDirty() {
	if !q.dirty {
		q.dirty = true
		q.view.dirty = append(q.view.dirty, q)
	}
}

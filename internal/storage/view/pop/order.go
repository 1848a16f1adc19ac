package pop

import (
	"math/bits"
	"slices"

	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/message"
)

// ordered is what a group has got of a queue in order, and has not acknowledged as a whole. The group's offset is at base meanwhile.
type ordered struct {
	base, next    message.QueueOffset
	all, left     uint64 // bit i: base+i was given; is not acknowledged
	first, popped int64  // receipts say a time from the one to the other, in ms
	due           int64  // ms
	own           []own  // messages with a time of their own
	locations     []byte // of all
	attempt       string
	count         int32 // so often they were popped before
	uncounted     bool  // the next delivery counts no attempt
}

type own struct {
	bit uint8
	due int64
}

// end is when everything that is left may be given again.
func (o *ordered) end() int64 {
	end := int64(0)
	for rest := o.left; rest != 0; rest &= rest - 1 {
		bit, due := uint8(bits.TrailingZeros64(rest)), o.due
		for _, h := range o.own {
			if h.bit == bit {
				due = h.due
			}
		}
		end = max(end, due)
	}
	return end
}

// popInOrder folds what a pop in order gives. It may give nothing new while something is out, but the rest of that again.
func (v *View) popInOrder(q *queue, r *entry.RawPop, p *entry.Popped) bool {
	o := q.order
	again := o != nil && o.attempt == string(r.Attempt) && o.attempt != ""
	switch {
	case o != nil && (!again && o.end() > r.Time || p.Base != o.base || p.Bits&^o.left != 0):
		return false
	case !v.offsets.Advance(r.Group, r.Topic, p.Queue, p.From, p.Base):
		return false
	}
	n := &ordered{
		base: p.Base, next: p.Next, all: p.Bits, left: p.Bits, first: r.Time, popped: r.Time, due: r.Time + r.Invisible,
		locations: append([]byte(nil), p.Places...), attempt: string(r.Attempt), count: r.Count,
	}
	if again {
		n.first = o.first
	}
	if o != nil {
		q.gone(o.all, o.all, o.locations) // and is out again
	} else {
		v.take(r.Topic, p.Places)
	}
	q.order = n
	q.markDirty()
	return true
}

// ackInOrder acknowledges messages that were popped in order, and returns those that stay, because the receipt is not theirs any more. The group goes on when
// that was the last.
func (v *View) ackInOrder(q *queue, a *entry.Acked) (stay uint64) {
	o := q.order
	if o == nil {
		return 0
	}
	out := o.left & window(a.Bits, a.Base, o.base)
	switch {
	case out == 0:
		return 0
	case a.Time < o.first, a.Time > o.popped:
		return window(out, o.base, a.Base)
	}
	o.left &^= out
	q.markDirty()
	if o.left == 0 {
		q.gone(o.all, o.all, o.locations)
		v.offsets.Advance([]byte(q.table.group), []byte(q.table.topic), q.id, o.base, o.next)
		q.order = nil
	}
	return 0
}

// hideInOrder gives a message that was popped in order a time of its own.
func (q *queue) hideInOrder(c *entry.HidePop) bool {
	o := q.order
	if !o.has(c.Offset) || c.Was < o.first || c.Was > o.popped {
		return false
	}
	h := own{uint8(c.Offset - o.base), c.Time + c.Invisible}
	for i := range o.own {
		if o.own[i].bit == h.bit {
			o.own[i] = h
			q.markDirty()
			return true
		}
	}
	o.own = append(o.own, h)
	q.markDirty()
	return true
}

// renews reports whether a receipt with a time extends the invisible time of a message. o may be nil.
func (o *ordered) renews(off message.QueueOffset, time int64) bool {
	return o.has(off) && o.first <= time && time <= o.popped && !slices.ContainsFunc(o.own, func(h own) bool { return h.bit == uint8(off-o.base) })
}

func (o *ordered) has(off message.QueueOffset) bool {
	return o != nil && off >= o.base && off < o.base+64 && o.left>>(off-o.base)&1 == 1
}

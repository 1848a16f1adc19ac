package pop

import (
	"math/bits"

	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/message"
)

// Refusal says that something of an entry did not count. It is kept until the next entry is folded, for whoever asked for it.
type Refusal struct {
	Group, Topic string
	Queue        int32
	Time         int64               // of the pop
	Offset       message.QueueOffset // of a pop that would have given messages, the group's offset; else of the first message
	Bits         uint64              // of the messages from there that are out still, or come again; of a pop, 0
	Hide         bool                // it was a change of their time
}

func (v *View) refuse(t *table, queue int32, time int64, from message.QueueOffset, b uint64) {
	v.refused = append(v.refused, Refusal{t.group, t.topic, queue, time, from, b, false})
}

// Refused is what did not count of the entry that was folded last. It is for the Done of that entry's batches.
func (v *View) Refused() []Refusal { return v.refused }

// LeaseState is the state of a popped message's lease.
type LeaseState byte

// What may have become of it.
const (
	LeaseNone       LeaseState = iota // it is not out: acknowledged, returned long ago, or never popped
	LeaseActive                       // the group has it
	LeaseExpired                      // its time is over, and it comes again
	LeaseOfOtherPop                   // another pop gave it: the receipt is not the one
)

// LeaseState returns the state of the lease that a receipt refers to. time is the pop time in the receipt.
func (v *View) LeaseState(group, topic []byte, queue int32, off message.QueueOffset, time int64) LeaseState {
	var l *lease
	var o *ordered
	if q := v.find(group, topic).queue(queue); q != nil {
		l, o = q.find(off), q.order
	}
	switch {
	case l != nil && l.ended:
		return LeaseExpired
	case l != nil && l.named(time), o.has(off) && o.first <= time && time <= o.popped:
		return LeaseActive
	case l != nil, o.has(off):
		return LeaseOfOtherPop
	case v.FIFO(group, topic, queue).Waits(off), v.returned.among(group, topic, queue, off, 1, time) != 0:
		return LeaseExpired
	}
	return LeaseNone
}

// Has gives those of some messages that the group has by the receipt of a pop at a time; bit i is the message at base+i.
func (v *View) Has(group, topic []byte, queue int32, base message.QueueOffset, b uint64, time int64) (has uint64) {
	q := v.find(group, topic).queue(queue)
	if q == nil {
		return 0
	}
	for b != 0 {
		l := q.find(base + message.QueueOffset(bits.TrailingZeros64(b)))
		if l == nil || l.ended || !l.named(time) {
			b &= b - 1
			continue
		}
		found := b & window(l.left, l.base, base)
		has |= found
		b &^= found
	}
	return has
}

// Len is how many messages are out, without those that were popped in order.
func (v *View) Len() int { return v.out }

// Out is how many messages of a queue a group has, without those that were popped in order.
func (v *View) Out(group, topic []byte, queue int32) int {
	if q := v.find(group, topic).queue(queue); q != nil {
		return q.out
	}
	return 0
}

// Next is when the time of the first pop is over, in ms; ok is false when there is none.
func (v *View) Next() (due int64, ok bool) {
	if len(v.due) == 0 {
		return 0, false
	}
	return v.due[0].due, true
}

// Ended is a message whose time is over, and which is to be returned.
type Ended struct {
	Group, Topic string
	Queue        int32
	Offset       message.QueueOffset
	Place        entry.Location // of its record
	Popped       int64          // ms, when it was popped first
	Uncounted    bool           // the next delivery counts no attempt
	Queued       bool           // it belongs to the list of a message group
	Attempts     int32          // see [Queued]
	Key          uint64         // likewise
}

// message describes the message at base+i.
func (l *lease) message(i int) Ended {
	t := l.queue.table
	e := Ended{
		Group: t.group, Topic: t.topic, Queue: l.queue.id, Offset: l.base + message.QueueOffset(i), Place: l.location(i), Popped: l.first, Uncounted: l.uncounted,
	}
	if m := l.queue.fifo.find(e.Offset); m != nil {
		e.Queued, e.Attempts, e.Key = true, m.Attempts, m.Key
	}
	return e
}

// Ended appends messages that are to be returned, about limit.
func (v *View) Ended(dst []Ended, limit int) []Ended {
	for _, l := range v.ended {
		for rest := l.left; rest != 0; rest &= rest - 1 {
			dst = append(dst, l.message(bits.TrailingZeros64(rest)))
		}
		if len(dst) >= limit {
			break
		}
	}
	return dst
}

// InOrder is what a group has got of a queue in order and has not acknowledged as a whole.
type InOrder struct {
	Base, Next message.QueueOffset
	Left       uint64 // bit i: Base+i
	Until      int64  // ms, when it may be given again
	Attempt    string
	Count      int32 // so often it was popped before
	Time       int64 // ms, of the last pop
	Uncounted  bool  // the next delivery counts no attempt
}

// InOrder finds what blocks a queue for pops in order.
func (v *View) InOrder(group, topic []byte, queue int32) (o InOrder, ok bool) {
	q := v.find(group, topic).queue(queue)
	if q == nil || q.order == nil {
		return o, false
	}
	r := q.order
	return InOrder{r.base, r.next, r.left, r.end(), r.attempt, r.count, r.popped, r.uncounted}, true
}

// Locations appends the record locations of the unacknowledged messages of an ordered pop.
func (v *View) Locations(dst []entry.Location, group, topic []byte, queue int32) []entry.Location {
	q := v.find(group, topic).queue(queue)
	if q == nil || q.order == nil {
		return dst
	}
	l := lease{all: q.order.all, locations: q.order.locations}
	for rest := q.order.left; rest != 0; rest &= rest - 1 {
		dst = append(dst, l.location(bits.TrailingZeros64(rest)))
	}
	return dst
}

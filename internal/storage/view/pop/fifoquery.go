package pop

import (
	"iter"
	"maps"
	"math"
	"slices"

	"github.com/metaqio/metaq/message"
)

// FIFO finds the message groups of a queue. It is nil if there are none; its methods allow that.
func (v *View) FIFO(group, topic []byte, queue int32) *FIFO {
	if q := v.find(group, topic).queue(queue); q != nil {
		return q.fifo
	}
	return nil
}

// HasFIFO reports whether any queue of a topic has message groups.
func (v *View) HasFIFO(group, topic []byte) bool {
	return v.fifos[v.find(group, topic)] > 0
}

// FIFOTopics lists the pairs of group and topic that have message groups.
func (v *View) FIFOTopics() (pairs [][2]string) {
	for t := range v.fifos {
		pairs = append(pairs, [2]string{t.group, t.topic})
	}
	return pairs
}

// Len is how many messages there are, with a lease or without.
func (f *FIFO) Len() int {
	if f == nil {
		return 0
	}
	return len(f.messages)
}

// Has reports whether a message group has messages.
func (f *FIFO) Has(key uint64) bool { return f != nil && f.groups[key] != nil }

// ReadyLen is how many message groups have no lease.
func (f *FIFO) ReadyLen() int {
	if f == nil {
		return 0
	}
	return len(f.ready)
}

// Ready is the first message of one of them. Number 0 is the oldest.
func (f *FIFO) Ready(i int) *Queued { return f.ready[i].head }

// ReadyInOrder yields the first messages of those message groups by ascending offset. Its cost grows only with the messages that it yields.
func (f *FIFO) ReadyInOrder() iter.Seq[*Queued] {
	return func(yield func(*Queued) bool) {
		if f.ReadyLen() == 0 {
			return
		}
		for g := range f.ready.Ascending() {
			if !yield(g.head) {
				return
			}
		}
	}
}

// Next is the following message of the message group, or nil.
func (m *Queued) Next() *Queued { return m.next }

// Leased gives the messages that the request with an attempt ID still has, unless they would overtake another, and the latest time of their receipts.
func (f *FIFO) Leased(attempt []byte) (list []Queued, popped int64) {
	if f == nil {
		return nil, 0
	}
	for _, g := range f.attempts[string(attempt)] {
		for m := g.head; m != nil && f.running(m); m = m.next {
			list, popped = append(list, *m), max(popped, f.queue.singles[m.Offset].popped)
		}
	}
	return list, popped
}

// Waiting describes messages that were read by message group and have no lease.
type Waiting struct {
	Count    int
	Offset   message.QueueOffset // the lowest
	Position message.Position    // the lowest
}

// Waiting tells of such messages in a queue of a topic; -1: in all.
func (v *View) Waiting(group, topic string, queue int32) Waiting {
	w := Waiting{Offset: math.MaxInt64, Position: math.MaxInt64}
	switch t := v.groups[group][topic]; {
	case v.fifos[t] == 0:
	case queue < 0:
		for _, q := range t.queues {
			w.add(q.fifo)
		}
	case t.queues[queue] != nil:
		w.add(t.queues[queue].fifo)
	}
	return w
}

func (w *Waiting) add(f *FIFO) {
	if f == nil {
		return
	}
	w.Count += f.WaitingLen()
	for _, g := range f.groups {
		m := g.head
		for m != nil && m.leased {
			m = m.next
		}
		if m != nil {
			w.Offset, w.Position = min(w.Offset, m.Offset), min(w.Position, m.Place.Position)
		}
	}
}

// WaitingLen is how many messages wait in all message groups.
func (v *View) WaitingLen() int { return v.waiting }

// WaitingLen is how many messages have no lease.
func (f *FIFO) WaitingLen() int {
	if f == nil {
		return 0
	}
	return len(f.messages) - f.leased
}

// WaitingOffsets returns the offsets of those messages in ascending order.
func (f *FIFO) WaitingOffsets() []message.QueueOffset {
	if f == nil {
		return nil
	}
	offsets := slices.DeleteFunc(slices.Collect(maps.Keys(f.messages)), func(off message.QueueOffset) bool { return f.messages[off].leased })
	slices.Sort(offsets)
	return offsets
}

// Waits reports whether a message waits in its message group.
func (f *FIFO) Waits(off message.QueueOffset) bool {
	m := f.find(off)
	return m != nil && !m.leased
}

// WaitingBetween counts the waiting messages from an offset up to another, which is not included.
func (f *FIFO) WaitingBetween(from, to message.QueueOffset) (n int) {
	if f == nil {
		return 0
	}
	for off, m := range f.messages {
		if !m.leased && from <= off && off < to {
			n++
		}
	}
	return n
}

// Abandoned appends up to limit messages of a topic's ready message groups, for a group that pops no more.
func (v *View) Abandoned(dst []Ended, group, topic string, limit int) []Ended {
	t := v.groups[group][topic]
	if t == nil {
		return dst
	}
	for _, id := range slices.Sorted(maps.Keys(t.queues)) {
		f := t.queues[id].fifo
		for i := range f.ReadyLen() {
			for m := f.Ready(i); m != nil; m = m.next {
				if len(dst) >= limit {
					return dst
				}
				dst = append(dst, Ended{Group: group, Topic: topic, Queue: id, Offset: m.Offset, Place: m.Place, Queued: true, Attempts: m.Attempts, Uncounted: true})
			}
		}
	}
	return dst
}

// Unblocked calls f for each group and topic whose message groups have changed since the last call, so that waiting pops look again.
// It is for the goroutine that folds.
func (v *View) Unblocked(f func(group, topic string)) {
	for _, t := range v.unblocked {
		t.unblocked = false
		f(t.group, t.topic)
	}
	clear(v.unblocked)
	v.unblocked = v.unblocked[:0]
}

// NoFIFO says that no group has message groups.
func (v *View) NoFIFO() bool { return len(v.fifos) == 0 }

package pop

import (
	"container/heap"

	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/message"
)

// lease is what one pop gave of a queue, as far as it is still out: messages of 64 consecutive offsets at the most.
type lease struct {
	queue         *queue
	base          message.QueueOffset
	all, left     uint64 // bit i: base+i was given; is still out
	first, popped int64  // receipts say a time from the one to the other, in ms
	due           int64  // ms
	places        []byte // of all, see entry.AppendPlace
	single        bool   // one message that was hidden anew
	fresh         bool   // one message of a message group that was not hidden anew
	ended         bool   // its time is over: nothing acknowledges it any more
	uncounted     bool   // the next delivery counts no attempt

	in *leases // the heap that it is in; nil: none
	at int
}

// named says whether a receipt that says a time is for the lease.
func (l *lease) named(time int64) bool {
	if l.due > PinnedFor/2 { // a clock that is set back makes it less
		return time == PinnedTime
	}
	return l.first <= time && time <= l.popped
}

// A lease that is hidden for PinnedFor is pinned: it does not end, and only commands with the time PinnedTime, which no receipt has, change it.
// Part of the on-disk format.
const (
	PinnedFor  = 1 << 61
	PinnedTime = 1 << 62
)

// has says whether the message at an offset is still out.
func (l *lease) has(off message.QueueOffset) bool {
	return off >= l.base && off < l.base+64 && l.left>>(off-l.base)&1 == 1
}

// place is where the record of the message at base+i is; the zero Place if the log said something impossible.
func (l *lease) place(i int) (at entry.Place) {
	each(l.all, 1<<i, l.places, func(p entry.Place) { at = p })
	return at
}

// each calls f with the places of messages that were given: b has some of their bits.
func each(all, b uint64, places []byte, f func(entry.Place)) {
	for p := (entry.Place{}); all != 0 && b != 0; all &= all - 1 {
		if p, places = p.Next(places); places == nil {
			return // the log said something impossible
		}
		if one := all & -all; b&one != 0 {
			f(p)
			b &^= one
		}
	}
}

// window is bits that count from one offset, counted from another.
func window(b uint64, from, to message.QueueOffset) uint64 {
	switch d := from - to; {
	case d >= 64 || d <= -64:
		return 0
	case d >= 0:
		return b << d
	default:
		return b >> -d
	}
}

// leases is a heap of leases by the time when they end.
type leases []*lease

func (o *leases) add(l *lease) {
	l.in = o
	heap.Push(o, l)
}

func (l *lease) leaveHeap() {
	if l.in != nil {
		heap.Remove(l.in, l.at)
		l.in = nil
	}
}

func (o leases) Len() int           { return len(o) }
func (o leases) Less(i, j int) bool { return o[i].due < o[j].due }
func (o leases) Swap(i, j int) {
	o[i], o[j] = o[j], o[i]
	o[i].at, o[j].at = i, j
}

// Push implements heap.Interface.
func (o *leases) Push(x any) {
	l := x.(*lease)
	l.at = len(*o)
	*o = append(*o, l)
}

// Pop implements heap.Interface.
func (o *leases) Pop() any {
	last := len(*o) - 1
	l := (*o)[last]
	(*o)[last] = nil
	*o = (*o)[:last]
	return l
}

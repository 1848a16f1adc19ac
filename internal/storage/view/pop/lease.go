package pop

import (
	"github.com/metaqio/metaq/internal/base/minheap"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/message"
)

// lease is what one pop gave of a queue, as far as it is still out: messages of 64 consecutive offsets at most.
type lease struct {
	queue         *queue
	base          message.QueueOffset
	all, left     uint64 // bit i: base+i was given; is still out
	first, popped int64  // receipts say a time from the one to the other, in ms
	due           int64  // ms
	locations     []byte // the encoded locations of all messages, see entry.AppendLocation
	single        bool   // one message that was hidden anew
	fresh         bool   // one message of a message group that was not hidden anew
	ended         bool   // its time is over: nothing acknowledges it any more
	uncounted     bool   // the next delivery counts no attempt

	in *minheap.Heap[*lease, byDue] // the heap that it is in; nil: none
	at int
}

// named reports whether a receipt that says a time is for the lease.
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

// has reports whether the message at an offset is still out.
func (l *lease) has(off message.QueueOffset) bool {
	return off >= l.base && off < l.base+64 && l.left>>(off-l.base)&1 == 1
}

// location returns the log location of the message at base+i, or the zero value if the log's data was invalid.
func (l *lease) location(i int) (at entry.Location) {
	each(l.all, 1<<i, l.locations, func(p entry.Location) { at = p })
	return at
}

// each calls f with the location of each message of all whose bit is set in b.
func each(all, b uint64, locations []byte, f func(entry.Location)) {
	for p := (entry.Location{}); all != 0 && b != 0; all &= all - 1 {
		if p, locations = p.Next(locations); locations == nil {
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

// byDue orders leases by the time when they end.
type byDue struct{}

func (byDue) Less(a, b *lease) bool    { return a.due < b.due }
func (byDue) SetIndex(l *lease, i int) { l.at = i }

func (l *lease) enterHeap(h *minheap.Heap[*lease, byDue]) {
	l.in = h
	h.Push(l)
}

func (l *lease) leaveHeap() {
	if l.in != nil {
		l.in.Remove(l.at)
		l.in = nil
	}
}

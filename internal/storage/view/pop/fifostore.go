package pop

import (
	"encoding/binary"
	"maps"
	"slices"

	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/message"
)

// isMessageGroup is the kind of a stored message group. These follow the leases of their queue, by key:
//
//	kind u8 │ key │ length of attempt, attempt │ number of messages, and of each: offset │ position │ size │ attempts │ filter
//
// Offsets and positions are differences from the previous message. A message is leased if the queue has a single lease at its offset.
const isMessageGroup = 0x80

func (f *FIFO) append(b []byte) []byte {
	if f == nil {
		return b
	}
	for _, key := range slices.Sorted(maps.Keys(f.groups)) {
		g, n := f.groups[key], uint64(0)
		for m := g.head; m != nil; m = m.next {
			n++
		}
		b = binary.AppendUvarint(binary.AppendUvarint(append(b, isMessageGroup), key), uint64(len(g.attempt)))
		b = binary.AppendUvarint(append(b, g.attempt...), n)
		var previous entry.Queued
		for m := g.head; m != nil; previous, m = m.Queued, m.next {
			for _, v := range [...]uint64{
				uint64(m.Offset - previous.Offset), uint64(m.Place.Position - previous.Place.Position), uint64(m.Place.Size), uint64(m.Attempts), uint64(m.Filter),
			} {
				b = binary.AppendUvarint(b, v)
			}
		}
	}
	return b
}

// loadMessageGroup reads one message group after its kind.
func (q *queue) loadMessageGroup(r *reader) {
	at := entry.Queued{Key: r.num()}
	attempt := string(r.bytes())
	for n := r.num(); n > 0 && !r.bad; n-- {
		at.Offset += message.QueueOffset(r.num())
		at.Place = entry.Location{Position: at.Place.Position + message.Position(r.num()), Size: int32(r.num())}
		m := &Queued{Queued: at, Attempts: int32(r.num()), Filter: uint32(r.num())}
		if r.bad = r.bad || q.fifo.find(m.Offset) != nil; !r.bad {
			q.enqueue(m, attempt)
		}
	}
}

// eachWaiting is [View.eachOut] for the messages without a lease.
func (f *FIFO) eachWaiting(out func(all, left uint64, locations []byte)) {
	if f == nil {
		return
	}
	var locations []byte
	for _, m := range f.messages {
		if !m.leased {
			locations = entry.AppendLocation(locations[:0], entry.Location{}, m.Place)
			out(1, 1, locations)
		}
	}
}

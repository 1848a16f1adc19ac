package pop

import (
	"encoding/binary"
	"math"
	"slices"

	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/kv"
	"github.com/metaqio/metaq/internal/storage/shard"
	"github.com/metaqio/metaq/message"
)

// What a group has popped it may have for longer than retention has the log. Such records are kept in the store, and are to be released when
// nobody has them any more: several groups may have the same one.

// none is a position behind all records.
const none = message.Position(math.MaxInt64)

// take records that messages of a topic are popped, so that their segments are needed. The first location is the lowest. Archived or
// retained messages need no segment.
func (v *View) take(topic, locations []byte) {
	first, rest := (entry.Location{}).Next(locations)
	if rest == nil || first.Position >= v.taken {
		return
	}
	if v.Archived != nil {
		first.Position = max(first.Position, v.Archived(topic))
	}
	v.taken = min(v.taken, first.Position)
}

// Taken implements [shard.LatePinner].
func (v *View) Taken() message.Position { return min(v.taken, v.writing) }

// foldDrop records the position before which the log is about to be deleted. Only pops in flight, and pops of queues that are not trimmed
// yet, can still lease earlier messages.
func (v *View) foldDrop(c entry.Raw) error {
	var d entry.DropLog
	if err := d.ParseBody(c.Body); err != nil {
		return err
	}
	v.dropped = max(v.dropped, d.Before)
	return nil
}

// keptBefore bounds the queue's records that may be kept. Retention copies what the last checkpoint needs, also if it was finished since.
func (q *queue) keptBefore() message.Position { return max(q.view.dropped, q.storedEnd) }

// recordStored is called when the queue is written to a checkpoint or read from one.
func (q *queue) recordStored() {
	q.storedEnd = 0
	q.eachOut(func(all, left uint64, locations []byte) {
		each(all, left, locations, func(p entry.Location) { q.storedEnd = max(q.storedEnd, p.Position+1) })
	})
}

// gone records that a group no longer has some messages, so that their kept records can be released.
func (q *queue) gone(all, b uint64, locations []byte) {
	before := q.keptBefore()
	if first, rest := (entry.Location{}).Next(locations); rest == nil || first.Position >= before {
		return
	}
	each(all, b, locations, func(p entry.Location) {
		if p.Position < before {
			q.view.over = append(q.view.over, p.Position)
		}
	})
}

// eachOut calls f with everything that is out.
func (v *View) eachOut(f func(all, left uint64, locations []byte)) {
	for _, topics := range v.groups {
		for _, t := range topics {
			for _, q := range t.queues {
				q.eachOut(f)
			}
		}
	}
}

func (q *queue) eachOut(f func(all, left uint64, locations []byte)) {
	for _, l := range q.runs {
		f(l.all, l.left, l.locations)
	}
	for _, l := range q.singles {
		f(l.all, l.left, l.locations)
	}
	q.fifo.eachWaiting(f)
	if q.order != nil {
		f(q.order.all, q.order.left, q.order.locations)
	}
}

// unneeded gives the finished records that retention has reached and that nobody else has.
// The others are checked once more, because retention may reach them before this checkpoint is written.
func (v *View) unneeded() map[message.Position]struct{} {
	over := map[message.Position]struct{}{}
	reached := func(pos message.Position) bool { return pos < v.dropped }
	for _, pos := range slices.Concat(v.recheck, v.over) {
		if reached(pos) {
			over[pos] = struct{}{}
		}
	}
	v.recheck, v.over = slices.DeleteFunc(v.over, reached), nil
	if len(over) == 0 {
		return nil
	}
	v.eachOut(func(all, left uint64, locations []byte) {
		if first, _ := (entry.Location{}).Next(locations); first.Position < v.dropped {
			each(all, left, locations, func(p entry.Location) { delete(over, p.Position) })
		}
	})
	return over
}

// Needed implements [shard.Pinner].
func (v *View) Needed(s kv.Reader, from, to message.Position, f func(message.Position, int32) error) (next message.Position, err error) {
	var bad error
	err = s.Scan([]byte{prefix, queueKey}, []byte{prefix, queueKey + 1}, func(_, b []byte) bool {
		one := New(nil)
		if bad = one.table(nil, nil).of(one, 0).load(b); bad != nil {
			return false
		}
		one.eachOut(func(all, left uint64, locations []byte) {
			each(all, left, locations, func(p entry.Location) {
				if bad == nil && from <= p.Position && p.Position < to {
					bad = f(p.Position, p.Size)
				}
			})
		})
		return bad == nil
	})
	if err == nil {
		err = bad
	}
	return to, err // whatever the log has may be popped later
}

var _ shard.LatePinner = (*View)(nil)

func (v *View) loadDropped(s *kv.Store) error {
	return s.Get([]byte{prefix, droppedKey}, func(b []byte) error {
		if len(b) != 8 {
			return errStored
		}
		v.dropped = message.Position(binary.BigEndian.Uint64(b))
		return nil
	})
}

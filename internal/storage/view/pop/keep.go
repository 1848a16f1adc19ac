package pop

import (
	"encoding/binary"
	"math"

	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/kv"
	"github.com/metaqio/metaq/internal/storage/shard"
	"github.com/metaqio/metaq/message"
)

// What a group has popped it may have for longer than retention has the log. Such records are kept in the store, and are to be released when
// nobody has them any more: several groups may have the same one.

// none is a position behind all records.
const none = message.Position(math.MaxInt64)

// take notes that messages of a topic are popped. The first of them lies before the others. Those in the archive need no segment.
func (v *View) take(topic, places []byte) {
	first, rest := (entry.Place{}).Next(places)
	if rest == nil || first.Position >= v.taken {
		return
	}
	if v.Archived != nil {
		first.Position = max(first.Position, v.Archived(topic))
	}
	v.taken = min(v.taken, first.Position)
}

// Taken implements [shard.Taker].
func (v *View) Taken() message.Position { return min(v.taken, v.writing) }

// foldDrop notes up to where the log is about to go. Little before is popped from then on: what was under way, or is in queues that are not trimmed yet.
func (v *View) foldDrop(c entry.Raw) error {
	var d entry.DropLog
	if err := d.ParseBody(c.Body); err != nil {
		return err
	}
	v.dropped = max(v.dropped, d.Before)
	return nil
}

// gone notes that a group has some messages no more; of interest are those whose records may be kept.
func (v *View) gone(all, b uint64, places []byte) {
	if first, rest := (entry.Place{}).Next(places); rest == nil || first.Position >= v.dropped {
		return
	}
	each(all, b, places, func(p entry.Place) {
		if p.Position < v.dropped {
			v.over = append(v.over, p.Position)
		}
	})
}

// eachOut calls f with everything that is out.
func (v *View) eachOut(f func(all, left uint64, places []byte)) {
	for _, some := range []leases{v.due, v.ended} {
		for _, l := range some {
			f(l.all, l.left, l.places)
		}
	}
	for _, topics := range v.groups {
		for _, t := range topics {
			for _, q := range t.queues {
				q.fifo.eachWaiting(f)
				if q.order != nil {
					f(q.order.all, q.order.left, q.order.places)
				}
			}
		}
	}
}

// unneeded gives the records that were gone since the last time and that nobody else has.
func (v *View) unneeded() map[message.Position]struct{} {
	if len(v.over) == 0 {
		return nil
	}
	over := make(map[message.Position]struct{}, len(v.over))
	for _, pos := range v.over {
		over[pos] = struct{}{}
	}
	v.over = nil
	v.eachOut(func(all, left uint64, places []byte) {
		if first, _ := (entry.Place{}).Next(places); first.Position < v.dropped {
			each(all, left, places, func(p entry.Place) { delete(over, p.Position) })
		}
	})
	return over
}

// Needed implements [shard.Holder].
func (v *View) Needed(s kv.Reader, from, to message.Position, f func(message.Position, int32) error) (next message.Position, err error) {
	var bad error
	err = s.Scan([]byte{prefix, queueKey}, []byte{prefix, queueKey + 1}, func(_, b []byte) bool {
		one := New(nil)
		if bad = one.table(nil, nil).of(one, 0).load(b); bad != nil {
			return false
		}
		one.eachOut(func(all, left uint64, places []byte) {
			each(all, left, places, func(p entry.Place) {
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

var _ shard.Taker = (*View)(nil)

func (v *View) loadDropped(s *kv.Store) error {
	return s.Get([]byte{prefix, droppedKey}, func(b []byte) error {
		if len(b) != 8 {
			return errStored
		}
		v.dropped = message.Position(binary.BigEndian.Uint64(b))
		return nil
	})
}

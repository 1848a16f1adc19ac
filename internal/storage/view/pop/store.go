package pop

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"math/bits"
	"slices"

	"github.com/metaqio/metaq/internal/storage/kv"
	"github.com/metaqio/metaq/message"
)

// Keys of the view in the store (part of the on-disk format):
//
//	'p' 'q' group 00 topic 00 queue u32 (big-endian)  → leases; all numbers are varints
//	'p' 'm' group 00 topic                            → pop u8 │ share i32 (big-endian)
//	'p' 'l'                                           → u64 (big-endian): retention gave the log up before this position
//
// A lease is: kind u8 │ base │ all │ left │ first │ popped │ due │ length of locations, locations; of one in order then: next │
// count │ length of attempt, attempt │ number of own times, and of each: bit, due.
const (
	prefix    = 'p'
	queueKey  = 'q'
	modesKey  = 'm'
	modeBytes = 5

	droppedKey = 'l'
)

// Bits of a lease's kind.
const (
	isSingle    = 1
	isEnded     = 2
	isOrdered   = 4
	isUncounted = 8
	isFresh     = 16
)

func (q *queue) key() []byte {
	b := append([]byte{prefix, queueKey}, q.table.group...)
	b = append(append(append(b, 0), q.table.topic...), 0)
	return binary.BigEndian.AppendUint32(b, uint32(q.id))
}

func (k modeKey) bytes() []byte {
	return append(append(append([]byte{prefix, modesKey}, k.group...), 0), k.topic...)
}

// value is what the store keeps of a queue; nil when nothing is out.
func (q *queue) value() (b []byte) {
	for _, l := range q.runs {
		if l.left != 0 {
			b = l.append(b)
		}
	}
	for _, off := range slices.Sorted(maps.Keys(q.singles)) {
		b = q.singles[off].append(b)
	}
	if o := q.order; o != nil {
		l := lease{base: o.base, all: o.all, left: o.left, first: o.first, popped: o.popped, due: o.due, locations: o.locations, uncounted: o.uncounted}
		at := len(b)
		b = l.append(b)
		b[at] |= isOrdered
		b = binary.AppendUvarint(binary.AppendUvarint(b, uint64(o.next)), uint64(o.count))
		b = append(binary.AppendUvarint(b, uint64(len(o.attempt))), o.attempt...)
		b = binary.AppendUvarint(b, uint64(len(o.own)))
		for _, h := range o.own {
			b = binary.AppendUvarint(binary.AppendUvarint(b, uint64(h.bit)), uint64(h.due))
		}
	}
	return q.fifo.append(b)
}

func (l *lease) append(b []byte) []byte {
	kind := byte(0)
	if l.single {
		kind |= isSingle
	}
	if l.fresh {
		kind |= isFresh
	}
	if l.ended {
		kind |= isEnded
	}
	if l.uncounted {
		kind |= isUncounted
	}
	b = append(b, kind)
	for _, v := range [...]uint64{uint64(l.base), l.all, l.left, uint64(l.first), uint64(l.popped), uint64(l.due), uint64(len(l.locations))} {
		b = binary.AppendUvarint(b, v)
	}
	return append(b, l.locations...)
}

// reader reads varints until one is missing.
type reader struct {
	b   []byte
	bad bool
}

func (r *reader) num() uint64 {
	v, k := binary.Uvarint(r.b)
	if k <= 0 {
		r.bad, r.b = true, nil
		return 0
	}
	r.b = r.b[k:]
	return v
}

func (r *reader) bytes() []byte {
	n := r.num()
	if n > uint64(len(r.b)) {
		r.bad, r.b = true, nil
		return nil
	}
	b := r.b[:n:n]
	r.b = r.b[n:]
	return append([]byte(nil), b...)
}

var errStored = errors.New("pop view: damaged leases")

// load reads what value wrote.
func (q *queue) load(b []byte) error {
	r := reader{b: b}
	for len(r.b) > 0 && !r.bad {
		kind := r.b[0]
		r.b = r.b[1:]
		if kind == isMessageGroup {
			q.loadMessageGroup(&r)
			continue
		}
		l := &lease{
			queue: q, base: message.QueueOffset(r.num()), all: r.num(), left: r.num(), first: int64(r.num()), popped: int64(r.num()), due: int64(r.num()),
			locations: r.bytes(), single: kind&isSingle != 0, ended: kind&isEnded != 0, uncounted: kind&isUncounted != 0,
			fresh: kind&isFresh != 0,
		}
		if kind&isOrdered != 0 {
			q.order = loadOrdered(&r, l)
			continue
		}
		q.out += bits.OnesCount64(l.left)
		switch {
		case r.bad, l.left == 0:
			return errStored
		case l.single:
			if q.singles == nil {
				q.singles = map[message.QueueOffset]*lease{}
			}
			q.singles[l.base] = l
		default:
			q.runs = append(q.runs, l)
		}
		if l.ended {
			l.enterHeap(&q.view.ended)
		} else {
			l.enterHeap(&q.view.due)
		}
	}
	if r.bad {
		return errStored
	}
	q.view.out += q.out
	q.recordStored()
	return nil
}

func loadOrdered(r *reader, l *lease) *ordered {
	o := &ordered{
		base: l.base, all: l.all, left: l.left, first: l.first, popped: l.popped, due: l.due, locations: l.locations, uncounted: l.uncounted,
		next: message.QueueOffset(r.num()), count: int32(r.num()), attempt: string(r.bytes()),
	}
	for n := r.num(); n > 0 && !r.bad; n-- {
		o.own = append(o.own, own{uint8(r.num()), int64(r.num())})
	}
	return o
}

// Load implements shard.View.
func (v *View) Load(s *kv.Store) error {
	var bad error
	err := s.Scan([]byte{prefix, queueKey}, []byte{prefix, queueKey + 1}, func(k, b []byte) bool {
		group, rest, ok := bytes.Cut(k[2:], []byte{0})
		topic, id, ok2 := bytes.Cut(rest, []byte{0})
		if !ok || !ok2 || len(id) != 4 {
			bad = fmt.Errorf("pop view: key %q", k)
			return false
		}
		bad = v.table(group, topic).of(v, int32(binary.BigEndian.Uint32(id))).load(b)
		return bad == nil
	})
	if err == nil && bad == nil {
		err = s.Scan([]byte{prefix, modesKey}, []byte{prefix, modesKey + 1}, func(k, b []byte) bool {
			group, topic, ok := bytes.Cut(k[2:], []byte{0})
			if !ok || len(b) != modeBytes {
				bad = fmt.Errorf("pop view: key %q with %d bytes", k, len(b))
				return false
			}
			v.modes[modeKey{string(group), string(topic)}] = Mode{b[0] != 0, int32(binary.BigEndian.Uint32(b[1:]))}
			return true
		})
	}
	if bad != nil {
		return bad
	}
	if err == nil {
		err = v.loadDropped(s)
	}
	return err
}

// Checkpoint implements shard.View.
func (v *View) Checkpoint() (write func(*kv.Batch), done func()) {
	type change struct{ key, value []byte }
	changes := make([]change, 0, len(v.dirty)+len(v.changed))
	for _, q := range v.dirty { // of two with one name, the later one counts
		q.dirty = false
		q.recordStored()
		changes = append(changes, change{q.key(), q.value()})
	}
	clear(v.dirty)
	v.dirty = v.dirty[:0]
	for k := range v.changed {
		c := change{key: k.bytes()}
		if m, ok := v.modes[k]; ok {
			c.value = binary.BigEndian.AppendUint32([]byte{0}, uint32(m.Share))
			if m.Pop {
				c.value[0] = 1
			}
		}
		changes = append(changes, c)
	}
	clear(v.changed)
	dropped, over := v.dropped, v.unneeded()
	v.writing, v.taken = min(v.writing, v.taken), none
	return func(b *kv.Batch) {
		if dropped != 0 {
			b.Set([]byte{prefix, droppedKey}, binary.BigEndian.AppendUint64(nil, uint64(dropped)))
		}
		for pos := range over {
			b.Release(pos)
		}
		for _, c := range changes {
			if c.value == nil {
				b.Delete(c.key)
			} else {
				b.Set(c.key, c.value)
			}
		}
	}, func() { v.writing = none }
}

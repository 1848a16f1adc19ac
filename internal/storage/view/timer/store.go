package timer

import (
	"encoding/binary"
	"fmt"

	"github.com/metaqio/metaq/internal/storage/kv"
	"github.com/metaqio/metaq/message"
)

// Keys of the view in the store (big-endian; part of the on-disk format):
//
//	'd'                              → number of pending messages u64
//	'd' due u64 (ms) │ position u64  → size u32 of the parked record │ delay u32 (ms; 0: it is due at a moment)
const (
	prefix    = 'd'
	keySize   = 17
	valueSize = 8
)

var countKey = []byte{prefix}

func (p SortKey) key() []byte {
	k := make([]byte, 0, keySize)
	k = binary.BigEndian.AppendUint64(append(k, prefix), uint64(p.Due))
	return binary.BigEndian.AppendUint64(k, uint64(p.Position))
}

func (p Parked) value() []byte {
	b := binary.BigEndian.AppendUint32(make([]byte, 0, valueSize), uint32(p.Size))
	return binary.BigEndian.AppendUint32(b, p.Delay)
}

func parse(k, b []byte) (Parked, error) {
	if len(k) != keySize || len(b) != valueSize {
		return Parked{}, fmt.Errorf("timer view: key of %d bytes, value of %d", len(k), len(b))
	}
	be := binary.BigEndian
	return Parked{
		SortKey: SortKey{Due: int64(be.Uint64(k[1:])), Position: message.Position(be.Uint64(k[9:]))},
		Size:    int32(be.Uint32(b)), Delay: be.Uint32(b[4:]),
	}, nil
}

// scan calls f with the stored messages in delivery order, beginning at from, until f returns false.
func scan(s kv.Reader, from SortKey, f func(Parked) bool) error {
	var bad error
	err := s.Scan(from.key(), []byte{prefix + 1}, func(k, b []byte) bool {
		var p Parked
		if p, bad = parse(k, b); bad != nil {
			return false
		}
		return f(p)
	})
	if bad != nil {
		return bad
	}
	return err
}

// Load implements shard.View. However much is pending, it reads one number.
func (v *View) Load(s *kv.Store) error {
	v.store = s
	return s.Get(countKey, func(b []byte) error {
		if len(b) != 8 {
			return fmt.Errorf("timer view: the number of pending messages has %d bytes", len(b))
		}
		v.n = int(binary.BigEndian.Uint64(b))
		return nil
	})
}

// Checkpoint implements shard.View.
func (v *View) Checkpoint() (write func(*kv.Batch), done func()) {
	c, n := v.young, v.n
	v.old, v.young = c, changes{}
	return func(b *kv.Batch) {
		over := map[message.Position]int64{}
		c.done.each(func(p *SortKey) { over[p.Position] = p.Due })
		c.made.each(func(p *Parked) {
			if _, ok := over[p.Position]; ok { // the store need not know
				delete(over, p.Position)
				b.Release(p.Position) // it was kept, if a rebuild has recalled it
				return
			}
			b.Set(p.key(), p.value())
		})
		for pos, due := range over {
			b.Delete(SortKey{Due: due, Position: pos}.key())
			b.Release(pos)
		}
		b.Set(countKey, binary.BigEndian.AppendUint64(nil, uint64(n)))
	}, func() { v.old = changes{} }
}

// Needed implements shard.Pinner.
func (v *View) Needed(s kv.Reader, from, to message.Position, f func(message.Position, int32) error) (next message.Position, err error) {
	next = -1
	bad := scan(s, SortKey{}, func(p Parked) bool {
		switch {
		case p.Position >= from && p.Position < to:
			err = f(p.Position, p.Size)
		case p.Position >= to && (next < 0 || p.Position < next):
			next = p.Position
		}
		return err == nil
	})
	if err == nil {
		err = bad
	}
	return next, err
}

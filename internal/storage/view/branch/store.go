package branch

import (
	"cmp"
	"encoding/binary"
	"fmt"

	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/kv"
)

// Keys of the view in the store (big-endian; part of the on-disk format):
//
//	'b' 'o' XID        → time u64 (ms) │ heuristic decision u8 │ the fields of PrepareBranch
//	'b' 'e' slot u16  → number u64 │ hash of the XID, 16 bytes │ digest u64 │ decision u8
const (
	prefix      = "b"
	openPrefix  = prefix + "o"
	endedPrefix = prefix + "e"
	openSize    = 9 // without the fields
	endedSize   = 33
)

// Load implements shard.View.
func (v *View) Load(s *kv.Store) error {
	be := binary.BigEndian
	err := scan(s, openPrefix, func(value []byte) bool {
		b := new(Branch)
		if len(value) < openSize || b.ParseBody(value[openSize:]) != nil {
			return false
		}
		b.Time, b.Heuristic = int64(be.Uint64(value)), entry.Decision(value[8])
		v.set(b.XID, b)
		return true
	})
	if err != nil {
		return err
	}
	err = scan(s, endedPrefix, func(value []byte) bool {
		if len(value) != endedSize || be.Uint64(value)%MaxOutcomes != uint64(len(v.outcomes)) {
			return false
		}
		v.remember(be.Uint64(value), ended{xidHash(value[8:24]), Outcome{entry.Decision(value[32]), be.Uint64(value[24:])}})
		return true
	})
	v.saved = v.next
	return err
}

// scan gives read the values of the keys with a prefix; read returns false for a damaged one.
func scan(s *kv.Store, prefix string, read func(value []byte) bool) error {
	var damage error
	err := s.Scan([]byte(prefix), kv.PrefixEnd([]byte(prefix)), func(key, value []byte) bool {
		if !read(value) {
			damage = fmt.Errorf("%w: key %q of the XA branches has %d bytes", kv.ErrDamaged, key, len(value))
		}
		return damage == nil
	})
	return cmp.Or(err, damage)
}

// Checkpoint implements shard.View.
func (v *View) Checkpoint() (write func(*kv.Batch), done func()) {
	branches := make(map[string]*Branch, len(v.changed))
	for xid := range v.changed {
		branches[xid] = v.open[xid]
	}
	clear(v.changed)
	first := v.next - min(v.next-v.saved, MaxOutcomes)
	outcomes := make([]ended, 0, v.next-first)
	for n := first; n < v.next; n++ {
		outcomes = append(outcomes, v.outcomes[n%MaxOutcomes])
	}
	v.saved = v.next
	return func(batch *kv.Batch) {
		be := binary.BigEndian
		for xid, b := range branches {
			key := []byte(openPrefix + xid)
			if b == nil {
				batch.Delete(key)
			} else {
				batch.Set(key, b.AppendBody(append(be.AppendUint64(nil, uint64(b.Time)), byte(b.Heuristic))))
			}
		}
		for i, e := range outcomes {
			n := first + uint64(i)
			value := append(be.AppendUint64(make([]byte, 0, endedSize), n), e.xid[:]...)
			batch.Set(be.AppendUint16([]byte(endedPrefix), uint16(n%MaxOutcomes)), append(be.AppendUint64(value, e.Digest), byte(e.Decision)))
		}
	}, func() {}
}

// Lasting implements shard.Restorer.
func (*View) Lasting() []string { return []string{prefix} }

// Reset implements shard.Restorer.
func (v *View) Reset() { *v = *New() }

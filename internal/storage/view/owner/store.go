package owner

import (
	"encoding/binary"
	"fmt"
	"maps"
	"slices"

	"github.com/metaqio/metaq/internal/storage/kv"
)

// Keys of the view in the store (part of the on-disk format):
//
//	'l' length of the group uvarint, group, topic  → for each queue that has an owner: queue uvarint │ length uvarint │ client
const prefix = 'l'

func (k key) bytes() []byte {
	return append(appendText([]byte{prefix}, k.group), k.topic...)
}

func appendText(dst []byte, s string) []byte {
	return append(binary.AppendUvarint(dst, uint64(len(s))), s...)
}

// cutText takes a text off the front.
func cutText(b []byte) (text string, rest []byte, ok bool) {
	n, k := binary.Uvarint(b)
	if k <= 0 || n > uint64(len(b)-k) {
		return "", nil, false
	}
	return string(b[k : k+int(n)]), b[k+int(n):], true
}

// Load implements shard.View.
func (v *View) Load(s *kv.Store) error {
	var bad error
	err := s.Scan([]byte{prefix}, []byte{prefix + 1}, func(b, value []byte) bool {
		group, topic, ok := cutText(b[1:])
		queues := map[int32]string{}
		for ok && len(value) > 0 {
			q, n := binary.Uvarint(value)
			if ok = n > 0; ok {
				queues[int32(q)], value, ok = cutText(value[n:])
			}
		}
		if !ok || len(queues) == 0 {
			bad = fmt.Errorf("owner view: key %q is damaged", b)
			return false
		}
		v.owners[key{group, string(topic)}] = queues
		return true
	})
	if bad != nil {
		return bad
	}
	return err
}

// Checkpoint implements shard.View.
func (v *View) Checkpoint() (write func(*kv.Batch), done func()) {
	type change struct {
		key   key
		value []byte // nil: nobody owns any of them
	}
	changes := make([]change, 0, len(v.dirty))
	for k := range v.dirty {
		c := change{key: k}
		queues := v.owners[k]
		for _, q := range slices.Sorted(maps.Keys(queues)) {
			c.value = appendText(binary.AppendUvarint(c.value, uint64(uint32(q))), queues[q])
		}
		changes = append(changes, c)
	}
	clear(v.dirty)
	return func(b *kv.Batch) {
		for _, c := range changes {
			if c.value == nil {
				b.Delete(c.key.bytes())
			} else {
				b.Set(c.key.bytes(), c.value)
			}
		}
	}, func() {}
}

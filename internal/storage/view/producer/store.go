package producer

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/metaqio/metaq/internal/storage/kv"
	"github.com/metaqio/metaq/internal/storage/shard"
	"github.com/metaqio/metaq/message"
)

// Keys of the view in the store (part of the on-disk format):
//
//	'I' producer u64, queue u32, topic → topic ID u64 │ epoch u32 │ entry u64 │ time u64 │ for each batch: first u32 │ count u32 │ offset u64
const (
	prefix = 'I'

	keyHeadBytes, rowHeadBytes, batchBytes = 13, 28, 16
)

var be = binary.BigEndian

func (k Key) bytes() []byte {
	return append(be.AppendUint32(be.AppendUint64([]byte{prefix}, uint64(k.Producer)), uint32(k.Queue)), k.Topic...)
}

func (r *row) bytes() []byte {
	b := be.AppendUint32(be.AppendUint64(make([]byte, 0, rowHeadBytes+batchBytes*len(r.batches)), r.topicID), uint32(r.epoch))
	b = be.AppendUint64(be.AppendUint64(b, r.index), uint64(r.time))
	for _, one := range r.batches {
		b = be.AppendUint64(be.AppendUint32(be.AppendUint32(b, uint32(one.first)), uint32(one.count)), uint64(one.offset))
	}
	return b
}

func parseRow(key, value []byte) (*row, error) {
	if n := len(value) - rowHeadBytes; len(key) < keyHeadBytes || n < batchBytes || n > keptBatches*batchBytes || n%batchBytes != 0 {
		return nil, fmt.Errorf("producer view: key %q is damaged", key)
	}
	r := &row{
		key:     Key{string(key[keyHeadBytes:]), int32(be.Uint32(key[9:])), int64(be.Uint64(key[1:]))},
		topicID: be.Uint64(value), epoch: int32(be.Uint32(value[8:])), index: be.Uint64(value[12:]), time: int64(be.Uint64(value[20:])),
	}
	for b := range slices.Chunk(value[rowHeadBytes:], batchBytes) {
		r.batches = append(r.batches, batch{int32(be.Uint32(b)), int32(be.Uint32(b[4:])), message.QueueOffset(be.Uint64(b[8:]))})
	}
	return r, nil
}

// Load implements shard.View.
func (v *View) Load(s *kv.Store) error {
	var rows []*row
	var bad error
	err := s.Scan([]byte{prefix}, []byte{prefix + 1}, func(key, value []byte) bool {
		var r *row
		r, bad = parseRow(key, value)
		rows = append(rows, r)
		return bad == nil
	})
	if err := cmp.Or(bad, err); err != nil {
		return err
	}
	slices.SortStableFunc(rows, func(a, b *row) int { return cmp.Compare(a.index, b.index) })
	for _, r := range rows {
		v.add(r)
	}
	return nil
}

// Checkpoint implements shard.View.
func (v *View) Checkpoint() (write func(*kv.Batch), done func()) {
	changes := make(map[Key][]byte, len(v.dirty)) // nil: removed
	for k := range v.dirty {
		changes[k] = nil
		if v.find(k) != nil {
			changes[k] = v.find(k).bytes()
		}
	}
	clear(v.dirty)
	return func(b *kv.Batch) {
		for k, value := range changes {
			if value == nil {
				b.Delete(k.bytes())
			} else {
				b.Set(k.bytes(), value)
			}
		}
	}, func() {}
}

// Lasting implements shard.Restorer. No producer repeats a batch that retention has deleted.
func (*View) Lasting() []string { return nil }

// Reset implements shard.Restorer.
func (v *View) Reset() { *v = *New() }

var _ shard.Restorer = (*View)(nil)

package producertxn

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"fmt"

	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/isolation"
	"github.com/metaqio/metaq/internal/storage/kv"
	"github.com/metaqio/metaq/message"
)

// Keys of the view in the store (part of the on-disk format). An open transaction sorts before its ranges.
//
//	'T' 'a' topic 00 queue u32, first offset u64 → end offset u64 │ position u64
//	'T' 'd' topic 00                             → position u64
//	'T' 'e' producer u64                         → serial u64 │ position u64
//	'T' 'o' producer u64                         → time u64 │ the fields of TransactionBatch
//	'T' 'r' topic 00 queue u32, first offset u64 → end offset u64 │ producer u64
const (
	prefix = 'T'

	kindAborted = 'a'
	kindDeleted = 'd'
	kindEnded   = 'e'
	kindOpen    = 'o'
	kindRange   = 'r'
)

var be = binary.BigEndian

// change is a write of the next checkpoint. Without a value it deletes the key, or all keys up to end.
type change struct{ key, end, value []byte }

func deleteAll(keyPrefix []byte) change { return change{key: keyPrefix, end: kv.PrefixEnd(keyPrefix)} }

func numbers(list ...int64) (b []byte) {
	for _, n := range list {
		b = be.AppendUint64(b, uint64(n))
	}
	return b
}

func producerKey(kind byte, producer int64) []byte {
	return be.AppendUint64([]byte{prefix, kind}, uint64(producer))
}

func topicKey(kind byte, topic string) []byte {
	return append(append([]byte{prefix, kind}, topic...), 0)
}

func rangeKey(kind byte, k Key, from message.QueueOffset) []byte {
	return be.AppendUint64(be.AppendUint32(topicKey(kind, k.Topic), uint32(k.Queue)), uint64(from))
}

// Lasting implements shard.Restorer. Retained and archived messages outlive the entries that have aborted them.
func (*View) Lasting() []string { return []string{string(prefix)} }

// Load implements shard.View.
func (v *View) Load(s *kv.Store) error {
	var damaged error
	err := s.Scan([]byte{prefix}, []byte{prefix + 1}, func(key, value []byte) bool {
		if len(key) < 2 || !v.load(key[1], key[2:], value) {
			damaged = fmt.Errorf("%w: view of producer transactions: key %q", kv.ErrDamaged, key)
		}
		return damaged == nil
	})
	return cmp.Or(damaged, err)
}

// load reports whether it could read a key.
func (v *View) load(kind byte, key, value []byte) bool {
	switch {
	case kind == kindAborted, kind == kindRange:
		return v.loadRange(kind, key, value)
	case kind == kindDeleted && len(key) > 0 && len(value) == 8:
		v.deleted[string(key[:len(key)-1])] = message.Position(be.Uint64(value))
	case kind == kindEnded && len(key) == 8 && len(value) == 16:
		v.ended[int64(be.Uint64(key))] = ended{int64(be.Uint64(value)), message.Position(be.Uint64(value[8:]))}
	case kind == kindOpen && len(value) >= 8:
		var b entry.TransactionBatch
		if b.ParseBody(value[8:]) != nil {
			return false
		}
		v.open[b.Producer] = &Transaction{ProducerTransaction: b.ProducerTransaction, Began: int64(be.Uint64(value)), spans: map[Key]*span{}, saved: true}
	default:
		return false
	}
	return true
}

func (v *View) loadRange(kind byte, key, value []byte) bool {
	topic, rest, _ := bytes.Cut(key, []byte{0})
	if len(rest) != 12 || len(value) != 16 {
		return false
	}
	k, second := Key{string(topic), int32(be.Uint32(rest))}, int64(be.Uint64(value[8:]))
	offsets := isolation.Range{From: message.QueueOffset(be.Uint64(rest[4:])), End: message.QueueOffset(be.Uint64(value))}
	if kind == kindAborted {
		v.queue(k).Abort(isolation.Aborted{Range: offsets, Position: message.Position(second)})
		return true
	}
	t := v.open[second]
	if t != nil {
		s := v.add(t, k, offsets)
		s.saved = len(s.ranges)
	}
	return t != nil
}

// Checkpoint implements shard.View.
func (v *View) Checkpoint() (write func(*kv.Batch), done func()) {
	for _, t := range v.open {
		v.save(t)
	}
	for producer := range v.dirtyEnded {
		c := change{key: producerKey(kindEnded, producer)}
		if e, ok := v.ended[producer]; ok {
			c.value = numbers(e.serial, int64(e.position))
		}
		v.changes = append(v.changes, c)
	}
	clear(v.dirtyEnded)
	v.trim()
	changes := v.changes
	v.changes = nil
	return func(b *kv.Batch) {
		for _, c := range changes {
			switch {
			case c.end != nil:
				b.DeleteRange(c.key, c.end)
			case c.value == nil:
				b.Delete(c.key)
			default:
				b.Set(c.key, c.value)
			}
		}
	}, func() {}
}

// save writes what an open transaction has got since the last checkpoint.
func (v *View) save(t *Transaction) {
	if !t.saved {
		head := entry.TransactionBatch{ProducerTransaction: t.ProducerTransaction}
		v.changes, t.saved = append(v.changes, change{key: producerKey(kindOpen, t.Producer), value: head.AppendBody(numbers(t.Began))}), true
	}
	for k, s := range t.spans {
		for _, r := range s.ranges[max(s.saved-1, 0):] {
			v.changes = append(v.changes, change{key: rangeKey(kindRange, k, r.From), value: numbers(int64(r.End), t.Producer)})
		}
		s.saved = len(s.ranges)
	}
}

// trim forgets what retention has deleted. It goes by the queues' starts at the last checkpoint, because a crash may take back a newer one.
func (v *View) trim() {
	for topic, queues := range v.topics {
		for id, q := range queues {
			k := Key{topic, id}
			start, logStart := v.index.Start(k)
			if before := q.Trim(min(start, q.start), logStart); before > 0 {
				v.changes = append(v.changes, change{key: rangeKey(kindAborted, k, 0), end: rangeKey(kindAborted, k, before)})
			}
			q.start = start
		}
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	for topic, at := range v.deleted {
		if _, logStart := v.index.Start(Key{Topic: topic}); at < logStart {
			delete(v.deleted, topic)
			v.changes = append(v.changes, change{key: topicKey(kindDeleted, topic)})
		}
	}
}

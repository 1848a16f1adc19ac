package queue

import (
	"encoding/binary"
	"fmt"
	"slices"
	"sort"

	"github.com/metaqio/metaq/internal/storage/kv"
	"github.com/metaqio/metaq/message"
)

// kind says how the index of a topic's queues is kept. Part of the on-disk format.
type kind byte

const (
	dense kind = 0 // in chunks of consecutive offsets
	// light: one entry at a time. There may be very many such queues with a message now and then, and chunks that are being filled
	// would cost each of them more than its entries.
	light kind = 1
	// newest: one entry at a time, too, since compaction takes any of them away.
	newest kind = 2
)

// Light reports whether the topic is a light queue, which is there without having been configured.
func (t *Topic) Light() bool { return t.kind == light }

// Sparse reports whether there may be no messages at some of the offsets.
func (q *Queue) Sparse() bool { return q.topic.kind != dense || q.topic.thinned.Load() }

// lone is a topic with one queue, in one piece of memory.
type lone struct {
	topic Topic
	queue Queue
	list  [1]*Queue
}

func (v *View) newLight(name string, id uint64) *Topic {
	l := &lone{}
	l.topic = Topic{Name: name, id: id, kind: light, view: v, Queues: l.list[:]}
	l.queue.topic, l.list[0] = &l.topic, &l.queue
	v.topics[name] = &l.topic
	v.lights++
	v.lite.add(&l.topic)
	return &l.topic
}

// putLight makes a light queue, unless there is a queue of that name.
func (v *View) putLight(name string) {
	if v.topics[name] == nil {
		v.named = append(v.named, v.newLight(name, v.nextID))
		v.nextID++
	}
}

// Lights is the number of light queues.
func (v *View) Lights() int { return v.lights }

// LightsGone changes when a light queue is deleted.
func (v *View) LightsGone() int64 { return v.lightsGone }

// recently is Read of a queue that is kept one entry at a time: what is not in the store yet is in memory.
func (q *Queue) recently(from message.QueueOffset, dst []Entry) (int, error) {
	if from < q.persisted {
		return 0, ErrCold
	}
	i := sort.Search(len(q.recent), func(i int) bool { return q.recent[i].Offset >= from })
	return copy(dst, q.recent[i:]), nil
}

// forget drops the oldest n entries from memory: the store has them.
func (q *Queue) forget(n int) {
	if rest := q.recent[min(n, len(q.recent)):]; len(rest) > 0 {
		q.recent = slices.Clone(rest)
		return
	}
	q.recent = nil
}

// writeRecent writes the entries of a change one by one.
func (c *change) writeRecent(b *kv.Batch, key, value []byte) ([]byte, []byte) {
	for _, e := range c.recent {
		if e.Offset >= c.min {
			key = indexKey(key[:0], c.q.topic.id, c.q.id, int64(e.Offset))
			value = e.pack(value[:0])
			b.Set(key, value)
		}
	}
	return key, value
}

// pack appends the entry as it stands in the store alone.
func (e *Entry) pack(dst []byte) []byte {
	dst = binary.AppendUvarint(dst, uint64(e.Position))
	dst = binary.AppendUvarint(dst, uint64(uint32(e.Size)))
	return binary.AppendVarint(dst, int64(e.Tag))
}

func (e *Entry) unpack(b []byte) error {
	pos, n := binary.Uvarint(b)
	size, m := binary.Uvarint(b[max(n, 0):])
	tag, k := binary.Varint(b[max(n, 0)+max(m, 0):])
	if n <= 0 || m <= 0 || k <= 0 || size > 1<<31-1 || tag != int64(int32(tag)) {
		return fmt.Errorf("%w: entry at offset %d", errPacked, e.Offset)
	}
	e.Position, e.Size, e.Tag = message.Position(pos), int32(size), int32(tag)
	return nil
}

// readSparse is Read of a queue that is kept one entry at a time.
func (s Stored) readSparse(from message.QueueOffset, dst []Entry) (n int, err error) {
	if len(dst) == 0 {
		return 0, nil
	}
	lower, upper := indexKey(nil, s.q.topic.id, s.q.id, int64(from)), indexKey(nil, s.q.topic.id, s.q.id, int64(s.end))
	var broken error
	err = s.q.topic.view.store.Scan(lower, upper, func(k, v []byte) bool {
		dst[n].Offset = message.QueueOffset(binary.BigEndian.Uint64(k[14:]))
		if broken = dst[n].unpack(v); broken != nil {
			return false
		}
		n++
		return n < len(dst)
	})
	if err == nil {
		err = broken
	}
	if err != nil {
		return 0, fmt.Errorf("read queue index: %w", err)
	}
	return n, nil
}

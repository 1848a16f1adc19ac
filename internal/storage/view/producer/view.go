package producer

import (
	"container/list"
	"math"
	"slices"
	"time"

	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/shard"
	"github.com/metaqio/metaq/message"
)

const (
	// Expiry is how long a producer is remembered after its last batch in a queue.
	Expiry = 24 * time.Hour

	maxRows     = 200_000 // pairs of a producer and a queue
	keptBatches = 5       // as many as Kafka's clients have in flight
)

// Key names a producer in a queue.
type Key struct {
	Topic    string
	Queue    int32
	Producer int64
}

// KeyOf returns the key of a batch.
func KeyOf(b *entry.ProducerBatch) Key { return Key{b.Topic, b.Queue, b.Producer} }

type batch struct {
	first, count int32
	offset       message.QueueOffset
}

// row is what is known of a producer in a queue.
type row struct {
	key     Key
	topicID uint64
	epoch   int32
	index   uint64 // of the entry with the last batch
	time    int64  // of that entry, in ms
	batches []batch
}

// View is the table of producers.
type View struct {
	rows  map[string]map[Key]*list.Element // by topic
	order list.List                        // of *row, the least recently used first
	dirty map[Key]struct{}
}

// New returns an empty view.
func New() *View {
	return &View{rows: map[string]map[Key]*list.Element{}, dirty: map[Key]struct{}{}}
}

// Verdict says how a batch relates to the earlier ones of its producer.
type Verdict byte

// The verdicts.
const (
	Unknown    Verdict = iota // the queue has none
	Next                      // it follows the last one
	Duplicate                 // it is stored
	OutOfOrder                // an earlier batch is missing, or this one is too old to be recognized
	Fenced                    // the producer has a newer epoch
)

// Check judges a batch. The offset is that of a duplicate's first attempt.
func (v *View) Check(b *entry.ProducerBatch) (Verdict, message.QueueOffset) {
	r := v.find(KeyOf(b))
	switch {
	case r == nil || r.topicID != b.TopicID:
		return Unknown, 0
	case b.Epoch < r.epoch:
		return Fenced, 0
	case b.Epoch > r.epoch && b.First == 0:
		return Next, 0
	case b.Epoch > r.epoch:
		return OutOfOrder, 0
	}
	if i := slices.IndexFunc(r.batches, func(old batch) bool { return old.first == b.First && old.count == b.Count }); i >= 0 {
		return Duplicate, r.batches[i].offset
	}
	if last := r.batches[len(r.batches)-1]; (last.first+last.count)&math.MaxInt32 == b.First { // the numbers wrap around to 0
		return Next, 0
	}
	return OutOfOrder, 0
}

// Begun returns how many messages of a batch are stored if the rest is missing, and the offset of the first.
func (v *View) Begun(b *entry.ProducerBatch) (count int32, _ message.QueueOffset) {
	if start := v.find(KeyOf(b)).startOf(b); start != nil {
		return start.count, start.offset
	}
	return 0, 0
}

// startOf returns the last batch of a row, which may be nil, if that batch is only the start of b.
func (r *row) startOf(b *entry.ProducerBatch) *batch {
	if r == nil || len(r.batches) == 0 || r.topicID != b.TopicID || r.epoch != b.Epoch {
		return nil
	}
	if last := &r.batches[len(r.batches)-1]; last.first == b.First && last.count < b.Count {
		return last
	}
	return nil
}

// State describes the last batch of a producer in a queue.
type State struct {
	Producer     int64
	Epoch        int32
	LastSequence int32
	Time         int64 // when it was stored, in ms
}

// InQueue lists the producers of a queue in no particular order.
func (v *View) InQueue(topic string, queue int32) (list []State) {
	for k, e := range v.rows[topic] {
		r := rowOf(e)
		if k.Queue == queue {
			last := r.batches[len(r.batches)-1]
			list = append(list, State{k.Producer, r.epoch, (last.first + last.count - 1) & math.MaxInt32, r.time})
		}
	}
	return list
}

func (v *View) find(k Key) *row {
	if e := v.rows[k.Topic][k]; e != nil {
		return rowOf(e)
	}
	return nil
}

func rowOf(e *list.Element) *row { return e.Value.(*row) } //nolint:forcetypeassert // the list has nothing else

// Commands implements shard.CommandView.
func (*View) Commands() []entry.Kind {
	return []entry.Kind{entry.KindProducerBatch, entry.KindDeleteTopic}
}

// FoldCommand implements shard.CommandView.
func (v *View) FoldCommand(at shard.At, c entry.Raw) error {
	if c.Kind == entry.KindDeleteTopic {
		var d entry.DeleteTopic
		if err := d.ParseBody(c.Body); err != nil {
			return err
		}
		for k := range v.rows[d.Name] {
			v.remove(k)
		}
		return nil
	}
	var b entry.ProducerBatch
	if err := b.ParseBody(c.Body); err != nil {
		return err
	}
	v.record(at, &b)
	v.evict(at)
	return nil
}

func (v *View) record(at shard.At, b *entry.ProducerBatch) {
	k := KeyOf(b)
	if v.find(k) == nil {
		v.add(&row{key: k})
	}
	e := v.rows[k.Topic][k]
	v.order.MoveToBack(e)
	r := rowOf(e)
	added := batch{b.First, b.Count, b.Offset}
	switch start := r.startOf(b); {
	case start != nil:
		added.offset, r.batches = start.offset, r.batches[:len(r.batches)-1]
	case r.epoch != b.Epoch || r.topicID != b.TopicID:
		r.batches = r.batches[:0]
	case len(r.batches) == keptBatches:
		r.batches = slices.Delete(r.batches, 0, 1)
	}
	r.topicID, r.epoch, r.index, r.time = b.TopicID, b.Epoch, at.Index, at.Time
	r.batches = append(r.batches, added)
	v.dirty[k] = struct{}{}
}

// evict removes all rows of an entry together, because a checkpoint does not keep their order.
func (v *View) evict(now shard.At) {
	for evicted := uint64(math.MaxUint64); ; {
		oldest := rowOf(v.order.Front())
		due := oldest.index == evicted || v.order.Len() > maxRows || now.Time-oldest.time > Expiry.Milliseconds()
		if !due || oldest.index == now.Index {
			return
		}
		evicted = oldest.index
		v.remove(oldest.key)
	}
}

func (v *View) add(r *row) {
	if v.rows[r.key.Topic] == nil {
		v.rows[r.key.Topic] = map[Key]*list.Element{}
	}
	v.rows[r.key.Topic][r.key] = v.order.PushBack(r)
}

func (v *View) remove(k Key) {
	v.order.Remove(v.rows[k.Topic][k])
	delete(v.rows[k.Topic], k)
	if len(v.rows[k.Topic]) == 0 {
		delete(v.rows, k.Topic)
	}
	v.dirty[k] = struct{}{}
}

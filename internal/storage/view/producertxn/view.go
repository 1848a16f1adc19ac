package producertxn

import (
	"container/list"
	"iter"
	"maps"
	"slices"
	"sync"

	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/isolation"
	"github.com/metaqio/metaq/internal/storage/shard"
	"github.com/metaqio/metaq/message"
)

// maxEnded bounds the producers whose last ended transaction is remembered. At the bound, the older half is forgotten.
const maxEnded = 200_000

// Key names a queue.
type Key struct {
	Topic string
	Queue int32
}

// Queues is what the view needs of the queue index. Its methods are called under the state lock.
type Queues interface {
	// StoredSince reports whether a queue has a message at an offset whose record lies behind a position.
	StoredSince(q Key, offset message.QueueOffset, position message.Position) bool
	// Link gives a queue its state, and wakes its readers.
	Link(q Key, state *isolation.Queue)
	// Start returns the first offset of a queue, and the first position of the log.
	Start(q Key) (message.QueueOffset, message.Position)
}

// Transaction is open in the shard.
type Transaction struct {
	entry.ProducerTransaction
	Began    int64 // ms, when its first batch was stored
	Messages int64

	spans map[Key]*span
	saved bool // a checkpoint has it
}

// span is the offsets of a transaction in one queue.
type span struct {
	transaction *Transaction
	ranges      []isolation.Range
	saved       int           // ranges that a checkpoint has; the last of them may have grown since
	element     *list.Element // in queueState.open
}

// Queues yields the queues of the transaction in no particular order.
func (t *Transaction) Queues() iter.Seq[Key] { return maps.Keys(t.spans) }

// FirstOffset returns the first offset of a transaction, which may be nil, in a queue; -1 if it has none.
func (t *Transaction) FirstOffset(q Key) message.QueueOffset {
	if t == nil || t.spans[q] == nil {
		return -1
	}
	return t.spans[q].ranges[0].From
}

type queueState struct {
	*isolation.Queue
	open  list.List           // of *span, by their first offsets
	start message.QueueOffset // of the queue at the last checkpoint
}

func (q *queueState) firstSpan() *span {
	if q == nil || q.open.Len() == 0 {
		return nil
	}
	return q.open.Front().Value.(*span) //nolint:forcetypeassert // the list has nothing else
}

func (q *queueState) updateFirstOpen() {
	first := isolation.None
	if s := q.firstSpan(); s != nil {
		first = s.ranges[0].From
	}
	q.SetFirstOpen(first)
}

// ended is a producer's last transaction that has ended in the shard.
type ended struct {
	serial   int64
	position message.Position
}

// View is the producer transactions of a shard. Its methods need the state lock, unless a comment says otherwise.
type View struct {
	index Queues
	open  map[int64]*Transaction // by producer
	ended map[int64]ended

	mu     sync.RWMutex // for changes of the following, and for reading them without the state lock
	topics map[string]map[int32]*queueState
	// deleted has the position at which a topic with open or aborted records was deleted, for as long as the log has its records.
	deleted map[string]message.Position

	changes    []change // for the next checkpoint
	dirtyEnded map[int64]struct{}
}

var _ shard.Restorer = (*View)(nil)

// New returns an empty view.
func New(index Queues) *View {
	v := &View{index: index}
	v.Reset()
	return v
}

// Reset implements shard.Restorer.
func (v *View) Reset() {
	v.open, v.ended, v.dirtyEnded, v.changes = map[int64]*Transaction{}, map[int64]ended{}, map[int64]struct{}{}, nil
	v.topics, v.deleted = map[string]map[int32]*queueState{}, map[string]message.Position{}
}

// Open returns the open transaction of a producer, or nil.
func (v *View) Open(producer int64) *Transaction { return v.open[producer] }

// All yields the open transactions in no particular order.
func (v *View) All() iter.Seq[*Transaction] { return maps.Values(v.open) }

// Holder returns the open transaction at which the readers of a queue stop, or nil.
func (v *View) Holder(q Key) *Transaction {
	if s := v.topics[q.Topic][q.Queue].firstSpan(); s != nil {
		return s.transaction
	}
	return nil
}

// HasEnded reports whether a transaction has ended, or a later one of its producer has begun.
func (v *View) HasEnded(producer, serial int64) bool {
	t := v.open[producer]
	return v.ended[producer].serial >= serial || t != nil && t.Serial > serial
}

// Hides reports whether a record is aborted or lies behind the stable end of its queue. That includes all records of a deleted topic that
// had such records. It needs no lock.
func (v *View) Hides(r *message.Record) bool {
	v.mu.RLock()
	defer v.mu.RUnlock()
	q := v.topics[string(r.Topic)][r.QueueID]
	return r.Position < v.deleted[string(r.Topic)] || q != nil && (r.QueueOffset >= q.FirstOpen() || q.IsAborted(r.QueueOffset))
}

// LinkAll links all queues. Call it after the shard is opened, because a rebuild of the index replaces queues.
func (v *View) LinkAll() {
	for topic, queues := range v.topics {
		for id, q := range queues {
			v.index.Link(Key{topic, id}, q.Queue)
		}
	}
}

// Commands implements shard.CommandView.
func (*View) Commands() []entry.Kind {
	return []entry.Kind{entry.KindTransactionBatch, entry.KindEndProducerTransaction, entry.KindDeleteTopic}
}

// FoldCommand implements shard.CommandView.
func (v *View) FoldCommand(at shard.At, raw entry.Raw) error {
	command, err := raw.Parse()
	switch c := command.(type) {
	case *entry.TransactionBatch:
		v.foldBatch(at, c)
	case *entry.EndProducerTransaction:
		v.foldEnd(at, c)
	case *entry.DeleteTopic:
		v.dropTopic(at, c.Name)
	}
	return err
}

func (v *View) foldBatch(at shard.At, b *entry.TransactionBatch) {
	k, offsets := Key{b.Topic, b.Queue}, isolation.Range{From: b.Offset, End: b.Offset + message.QueueOffset(b.Count)}
	if b.Count <= 0 || !v.index.StoredSince(k, b.Offset, at.Position) { // its topic was deleted meanwhile
		return
	}
	if v.HasEnded(b.Producer, b.Serial) {
		v.abort(at, k, []isolation.Range{offsets})
		v.index.Link(k, v.queue(k).Queue)
		return
	}
	if t := v.open[b.Producer]; t != nil && t.Serial < b.Serial { // the coordinator has lost that transaction
		v.end(at, t, false)
	}
	if v.open[b.Producer] == nil {
		v.open[b.Producer] = &Transaction{ProducerTransaction: b.ProducerTransaction, Began: at.Time, spans: map[Key]*span{}}
	}
	if s := v.add(v.open[b.Producer], k, offsets); s.ranges[0].From == offsets.From {
		v.index.Link(k, v.queue(k).Queue)
	}
}

// add adds offsets that lie behind all others of open transactions in their queue.
func (v *View) add(t *Transaction, k Key, offsets isolation.Range) *span {
	t.Messages += int64(offsets.End - offsets.From)
	s := t.spans[k]
	switch {
	case s == nil:
		q := v.queue(k)
		s = &span{transaction: t, ranges: []isolation.Range{offsets}}
		t.spans[k], s.element = s, q.open.PushBack(s)
		q.updateFirstOpen()
	case s.ranges[len(s.ranges)-1].End == offsets.From:
		s.ranges[len(s.ranges)-1].End = offsets.End
	default:
		s.ranges = append(s.ranges, offsets)
	}
	return s
}

// queue returns the state of a queue, which is made if necessary.
func (v *View) queue(k Key) *queueState {
	if q := v.topics[k.Topic][k.Queue]; q != nil {
		return q
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.topics[k.Topic] == nil {
		v.topics[k.Topic] = map[int32]*queueState{}
	}
	q := &queueState{Queue: isolation.New()}
	v.topics[k.Topic][k.Queue] = q
	return q
}

func (v *View) foldEnd(at shard.At, c *entry.EndProducerTransaction) {
	if t := v.open[c.Producer]; t != nil && t.Serial <= c.Serial {
		v.end(at, t, c.Commit && t.Serial == c.Serial)
	}
	if c.Serial > v.ended[c.Producer].serial {
		v.ended[c.Producer], v.dirtyEnded[c.Producer] = ended{c.Serial, at.Position}, struct{}{}
	}
	if len(v.ended) > maxEnded {
		v.forgetOlderHalf()
	}
}

func (v *View) end(at shard.At, t *Transaction, commit bool) {
	for k, s := range t.spans {
		if !commit {
			v.abort(at, k, s.ranges)
		}
		q := v.queue(k)
		q.open.Remove(s.element)
		q.updateFirstOpen()
		v.index.Link(k, q.Queue)
		v.deleteSpan(t, k)
	}
	delete(v.open, t.Producer)
	if t.saved {
		v.changes = append(v.changes, change{key: producerKey(kindOpen, t.Producer)})
	}
}

func (v *View) abort(at shard.At, k Key, ranges []isolation.Range) {
	aborted := make([]isolation.Aborted, len(ranges))
	for i, r := range ranges {
		aborted[i] = isolation.Aborted{Range: r, Position: at.Position}
		v.changes = append(v.changes, change{key: rangeKey(kindAborted, k, r.From), value: numbers(int64(r.End), int64(at.Position))})
	}
	v.queue(k).Abort(aborted...)
}

func (v *View) deleteSpan(t *Transaction, k Key) {
	s := t.spans[k]
	for _, r := range s.ranges[:s.saved] {
		v.changes = append(v.changes, change{key: rangeKey(kindRange, k, r.From)})
	}
	delete(t.spans, k)
}

func (v *View) forgetOlderHalf() {
	positions := make([]message.Position, 0, len(v.ended))
	for _, e := range v.ended {
		positions = append(positions, e.position)
	}
	slices.Sort(positions)
	for producer, e := range v.ended {
		if e.position < positions[len(positions)/2] {
			delete(v.ended, producer)
			v.dirtyEnded[producer] = struct{}{}
		}
	}
}

// dropTopic leaves the transactions open with their other queues.
func (v *View) dropTopic(at shard.At, topic string) {
	queues := v.topics[topic]
	if queues == nil {
		return
	}
	hidesRecords := false
	for id, q := range queues {
		hidesRecords = hidesRecords || q.firstSpan() != nil || q.CountAborted(0, isolation.None) > 0
		for s := q.firstSpan(); s != nil; s = q.firstSpan() {
			q.open.Remove(s.element)
			for _, r := range s.ranges {
				s.transaction.Messages -= int64(r.End - r.From)
			}
			v.deleteSpan(s.transaction, Key{topic, id})
		}
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	delete(v.topics, topic)
	if hidesRecords {
		v.deleted[topic] = at.Position
		v.changes = append(v.changes, deleteAll(topicKey(kindAborted, topic)), change{key: topicKey(kindDeleted, topic), value: numbers(int64(at.Position))})
	}
}

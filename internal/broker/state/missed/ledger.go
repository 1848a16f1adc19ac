package missed

import (
	"context"
	"strconv"
	"strings"
	"sync"

	"github.com/metaqio/metaq/internal/broker/state/records"
	"github.com/metaqio/metaq/internal/broker/state/store"
	"github.com/metaqio/metaq/internal/storage/view/offset"
	"github.com/metaqio/metaq/internal/storage/view/queue"
	"github.com/metaqio/metaq/message"
)

// counts has the keys GROUP/TOPIC/QUEUE. Part of the on-disk format.
const counts = records.Table[count](store.ProgressPrefix + "missed")

type count struct {
	Messages int64               `json:"messages"`
	Until    message.QueueOffset `json:"until"`     // the deleted offsets before it are counted
	ID       uint64              `json:"id,string"` // see [store.Store.PairID]
}

// Ledger has the counts of a shard. There must be only one for each.
type Ledger struct {
	store   *store.Store
	records *records.Store
	writing sync.Mutex // held from reading a count until its change is stored
}

// New creates the ledger.
func New(st *store.Store, rec *records.Store) *Ledger { return &Ledger{store: st, records: rec} }

func key(group, topic string, queue int32) string {
	return group + "/" + topic + "/" + strconv.Itoa(int(queue))
}

// stored returns the count of a queue. REQUIRES: the state lock, shared.
func (l *Ledger) stored(group, topic string, queue int32) count {
	if l.store.Records.Table(string(counts)).Len() == 0 { // as a rule
		return count{}
	}
	if c, ok := counts.Peek(l.records, key(group, topic, queue)); ok && c.ID == l.store.PairID(group, topic) {
		return c
	}
	return count{}
}

// Of counts the messages that a group has lost in a queue, in which its offset is at. REQUIRES: the state lock, shared.
func (l *Ledger) Of(group string, q *queue.Queue, at message.QueueOffset) int64 {
	c := l.stored(group, q.Topic().Name, q.ID())
	if at == offset.None {
		return c.Messages
	}
	_, ahead := l.store.Behind(q, max(at, c.Until))
	return c.Messages + ahead
}

// Add counts messages that a group has passed without getting them. Only the leader can.
func (l *Ledger) Add(ctx context.Context, group, topic string, queue int32, messages int64) error {
	l.writing.Lock()
	defer l.writing.Unlock()
	l.store.Shard.RLock()
	c := l.stored(group, topic, queue)
	c.Messages, c.ID = c.Messages+messages, l.store.PairID(group, topic)
	l.store.Shard.RUnlock()
	return l.records.Write(ctx, counts.Put(key(group, topic, queue), c))
}

// CountDeleted stores the gaps between the offsets of groups and the starts of their queues. It counts no gap twice. Only the leader can.
func (l *Ledger) CountDeleted(ctx context.Context, pairs []store.Pair) error {
	l.writing.Lock()
	defer l.writing.Unlock()
	var changes []records.Change
	for _, p := range pairs {
		changes = l.appendGaps(changes, p)
	}
	return l.records.WriteAll(ctx, changes...)
}

func (l *Ledger) appendGaps(changes []records.Change, p store.Pair) []records.Change {
	l.store.Shard.RLock()
	defer l.store.Shard.RUnlock()
	t, offsets := l.store.Queues.Topic([]byte(p.Topic)), l.store.Offsets.Named(p.Group, p.Topic)
	if config := l.store.Topics.Get([]byte(p.Topic)); t == nil || config != nil && config.Compacted() { // compaction moves the start too
		return changes
	}
	for _, q := range t.Queues {
		at, start := offsets.At(q.ID()), q.Min()
		if at == offset.None || at >= start {
			continue
		}
		c := l.stored(p.Group, p.Topic, q.ID())
		if at = max(at, c.Until); at >= start {
			continue
		}
		if n := int64(start-at) - q.Isolation().CountAborted(at, start); n > 0 {
			changes = append(changes, counts.Put(key(p.Group, p.Topic, q.ID()), count{c.Messages + n, start, l.store.PairID(p.Group, p.Topic)}))
		}
	}
	return changes
}

// Tidy deletes the counts of groups whose offsets in the topic are deleted. Only the leader can.
func (l *Ledger) Tidy(ctx context.Context) error {
	l.writing.Lock()
	defer l.writing.Unlock()
	var changes []records.Change
	for row := range counts.Ascend(l.records, "") {
		group, rest, _ := strings.Cut(row.Key, "/")
		topic, _, _ := strings.Cut(rest, "/")
		l.store.Shard.RLock()
		if l.store.Offsets.Named(group, topic) == nil || row.Value.ID != l.store.PairID(group, topic) {
			changes = append(changes, counts.Delete(row.Key))
		}
		l.store.Shard.RUnlock()
	}
	return l.records.WriteAll(ctx, changes...)
}

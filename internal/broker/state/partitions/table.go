package partitions

import (
	"context"
	"errors"
	"iter"
	"slices"

	"github.com/metaqio/metaq/internal/base/orderkey"
	"github.com/metaqio/metaq/internal/broker/state/records"
	"github.com/metaqio/metaq/internal/storage/entry"
)

// Tables has a table by the name of its topic.
var Tables = records.Table[Table]("partitions")

// Table lists the queues of a topic in the order of their partition numbers. Part of the on-disk format.
type Table struct {
	TopicID uint64          `json:"topic_id,omitempty,string"`
	Exact   bool            `json:"exact,omitempty"` // a client has chosen the number of partitions, so the topic does not spread to new shards
	Ranges  orderkey.Queues `json:"ranges"`
}

// Queue is a queue of a shard.
type Queue struct {
	Shard string
	ID    int32
}

// Of returns the stored table of a topic. It is empty if there is none, or only that of an earlier topic with the name.
func Of(s *records.Store, t *entry.Topic) Table {
	row, _ := Tables.Get(s, t.Name)
	return row.Value.unlessStale(t)
}

func (p Table) unlessStale(t *entry.Topic) Table {
	if p.TopicID != t.ID {
		return Table{TopicID: t.ID}
	}
	return p
}

// Len is the number of partitions.
func (p Table) Len() int32 { return int32(p.Ranges.Len()) }

// All yields each partition with its queue.
func (p Table) All() iter.Seq2[int32, Queue] {
	return func(yield func(int32, Queue) bool) {
		var partition int32
		for _, r := range p.Ranges {
			for i := range r.Count {
				if !yield(partition+i, Queue{r.Shard, r.First + i}) {
					return
				}
			}
			partition += r.Count
		}
	}
}

// Queue returns the queue of a partition.
func (p Table) Queue(partition int32) (Queue, bool) {
	shard, id := p.Ranges.At(int(partition))
	return Queue{shard, id}, shard != ""
}

// Partition returns the number of a queue.
func (p Table) Partition(q Queue) (partition int32, ok bool) {
	index, ok := p.Ranges.Index(q.Shard, q.ID)
	return int32(index), ok
}

// Covers reports whether each readable queue of a topic has a number.
func (p Table) Covers(t *entry.Topic, shards []string) bool {
	for _, shard := range shards {
		config, ok := t.On(shard)
		missing := config.ReadQueues
		for _, r := range p.Ranges {
			if r.Shard == shard {
				missing -= max(min(r.Count, config.ReadQueues-r.First), 0)
			}
		}
		if ok && missing > 0 {
			return false
		}
	}
	return true
}

// Vacant counts the partitions whose shard no longer has the topic.
func (p Table) Vacant(t *entry.Topic, shards []string) (n int32) {
	for _, r := range p.Ranges {
		if !hosts(r.Shard, t, shards) {
			n += r.Count
		}
	}
	return n
}

func hosts(shard string, t *entry.Topic, shards []string) bool {
	_, ok := t.On(shard)
	return ok && slices.Contains(shards, shard)
}

// Extended returns a table that covers a topic. New queues take the vacant numbers first.
func (p Table) Extended(t *entry.Topic, shards []string) Table {
	var added []Queue
	for _, shard := range shards {
		config, ok := t.On(shard)
		for id := int32(0); ok && id < config.ReadQueues; id++ {
			if _, numbered := p.Partition(Queue{shard, id}); !numbered {
				added = append(added, Queue{shard, id})
			}
		}
	}
	next := Table{TopicID: t.ID, Exact: p.Exact}
	for _, q := range p.All() {
		if len(added) > 0 && !hosts(q.Shard, t, shards) {
			q, added = added[0], added[1:]
		}
		next.Ranges.Add(q.Shard, q.ID)
	}
	for _, q := range added {
		next.Ranges.Add(q.Shard, q.ID)
	}
	return next
}

// LayoutOf says how the keys of a topic map to its queues. Queues without a number get those that [Update] would give them.
func LayoutOf(s *records.Store, t *entry.Topic, shards func() []string) orderkey.Layout {
	config := t.Any()
	partitioner := orderkey.Partitioner(config.Attributes[entry.AttributePartitioner])
	if !partitioner.IsKafkas() {
		return orderkey.Layout{ByKeys: config.Compacted()}
	}
	table, all := Of(s, t), shards()
	if !table.Covers(t, all) {
		table = table.Extended(t, all)
	}
	return orderkey.Layout{Partitioner: partitioner, Partitions: table.Ranges, ByKeys: true}
}

// Update extends the stored tables to cover their topics, and returns the tables. With exact it also sets their Exact flag. Only the
// control shard's leader can call it.
func Update(ctx context.Context, s *records.Store, topics []entry.Topic, shards []string, exact bool) ([]Table, error) {
	for {
		tables, changes := make([]Table, len(topics)), []records.Change(nil)
		for i := range topics {
			t := &topics[i]
			row, _ := Tables.Get(s, t.Name)
			if tables[i] = row.Value.unlessStale(t); !tables[i].Covers(t, shards) || exact && !tables[i].Exact {
				tables[i] = tables[i].Extended(t, shards)
				tables[i].Exact = tables[i].Exact || exact
				changes = append(changes, Tables.Put(t.Name, tables[i]).If(row.Version))
			}
		}
		if err := s.WriteAll(ctx, changes...); !errors.Is(err, records.ErrConflict) {
			return tables, err
		}
	}
}

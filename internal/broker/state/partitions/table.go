package partitions

import (
	"context"
	"errors"
	"iter"
	"slices"

	"github.com/metaqio/metaq/internal/broker/state/records"
	"github.com/metaqio/metaq/internal/storage/entry"
)

// Tables has a table by the name of its topic.
var Tables = records.Table[Table]("partitions")

// Table lists the queues of a topic in the order of their partition numbers. Part of the on-disk format.
type Table struct {
	TopicID uint64  `json:"topic_id,omitempty,string"`
	Exact   bool    `json:"exact,omitempty"` // a client has chosen the number of partitions, so the topic does not spread to new shards
	Ranges  []Range `json:"ranges"`
}

// Range is consecutive queues of a shard.
type Range struct {
	Shard string `json:"shard"`
	First int32  `json:"first"`
	Count int32  `json:"count"`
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
func (p Table) Len() (n int32) {
	for _, r := range p.Ranges {
		n += r.Count
	}
	return n
}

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
	for _, r := range p.Ranges {
		if partition >= 0 && partition < r.Count {
			return Queue{r.Shard, r.First + partition}, true
		}
		partition -= r.Count
	}
	return Queue{}, false
}

// Partition returns the number of a queue.
func (p Table) Partition(q Queue) (partition int32, ok bool) {
	for _, r := range p.Ranges {
		if r.Shard == q.Shard && q.ID >= r.First && q.ID < r.First+r.Count {
			return partition + q.ID - r.First, true
		}
		partition += r.Count
	}
	return 0, false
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
		next.append(q)
	}
	for _, q := range added {
		next.append(q)
	}
	return next
}

func (p *Table) append(q Queue) {
	if n := len(p.Ranges) - 1; n >= 0 && p.Ranges[n].Shard == q.Shard && p.Ranges[n].First+p.Ranges[n].Count == q.ID {
		p.Ranges[n].Count++
		return
	}
	p.Ranges = append(p.Ranges, Range{q.Shard, q.ID, 1})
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

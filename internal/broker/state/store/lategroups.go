package store

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/metaqio/metaq/internal/base/period"
	"github.com/metaqio/metaq/internal/storage/entry"
)

// lateTable has the added queues for which some shards have yet to name their groups. The keys are TOPIC/QUEUE, with the first added queue.
// Part of the on-disk format.
const lateTable = ProgressPrefix + "added-queues"

const (
	// askPeriod is the time between two questions to the silent shards.
	askPeriod = 5 * time.Second
	// additionTime is how long a row waits for its queues, which are stored after the row.
	additionTime = time.Minute
)

type lateStart struct {
	Topic  string          `json:"topic"`
	ID     uint64          `json:"id,string"`
	Queues []entry.QueueAt `json:"queues"`
	Shards []string        `json:"shards"`
	Time   int64           `json:"time"` // ms
}

// askLater returns the command that records an addition, if a silent shard has the topic.
func (s *Store) askLater(a addition, silent []string) []entry.Command {
	silent = slices.DeleteFunc(slices.Clone(silent), func(shard string) bool { _, has := a.topic.On(shard); return !has })
	if len(silent) == 0 {
		return nil
	}
	value, _ := json.Marshal(lateStart{a.topic.Name, a.topic.ID, a.queues, silent, s.Now()}) // it has only strings and numbers
	return []entry.Command{&entry.PutRecord{Table: lateTable, Key: fmt.Sprint(a.topic.Name, "/", a.queues[0].Queue), Value: string(value)}}
}

// StartLateGroups gives the groups of shards that were silent their offsets in added queues, until ctx ends. It is a duty of the leader.
func (s *Store) StartLateGroups(ctx context.Context) error {
	for period.Sleep(ctx, period.Round(askPeriod)) {
		if err := s.askAgain(ctx); err != nil && ctx.Err() == nil && !AffectsShard(err) {
			s.Log.Warn("groups of other shards have no offsets in added queues yet; that is tried again", "error", err)
		}
	}
	return nil
}

func (s *Store) askAgain(ctx context.Context) error {
	rows := s.lateStarts()
	if len(rows) == 0 {
		return nil
	}
	var topics []string
	for _, row := range rows {
		topics = append(topics, row.Topic)
	}
	consumers, silent := s.allConsumers(ctx, slices.Compact(slices.Sorted(slices.Values(topics))), true)
	var commands []entry.Command
	for _, key := range slices.Sorted(maps.Keys(rows)) {
		row := rows[key]
		t, exists := s.CatalogTopic(row.Topic)
		queues := slices.DeleteFunc(row.Queues, func(q entry.QueueAt) bool { return !exists || t.ID != row.ID || q.Queue >= s.ReadQueues(&t) })
		waits := slices.ContainsFunc(row.Shards, func(shard string) bool { return slices.Contains(silent, shard) })
		if len(queues) == 0 {
			waits = s.Now()-row.Time < additionTime.Milliseconds()
		}
		if !waits {
			commands = append(commands, s.startCommands(row.Topic, consumers[row.Topic], queues)...)
			commands = append(commands, &entry.PutRecord{Table: lateTable, Key: key})
		}
	}
	return s.DoAll(ctx, commands...)
}

// lateStarts returns the rows by key. One that cannot be read has no queues.
func (s *Store) lateStarts() map[string]lateStart {
	s.Shard.RLock()
	defer s.Shard.RUnlock()
	rows, table := map[string]lateStart{}, s.Records.Table(lateTable)
	for _, r := range table.After("", table.Len()) {
		var row lateStart
		if json.Unmarshal([]byte(r.Value), &row) != nil {
			row = lateStart{}
		}
		rows[r.Key] = row
	}
	return rows
}

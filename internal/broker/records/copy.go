package records

import (
	"context"
	"encoding/json"
	"maps"
	"slices"

	"github.com/metaqio/metaq/internal/broker/store"
)

// Shared are the tables that every shard needs a copy of, in the order in which they are to be copied.
var Shared = []string{store.TopicPermits, store.GroupPermits, store.ProducerPermits, store.Policies}

// Export is a table's values by key, as they were at one moment.
func (s *Store) Export(table string) map[string]json.RawMessage {
	s.store.Shard.RLock()
	t := s.store.Records.Table(table)
	rows := t.After("", t.Len())
	s.store.Shard.RUnlock()
	values := make(map[string]json.RawMessage, len(rows))
	for _, r := range rows {
		values[r.Key] = json.RawMessage(r.Value)
	}
	return values
}

// Import makes a table equal to an export. It writes only the difference.
func (s *Store) Import(ctx context.Context, table string, values map[string]json.RawMessage) error {
	t, old := Table[json.RawMessage](table), s.Export(table)
	var changes []Change
	for _, key := range slices.Sorted(maps.Keys(values)) {
		if !slices.Equal(old[key], values[key]) {
			changes = append(changes, t.Put(key, values[key]))
		}
		delete(old, key)
	}
	for _, key := range slices.Sorted(maps.Keys(old)) {
		changes = append(changes, t.Delete(key))
	}
	return s.WriteAll(ctx, changes...)
}

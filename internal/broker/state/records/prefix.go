package records

import (
	"slices"

	"github.com/metaqio/metaq/internal/storage/view/record"
)

// WithPrefix returns the records whose keys begin with a prefix, in order, as they were at one moment.
func (t Table[T]) WithPrefix(s *Store, prefix string) []Row[T] {
	s.store.Shard.RLock()
	table := s.store.Records.Table(string(t))
	var stored []*record.Row
	for _, key := range table.Keys(prefix) {
		stored = append(stored, table.Get([]byte(key)))
	}
	s.store.Shard.RUnlock()
	rows := make([]Row[T], len(stored))
	for i, r := range stored {
		rows[i] = t.decode(s, r)
	}
	return rows
}

// Keys returns the keys of all records, in order.
func (t Table[T]) Keys(s *Store) []string {
	s.store.Shard.RLock()
	defer s.store.Shard.RUnlock()
	return slices.Clone(s.store.Records.Table(string(t)).Keys(""))
}

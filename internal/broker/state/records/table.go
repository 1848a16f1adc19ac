package records

import (
	"encoding/json"
	"iter"

	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/view/record"
)

// Table names a table whose values are of type T. The name and T's JSON are part of the on-disk format.
type Table[T any] string

// Row is a record. All readers share the slices, maps and pointers in its Value: clone them before a change.
type Row[T any] struct {
	Key     string
	Version uint64 // differs after each write; 0: there is no such record
	Value   T
}

// page is how many rows are taken from the view at a time.
const page = 128

// Get finds a record.
func (t Table[T]) Get(s *Store, key string) (Row[T], bool) {
	s.store.Shard.RLock()
	r := s.store.Records.Table(string(t)).Get([]byte(key))
	s.store.Shard.RUnlock()
	if r == nil {
		return Row[T]{Key: key}, false
	}
	return t.decode(s, r), true
}

// Peek is Get for a caller that has the state lock, shared. It allocates nothing if the table is empty.
func (t Table[T]) Peek(s *Store, key string) (value T, ok bool) {
	if table := s.store.Records.Table(string(t)); table.Len() > 0 {
		if r := table.Get([]byte(key)); r != nil {
			return t.decode(s, r).Value, true
		}
	}
	return value, false
}

// Len is the number of records.
func (t Table[T]) Len(s *Store) int {
	s.store.Shard.RLock()
	defer s.store.Shard.RUnlock()
	return s.store.Records.Table(string(t)).Len()
}

// Ascend yields the records after a key in order; all for "". The loop's body may block and write, and may see what is written meanwhile.
func (t Table[T]) Ascend(s *Store, after string) iter.Seq[Row[T]] {
	return t.walk(s, after, (*record.Table).After)
}

// Descend is Ascend backwards.
func (t Table[T]) Descend(s *Store, before string) iter.Seq[Row[T]] {
	return t.walk(s, before, (*record.Table).Before)
}

func (t Table[T]) walk(s *Store, from string, next func(*record.Table, string, int) []*record.Row) iter.Seq[Row[T]] {
	return func(yield func(Row[T]) bool) {
		for key, more := from, true; more; {
			s.store.Shard.RLock()
			rows := next(s.store.Records.Table(string(t)), key, page)
			s.store.Shard.RUnlock()
			for _, r := range rows {
				key = r.Key
				if !yield(t.decode(s, r)) {
					return
				}
			}
			more = len(rows) == page
		}
	}
}

func (t Table[T]) decode(s *Store, r *record.Row) Row[T] {
	if cached := r.Decoded.Load(); cached != nil {
		if row, ok := (*cached).(Row[T]); ok {
			return row
		}
	}
	row := Row[T]{Key: r.Key, Version: r.Version}
	if err := json.Unmarshal([]byte(r.Value), &row.Value); err != nil {
		s.store.Log.Error("a record cannot be read in full: the rest of it counts as empty", "table", string(t), "key", r.Key, "error", err)
	}
	r.Decoded.Store(new(any(row)))
	return row
}

// Changed returns a channel that is closed at the next change of the table. Call it before reading, so that no change is missed.
func (t Table[T]) Changed(s *Store) <-chan struct{} { return s.store.Records.Changed(string(t)) }

// Put is the change that sets a record. The key must not be empty.
func (t Table[T]) Put(key string, value T) Change {
	b, err := json.Marshal(value)
	return Change{put: entry.PutRecord{Table: string(t), Key: key, Value: string(b)}, err: err}
}

// Delete is the change that removes a record, if it is there.
func (t Table[T]) Delete(key string) Change {
	return Change{put: entry.PutRecord{Table: string(t), Key: key}}
}

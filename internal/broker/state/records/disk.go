package records

import "iter"

// DiskTable is a [Table] that takes no memory. Its name begins with record.DiskPrefix. Its changes take no conditions.
type DiskTable[T any] Table[T]

// Put is [Table.Put].
func (t DiskTable[T]) Put(key string, value T) Change { return Table[T](t).Put(key, value) }

// Delete is [Table.Delete].
func (t DiskTable[T]) Delete(key string) Change { return Table[T](t).Delete(key) }

// Ascend is [Table.Ascend]. It ends after an error.
func (t DiskTable[T]) Ascend(s *Store, after string) iter.Seq2[Row[T], error] {
	return t.walk(s, after, false)
}

// Descend is Ascend backwards.
func (t DiskTable[T]) Descend(s *Store, before string) iter.Seq2[Row[T], error] {
	return t.walk(s, before, true)
}

func (t DiskTable[T]) walk(s *Store, from string, backward bool) iter.Seq2[Row[T], error] {
	return func(yield func(Row[T], error) bool) {
		for key, size, more := from, 2, true; more; size = min(4*size, page) { // most readers want one row
			s.store.Shard.RLock()
			p := s.store.Records.Page(string(t), key, backward, size)
			s.store.Shard.RUnlock()
			rows, next, err := p.Read()
			if err != nil {
				yield(Row[T]{}, err)
				return
			}
			for _, r := range rows {
				if !yield(Table[T](t).decode(s, r), nil) {
					return
				}
			}
			key, more = next, next != ""
		}
	}
}

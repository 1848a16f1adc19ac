package timer

// changes are what happened to the view in a stretch of the log.
type changes struct {
	made list[Parked] // in the order of the log
	done list[SortKey]
}

// chunk is how many items lie together.
const chunk = 4096

// list grows at its end only, and nothing in it changes: a copy of it shows what there was, beside who adds to it. Nothing
// is moved when it grows.
type list[T any] struct {
	full [][]T
	last []T
}

func (l *list[T]) add(one T) {
	if len(l.last) == cap(l.last) {
		if l.last != nil {
			l.full = append(l.full, l.last)
		}
		l.last = make([]T, 0, chunk)
	}
	l.last = append(l.last, one)
}

// each calls f with each item, in order.
func (l *list[T]) each(f func(*T)) {
	for _, c := range l.full {
		for i := range c {
			f(&c[i])
		}
	}
	for i := range l.last {
		f(&l.last[i])
	}
}

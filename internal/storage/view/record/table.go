package record

import (
	"slices"
	"sort"
	"strings"
	"sync/atomic"
)

// Row is one version of a record. A change makes a new Row, so it may be used after the state lock is released.
type Row struct {
	Key, Value string
	Version    uint64              // index of the entry that wrote it
	Decoded    atomic.Pointer[any] // a cache for readers
}

// Table is the rows of one name. A nil Table is empty.
type Table struct {
	rows map[string]*Row
	keys []string // sorted
}

// Len is the number of rows.
func (t *Table) Len() int {
	if t == nil {
		return 0
	}
	return len(t.keys)
}

// Get finds a row; nil if there is none.
func (t *Table) Get(key []byte) *Row {
	if t == nil {
		return nil
	}
	return t.rows[string(key)]
}

// Keys lists the keys that begin with a prefix, in order. The result is valid while the state lock is held, and must not be changed.
func (t *Table) Keys(prefix string) []string {
	if t == nil {
		return nil
	}
	from, _ := slices.BinarySearch(t.keys, prefix)
	rest := t.keys[from:]
	return rest[:sort.Search(len(rest), func(i int) bool { return !strings.HasPrefix(rest[i], prefix) })]
}

// After lists up to n rows that follow a key, in ascending order.
func (t *Table) After(key string, n int) (rows []*Row) {
	if t == nil {
		return nil
	}
	at, found := slices.BinarySearch(t.keys, key)
	if found {
		at++
	}
	for _, k := range t.keys[at:min(at+n, len(t.keys))] {
		rows = append(rows, t.rows[k])
	}
	return rows
}

// Before lists up to n rows that precede a key, in descending order. The empty key stands for the end.
func (t *Table) Before(key string, n int) (rows []*Row) {
	if t == nil {
		return nil
	}
	at := len(t.keys)
	if key != "" {
		at, _ = slices.BinarySearch(t.keys, key)
	}
	for _, k := range slices.Backward(t.keys[max(at-n, 0):at]) {
		rows = append(rows, t.rows[k])
	}
	return rows
}

// put sets a row. Unless the table is on the disk, it deletes a row that has no value.
func (t *Table) put(r *Row, onDisk bool) {
	at, found := slices.BinarySearch(t.keys, r.Key)
	switch {
	case r.Value != "" || onDisk:
		t.rows[r.Key] = r
		if !found {
			t.keys = slices.Insert(t.keys, at, r.Key)
		}
	case found:
		delete(t.rows, r.Key)
		t.keys = slices.Delete(t.keys, at, at+1)
	}
}

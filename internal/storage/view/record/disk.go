package record

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/metaqio/metaq/internal/storage/kv"
)

// DiskPrefix begins the names of the tables that may be large. Memory has only their changes since the last checkpoint, with an empty value for
// a deletion. They are read with [View.Page].
const DiskPrefix = "audit"

func isOnDisk(table string) bool { return strings.HasPrefix(table, DiskPrefix) }

// forgetWritten drops from memory the changes of such tables that a checkpoint has stored.
func (v *View) forgetWritten(written map[string]*Row) {
	for name, t := range v.tables {
		if isOnDisk(name) {
			maps.DeleteFunc(t.rows, func(key string, r *Row) bool { return written[storeKey(name, key)] == r })
			t.keys = slices.DeleteFunc(t.keys, func(key string) bool { return t.rows[key] == nil })
		}
	}
}

// Page is a part of a table on the disk that is about to be read.
type Page struct {
	store     *kv.Store
	table     string
	from      string
	backward  bool
	size      int
	unwritten []*Row
}

// Page prepares to read about size rows that follow a key or, backward, precede it. The empty key stands for either end.
func (v *View) Page(table, from string, backward bool, size int) Page {
	p, changes := Page{store: v.store, table: table, from: from, backward: backward, size: size}, v.tables[table].After
	if backward {
		changes = v.tables[table].Before
	}
	p.unwritten = changes(from, size)
	return p
}

// Read returns the rows, and the key at which the next page begins; "" if there is none. It reads the disk, and needs no lock.
func (p Page) Read() (rows []*Row, next string, err error) {
	stored, err := p.readStored()
	order := func(a, b string) int {
		if p.backward {
			a, b = b, a
		}
		return strings.Compare(a, b)
	}
	for _, source := range [][]*Row{p.unwritten, stored} {
		if len(source) == p.size && (next == "" || order(source[p.size-1].Key, next) < 0) {
			next = source[p.size-1].Key
		}
	}
	rows = slices.Concat(p.unwritten, stored)
	slices.SortStableFunc(rows, func(a, b *Row) int { return order(a.Key, b.Key) })
	rows = slices.CompactFunc(rows, func(a, b *Row) bool { return a.Key == b.Key })
	return slices.DeleteFunc(rows, func(r *Row) bool { return r.Value == "" || next != "" && order(r.Key, next) > 0 }), next, err
}

func (p Page) readStored() (rows []*Row, _ error) {
	all := []byte(storeKey(p.table, ""))
	scan, from, to := p.store.Scan, []byte(storeKey(p.table, p.from+"\x00")), kv.PrefixEnd(all)
	if p.backward {
		scan, from = p.store.ScanBackward, all
		if p.from != "" {
			to = []byte(storeKey(p.table, p.from))
		}
	}
	var damage error
	err := scan(from, to, func(k, value []byte) bool {
		var r *Row
		if _, r, damage = parseRow(k, value); damage == nil {
			rows = append(rows, r)
		}
		return damage == nil && len(rows) < p.size
	})
	return rows, cmp.Or(err, damage)
}

package record

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"strings"
	"sync"

	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/kv"
	"github.com/metaqio/metaq/internal/storage/shard"
)

// Keys of the view in the store (part of the on-disk format):
//
//	'r' table, a zero byte, key  → version u64, value
const prefix = "r"

func storeKey(table, key string) string { return prefix + table + "\x00" + key }

func parseRow(k, value []byte) (table string, _ *Row, _ error) {
	table, key, _ := strings.Cut(string(k[len(prefix):]), "\x00")
	if key == "" || len(value) <= 8 {
		return "", nil, fmt.Errorf("%w: record %q has %d bytes", kv.ErrDamaged, k, len(value))
	}
	return table, &Row{Key: key, Version: binary.BigEndian.Uint64(value), Value: string(value[8:])}, nil
}

// View is all tables.
type View struct {
	store   *kv.Store
	tables  map[string]*Table
	dirty   map[string]*Row // by key in the store
	changes int64
	watched sync.Map // a table's name → chan struct{}
}

var _ shard.Restorer = (*View)(nil)

// New returns an empty view.
func New() *View { return &View{tables: map[string]*Table{}, dirty: map[string]*Row{}} }

// Table finds a table; one that was never written to may be nil.
func (v *View) Table(name string) *Table { return v.tables[name] }

// Changes grows with every change of any table. It is 0 as long as there has been no record.
func (v *View) Changes() int64 { return v.changes }

// Changed is closed at the next change of a table, or of any if the name is empty. It needs no lock.
func (v *View) Changed(table string) <-chan struct{} {
	c, _ := v.watched.LoadOrStore(table, make(chan struct{}))
	return c.(chan struct{})
}

func (v *View) signal(table string) {
	v.changes++
	for _, name := range []string{table, ""} {
		if c, ok := v.watched.LoadAndDelete(name); ok {
			close(c.(chan struct{}))
		}
	}
}

func (v *View) put(table string, r *Row) {
	if v.tables[table] == nil {
		v.tables[table] = &Table{rows: map[string]*Row{}}
	}
	v.tables[table].put(r, isOnDisk(table))
	v.signal(table)
}

// Commands implements shard.CommandView.
func (*View) Commands() []entry.Kind { return []entry.Kind{entry.KindPutRecord} }

// FoldCommand implements shard.CommandView.
func (v *View) FoldCommand(at shard.At, raw entry.Raw) error {
	var c entry.PutRecord
	if err := c.ParseBody(raw.Body); err != nil {
		return err
	}
	if c.Key == "" || strings.Contains(c.Table, "\x00") {
		return fmt.Errorf("%w: record %q of table %q", entry.ErrMalformed, c.Key, c.Table)
	}
	r := &Row{Key: c.Key, Value: c.Value, Version: at.Index}
	v.put(c.Table, r)
	v.dirty[storeKey(c.Table, c.Key)] = r
	return nil
}

// Load implements shard.View.
func (v *View) Load(s *kv.Store) error {
	v.store = s
	var damage error
	load := func(k, value []byte) bool {
		table, r, err := parseRow(k, value)
		damage = cmp.Or(damage, err)
		if err == nil {
			v.put(table, r)
		}
		return err == nil
	}
	onDisk := []byte(prefix + DiskPrefix)
	err := cmp.Or(
		s.Scan([]byte(prefix), onDisk, load),
		s.Scan(onDisk, kv.PrefixEnd(onDisk), func(_, _ []byte) bool { v.changes++; return false }),
		s.Scan(kv.PrefixEnd(onDisk), kv.PrefixEnd([]byte(prefix)), load),
	)
	return cmp.Or(err, damage)
}

// Checkpoint implements shard.View.
func (v *View) Checkpoint() (write func(*kv.Batch), done func()) {
	changes := v.dirty
	v.dirty = map[string]*Row{}
	return func(b *kv.Batch) {
		for key, r := range changes {
			if r.Value == "" {
				b.Delete([]byte(key))
			} else {
				b.Set([]byte(key), append(binary.BigEndian.AppendUint64(nil, r.Version), r.Value...))
			}
		}
	}, func() { v.forgetWritten(changes) }
}

// Lasting implements shard.Restorer.
func (*View) Lasting() []string { return []string{prefix} }

// Reset implements shard.Restorer.
func (v *View) Reset() {
	for name := range v.tables {
		v.signal(name)
	}
	clear(v.tables)
	clear(v.dirty)
}

package setting

import (
	"maps"
	"strings"

	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/kv"
	"github.com/metaqio/metaq/internal/storage/shard"
)

// Keys of the view in the store (part of the on-disk format):
//
//	'n' scope, a zero byte, name  → value
const prefix = "n"

// Key names a value. A scope has no zero byte.
type Key struct{ Scope, Name string }

// View is the table of values.
type View struct {
	// Changed gets a signal after each change, for one reader.
	Changed chan struct{}

	values map[Key]string
	dirty  map[Key]struct{}
}

var _ shard.Restorer = (*View)(nil)

// New returns an empty view.
func New() *View {
	return &View{Changed: make(chan struct{}, 1), values: map[Key]string{}, dirty: map[Key]struct{}{}}
}

// All is a copy of the table.
func (v *View) All() map[Key]string { return maps.Clone(v.values) }

func (v *View) signal() {
	select {
	case v.Changed <- struct{}{}:
	default:
	}
}

// Commands implements shard.CommandView.
func (*View) Commands() []entry.Kind { return []entry.Kind{entry.KindPutSetting} }

// FoldCommand implements shard.CommandView.
func (v *View) FoldCommand(_ shard.At, raw entry.Raw) error {
	var c entry.PutSetting
	if err := c.ParseBody(raw.Body); err != nil || c.Scope == "" {
		return err
	}
	k := Key{c.Scope, c.Name}
	if c.Delete {
		delete(v.values, k)
	} else {
		v.values[k] = c.Value
	}
	v.dirty[k] = struct{}{}
	v.signal()
	return nil
}

// Load implements shard.View.
func (v *View) Load(s *kv.Store) error {
	defer v.signal()
	return s.Scan([]byte(prefix), []byte{prefix[0] + 1}, func(key, value []byte) bool {
		scope, name, _ := strings.Cut(string(key[len(prefix):]), "\x00")
		v.values[Key{scope, name}] = string(value)
		return true
	})
}

// Checkpoint implements shard.View.
func (v *View) Checkpoint() (write func(*kv.Batch), done func()) {
	changes := make(map[Key]*string, len(v.dirty))
	for k := range v.dirty {
		changes[k] = nil
		if value, ok := v.values[k]; ok {
			changes[k] = &value
		}
	}
	clear(v.dirty)
	return func(b *kv.Batch) {
		for k, value := range changes {
			key := []byte(prefix + k.Scope + "\x00" + k.Name)
			if value == nil {
				b.Delete(key)
			} else {
				b.Set(key, []byte(*value))
			}
		}
	}, func() {}
}

// Lasting implements shard.Restorer.
func (*View) Lasting() []string { return []string{prefix} }

// Reset implements shard.Restorer.
func (v *View) Reset() {
	clear(v.values)
	clear(v.dirty)
}

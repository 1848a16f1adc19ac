package txn

import (
	"slices"

	"github.com/metaqio/metaq/internal/storage/shard"
	"github.com/metaqio/metaq/message"
)

// Lasting implements shard.Restorer.
func (*View) Lasting() []string { return []string{string([]byte{prefix})} }

// Reset implements shard.Restorer.
func (v *View) Reset() { *v = *New() }

// Truncate implements shard.Truncater.
func (v *View) Truncate(end message.Position) {
	for pos, it := range v.open {
		if pos >= end {
			v.end(it)
		}
	}
	v.order, v.dead = slices.DeleteFunc(v.order, func(it *item) bool { return it.ended }), 0 // it has to stay sorted
	e, list := &v.ended, v.ended.list
	e.head, e.list = e.end(), nil // numbers have no gaps, so what stays gets new ones
	clear(e.by)
	for _, one := range list {
		if one.Half < end {
			e.add(one)
		}
	}
}

var _ shard.Truncater = (*View)(nil)

package dedup

import (
	"github.com/metaqio/metaq/internal/storage/shard"
	"github.com/metaqio/metaq/message"
)

// Lasting implements shard.Restorer.
func (*View) Lasting() []string { return []string{string([]byte{prefix})} }

// Reset implements shard.Restorer.
func (v *View) Reset() {
	age := v.age
	*v = *New()
	v.age = age
}

// Truncate implements shard.Truncater.
func (v *View) Truncate(end message.Position) {
	v.start = min(v.start, end)
	for topic, w := range v.windows {
		for w.end > w.first && w.at(w.end-1).pos >= end {
			w.end--
		}
		w.blocks = w.blocks[:(w.end+blockItems-1)/blockItems-w.first/blockItems]
		w.start, w.saved = v.start, min(w.saved, w.end)
		w.reindex()
		v.changed[topic] = struct{}{}
	}
}

var _ shard.Truncater = (*View)(nil)

package pop

import (
	"slices"

	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/shard"
	"github.com/metaqio/metaq/message"
)

// Lasting implements shard.Restorer.
func (*View) Lasting() []string { return []string{string([]byte{prefix})} }

// Reset implements shard.Restorer.
func (v *View) Reset() {
	archived := v.Archived
	*v = *New(v.offsets)
	v.Archived = archived
}

// Truncate implements shard.Truncater.
func (v *View) Truncate(end message.Position) {
	v.dropped = min(v.dropped, end)
	for _, l := range slices.Concat(v.due, v.ended) {
		l.queue.take(l, l.left&behind(end, l.all, l.locations))
	}
	for _, topics := range v.groups {
		for _, t := range topics {
			for _, q := range t.queues {
				q.fifo.removeIf(func(m *Queued) bool { return m.Place.Position >= end })
				q.tidy()
				if o := q.order; o != nil {
					v.ackInOrder(q, &entry.Acked{Time: o.first, Base: o.base, Bits: behind(end, o.all, o.locations)})
				}
			}
		}
	}
	lost := func(pos message.Position) bool { return pos >= end } // other records will take these positions
	v.over, v.recheck = slices.DeleteFunc(v.over, lost), slices.DeleteFunc(v.recheck, lost)
}

// behind gives the bits of the messages that lie at a position or behind it.
func behind(pos message.Position, all uint64, locations []byte) uint64 {
	rest := all
	each(all, all, locations, func(p entry.Location) {
		if p.Position < pos { // these come first
			rest &= rest - 1
		}
	})
	return rest
}

var _ shard.Truncater = (*View)(nil)

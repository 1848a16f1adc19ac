package resizing

import (
	"maps"
	"slices"
	"time"

	"github.com/metaqio/metaq/internal/base/orderkey"
	"github.com/metaqio/metaq/internal/broker/state/records"
)

// Resizes is the control shard's table of resizes in progress, by topic name. Part of the on-disk format.
const Resizes = records.Table[Resize]("resizes")

// Route is the number of write queues on each shard that has some.
type Route map[string]int32

// Resize is a change of a topic's write queues.
type Resize struct {
	TopicID uint64  `json:"topicId,string"`
	Begun   int64   `json:"begun"`           // ms since 1970
	Routes  []Route `json:"routes"`          // the old one, the hubs and the ends that a later change has replaced, and the new one
	Step    int     `json:"step"`            // the index of the route that is in force
	Drain   bool    `json:"drain,omitempty"` // after the last step, the queues that are only read are removed when nothing is pending there
}

// Draining reports whether all steps are taken, and only the removal of the old queues is left.
func (r *Resize) Draining() bool { return r.Drain && len(r.Routes) == 1 }

// Last returns the route at which the resize ends.
func (r *Resize) Last() Route { return r.Routes[len(r.Routes)-1] }

// Towards returns the resize with another end. The next step stays, because it may have begun.
func (r Resize) Towards(to Route, partitions orderkey.Queues) Resize {
	if maps.Equal(r.Last(), to) {
		return r
	}
	kept := r.Routes[:min(r.Step+2, len(r.Routes))]
	r.Routes, r.Drain = slices.Concat(kept, Plan(kept[len(kept)-1], to, partitions)[1:]), false
	return r
}

// Len is the number of queues.
func (r Route) Len() (n int32) {
	for _, queues := range r {
		n += queues
	}
	return n
}

// Shards returns the route's shards in the order in which producers list them.
func (r Route) Shards() []string { return slices.Sorted(maps.Keys(r)) }

// Queues lists the route's queues as producers do.
func (r Route) Queues() (list orderkey.Queues) {
	for _, shard := range r.Shards() {
		list = append(list, orderkey.Range{Shard: shard, Count: r[shard]})
	}
	return list
}

// prefix returns the first n queues.
func (r Route) prefix(n int32) Route {
	first := Route{}
	for _, shard := range r.Shards() {
		if queues := min(r[shard], n); queues > 0 {
			first[shard], n = queues, n-queues
		}
	}
	return first
}

// Plan returns the sequence of routes by which a resize gets from one route to another. partitions are those of a topic with one of Kafka's
// partitioners. They keep their numbers, so a hub of several queues serves only a topic that grows within its only shard.
func Plan(from, to Route, partitions orderkey.Queues) []Route {
	hub := to.prefix(1)
	inOrder := len(partitions) == 0 || len(from) == 1 && len(to) == 1 && to.Len() > from.Len() && slices.Equal(partitions, from.Queues())
	for n := min(from.Len(), to.Len()); n > 1 && inOrder; n-- {
		if from.Len()%n == 0 && to.Len()%n == 0 && maps.Equal(from.prefix(n), to.prefix(n)) {
			hub = to.prefix(n)
			break
		}
	}
	return slices.CompactFunc([]Route{from, hub, to}, maps.Equal)
}

// Moves returns, by shard, the queues that gain keys and those that lose keys when a route follows the one before it.
func (r *Resize) Moves(step int) (gaining, losing map[string][]int32) {
	from, to := r.Routes[step-1], r.Routes[step]
	if to.Len() <= from.Len() {
		return to.without(nil), from.without(to)
	}
	return to.without(from), from.without(nil)
}

// without lists the queues that another route lacks.
func (r Route) without(other Route) map[string][]int32 {
	ids := map[string][]int32{}
	for shard, queues := range r {
		for id := other[shard]; id < queues; id++ {
			ids[shard] = append(ids[shard], id)
		}
	}
	return ids
}

// Oldest returns the topic whose resize has been under way for longest, and for how long; 0 if there is none. A drain takes as long as the consumers need.
func Oldest(s *records.Store) (topic string, age time.Duration) {
	for row := range Resizes.Ascend(s, "") {
		if own := max(s.Now().Sub(time.UnixMilli(row.Value.Begun)), time.Millisecond); own > age && !row.Value.Draining() {
			topic, age = row.Key, own
		}
	}
	return topic, age
}

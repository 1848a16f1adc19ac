package forwarder

import (
	"hash/crc32"
	"maps"
	"slices"

	"github.com/metaqio/metaq/internal/base/orderkey"
	"github.com/metaqio/metaq/internal/broker/delivery/sending"
	"github.com/metaqio/metaq/internal/broker/lifecycle/resizing"
	"github.com/metaqio/metaq/internal/broker/transfer/routed"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/message"
)

// placement decides the queue of each copy. Part of the on-disk format.
type placement struct {
	Route  resizing.Route  `json:"route,omitempty"`
	Key    string          `json:"key,omitempty"`    // the property that is the order key of the messages that have it
	Layout orderkey.Layout `json:"layout,omitzero"`  // of a destination with one of Kafka's partitioners
	Origin *origin         `json:"origin,omitempty"` // nil in a link that has begun before [entry.FormatPartitioner]
}

// origin is fixed when a link begins, so that a resize moves no copies beyond those that its barriers await.
type origin struct {
	Number int64 `json:"number"`          // stands for the hash of messages without an order key
	Width  int   `json:"width,omitempty"` // of both topics, if that and their partitioners were equal; Number is the queue's partition then
}

// equal leaves out the origin, which follows from the link.
func (p *placement) equal(other *placement) bool {
	return p.Key == other.Key && maps.Equal(p.Route, other.Route) &&
		p.Layout.Partitioner == other.Layout.Partitioner && slices.Equal(p.Layout.Partitions, other.Layout.Partitions)
}

// placementFor returns where the copies from one topic go in another one now, without an origin.
func (s *Service) placementFor(from, to routed.Topic) (p placement, exists bool) {
	destination, ok := s.control.CatalogTopic(to.Name)
	if !ok || destination.ID != to.ID {
		return p, false
	}
	source, _ := s.control.CatalogTopic(from.Name)
	a := s.control.Admin(server)
	p = placement{Route: a.RouteOf(&destination), Key: source.Any().Attributes[sending.AttributeOrderProperty]}
	if layout := a.LayoutOf(&destination); layout.Partitioner.IsKafkas() {
		p.Layout = layout
	}
	if config := destination.Any(); config.Compacted() {
		p.Key = message.PropertyKeys
	}
	return p, true
}

// originFor returns the origin of a link's next placement. Only another partitioner, which moves all keys anyway, replaces it.
func (q *queue) originFor(l *link, to *placement) *origin {
	switch {
	case l.current() != 0 && l.placer.Layout.Partitioner == to.Layout.Partitioner:
		return l.placer.Origin
	case !q.control.HasFormat(entry.FormatPartitioner):
		return nil
	}
	source, _ := q.control.CatalogTopic(q.id.Topic.Name)
	a := q.control.Admin(server)
	layout := a.LayoutOf(&source)
	numbered := layout.Numbered(a.RouteOf(&source).Queues())
	partition, ok := numbered.Index(q.id.Shard, q.id.Queue)
	switch width := to.Layout.Numbered(to.Route.Queues()).Len(); {
	case !ok:
		return &origin{Number: hashOfQueue(&q.id)}
	case layout.Partitioner == to.Layout.Partitioner && numbered.Len() == width:
		return &origin{int64(partition), width}
	}
	return &origin{Number: int64(crc32.ChecksumIEEE([]byte(source.Name))) + int64(partition)} // narrow sources begin at different queues
}

func hashOfQueue(q *routed.Source) int64 {
	return int64(crc32.ChecksumIEEE([]byte(q.Topic.Name+"/"+q.Shard))) + int64(q.Queue)
}

// noShard is where the copies for a topic without write queues wait.
const noShard = ""

// placer applies a placement to the messages of one queue.
type placer struct {
	*placement
	shards []string
	queues orderkey.Queues
	own    int // the index of the queue for messages without a key
}

func newPlacer(p *placement, from *routed.Source) placer {
	if len(p.Route) == 0 {
		return placer{placement: p, shards: []string{noShard}}
	}
	queues, number := p.Route.Queues(), hashOfQueue(from)
	if p.Origin != nil {
		number = p.Origin.Number
	}
	return placer{p, p.Route.Shards(), queues, p.Layout.IndexOfNumber(number, queues)}
}

func (p *placer) place(r *message.Record) (shard string, queue int32) {
	if p.queues.Len() <= 1 {
		return p.shards[0], 0
	}
	if key, ok := p.keyOf(r); ok {
		return p.queues.At(p.Layout.Index(key, p.queues))
	}
	return p.queues.At(p.own)
}

// keyOf returns the order key of a message.
func (p *placer) keyOf(r *message.Record) (key []byte, ok bool) {
	if p.Key != "" {
		key, ok = message.Property(r.Properties, p.Key)
	}
	if !ok {
		key, ok = message.Property(r.Properties, message.PropertyShardingKey)
	}
	if ok || p.Origin == nil || r.SysFlag&message.FlagKafkaKey == 0 && !p.Layout.ByKeys {
		return key, ok
	}
	key, _ = message.Property(r.Properties, message.PropertyKeys)
	ok = len(orderkey.Decode(key)) > 0 // many producers mean no key by an empty one
	// A producer with another partitioner has put the key where the topic's would not. Its copy then stays in the partition too.
	return key, ok && (p.Origin.Width == 0 || int64(p.Layout.Partitioner.Index(key, p.Origin.Width)) == p.Origin.Number)
}

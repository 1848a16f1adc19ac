package forwarder

import (
	"cmp"
	"hash/crc32"
	"maps"
	"strconv"

	"github.com/metaqio/metaq/internal/base/orderkey"
	"github.com/metaqio/metaq/internal/broker/lifecycle/resizing"
	"github.com/metaqio/metaq/internal/broker/state/records"
	"github.com/metaqio/metaq/internal/broker/state/store"
	"github.com/metaqio/metaq/internal/broker/transfer/routed"
	"github.com/metaqio/metaq/message"
)

// The tables of a source's shard. Each key begins with [queueKey]. Part of the on-disk format.
const (
	progressTable = records.Table[progress](store.ProgressPrefix + "route-queues")
	// behindTable has the cursors of a link's targets, by shard. Its keys go on with the destination.
	behindTable = records.Table[map[string]offset](store.ProgressPrefix + "route-behind")
	// epochTable's keys go on with the destination and the epoch's number.
	epochTable = records.Table[epoch](store.ProgressPrefix + "route-epochs")
)

type offset = message.QueueOffset

func queueKey(s *routed.Source) string { return s.Topic.Key() + strconv.Itoa(int(s.Queue)) + "/" }

// progress is the main cursor of a queue.
type progress struct {
	Created message.Position `json:"created"` // of the topic in this shard, which may lose the topic and get it again
	Next    offset           `json:"next"`
	Starts  map[int64]start  `json:"starts"` // by the ID of the binding; replaced for a change
}

// start is where a binding begins in a queue.
type start struct {
	Offset offset `json:"offset"`
	Lost   int64  `json:"lost,omitempty"`    // messages that were deleted before it had looked at them
	LostAt int64  `json:"lost_at,omitempty"` // ms
}

// epoch is a period in which the copies of a link reach each shard in the order of their offsets.
type epoch struct {
	Number int64 `json:"number,string"` // about its start in µs, so that it also exceeds those of a source that had the same name
	placement
	Ends *ended `json:"ends,omitempty"`
}

// ended says which messages the previous epoch has copied, together with its marks.
type ended struct {
	Number int64 `json:"number,string"` // 0 if the link had no epoch
	placement
	Binding int64             `json:"binding,string"` // the ID of the newest binding that it has served
	Next    offset            `json:"next"`           // the main cursor
	Behind  map[string]offset `json:"behind,omitempty"`
	Until   offset            `json:"until"` // the end of the queue
}

// placement decides the queue of each copy.
type placement struct {
	Route resizing.Route `json:"route,omitempty"`
	Key   string         `json:"key,omitempty"` // the property that is the order key of the messages that have it
}

func (p *placement) equal(other *placement) bool {
	return p.Key == other.Key && maps.Equal(p.Route, other.Route)
}

// noShard is where the copies for a topic without write queues wait.
const noShard = ""

// placer applies a placement to the messages of one queue.
type placer struct {
	*placement
	shards []string
	queues int
	own    int // the index of the queue for messages without a key
}

func newPlacer(p *placement, from *routed.Source) placer {
	if len(p.Route) == 0 {
		return placer{placement: p, shards: []string{noShard}}
	}
	queues := int(p.Route.Len())
	hash := int64(crc32.ChecksumIEEE([]byte(from.Topic.Name+"/"+from.Shard))) + int64(from.Queue)
	return placer{p, p.Route.Shards(), queues, int(hash % int64(queues))}
}

func (p *placer) place(properties []byte) (shard string, queue int32) {
	if p.queues <= 1 {
		return p.shards[0], 0
	}
	key, ok := message.Property(properties, cmp.Or(p.Key, message.PropertyShardingKey))
	if !ok && p.Key != "" {
		key, ok = message.Property(properties, message.PropertyShardingKey)
	}
	queue = int32(p.own)
	if ok {
		queue = int32(orderkey.Queue(key, p.queues))
	}
	for _, shard = range p.shards {
		if queue < p.Route[shard] {
			break
		}
		queue -= p.Route[shard]
	}
	return shard, queue
}

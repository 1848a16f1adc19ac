package forwarder

import (
	"strconv"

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

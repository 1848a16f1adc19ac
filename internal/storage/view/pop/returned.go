package pop

import (
	"math/bits"

	"github.com/metaqio/metaq/message"
)

// A message that is not out was acknowledged, or was returned. Another acknowledgement is a success in the first case and late in
// the second, so returns are remembered for a while. That changes answers only, never the state: it is not stored.

// maxReturned is how many of the last returns are remembered at least; twice as many at most.
const maxReturned = 1 << 15

// groupMessage is a message as one group has it.
type groupMessage struct {
	group, topic string
	queue        int32
	offset       message.QueueOffset
}

// returned has for messages that were returned the time of their last receipt, in ms: the newer ones, and the older.
type returned [2]map[groupMessage]int64

// add records that messages of a lease are returned; bit i stands for the lease's base+i.
func (r *returned) add(l *lease, b uint64) {
	if r[0] == nil || len(r[0]) >= maxReturned {
		r[0], r[1] = map[groupMessage]int64{}, r[0]
	}
	for q := l.queue; b != 0; b &= b - 1 {
		r[0][groupMessage{q.table.group, q.table.topic, q.id, l.base + message.QueueOffset(bits.TrailingZeros64(b))}] = l.popped
	}
}

// among gives those of some messages that were returned after they were given with a receipt of a time.
func (r *returned) among(group, topic []byte, queue int32, base message.QueueOffset, b uint64, time int64) (found uint64) {
	for ; b != 0; b &= b - 1 {
		off := base + message.QueueOffset(bits.TrailingZeros64(b))
		for _, generation := range r {
			if last, ok := generation[groupMessage{string(group), string(topic), queue, off}]; ok && time <= last {
				found |= b & -b
			}
		}
	}
	return found
}

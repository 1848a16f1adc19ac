package pop

import (
	"math"
	"math/bits"

	"github.com/metaqio/metaq/message"
)

// Unacknowledged tells how many messages of a topic a group has popped in no particular order and in order, and where the oldest of the
// former is stored.
func (v *View) Unacknowledged(group, topic string) (leased, inOrder int, oldest message.Position) {
	t := v.groups[group][topic]
	if t == nil {
		return 0, 0, 0
	}
	oldest = math.MaxInt64
	for _, q := range t.queues {
		leased += q.out
		if q.order != nil {
			inOrder += bits.OnesCount64(q.order.left)
		}
		for _, l := range q.runs {
			if l.left != 0 {
				oldest = min(oldest, l.location(bits.TrailingZeros64(l.left)).Position)
				break
			}
		}
		for _, l := range q.singles {
			oldest = min(oldest, l.location(0).Position)
		}
	}
	return leased, inOrder, oldest
}

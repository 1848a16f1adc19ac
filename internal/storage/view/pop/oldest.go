package pop

import (
	"math"
	"math/bits"
	"slices"

	"github.com/metaqio/metaq/message"
)

// Oldest is the first of the messages of a queue that a group has popped and not acknowledged, and how many there are, in order or not.
func (v *View) Oldest(group, topic string, queue int32) (first message.QueueOffset, out int) {
	q := v.groups[group][topic].queue(queue)
	first = math.MaxInt64
	if q == nil {
		return first, 0
	}
	if i := slices.IndexFunc(q.runs, func(l *lease) bool { return l.left != 0 }); i >= 0 {
		first = q.runs[i].base + message.QueueOffset(bits.TrailingZeros64(q.runs[i].left))
	}
	for off := range q.singles {
		first = min(first, off)
	}
	if o := q.order; o != nil && o.left != 0 {
		first, out = min(first, o.base+message.QueueOffset(bits.TrailingZeros64(o.left))), bits.OnesCount64(o.left)
	}
	return first, out + q.out
}

// FirstPopped is the first message of a queue that a group has leased, or that waits in a list of its; math.MaxInt64 if there is none.
func (v *View) FirstPopped(group, topic string, queue int32) message.QueueOffset {
	first, _ := v.Oldest(group, topic, queue)
	return min(first, v.Waiting(group, topic, queue).Offset)
}

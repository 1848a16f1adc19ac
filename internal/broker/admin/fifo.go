package admin

import (
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/message"
)

// The offset of a FIFO group is ahead of the messages that wait in its message groups.

// WaitsInMessageGroup reports whether a message is waiting behind earlier messages of its FIFO message group.
func (a *Admin) WaitsInMessageGroup(group string, r *message.Record) bool {
	a.f.Store.Shard.RLock()
	defer a.f.Store.Shard.RUnlock()
	return a.f.Popping.Waits(group, r)
}

// WaitingBetween counts the messages in the offset range [from, to) that wait behind earlier messages of their FIFO message groups.
func (a *Admin) WaitingBetween(group, topic string, queue int32, from, to message.QueueOffset) int64 {
	a.f.Store.Shard.RLock()
	defer a.f.Store.Shard.RUnlock()
	return int64(a.f.Popping.WaitingBetween(group, topic, queue, from, to))
}

// resumeAt lowers a group's offset to the first message that waits in a FIFO message group. REQUIRES: the state lock, shared.
func (a *Admin) resumeAt(group, topic string, queue int32, at message.QueueOffset) message.QueueOffset {
	return min(at, a.f.Popping.Waiting(group, topic, queue).Offset)
}

// resumeOffsets are the offsets from which another group gets everything that a group has not been given.
func (a *Admin) resumeOffsets(group, topic string) []entry.QueueAt {
	items := a.f.Store.Committed(group, topic)
	a.f.Store.Shard.RLock()
	defer a.f.Store.Shard.RUnlock()
	for i := range items {
		items[i].Offset = a.resumeAt(group, topic, items[i].Queue, items[i].Offset)
	}
	return items
}

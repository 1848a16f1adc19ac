package admin

import (
	"encoding/binary"
	"slices"

	"github.com/metaqio/metaq/internal/broker/delivery/pulling"
	"github.com/metaqio/metaq/internal/broker/observe/collector"
	"github.com/metaqio/metaq/internal/storage/view/producertxn"
	"github.com/metaqio/metaq/internal/storage/view/queue"
	"github.com/metaqio/metaq/message"
)

// Now is the time by the broker's clock, in ms.
func (a *Admin) Now() int64 { return a.f.Store.Now() }

// TopicNames lists all topics, in no order.
func (a *Admin) TopicNames() []string {
	a.f.Store.Shard.RLock()
	defer a.f.Store.Shard.RUnlock()
	return slices.AppendSeq(make([]string, 0, a.f.Store.Topics.Len()), a.f.Store.Topics.Names())
}

// GroupNames lists all consumer groups, in no order.
func (a *Admin) GroupNames() []string {
	a.f.Store.Shard.RLock()
	defer a.f.Store.Shard.RUnlock()
	return slices.AppendSeq(make([]string, 0, a.f.Store.Groups.Len()), a.f.Store.Groups.Names())
}

// Bounds returns the offset range of each queue of a topic. Unlike TopicStats, it returns no times and does not read the disk. The result
// is empty for a topic that does not exist.
func (a *Admin) Bounds(topic string) (list []QueueStats) {
	a.f.Store.Shard.RLock()
	defer a.f.Store.Shard.RUnlock()
	if t := a.f.Store.Queues.Topic([]byte(topic)); t != nil {
		for _, q := range t.Queues {
			list = append(list, QueueStats{Queue: q.ID(), Min: q.Min(), Max: q.End(), Aborted: q.Isolation().CountAborted(q.Min(), q.End())})
		}
	}
	return list
}

// StoredQueues returns the number of a topic's queues, including queues that are no longer read or written.
func (a *Admin) StoredQueues(topic string) int32 {
	a.f.Store.Shard.RLock()
	defer a.f.Store.Shard.RUnlock()
	if t := a.f.Store.Queues.Topic([]byte(topic)); t != nil {
		return int32(len(t.Queues))
	}
	return 0
}

// recordHead is the length of the record prefix that contains the store time, even after an IPv6 address. No record is shorter.
const recordHead = 76

// StoredAt returns the store time in ms of the message at an offset, or 0 if there is no such message. It usually does not read the body.
func (a *Admin) StoredAt(topic string, queueID int32, at message.QueueOffset) int64 {
	w, ok := a.f.Store.Window(topic, queueID)
	if at = max(at, w.Low); !ok || at >= w.High {
		return 0
	}
	if e, err := a.f.Store.RawEntries(w.Queue, at, make([]queue.Entry, 1)); err != nil {
		return 0
	} else if len(e) == 1 && e[0].Size >= recordHead {
		if head, err := a.f.Store.Shard.Log().ReadRecord(nil, e[0].Position, recordHead); err == nil {
			return int64(binary.BigEndian.Uint64(head[message.StoreTimeAt(head):]))
		}
	}
	stored, _ := w.StoreTime(at) // 0 after an error: retention has just taken it
	return stored
}

// Consumes lists the topics that count for the lag of a group: see [collector.LagTopics.Of].
func (a *Admin) Consumes(group string) []string {
	return a.lagTopics().Of(group, a.f.Clients.Members(group))
}

func (a *Admin) lagTopics() collector.LagTopics {
	return collector.LagTopics{Store: a.f.Store, Pulling: a.f.Pulling, Leases: a.f.Popping, Lite: a.f.Lite}
}

// Backlog describes the messages of one queue that a group has not consumed.
type Backlog struct {
	Queue           int32
	Min, Max        message.QueueOffset
	Offset          message.QueueOffset // the committed offset; -1: none
	Oldest          message.QueueOffset // the oldest unconsumed offset; -1: none
	Resume          message.QueueOffset // Offset, or the first message before it that waits in a message group
	Delivered       message.QueueOffset // of a broadcast member: the next offset that it pulls; otherwise 0
	Messages, Given int64               // unconsumed messages, and how many of them were delivered
	Lost            int64               // messages that the group has missed, ever
	Client          string              // the client that pulls the queue
	HeldBy          string              `cbor:",omitempty"` // the transactional ID whose open transaction the group has reached
}

// usedQueues lists the queues of a topic that are read or written. REQUIRES: the state lock, shared.
func (a *Admin) usedQueues(topic string) []*queue.Queue {
	t, queues := a.f.Store.TopicOf([]byte(topic)), a.f.Store.Queues.Topic([]byte(topic))
	if t == nil || queues == nil {
		return nil
	}
	return queues.Queues[:min(int(max(t.ReadQueues, t.WriteQueues)), len(queues.Queues))]
}

// Backlog returns a group's backlog in each readable or writable queue of a topic. For a broadcast group, it returns the backlog of the
// slowest connected member. It does not read the disk.
func (a *Admin) Backlog(group, topic string) (list []Backlog) {
	st := a.f.Store
	st.Shard.RLock()
	defer st.Shard.RUnlock()
	offsets := st.Offsets.Named(group, topic)
	members, broadcast := a.f.Pulling.LagMembers(group, topic)
	for _, q := range a.usedQueues(topic) {
		if broadcast {
			list = append(list, a.memberBacklog(pulling.Slowest(members, q), q))
			continue
		}
		b := Backlog{Queue: q.ID(), Min: q.Min(), Max: q.End(), Offset: max(offsets.At(q.ID()), -1), Client: a.f.Pulling.CurrentReader(group, topic, q.ID())}
		next := min(q.Isolation().SkipAborted(max(b.Offset, b.Min)), b.Max)
		first, out := a.f.Popping.Oldest(group, topic, q.ID())
		b.Oldest, b.Given = min(next, first), int64(out)
		b.Messages, _ = st.Behind(q, b.Offset)
		b.Lost = a.f.Missed.Of(group, q, b.Offset)
		if first < next { // a pop has moved the offset past them, unless it was one in order
			b.Messages += int64(out)
		}
		waiting := a.f.Popping.Waiting(group, topic, q.ID())
		b.Resume, b.Oldest, b.Messages = min(b.Offset, waiting.Offset), min(b.Oldest, waiting.Offset), b.Messages+int64(waiting.Count)
		if b.Client != "" {
			pulled := min(a.f.Pulling.Pulled(group, topic, q.ID()), b.Max)
			b.Given += int64(max(pulled-next, 0)) - q.Isolation().CountAborted(next, pulled)
		}
		if t := st.Transactions.Holder(producertxn.Key{Topic: topic, Queue: q.ID()}); t != nil && next >= q.StableEnd() {
			b.HeldBy = t.ID
		}
		if b.Messages == 0 {
			b.Oldest = -1
		}
		list = append(list, b)
	}
	return list
}

// maxCountedLeases bounds the offsets that LeasedBefore looks at.
const maxCountedLeases = 1 << 18

// LeasedBefore counts the messages of a queue before an offset that a group has popped and not acknowledged.
func (a *Admin) LeasedBefore(group, topic string, queue int32, before message.QueueOffset) (n int64) {
	a.f.Store.Shard.RLock()
	defer a.f.Store.Shard.RUnlock()
	first, out := a.f.Popping.Oldest(group, topic, queue)
	r := message.Record{Topic: []byte(topic), QueueID: queue}
	for r.QueueOffset = first; r.QueueOffset < before && n < int64(out); r.QueueOffset++ {
		if r.QueueOffset-first == maxCountedLeases {
			return int64(out)
		}
		if a.f.Popping.IsLeased(group, &r) {
			n++
		}
	}
	return n
}

// IsLeased reports whether a group has popped a message and not yet acknowledged it.
func (a *Admin) IsLeased(group string, r *message.Record) bool {
	a.f.Store.Shard.RLock()
	defer a.f.Store.Shard.RUnlock()
	return a.f.Popping.IsLeased(group, r)
}

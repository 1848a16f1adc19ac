package collector

import (
	"maps"
	"slices"
	"sync"

	"github.com/metaqio/metaq/internal/broker/observe/sample"
	"github.com/metaqio/metaq/internal/broker/state/store"
	"github.com/metaqio/metaq/internal/storage/view/queue"
	"github.com/metaqio/metaq/message"
)

// A queue counts only the bytes appended since the process began. The sizes of its older messages are read from the index once, the newest
// first. Checkpoints along the queue keep the sums, so that after retention only the messages up to the next checkpoint have to be read
// again.
const (
	firstRead         = 256  // index entries that give a queue its average size
	readStep          = 4096 // index entries of a later read, and the least distance between checkpoints
	readCost          = 256  // the cost of starting a read, in entries
	sparseCost        = 10   // the cost of an entry of a sparse queue, in entries of a dense one
	checkpointDivisor = 64   // a long queue has a checkpoint after each such fraction of its length
)

// budget limits the index reads of one reading or request.
type budget struct {
	firstReads int // counted separately, so that long queues do not leave others without an estimate
	entries    int
}

var requestBudget = budget{firstReads: 1 << 10, entries: 1 << 18}

// sizes measures the stored bytes of topics. It is safe for concurrent use.
type sizes struct {
	store *store.Store

	mu      sync.Mutex // guards the following; taken before the state lock
	topics  map[*queue.Topic][]queueSize
	states  []queueState
	entries []queue.Entry
}

// queueState is a queue at one moment.
type queueState struct {
	queue    *queue.Queue
	low, end message.QueueOffset // every offset between them has its message
	appended int64               // the queue's Bytes
	left     int64               // messages before low that compaction has kept
}

// sizeCheckpoint relates an offset to the queue's byte counter: the messages from the offset on have (counter - appended) bytes.
type sizeCheckpoint struct {
	offset   message.QueueOffset
	appended int64
}

// queueSize is what is known about the size of a queue.
type queueSize struct {
	checkpoints []sizeCheckpoint // ascending
	average     float64          // bytes of a message; 0 before the first read
	trimmed     bool             // retention has passed a checkpoint
}

// measure returns the size of a topic, and reads as much of its index as the budget allows.
func (z *sizes) measure(t *queue.Topic, b *budget) (size sample.Size) {
	z.measureQueues(t, b, func(_ int32, part sample.Size) { size.Add(part) })
	return size
}

// measureQueues calls f with the size of each queue of a topic that has messages.
func (z *sizes) measureQueues(t *queue.Topic, b *budget, f func(id int32, size sample.Size)) {
	z.mu.Lock()
	defer z.mu.Unlock()
	z.readStates(t)
	if len(z.states) == 0 {
		return
	}
	known := z.topics[t]
	if n := int(z.states[len(z.states)-1].queue.ID()) + 1; len(known) < n {
		known = append(known, make([]queueSize, n-len(known))...)
		z.topics[t] = known
	}
	for _, s := range z.states {
		f(s.queue.ID(), z.measureQueue(&known[s.queue.ID()], s, b))
	}
}

// readStates fills z.states with the queues that have messages.
func (z *sizes) readStates(t *queue.Topic) {
	z.store.Shard.RLock()
	defer z.store.Shard.RUnlock()
	z.states = z.states[:0]
	for _, q := range t.Queues {
		s := queueState{queue: q, low: q.Indexed(), end: q.End(), appended: q.Bytes()}
		if s.low >= s.end {
			continue
		}
		if before, left := q.CompactedTo(); before > s.low {
			s.low, s.left = before, left
		}
		z.states = append(z.states, s)
	}
}

func (z *sizes) measureQueue(q *queueSize, s queueState, b *budget) sample.Size {
	spacing := max(readStep, (s.end-s.low)/checkpointDivisor)
	for len(q.checkpoints) > 0 && q.checkpoints[0].offset < s.low {
		q.checkpoints, q.trimmed = q.checkpoints[1:], true
	}
	if len(q.checkpoints) == 0 || s.end-q.checkpoints[len(q.checkpoints)-1].offset >= spacing {
		q.checkpoints = append(q.checkpoints, sizeCheckpoint{s.end, s.appended})
	}
	for z.readOlder(q, s, spacing, b) {
	}
	first := q.checkpoints[0]
	if first.offset < s.end {
		q.average = float64(s.appended-first.appended) / float64(s.end-first.offset)
	} else if q.average == 0 && s.left > 0 && b.firstReads > 0 { // compaction has reached the end
		b.firstReads--
		if bytes, n, _ := z.sum(s.queue, s.queue.Min(), s.end, firstRead); n > 0 {
			q.average = float64(bytes) / float64(n)
		}
	}
	unread := int64(first.offset-s.low) + s.left
	return sample.Size{Bytes: s.appended - first.appended + int64(q.average*float64(unread)), Estimated: unread > 0}
}

// readOlder moves the first checkpoint towards the start of the queue, and reports whether it has done so.
func (z *sizes) readOlder(q *queueSize, s queueState, spacing message.QueueOffset, b *budget) bool {
	first := q.checkpoints[0]
	unread, step := first.offset-s.low, message.QueueOffset(readStep)
	switch {
	case unread == 0:
		return false
	case q.trimmed && unread > readStep && unread <= 2*spacing: // retention would delete these messages about as fast as they are read
		return false
	case first.offset == s.end && q.average == 0 && b.firstReads > 0:
		b.firstReads, step = b.firstReads-1, firstRead
	case b.entries <= 0:
		return false
	case s.queue.Sparse():
		b.entries -= readCost + sparseCost*int(min(unread, step))
	default:
		b.entries -= readCost + int(min(unread, step))
	}
	from := first.offset - min(unread, step)
	bytes, _, complete := z.sum(s.queue, from, first.offset, readStep)
	if !complete {
		return false
	}
	older := (sizeCheckpoint{from, first.appended - bytes})
	if len(q.checkpoints) > 1 && q.checkpoints[1].offset-first.offset < spacing {
		q.checkpoints[0] = older
	} else {
		q.checkpoints = slices.Insert(q.checkpoints, 0, older)
	}
	return true
}

// sum adds the sizes of up to limit messages from an offset up to another. It is not complete if the index cannot be read, or retention has
// just deleted a part of it; a later reading tries again.
func (z *sizes) sum(q *queue.Queue, from, to message.QueueOffset, limit int) (bytes int64, n int, complete bool) {
	if z.entries == nil {
		z.entries = make([]queue.Entry, readStep)
	}
	for from < to && n < limit {
		entries, err := z.store.RawEntries(q, from, z.entries[:min(int(to-from), limit-n)])
		if err != nil || len(entries) == 0 {
			return bytes, n, err == nil && q.Sparse()
		}
		for _, e := range entries {
			if e.Offset < to {
				bytes, n = bytes+int64(e.Size), n+1
			}
		}
		from = entries[len(entries)-1].Offset + 1
	}
	return bytes, n, true
}

// forgetDeleted drops what is known about deleted topics.
func (z *sizes) forgetDeleted() {
	z.mu.Lock()
	defer z.mu.Unlock()
	z.store.Shard.RLock()
	defer z.store.Shard.RUnlock()
	maps.DeleteFunc(z.topics, func(t *queue.Topic, _ []queueSize) bool { return t.Gone() })
}

// Usage is the size of a topic in one shard, and the warnings about its sends.
type Usage struct {
	sample.Size
	Warnings sample.SendWarnings
}

// Usage measures topics now; that of an unknown topic is zero. It may wait for the disk.
func (s *Sampler) Usage(topics ...string) []Usage {
	list, b := make([]Usage, len(topics)), requestBudget
	for i, name := range topics {
		if t := s.queuesOf(name); t != nil {
			list[i] = Usage{s.sizes.measure(t, &b), s.src.Meters.Warnings(t)}
		}
	}
	return list
}

// QueueBytes is Usage by the IDs of the queues that have messages. It also works on a follower.
func (s *Sampler) QueueBytes(topics ...string) []map[int32]int64 {
	s.sizes.forgetDeleted() // a follower takes no readings, which would do that
	list, b := make([]map[int32]int64, len(topics)), requestBudget
	for i, name := range topics {
		if t := s.queuesOf(name); t != nil {
			list[i] = map[int32]int64{}
			s.sizes.measureQueues(t, &b, func(id int32, size sample.Size) { list[i][id] = size.Bytes })
		}
	}
	return list
}

func (s *Sampler) queuesOf(topic string) *queue.Topic {
	s.src.Store.Shard.RLock()
	defer s.src.Store.Shard.RUnlock()
	return s.src.Store.Queues.Topic([]byte(topic))
}

// readUsage adds sizes and warnings to the topics of a reading, which are in the order of c.topics.
func (c *census) readUsage(r *sample.Reading) {
	c.sizes.forgetDeleted()
	b := budget{firstReads: 1 << 13, entries: 1 << 20}
	for i, t := range c.topics {
		r.Topics[i].Warnings = c.Meters.Warnings(t.queues)
		if r.Topics[i].Stored > 0 {
			r.Topics[i].Size = c.sizes.measure(t.queues, &b)
		}
		if series := c.Store.Archive.Of(r.Topics[i].Name); series != nil {
			r.Topics[i].ArchiveBytes = series.Bytes
		}
	}
}

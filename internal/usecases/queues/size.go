package queues

import (
	"context"
	"sync"

	"github.com/metaqio/metaq/internal/base/overflow"
	"github.com/metaqio/metaq/internal/base/packed"
	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/delivery/popping"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/leader"
	"github.com/metaqio/metaq/message"
)

// maxCountedBytes bounds one read of the messages whose bodies are counted.
const maxCountedBytes = 1 << 20

// size measures the messages of a queue that wait for a consumer.
type size struct{ messages, bytes int64 }

func (m *Message) size() size { return size{1, int64(len(m.Body))} }

func (z size) plus(other size) size  { return size{z.messages + other.messages, z.bytes + other.bytes} }
func (z size) minus(other size) size { return size{z.messages - other.messages, z.bytes - other.bytes} }

func (z size) exceeds(s *Settings) bool {
	return s.MaxLength != nil && z.messages > *s.MaxLength || s.MaxBytes != nil && z.bytes > *s.MaxBytes
}

var bodyBytesOp = leader.Op[string, int64]{Name: "count-queue-bytes", Repeatable: true}

func (s *Service) handleSizes() {
	leader.Handle(s.opts.Router, bodyBytesOp, func(ctx context.Context, _ leader.Shard, topic string) (int64, error) {
		if q := s.queue(topic); q != nil {
			return s.countBodies(ctx, q)
		}
		return 0, nil
	})
}

// sizeOf measures a queue, as far as its settings bound it.
func (s *Service) sizeOf(ctx context.Context, q *Queue) (z size, err error) {
	if q.Settings.MaxLength != nil {
		z.messages, err = s.ready(ctx, q)
	}
	if shards := s.shardsOf(q); err == nil && q.Settings.MaxBytes != nil && len(shards) > 0 {
		z.bytes, err = bodyBytesOp.Call(ctx, s.opts.Router, leader.Target{Shard: shards[0], Identity: admission.ServerIdentity()}, q.Topic)
	}
	return z, err
}

// bodyCounters has a *bodyCounter for each queue whose bytes this node has counted. The log knows only the sizes of whole records.
type bodyCounters struct{ byTopic sync.Map }

// bodyCounter remembers the last count of a queue, so that the next one reads only the messages that have come or gone.
type bodyCounter struct {
	mu    sync.Mutex // guards the following
	id    int64      // of the queue
	parts map[topicQueue]counted
}

type topicQueue struct {
	shard string
	broker.QueueRef
}

// counted has the bytes of the bodies between two offsets, and of each earlier message that has returned.
type counted struct {
	from, to message.QueueOffset
	bytes    int64
	waiting  map[message.QueueOffset]int64
}

func (s *Service) countBodies(ctx context.Context, q *Queue) (total int64, _ error) {
	found, _ := s.bodies.byTopic.LoadOrStore(q.Topic, &bodyCounter{})
	counter := found.(*bodyCounter)
	counter.mu.Lock()
	defer counter.mu.Unlock()
	if counter.parts == nil || counter.id != q.ID {
		counter.id, counter.parts = q.ID, map[topicQueue]counted{}
	}
	for _, shard := range s.shardsOf(q) {
		list, err := s.session.Unleased(ctx, shard, q.Topic, q.Topic)
		if err != nil {
			return 0, err
		}
		for id, now := range list {
			at := topicQueue{shard, broker.QueueRef{Topic: q.Topic, TopicID: q.TopicID, Queue: int32(id)}}
			next, err := s.recount(ctx, at, counter.parts[at], now)
			if err != nil {
				delete(counter.parts, at)
				return 0, err
			}
			counter.parts[at], total = next, total+next.bytes
			for _, bytes := range next.waiting {
				total += bytes
			}
		}
	}
	return total, nil
}

func (s *Service) recount(ctx context.Context, at topicQueue, before counted, now popping.Unleased) (next counted, _ error) {
	if now.Next < before.from || now.End < before.to || now.Next-before.from >= before.to-now.Next { // counting anew reads less
		before.from, before.to, before.bytes = now.Next, now.Next, 0
	}
	gone, err := s.readBodies(ctx, at, before.from, now.Next)
	if err != nil {
		return next, err
	}
	come, err := s.readBodies(ctx, at, before.to, now.End)
	next = counted{now.Next, now.End, before.bytes - gone + come, make(map[message.QueueOffset]int64, len(now.Waiting))}
	for _, offset := range now.Waiting {
		bytes, known := before.waiting[offset]
		if !known && err == nil {
			bytes, err = s.readBodies(ctx, at, offset, offset+1)
		}
		next.waiting[offset] = bytes
	}
	return next, err
}

// readBodies adds up the bodies between two offsets.
func (s *Service) readBodies(ctx context.Context, at topicQueue, from, to message.QueueOffset) (bytes int64, _ error) {
	const usualRecordBytes = 2 << 10
	for from < to {
		limit := int(min(int64(to-from)*usualRecordBytes, maxCountedBytes))
		all, err := s.session.Fetch(ctx, at.shard, &broker.FetchRequest{Reads: []broker.QueueRead{{QueueRef: at.QueueRef, Offset: from, MaxBytes: limit}}, MaxBytes: limit})
		switch {
		case err != nil:
			return 0, err
		case all[0].Refusal != nil:
			return 0, all[0].Refusal
		case all[0].Next <= from || all[0].Min > from:
			return 0, refusal.New(refusal.Busy, "the bytes of queue %s cannot be counted now: a limit delays reads, or retention has just deleted messages", at.Topic)
		}
		for _, stored := range all[0].Records {
			for records := packed.NewStream(stored, nil); records.More(); {
				r, err := records.Next()
				if err != nil {
					return 0, err
				}
				if r.QueueOffset < to {
					bytes += int64(len(overflow.Whole(r).Body))
				}
			}
		}
		from = all[0].Next
		all[0].Buffers.Release()
	}
	return bytes, nil
}

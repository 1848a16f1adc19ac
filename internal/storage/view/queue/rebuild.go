package queue

import (
	"github.com/metaqio/metaq/internal/storage/kv"
	"github.com/metaqio/metaq/internal/storage/shard"
	"github.com/metaqio/metaq/message"
)

// The index of a queue can be recreated from the messages in the log. What its topics are, and where queues end that have none there,
// cannot.

// known is what the view knew of a queue before its index was recreated.
type known struct {
	queue      *Queue
	end, min   message.QueueOffset
	compaction *compaction
}

// Lasting implements shard.Restorer.
func (*View) Lasting() []string {
	return []string{string([]byte{prefix, kindNext}), string([]byte{prefix, kindTopic}), string([]byte{prefix, kindMeta})}
}

// Reset implements shard.Restorer.
func (v *View) Reset() {
	v.topics, v.found, v.nextID, v.queues, v.lights, v.start = map[string]*Topic{}, nil, 1, 0, 0, 0
	v.dirty, v.named, v.dropped, v.removals, v.trimmed, v.untimed, v.broken = nil, nil, nil, nil, nil, nil, nil
	v.lite, v.edits, v.shrunk, v.retainsSince, v.taken, v.writing = liteIndex{}, nil, nil, 0, kv.AllPositions, kv.AllPositions
}

// Start implements shard.QueueView.
func (v *View) Start() message.Position { return v.start }

// Truncate implements shard.Truncater.
func (v *View) Truncate(end message.Position) { v.start = min(v.start, end) }

// Refold implements shard.QueueView.
func (v *View) Refold() {
	v.Lost()
	v.known, v.refolding, v.recallFrom = nil, true, map[*Queue]message.QueueOffset{}
	for _, t := range v.topics {
		for _, q := range t.Queues {
			v.known = append(v.known, known{q, q.end, q.Indexed(), q.compaction})
			if t.owns() {
				v.recallFrom[q] = q.Indexed()
			}
			q.end, q.persisted, q.compaction, q.times = 0, 0, nil, timeBounds{}
			q.min.Store(0)
		}
	}
}

// Settle implements shard.QueueView.
func (v *View) Settle(at message.Position) {
	for _, k := range v.known {
		q := k.queue
		if q.topic.gone {
			continue
		}
		switch {
		case q.end >= k.end:
		case q.end == 0 && !q.Sparse():
			q.startAt(k.end)
		default:
			q.leap(k.end, at)
			q.end = max(q.end, k.end)
		}
		q.raise(min(k.min, q.end))
		q.compaction = k.compaction
		q.markDirty()
		if q.id == 0 && q.topic.owns() {
			v.shrunk = append(v.shrunk, q.topic)
		}
	}
	v.known, v.refolding, v.recallFrom = nil, false, nil
}

// Lasting implements shard.Restorer: the view itself has everything.
func (*Records) Lasting() []string { return nil }

// Reset implements shard.Restorer.
func (*Records) Reset() {}

// Recall implements shard.Recaller: compacted queues have messages from before the start of the log.
func (f *Records) Recall(at shard.At, r *shard.Record) error {
	t := f.v.topics[string(r.Topic)]
	if t == nil || t.kind != newest || r.QueueID < 0 || int(r.QueueID) >= len(t.Queues) {
		return nil
	}
	t.Queues[r.QueueID].Append(r.QueueOffset, at.Position, at.Size, message.TagHash(r.Tags), r.Times())
	return nil
}

var _ shard.Recaller = (*Records)(nil)

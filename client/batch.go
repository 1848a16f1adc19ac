package client

import (
	"cmp"
	"fmt"
	"time"

	"github.com/metaqio/metaq/client/internal/fetch"
	"github.com/metaqio/metaq/client/internal/group"
	"github.com/metaqio/metaq/client/internal/retry"
	"github.com/metaqio/metaq/internal/base/packed"
	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/message"
)

type (
	fetchedBatch   = fetch.Batch[Delivery]
	fetchedMessage = fetch.Item[Delivery]
)

// batchWithQueue is a batch of fetched messages together with the queue that they came from.
type batchWithQueue struct {
	*fetchedBatch
	assigned *assignedQueue
}

// Parse implements fetch.Reader: it decodes the records of a pull response into msgs. It drops messages whose tag does not match the
// subscription, which a broker can return because it compares only tag hashes. In a broadcast group, Parse also drops retry messages that
// are meant for other members.
func (l *assignedQueue) Parse(msgs []Delivery, records *packed.Stream) ([]Delivery, error) {
	kept := 0
	retries, dead := l.location.Retries(), message.IsDLQTopic(l.location.Key.Topic)
	for i := range msgs {
		r, err := records.Next()
		if err != nil {
			return nil, fmt.Errorf("read message %d of an answer: %w", i, err)
		}
		d := &msgs[kept]
		d.fillFromRecord(r)
		d.keyPatch = records.Patch
		if l.sub != nil && !group.Wanted(l.sub, d.props) ||
			retries && l.sub == nil && l.m.kind == protocol.ConsumePassively && d.Property(retry.PropertyMember) != l.m.c.id {
			continue
		}
		d.Queue = l.queue
		switch {
		case retries:
			d.Topic = l.m.c.o.ns.Unwrap(cmp.Or(d.Property(retry.PropertyReadFrom), d.Property(message.PropertyRetryTopic), l.location.Key.Topic))
		case dead:
			d.Attempt = 1 // a dead letter's earlier attempts were made by the group that failed to consume it
		}
		kept++
	}
	return msgs[:kept], nil
}

// Deliver implements fetch.Reader: it passes a fetched batch to the member's workers or Puller.
func (l *assignedQueue) Deliver(b *fetchedBatch) {
	l.m.stats.received.Add(int64(len(b.Messages)))
	l.m.sink.acceptBatch(l, b)
}

// MayConsume implements fetch.Reader: it reports whether this member may consume the queue. An ordered consumer needs the broker's lock on
// the queue; for other consumers the result is always true.
func (l *assignedQueue) MayConsume() bool { return !l.m.o.ordered || l.lock.Held(time.Now()) }

// CommittedOffset implements fetch.Reader: it returns the last known committed offset, or the start offset if that is greater.
func (l *assignedQueue) CommittedOffset() int64 { return max(l.committed.Load(), l.startOffset) }

// OnOffsetReset implements fetch.Reader: after a seek or an offset reset, it asks the member to commit the new offset.
func (l *assignedQueue) OnOffsetReset() { trySignal(l.m.offsetMoved) }

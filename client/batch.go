package client

import (
	"cmp"
	"slices"
	"sync/atomic"

	"github.com/metaqio/metaq/client/internal/retry"
	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/message"
)

// batch is what one pull has brought.
type batch struct {
	lane  *lane
	msgs  []Delivery
	next  int64 // the offset behind what was looked at
	bytes int64
	epoch int
	taken atomic.Int64     // messages that somebody has begun with, or more
	left  atomic.Int64     // messages that are not done
	done  []atomic.Uint64  // a bit for each message; not in the Delivery, which the application may copy meanwhile
	bits  [1]atomic.Uint64 // done of a small batch
}

// take gives the index of the next message that nobody has begun with, or one that is too large.
func (b *batch) take() int { return int(b.taken.Add(1) - 1) }

// trim leaves the messages of an answer to the next pull that are beyond a portion, but never the first.
func (b *batch) trim(body []byte) []byte {
	most := b.lane.m.portion()
	if int64(len(body)) <= most || message.IsLight(b.lane.place.Key.Topic) { // records of a light queue have the offsets of their topic
		return body
	}
	var r message.Record
	for at := 0; at < len(body); {
		n, err := r.Parse(body[at:])
		if err != nil {
			break // parse tells it
		}
		if at > 0 && int64(at+n) > most {
			b.next = int64(r.QueueOffset)
			return body[:at]
		}
		at += n
	}
	return body
}

// parse takes the messages of an answer, and leaves out those that only had the hash of a wanted tag.
func (b *batch) parse(body []byte) error {
	body = slices.Clone(body) // the answer's memory is used again
	b.bytes = int64(len(body))
	msgs, err := parseDeliveries(body)
	if err != nil {
		return err
	}
	l := b.lane
	l.size.Store(b.bytes / int64(max(len(msgs), 1)))
	kept := 0
	retries, dead := l.place.Retries(), message.IsDLQTopic(l.place.Key.Topic)
	for i := range msgs {
		d := &msgs[i]
		if l.sub != nil && !wanted(l.sub, d) || retries && l.sub == nil && l.m.kind == protocol.ConsumePassively && d.Property(retry.PropertyMember) != l.m.c.id {
			continue
		}
		d.Queue = l.queue
		switch {
		case retries:
			d.Topic = l.m.c.o.ns.Unwrap(cmp.Or(d.Property(retry.PropertyReadFrom), d.Property(message.PropertyRetryTopic), l.place.Key.Topic))
		case dead:
			d.Attempt = 1 // the others were those of the group that gave it up
		}
		if kept++; kept <= i {
			msgs[kept-1] = *d
		}
	}
	b.msgs, b.done = msgs[:kept], b.bits[:]
	if words := (kept + 63) / 64; words > len(b.done) {
		b.done = make([]atomic.Uint64, words)
	}
	b.left.Store(int64(kept))
	return nil
}

// wanted tells whether a message has a tag that was subscribed: servers look at hashes only.
func wanted(sub *protocol.SubscriptionData, d *Delivery) bool {
	return !sub.IsTag() || len(sub.TagsSet) == 0 || slices.Contains(sub.TagsSet, d.Tag())
}

package broker

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"

	"github.com/metaqio/metaq/internal/entry"
	"github.com/metaqio/metaq/internal/view/pop"
	"github.com/metaqio/metaq/internal/view/queue"
	"github.com/metaqio/metaq/message"
)

// A group may pop a topic first, and be told to pull it later (SetPopMode). Then nobody reads the retry topic of its pops any more: those who pull
// read %RETRY%group. What it has popped and not acknowledged comes there, and so does what waits in the other one.

// pulls says whether a group was told to pull a topic.
func (b *Broker) pulls(group, topic string) bool {
	b.shard.RLock()
	defer b.shard.RUnlock()
	mode, ok := b.pops.Mode(group, topic)
	return ok && !mode.Pop
}

// forPullers is a message for the next attempt of a group that pulls, with one attempt more. The topic is where the group had it from first.
func (b *Broker) forPullers(ctx context.Context, group, topic string, rec *message.Record) (*SendRequest, error) {
	name := message.RetryTopic(group)
	g, err := b.ensureRetry(ctx, group, name)
	if err != nil {
		return nil, err
	}
	retry, _ := b.Topic(name)
	rec.Topic = []byte(topic)
	send := b.copyOf(rec, name)
	send.arrived = true // it has waited
	send.QueueID = rand.Int32N(max(min(g.RetryQueues, retry.ReadQueues, retry.WriteQueues), 1))
	send.Properties = fitting(retryProperties(rec, 0), rec)
	return send, nil
}

// leftOver is what a group has not read of the retry topic of its pops.
type leftOver struct {
	group, topic, retry string
	queue               *queue.Queue
	at                  message.QueueOffset
}

// leftOvers finds those of the groups that pull now.
func (b *Broker) leftOvers() (list []leftOver) {
	b.shard.RLock()
	defer b.shard.RUnlock()
	b.pops.Modes(func(group, topic string, m pop.Mode) {
		if m.Pop {
			return
		}
		l := leftOver{group: group, topic: topic, retry: message.PopRetryTopicV2(group, topic)}
		t := b.queues.Topic([]byte(l.retry))
		if t == nil {
			return
		}
		offsets := b.offsets.Of([]byte(group), []byte(l.retry))
		for _, l.queue = range t.Queues {
			if l.at = max(offsets.At(l.queue.ID()), l.queue.Min()); l.at < l.queue.End() {
				list = append(list, l)
			}
		}
	})
	return list
}

// moveLeftOvers moves some of what such groups have not read to where they read, and tells whether there was anything. A member that pops at the
// same time may get a message as well.
func (b *Broker) moveLeftOvers(ctx context.Context, term uint64) (moved bool, problems error) {
	for _, l := range b.leftOvers() {
		list, err := b.readLeftOver(ctx, &l)
		if err != nil {
			problems = errors.Join(problems, err)
			continue
		}
		if len(list) == 0 {
			continue
		}
		list, err = b.storeReturned(ctx, term, list, func(r *returned) entry.Command {
			return &entry.CommitOffsets{Group: r.Group, Topic: r.Topic, Items: []entry.QueueAt{{Queue: r.Queue, Offset: r.Offset + 1}}}
		})
		if err != nil {
			return moved, err
		}
		moved = moved || len(list) > 0
	}
	return moved, problems
}

// readLeftOver reads the next messages of one, as they are to be stored. They move in order: one that cannot be read now has those behind it wait.
func (b *Broker) readLeftOver(ctx context.Context, l *leftOver) (list []returned, err error) {
	entries, err := b.entries(l.queue, l.at, make([]queue.Entry, deliverBatch))
	if err != nil {
		return nil, fmt.Errorf("read what group %s has left in topic %s, queue %d: %w", l.group, l.retry, l.queue.ID(), err)
	}
	limit := min(deliverBytes, b.shard.MaxBatch()/2)
	for i, e := range entries {
		if limit -= int(e.Size) + copyRoom; limit < 0 && i > 0 || b.returns.waits(e.Position, b.now()) {
			break
		}
		r := returned{Ended: l.of(e)}
		rec, err := b.whole(e)
		if isGone(err) {
			b.tellDamaged(r.Ended, err)
			list = append(list, r)
			continue
		}
		if err == nil {
			r.send, err = b.forPullers(ctx, l.group, l.topic, &rec)
		}
		if err != nil {
			return list, b.notYet(ctx, r.Ended, err)
		}
		r.send.Reconsumed-- // it was counted when it came here
		list = append(list, r)
	}
	return list, nil
}

// of is a message of the queue as one on its way back.
func (l *leftOver) of(e queue.Entry) *pop.Ended {
	return &pop.Ended{Group: l.group, Topic: l.retry, Queue: l.queue.ID(), Offset: e.Offset, Place: entry.Place{Position: e.Position, Size: e.Size}}
}

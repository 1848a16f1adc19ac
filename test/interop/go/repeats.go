package main

import (
	"context"
	"slices"
	"sync"

	"github.com/apache/rocketmq-client-go/v2/consumer"
	"github.com/apache/rocketmq-client-go/v2/primitive"
)

// repeats has messages that the client handles twice, with every server.
func repeats(s *suite) {
	s.addFor("lost-and-regained", shared, retryLimit, lostAndRegained)
}

// lostAndRegained shows why a member handles a message twice that nobody else has seen: somebody joins and leaves, however briefly. The
// client drops the queue without waiting for its listeners, and begins again at the message that they had.
func lostAndRegained(r *rig) {
	p, topic, group := r.producer(), r.topic(1), r.unique("cg")
	in, busy := newInbox(), make(chan struct{})
	finish := sync.OnceFunc(func() { close(busy) })
	defer finish()
	member := r.push(group, topic, all, func(_ context.Context, messages ...*primitive.MessageExt) (consumer.ConsumeResult, error) {
		in.add(messages...)
		if string(messages[0].Body) == "at work" {
			<-busy
		}
		return consumer.ConsumeSuccess, nil
	}, consumer.WithInstance(r.unique("z")))
	r.send(p, message(topic, "TagA", "done"))
	r.awaitCommits(group, r.queues(topic, 1), 1)
	r.send(p, message(topic, "TagA", "at work"))
	in.awaitDistinct(r, 2)

	nothing := func(_, _ string, _ []*primitive.MessageQueue, _ []string) []*primitive.MessageQueue { return nil } // it leaves before it begins
	visitor := r.push(group, topic, all, into(in), consumer.WithInstance(r.unique("a")), consumer.WithStrategy(nothing))
	r.until("a member without the queue", func() bool { return len(held(member, topic)) == 0 })
	finish()
	r.must(visitor.Shutdown(), "end the visitor")
	r.until("the repeat", func() bool { return in.size() >= 3 })
	r.equal([]string{"done", "at work", "at work"}, in.texts(), "deliveries")
}

// tellingLosses shares queues by the usual rule, and calls lost with each queue of a topic that the member is about to drop.
func tellingLosses(topic string, lost func(queue int)) consumer.AllocateStrategy {
	var had []*primitive.MessageQueue // the client shares under a lock
	return func(group, id string, queues []*primitive.MessageQueue, members []string) []*primitive.MessageQueue {
		has := consumer.AllocateByAveragely(group, id, queues, members)
		if len(queues) == 0 || queues[0].Topic != topic {
			return has
		}
		for _, q := range had {
			if !slices.ContainsFunc(has, func(h *primitive.MessageQueue) bool { return *h == *q }) {
				lost(q.QueueId)
			}
		}
		had = has
		return has
	}
}

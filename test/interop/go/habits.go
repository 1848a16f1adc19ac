package main

import (
	"context"
	"strconv"
	"time"

	"github.com/apache/rocketmq-client-go/v2/consumer"
	"github.com/apache/rocketmq-client-go/v2/primitive"
	"github.com/apache/rocketmq-client-go/v2/producer"
)

// habits has what applications bring along from older versions and from hosted services.
func habits(s *suite) {
	s.add("first-retry", firstRetry)
	s.add("old-template", oldTemplate)
	s.add("start-deliver-time", startDeliverTime)
}

// firstRetry notes when the first retry comes: after 30 s if the client has to learn of its retry topic with its next routes. The Java scenario of
// this name, whose client can do without those, fails in that case.
func firstRetry(r *rig) {
	p, topic, in := r.producer(), r.topic(1), newInbox()
	r.send(p, message(topic, "TagA", "bad"))
	r.push(r.unique("cg"), topic, all, func(ctx context.Context, messages ...*primitive.MessageExt) (consumer.ConsumeResult, error) {
		in.add(messages...)
		if c, ok := primitive.GetConcurrentlyCtx(ctx); ok && messages[0].ReconsumeTimes == 0 {
			c.DelayLevelWhenNextConsume = 1
			return consumer.ConsumeRetryLater, nil
		}
		return consumer.ConsumeSuccess, nil
	})
	first := in.awaitDistinct(r, 1)[0]
	r.check(in.await(soon, func() bool { return in.size() >= 2 }), "no retry has come")
	r.note("after %s", in.all()[1].at.Sub(first.at).Round(time.Millisecond))
}

func oldTemplate(r *rig) {
	topic := r.unique("t")
	r.send(r.producer(producer.WithCreateTopicKey("AUTO_CREATE_TOPIC_KEY")), message(topic, "TagA", "first"))
	r.queues(topic, 4)
}

func startDeliverTime(r *rig) {
	p, topic, in := r.producer(), r.topic(1), newInbox()
	r.push(r.unique("cg"), topic, all, into(in))
	in.awaitTexts(r, r.sendAll(p, topic, "now", 1))
	m, due := message(topic, "TagA", "later"), time.Now().UnixMilli()+2000
	m.WithProperty("__STARTDELIVERTIME", strconv.FormatInt(due, 10))
	r.send(p, m)
	came := in.awaitDistinct(r, 2)[1].at.UnixMilli()
	r.check(came >= due, "it came %d ms early", due-came)
}

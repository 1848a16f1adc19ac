package main

import (
	"context"
	"time"

	"github.com/apache/rocketmq-client-go/v2/consumer"
)

// skips is where a group could skip messages although every request succeeds: offsets that go back or are gone, and members that differ.
func skips(s *suite) {
	s.add("seek-restart", seekAndRestart)
	s.add("start-expired", startExpired)
	s.add("rolling-tags", rollingTags)
	s.add("unsubscribe-one", unsubscribeOne)
}

// seekAndRestart has one consumer read all, the next go back and stop, and the third go on there.
func seekAndRestart(r *rig) {
	topic, group := r.topic(1), r.unique("cg")
	queues := r.queues(topic, 1)
	texts := r.sendAll(r.producer(), topic, "m", 30)
	first := r.push(group, topic, all, into(newInbox()))
	r.awaitCommits(group, queues, 30)
	r.must(first.Shutdown(), "shut down")

	second := r.puller(group)
	r.must(second.Assign(topic, queues), "assign")
	second.SeekOffset(queues[0], 15)
	r.startPuller(second)
	r.until("messages from offset 15, which it does not acknowledge", func() bool {
		_, err := second.Poll(context.Background(), 500*time.Millisecond)
		return err == nil
	})
	r.must(second.UpdateOffset(queues[0], 15), "update offset")
	r.must(second.PersistOffset(context.Background(), topic), "persist")
	r.awaitCommits(group, queues, 15)
	r.must(second.Shutdown(), "shut down")

	in := newInbox()
	r.push(group, topic, all, into(in))
	in.awaitTexts(r, texts[15:])
	r.equal(15, in.distinct(), "messages after the restart")
}

// startExpired has a member that broadcasts begin at offset 0, which retention has taken. Told so, it would drop the queue for ten seconds and more.
func startExpired(r *rig) {
	p, topic := r.producer(), r.topic(1)
	keep := func(span string) {
		r.equal(0, r.ask(updateTopic, map[string]string{
			"topic": topic, "defaultTopic": "TBW102", "readQueueNums": "1", "writeQueueNums": "1", "perm": "6", "topicFilterType": "SINGLE_TAG",
			"order": "false", "attributes": "+retention.time=" + span,
		}).Code, "code of the topic's change")
	}
	keep("1s")
	r.sendAll(p, topic, "gone", 5)
	r.until("a queue that begins at 5", func() bool {
		return r.ask(getMinOffset, map[string]string{"topic": topic, "queueId": "0"}).Fields["offset"] == "5"
	})
	keep("1h")
	texts := r.sendAll(p, topic, "left", 5)
	in := newInbox()
	c := r.push(r.unique("cg"), topic, all, into(in), consumer.WithConsumerModel(consumer.BroadCasting))
	r.until("the queue", func() bool { return len(held(c, topic)) == 1 })
	began := time.Now()
	in.awaitTexts(r, texts)
	r.note("what is left came after %s", time.Since(began).Round(time.Millisecond))
}

func rollingTags(r *rig) {
	p, topic, group := r.producer(), r.topic(4), r.unique("cg")
	everywhere := func(tag string) (texts []string) {
		for range 8 { // the queues take turns
			m := message(topic, tag, r.unique(tag))
			texts = append(texts, string(m.Body))
			r.send(p, m)
		}
		return texts
	}
	before, after := newInbox(), newInbox()
	old := r.push(group, topic, consumer.MessageSelector{Type: consumer.TAG, Expression: "Old"}, into(before))
	before.awaitTexts(r, everywhere("Old"))
	next := r.push(group, topic, consumer.MessageSelector{Type: consumer.TAG, Expression: "New"}, into(after))
	r.until("queues of the new member", func() bool { return len(held(next, topic)) > 0 })
	texts := everywhere("New")
	before.awaitTexts(r, everywhere("Old"))
	r.must(old.Shutdown(), "shut down")
	after.awaitTexts(r, append(texts, everywhere("New")...))
	r.equal([]int{16, 16}, []int{before.distinct(), after.distinct()}, "messages of the old and the new member")
}

func unsubscribeOne(r *rig) {
	topic, group, in := r.topic(4), r.unique("cg"), newInbox()
	stays, leaves := r.push(group, topic, all, into(in)), r.push(group, topic, all, into(in))
	r.until("two queues each", func() bool { return len(held(stays, topic)) == 2 && len(held(leaves, topic)) == 2 })
	r.must(leaves.Unsubscribe(topic), "unsubscribe") // it says so with its next heartbeat
	r.until("all queues with the other member", func() bool { return len(held(stays, topic)) == 4 })
	in.awaitTexts(r, r.sendAll(r.producer(), topic, "m", 16))
}

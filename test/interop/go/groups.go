package main

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	rocketmq "github.com/apache/rocketmq-client-go/v2"
	"github.com/apache/rocketmq-client-go/v2/consumer"
	"github.com/apache/rocketmq-client-go/v2/primitive"
	"github.com/apache/rocketmq-client-go/v2/producer"
)

// groups has several consumers, and what happens when they come and go.
func groups(s *suite) {
	s.add("push", push)
	s.add("tags", tags)
	s.add("namespace", namespace)
	s.add("balance", balance)
	s.add("broadcast", broadcast)
	s.add("consumer-restart", consumerRestart)
	s.add("long-poll", longPoll)
	s.add("orderly", orderly)
	s.add("orderly-suspend", orderlySuspend)
}

func push(r *rig) {
	p := r.producer()
	topic := r.topic(4)
	in := newInbox()
	r.push(r.unique("cg"), topic, all, into(in))
	texts := r.sendAll(p, topic, "m", 100)
	in.awaitTexts(r, texts)
	r.equal(100, in.size(), "deliveries")
}

func tags(r *rig) {
	p := r.producer()
	topic := r.topic(4)
	tags := []string{"A", "B", "C", "Aa"}
	// "Aa" and "BB" have the same hash: the server may not tell them apart, the client must
	wanted := map[string][]string{"A": {"A"}, "A || B": {"A", "B"}, " C||Aa ": {"C", "Aa"}, "*": tags, "BB": nil}
	inboxes := map[string]*inbox{}
	for expression := range wanted {
		inboxes[expression] = newInbox()
		r.push(r.unique("cg"), topic, consumer.MessageSelector{Type: consumer.TAG, Expression: expression}, into(inboxes[expression]))
	}
	texts := map[string][]string{}
	for i := range 40 {
		tag := tags[i%4]
		text := tag + "/" + strconv.Itoa(i)
		texts[tag] = append(texts[tag], text)
		r.send(p, message(topic, tag, text))
	}
	for expression, tags := range wanted {
		var want []string
		for _, tag := range tags {
			want = append(want, texts[tag]...)
		}
		in := inboxes[expression]
		in.awaitTexts(r, want)
		r.check(in.staysAt(len(want), 300*time.Millisecond), "%s: more than was subscribed: %q", expression, in.texts())
	}
}

func namespace(r *rig) {
	const instance = "instgo"
	topic, group := r.unique("t"), r.unique("cg")
	// this client puts the namespace into the message it is given
	inside := r.sendAll(r.producer(producer.WithNamespace(instance)), topic, "inside", 8)
	outside := r.sendAll(r.producer(), topic, "outside", 8)
	r.queues(instance+"%"+topic, 4)
	spaced, plain, wire := newInbox(), newInbox(), newInbox()
	r.push(group, topic, all, into(spaced), consumer.WithNamespace(instance))
	r.push(group, topic, all, into(plain))
	r.push(r.unique("cg"), instance+"%"+topic, all, into(wire))
	spaced.awaitTexts(r, inside)
	plain.awaitTexts(r, outside)
	wire.awaitTexts(r, inside)
	r.check(plain.staysAt(8, 300*time.Millisecond) && spaced.size() == 8 && wire.size() == 8, "more came than was sent")
}

// balance sends messages to each queue: each member gets those of its queues. While queues change hands, and now and then just after, this client
// handles a message again; so it is sent until all is even, and what came twice is counted.
func balance(r *rig) {
	const rounds = 20
	p := r.producer(producer.WithQueueSelector(producer.NewManualQueueSelector()))
	topic := r.topic(6)
	queues := r.queues(topic, 6)
	group := r.unique("cg")
	var inboxes []*inbox
	var members []rocketmq.PushConsumer
	for range 3 {
		in := newInbox()
		inboxes = append(inboxes, in)
		members = append(members, r.push(group, topic, all, into(in)))
	}
	sizes := func() [3]int { return [3]int{inboxes[0].size(), inboxes[1].size(), inboxes[2].size()} }
	sent := 0
	even := func(shares [3]int) bool {
		before := sizes()
		for i := range rounds * len(queues) {
			m := message(topic, "TagA", strconv.Itoa(sent))
			m.Queue = queues[i%len(queues)]
			r.send(p, m)
			sent++
		}
		r.until("all messages at some member", func() bool { return distinct(inboxes) == sent })
		after := sizes()
		for i, share := range shares {
			if after[i]-before[i] != share*rounds {
				return false
			}
		}
		return true
	}
	r.awaitShares(members, topic, 2)
	r.until("messages of two queues for each of three members", func() bool { return even([3]int{2, 2, 2}) })
	r.awaitCommits(group, queues, int64(sent/len(queues))) // what is not committed when a queue changes hands comes twice
	r.must(members[0].Shutdown(), "shut down")
	r.awaitShares(members[1:], topic, 3)
	r.until("messages of three queues for each of two members", func() bool { return even([3]int{0, 3, 3}) })
	total := 0
	for _, n := range sizes() {
		total += n
	}
	r.note("%d sent, %d twice", sent, total-sent)
	r.check(total-sent <= 12, "%d of %d came twice", total-sent, sent)
}

// awaitShares waits until each member has so many queues, and nobody one of another.
func (r *rig) awaitShares(members []rocketmq.PushConsumer, topic string, each int) {
	begin := time.Now()
	r.until(fmt.Sprintf("%d queues for each of %d members", each, len(members)), func() bool {
		different := map[int]bool{}
		for _, m := range members {
			ids := held(m, topic)
			if len(ids) != each {
				return false
			}
			for _, id := range ids {
				different[id] = true
			}
		}
		return len(different) == each*len(members)
	})
	r.note("%d share after %.1f s", len(members), time.Since(begin).Seconds())
}

// distinct counts the different messages that members got together.
func distinct(inboxes []*inbox) int {
	texts := map[string]bool{}
	for _, in := range inboxes {
		for _, text := range in.texts() {
			texts[text] = true
		}
	}
	return len(texts)
}

func broadcast(r *rig) {
	p := r.producer()
	topic := r.topic(4)
	group := r.unique("cg")
	join := func(name string, in *inbox) rocketmq.PushConsumer {
		return r.push(group, topic, all, into(in), consumer.WithConsumerModel(consumer.BroadCasting), consumer.WithInstance(name))
	}
	name := r.unique("one")
	one, other := newInbox(), newInbox()
	member := join(name, one)
	join(r.unique("other"), other)
	texts := r.sendAll(p, topic, "first", 40)
	one.awaitTexts(r, texts)
	other.awaitTexts(r, texts)
	r.equal(80, one.size()+other.size(), "deliveries to both")
	// A member that comes back goes on where its own file of offsets says. When it leaves, the client writes there what it has
	// noted, and waits for no listener: the last messages may not be in it yet.
	r.until("offset 10 of each queue in the notes of the member", func() bool {
		offsets := noted(member, topic)
		for _, offset := range offsets {
			if offset != 10 {
				return false
			}
		}
		return len(offsets) == 4
	})
	r.must(member.Shutdown(), "shut down")
	more := r.sendAll(p, topic, "second", 20)
	again := newInbox()
	join(name, again)
	again.awaitTexts(r, more)
	r.equal(20, again.size(), "deliveries to the member that came back")
}

// consumerRestart has a consumer leave in the middle. The client does not wait for its listeners then, and forgets what they
// still handle: so they stop before, and only what is behind one of them in its queue comes again.
func consumerRestart(r *rig) {
	const taken = 400
	p := r.producer()
	topic := r.topic(4)
	group := r.unique("cg")
	texts := r.sendAll(p, topic, "m", 1000)
	in := newInbox()
	small := []consumer.Option{consumer.WithPullBatchSize(16), consumer.WithPullThresholdForQueue(32), consumer.WithConsumeGoroutineNums(4)}
	var begun atomic.Int32
	gone := make(chan struct{})
	leave := sync.OnceFunc(func() { close(gone) })
	r.onEnd(leave)
	first := r.push(group, topic, all, func(_ context.Context, messages ...*primitive.MessageExt) (consumer.ConsumeResult, error) {
		if begun.Add(1) > taken {
			<-gone
			return consumer.ConsumeRetryLater, nil
		}
		in.add(messages...)
		return consumer.ConsumeSuccess, nil
	}, small...)
	in.awaitDistinct(r, taken)
	r.must(first.Shutdown(), "shut down")
	leave()
	const again = 100 // at most
	queues := r.queues(topic, 4)
	r.until("the commits of the first consumer", func() bool { // they are one-way
		committed := int64(0)
		for _, queue := range queues {
			committed += r.committed(group, queue)
		}
		return committed >= taken-again
	})
	r.push(group, topic, all, into(in), small...)
	in.awaitTexts(r, texts)
	r.note("%d twice", in.repeats())
	r.check(in.repeats() <= again, "%d of 1000 came twice", in.repeats())
}

func longPoll(r *rig) {
	p := r.producer()
	topic := r.topic(1)
	in := newInbox()
	r.push(r.unique("cg"), topic, all, into(in))
	r.sendAll(p, topic, "warm", 1)
	in.awaitDistinct(r, 1)
	var took []time.Duration
	for i := range 5 {
		// long enough for the consumer to be waiting again
		<-time.After([]time.Duration{300 * time.Millisecond, 6 * time.Second}[i/4])
		sent := time.Now()
		r.sendAll(p, topic, strconv.Itoa(i), 1)
		took = append(took, in.awaitDistinct(r, i+2)[i+1].at.Sub(sent).Round(time.Millisecond))
	}
	r.note("%v", took)
}

func orderly(r *rig) {
	p := r.producer(producer.WithQueueSelector(producer.NewManualQueueSelector()))
	topic := r.topic(4)
	queues := r.queues(topic, 4)
	in := newInbox()
	var busy [4]atomic.Int32
	var overlaps atomic.Int32
	r.push(r.unique("cg"), topic, all, func(ctx context.Context, messages ...*primitive.MessageExt) (consumer.ConsumeResult, error) {
		n := &busy[messages[0].Queue.QueueId]
		if n.Add(1) > 1 {
			overlaps.Add(1)
		}
		in.add(messages...)
		n.Add(-1)
		return consumer.ConsumeSuccess, nil
	}, consumer.WithConsumerOrder(true))
	for i := range 50 {
		for _, queue := range queues {
			m := message(topic, "TagA", strconv.Itoa(queue.QueueId)+"/"+strconv.Itoa(i))
			m.Queue = queue
			r.send(p, m)
		}
	}
	in.awaitDistinct(r, 200)
	r.equal(int32(0), overlaps.Load(), "queues with two messages at a time")
	next := map[string]int{}
	for _, text := range in.texts() {
		queue, n, _ := strings.Cut(text, "/")
		r.equal(strconv.Itoa(next[queue]), n, "next of queue "+queue)
		next[queue]++
	}
}

func orderlySuspend(r *rig) {
	p := r.producer()
	topic := r.topic(1)
	r.sendAll(p, topic, "m", 8)
	seen, done := newInbox(), newInbox()
	r.push(r.unique("cg"), topic, all, func(ctx context.Context, messages ...*primitive.MessageExt) (consumer.ConsumeResult, error) {
		seen.add(messages...)
		if string(messages[0].Body) == "m-3" && messages[0].ReconsumeTimes < 2 {
			if c, ok := primitive.GetOrderlyCtx(ctx); ok {
				c.SuspendCurrentQueueTimeMillis = 300
			}
			return consumer.SuspendCurrentQueueAMoment, nil
		}
		done.add(messages...)
		return consumer.ConsumeSuccess, nil
	}, consumer.WithConsumerOrder(true))
	done.awaitDistinct(r, 8)
	r.equal([]string{"m-0", "m-1", "m-2", "m-3", "m-3", "m-3", "m-4", "m-5", "m-6", "m-7"}, seen.texts(), "order with two suspensions")
	arrivals := seen.all()
	r.check(arrivals[4].at.Sub(arrivals[3].at) >= 250*time.Millisecond, "the queue was not suspended for 300 ms")
}

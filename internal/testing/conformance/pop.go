package conformance

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/delivery/popping"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/message"
)

func bodiesOf(ps []broker.Delivery) (out []string) {
	for _, p := range ps {
		out = append(out, string(p.Record.Body))
	}
	return out
}

// What is popped is nobody else's; what is acknowledged never comes again, what is not comes again with one attempt more.
func (s suite) TestC117APoppedMessageIsAcknowledgedOrComesAgain(t *testing.T) {
	r, c := s.start(t, options{queues: 1, stopped: true})
	for i := range 5 {
		c.mustSend("T", 0, fmt.Sprint(i), props("TAGS", "TagA"))
	}
	first := c.pop("G", "T", popAtMost(3), invisible(300*time.Millisecond))
	require.Equal(t, []string{"0", "1", "2"}, bodiesOf(first))
	second := c.pop("G", "T")
	require.Equal(t, []string{"3", "4"}, bodiesOf(second))
	require.Empty(t, c.pop("G", "T"))
	c.ack(first[1])
	c.ack(first[1]) // again
	c.ack(second[0])
	c.ack(second[1])
	waits := c.popLater("G", "T")
	r.untilWaiting(1)
	r.pass(time.Second)
	again := poppedOf(t, wait(t, waits))
	for len(again) < 2 {
		again = append(again, c.popSoon("G", "T")...)
	}
	require.ElementsMatch(t, []string{"0", "2"}, bodiesOf(again))
	for _, p := range again {
		require.Equal(t, "T", string(p.Record.Topic))
		require.Equal(t, int32(1), p.Record.ReconsumeTimes)
		c.ack(p)
	}
	requireRefused(t, c.tryAck(first[0]), refusal.BadReceipt)
	r.pass(time.Hour)
	require.Empty(t, c.pop("G", "T", popWait(10*time.Millisecond)))
}

// A client that leaves a group gets no more messages of it, also by requests that wait already.
func (s suite) TestWaitingPopsEndWhenTheClientLeaves(t *testing.T) {
	r, c := s.start(t, options{queues: 1})
	c.join("me", "G", "T")
	pop, other := c.popLater("G", "T"), c.popLater("H", "T")
	r.untilWaiting(2)
	c.unregister("me", "", "G")
	require.Empty(t, poppedOf(t, wait(t, pop)))
	c.mustSend("T", 0, "x", "")
	require.Equal(t, []string{"x"}, bodiesOf(poppedOf(t, wait(t, other))), "another group's goes on")
	require.Equal(t, []string{"x"}, bodiesOf(c.pop("G", "T")))
}

// What comes again is what was not acknowledged, and not its neighbour, although the topic has given up all of them meanwhile.
func (s suite) TestC114RetentionTakesWhatIsOut(t *testing.T) {
	r, c := s.start(t, options{stopped: true, config: func(c *broker.Config) { c.RetentionPeriod = 2 * time.Millisecond }})
	r.makeWith("T", 1, "+retention.time=1h")
	c.numbered("T", 5)
	hours := combine(invisible(time.Duration(2*3600_000)*time.Millisecond), popAtMost(4))
	got := c.pop("G", "T", hours)
	require.Equal(t, []string{"0", "1", "2", "3"}, bodiesOf(got))
	c.ack(got[1])
	c.ack(got[3])
	r.pass(90 * time.Minute)
	eventually(t, func() bool { return r.low("T", 0) == 5 }, "the topic gives its messages up")
	require.Empty(t, c.pop("G", "T", hours))
	r.pass(time.Hour)
	again := c.popSoon("G", "T", hours)
	for len(again) < 2 {
		again = append(again, c.popSoon("G", "T", hours)...)
	}
	require.ElementsMatch(t, []string{"0", "2"}, bodiesOf(again))
	require.Empty(t, c.pop("G", "T", hours))
}

// When all is acknowledged, there is nothing left to be looked after: time passes without an entry in the log.
func (s suite) TestC118NothingIsDoneWhenAllIsAcknowledged(t *testing.T) {
	r, c := s.start(t, options{queues: 2, stopped: true})
	for i := range 40 {
		c.mustSend("T", i%2, "x", "")
	}
	for got := c.pop("G", "T"); len(got) > 0; got = c.pop("G", "T") {
		c.ack(got...)
	}
	require.Zero(t, r.b.Gauges().Popped)
	r.pass(time.Minute) // their time would be over
	end := r.b.Shard().Applied()
	for range 10 {
		r.pass(time.Hour)
	}
	require.Equal(t, end, r.b.Shard().Applied())
}

// An acknowledgement with a renewed receipt is final. The old one stays good, where renewing is refused, and also where it is not: the answer may have been lost.
func (s suite) TestC121C125RenewedReceipts(t *testing.T) {
	r, c := s.start(t, options{queues: 1, stopped: true})
	c.numbered("T", 4)
	got := c.pop("G", "T")
	require.Len(t, got, 4)
	r.pass(time.Second)
	c.ack(c.hide(got[0], time.Minute))
	c.hide(got[3], time.Minute)
	c.ack(got[3])
	_, err := c.ChangeInvisible(c.ctx, got[1].Receipt, -time.Millisecond)
	require.ErrorContains(t, err, "invisible")
	c.ack(got[1])
	r.pass(time.Hour)
	require.Equal(t, []string{"2"}, bodiesOf(c.popSoon("G", "T")), "the one that nobody acknowledged")
	require.Empty(t, c.pop("G", "T"))
}

// A client that is gone while it waits gets nothing: the next one does, at once.
func (s suite) TestC124AClientDiesWhileItWaits(t *testing.T) {
	r, c := s.start(t, options{queues: 1})
	dies := r.client()
	dies.popLater("G", "T")
	eventually(t, func() bool { return r.popsWaiting("G", "T") == 1 }, "it waits")
	dies.close()
	eventually(t, func() bool { return r.popsWaiting("G", "T") == 0 }, "the server knows")
	c.mustSend("T", 0, "x", "")
	require.Equal(t, []string{"x"}, bodiesOf(c.pop("G", "T")))
}

// A pop looks at all queues before it waits: nobody has to wait for the last messages.
func (s suite) TestC132TheLastMessagesDoNotWait(t *testing.T) {
	_, c := s.start(t, options{queues: 8})
	const n = 100
	for i := range n {
		c.mustSend("T", i*i%8, fmt.Sprint(i), "") // most in few queues
	}
	for got := 0; got < n; {
		a := wait(t, c.popLater("G", "T", popAtMost(16)))
		ps := poppedOf(t, a)
		require.NotEmpty(t, ps)
		got += len(ps)
	}
}

// Who pulls reads one retry topic only: when a group that has popped is told to pull, what it did not acknowledge comes there, whether it still was popped
// or waited to be popped again.
func (s suite) TestAGroupThatPullsAgainGetsWhatItHasPopped(t *testing.T) {
	r, c := s.start(t, options{queues: 1, stopped: true})
	r.makeGroup("G", nil)
	require.NoError(t, r.popMode("G", true))
	for i := range 32 {
		c.mustSend("T", 0, fmt.Sprint(i), props("KEYS", "k"))
	}
	require.Len(t, c.pop("G", "T", invisible(time.Second)), 32)
	r.pass(2 * time.Second) // all of them wait to be popped again
	again := c.popSoon("G", "T", popAtMost(4), invisible(10*time.Second))
	require.Len(t, again, 4)
	c.ack(again[0])
	require.NoError(t, r.popMode("G", false))
	r.pass(20 * time.Second)
	attempts := map[string]int32{}
	for i := range int64(31) {
		m := c.await("%RETRY%G", 0, i)
		attempts[string(m.Body)] = m.ReconsumeTimes
		topic, _ := message.Property(m.Properties, message.PropertyRetryTopic)
		require.Equal(t, "T", string(topic))
	}
	require.Len(t, attempts, 31)
	require.NotContains(t, attempts, string(again[0].Record.Body))
	for _, p := range again[1:] {
		require.Equal(t, int32(2), attempts[string(p.Record.Body)])
		delete(attempts, string(p.Record.Body))
	}
	for body, n := range attempts {
		require.Equal(t, int32(1), n, body)
	}
	require.Empty(t, c.pop("G", "T"))
	require.Empty(t, c.read("%RETRY%G", 0, 31), "one more came")
}

func (s suite) TestReceiptsOutliveARestart(t *testing.T) {
	r, c := s.start(t, options{queues: 2})
	for i := range 40 {
		c.mustSend("T", i%2, fmt.Sprint(i), "")
	}
	got := c.pop("G", "T")
	require.Len(t, got, 32)
	longer := c.hide(got[0], 50*time.Second)
	c.close()
	c = r.restart()
	require.Len(t, c.pop("G", "T"), 8)
	c.ack(got...)
	c.ack(longer)
	require.Equal(t, 8, r.b.Gauges().Popped)
}

func (s suite) TestALeaseThatEndedBeforeARestartCannotBeAcknowledged(t *testing.T) {
	r, c := s.start(t, options{queues: 1, stopped: true})
	c.fill("T", 0, 1, "x")
	receipt := c.pop("G", "T")[0].Receipt
	receipt.Flags |= popping.Renewed
	r.pass(time.Duration(receipt.Invisible) * time.Millisecond)
	require.Len(t, c.pop("G", "T"), 1)
	c.close()
	c = r.restart()
	requireRefused(t, c.Ack(c.ctx, receipt), refusal.BadReceipt, "is over")
}

// What is wrong with a receipt is told, and disturbs nothing.
func (s suite) TestC137WrongReceipts(t *testing.T) {
	r, c := s.start(t, options{queues: 1, stopped: true})
	r.makeTopic("U", 1)
	c.fill("T", 0, 3, "x")
	p := c.pop("G", "T", popAtMost(2))[0]
	r.pass(time.Millisecond)
	c.pop("H", "T", popAtMost(1))
	refused := func(change func(*popping.Receipt), reason refusal.Reason, text string) {
		wrong := p.Receipt
		change(&wrong)
		requireRefused(t, c.Ack(c.ctx, wrong), reason, text)
		_, err := c.ChangeInvisible(c.ctx, wrong, time.Second)
		requireRefused(t, err, reason, text)
	}
	refused(func(r *popping.Receipt) { r.Time = 12345 }, refusal.BadReceipt, "popped again since, or the receipt is forged")
	refused(func(r *popping.Receipt) { r.Base = 2 }, refusal.BadReceipt, "has not popped message 2")
	refused(func(r *popping.Receipt) { r.Base = 99 }, refusal.BadReceipt, "offset is illegal")
	refused(func(r *popping.Receipt) { r.Queue = 9 }, refusal.MessageIllegal, "queueId[9]")
	refused(func(r *popping.Receipt) { r.Group = []byte("H") }, refusal.BadReceipt, "popped again since, or the receipt is forged")
	refused(func(r *popping.Receipt) { r.Group = []byte("nobody") }, refusal.BadReceipt, "nobody")
	refused(func(r *popping.Receipt) { r.Topic = []byte("U") }, refusal.BadReceipt, "offset is illegal")
	refused(func(r *popping.Receipt) { r.Topic = []byte("V") }, refusal.TopicNotFound, "V")
	require.Equal(t, 3, r.b.Gauges().Popped)
	c.ack(p)
}

// A client that gets no answer in time acknowledges again: the second may come before the first is stored.
func (s suite) TestAcknowledgedTwiceAtOnce(t *testing.T) {
	r, c := s.start(t, options{queues: 2})
	for _, order := range []bool{false, true} {
		c.mustSend("T", 0, "a", "")
		c.mustSend("T", 1, "b", "")
		got := append(c.pop("G", "T", popQueue(0), inOrder(order)), c.pop("G", "T", popQueue(1), inOrder(order))...)
		require.Len(t, got, 2)
		require.NoError(t, c.Ack(c.ctx, got[0].Receipt, got[1].Receipt, got[0].Receipt, got[1].Receipt))
		require.Zero(t, r.b.Gauges().Popped)
	}
}

// In order, a queue gives the next messages when those before are acknowledged; a request that is repeated gets the same ones.
func (s suite) TestC135PopInOrder(t *testing.T) {
	r, c := s.start(t, options{queues: 1, stopped: true})
	c.numbered("T", 6)
	order := combine(inOrder(true), popAtMost(2), attempt("a"), invisible(time.Minute))
	first := c.pop("G", "T", order)
	require.Equal(t, []string{"0", "1"}, bodiesOf(first))
	require.Equal(t, []string{"0", "1"}, bodiesOf(c.pop("G", "T", order)), "the same attempt")
	require.Empty(t, c.pop("G", "T", order, attempt("b")))
	next := c.popLater("G", "T", inOrder(true), popAtMost(2), invisible(200*time.Millisecond))
	r.untilWaiting(1)
	c.ack(first[1])
	c.ack(first[0])
	require.Equal(t, []string{"2", "3"}, bodiesOf(poppedOf(t, wait(t, next))))
	next = c.popLater("G", "T", inOrder(true))
	r.untilWaiting(1)
	r.pass(time.Second)
	again := poppedOf(t, wait(t, next))
	require.Equal(t, []string{"2", "3"}, bodiesOf(again), "their time was over")
	require.Equal(t, first[0].Attempts+1, again[0].Attempts)
}

// A group that acknowledges nothing gets so many messages of a queue, and others are not concerned.
func (s suite) TestMessagesThatAGroupMayHave(t *testing.T) {
	_, c := s.start(t, options{queues: 1, config: func(c *broker.Config) { c.MaxPopped = 10 }})
	c.fill("T", 0, 30, "x")
	got := c.pop("G", "T", popAtMost(10))
	require.Len(t, got, 10)
	a := c.tryPop("G", "T", popWait(15*time.Second))
	require.NoError(t, a.err)
	require.True(t, a.Full)
	require.Len(t, c.pop("H", "T", popAtMost(5)), 5)
	c.ack(got[3])
	require.NotEmpty(t, c.pop("G", "T", popAtMost(1)))
}

// Each message that is not acknowledged comes again, none that is; at the limit of attempts it goes to the dead letters.
func (s suite) TestC113C139EachMessageIsAcknowledgedOrComesAgain(t *testing.T) {
	r, c := s.start(t, options{queues: 3, stopped: true})
	r.makeGroup("G", func(g *entry.Group) { g.RetryMaxTimes = 2 })
	const n = 300
	for i := range n {
		c.mustSend("T", i%3, fmt.Sprint(i), "")
	}
	rng := rand.New(rand.NewPCG(1, 1))
	done, times := map[string]bool{}, map[string]int32{}
	dead := func() int { return int(r.b.Stats.PopDead.Load()) }
	for len(done)+dead() < n {
		r.pass(100 * time.Millisecond)
		for _, p := range c.pop("G", "T", popAtMost(rng.IntN(33)), invisible(300*time.Millisecond)) {
			body := string(p.Record.Body)
			require.False(t, done[body], "%s comes again", body)
			require.Equal(t, times[body], p.Record.ReconsumeTimes)
			times[body]++
			if rng.IntN(3) > 0 {
				c.ack(p)
				done[body] = true
			}
		}
	}
	require.Equal(t, n, len(done)+dead())
	require.Zero(t, r.b.Gauges().Popped)
	dlq := 0
	for _, p := range c.pop("D", message.DLQTopic("G")) {
		require.False(t, done[string(p.Record.Body)])
		require.Equal(t, int32(3), times[string(p.Record.Body)])
		dlq++
	}
	require.Equal(t, min(dead(), 32), dlq)
}

// The copies of names that are as long as they may be are consumed too.
func (s suite) TestC058LongNames(t *testing.T) {
	r, c := s.start(t, options{})
	topic, group := strings.Repeat("t", message.MaxTopic), strings.Repeat("g", message.MaxGroup)
	r.makeTopic(topic, 1)
	c.mustSend(topic, 0, "x", "")
	require.Len(t, c.pop(group, topic, invisible(50*time.Millisecond)), 1)
	again := c.popSoon(group, topic)
	require.Equal(t, []string{"x"}, bodiesOf(again))
	require.Equal(t, topic, string(again[0].Record.Topic))
	c.ack(again[0])
}

// What was popped of a topic that is deleted means nothing for one with the same name.
func (s suite) TestC115ATopicIsMadeAgain(t *testing.T) {
	r, c := s.start(t, options{queues: 1, stopped: true})
	for range 10 {
		c.mustSend("T", 0, "old", "")
	}
	require.Len(t, c.pop("G", "T", invisible(300*time.Millisecond)), 10)
	r.deleteTopic("T")
	require.Zero(t, r.b.Gauges().Popped)
	r.makeTopic("T", 1)
	c.mustSend("T", 0, "new", "")
	require.Equal(t, []string{"new"}, bodiesOf(c.pop("G", "T", invisible(100*time.Millisecond))))
	r.pass(time.Second)
	require.Equal(t, []string{"new"}, bodiesOf(c.popSoon("G", "T")))
}

// A reset leads to one replay.
func (s suite) TestC120ResetOfAGroupThatPopsInOrder(t *testing.T) {
	r, c := s.start(t, options{queues: 1})
	c.numbered("T", 4)
	order := inOrder(true)
	c.ack(c.pop("G", "T", order)...)
	require.Empty(t, c.pop("G", "T", order))
	require.NoError(t, r.reset("G", "T", 0, 1))
	got := c.pop("G", "T", order)
	require.Equal(t, []string{"1", "2", "3"}, bodiesOf(got))
	c.ack(got...)
	require.Empty(t, c.pop("G", "T", order))
}

// Names that give the same retry topic of version 1 have retries of their own.
func (s suite) TestC126RetriesOfSimilarNames(t *testing.T) {
	r, c := s.start(t, options{})
	r.makeTopic("Order_Topic", 1)
	r.makeTopic("Topic", 1)
	c.mustSend("Order_Topic", 0, "x", "")
	require.Len(t, c.pop("G", "Order_Topic", invisible(50*time.Millisecond)), 1)
	c.pop("G_Order", "Topic")
	require.Equal(t, []string{"x"}, bodiesOf(c.popSoon("G", "Order_Topic", invisible(50*time.Millisecond))))
	require.Empty(t, c.pop("G_Order", "Topic"))
}

// Several clients empty a few queues without waiting for new messages.
func (s suite) TestC131ManyClientsFewQueues(t *testing.T) {
	r, first := s.start(t, options{queues: 4})
	const n = 2000
	for q := range 4 {
		var members []batchMember
		for i := q; i < n; i += 4 {
			members = append(members, batchMember{body: fmt.Sprint(i)})
		}
		first.mustSend("T", q, batch(members...), "", asBatch)
	}
	eventually(t, func() bool { return r.b.Stats.Sends.Load() == n }, "all are counted")
	// Each batch is reported, so that wait limits a stall and not the total time. An empty batch is a client's last.
	const consumers = 8
	got := make(chan []string, n+consumers)
	for range consumers {
		c := r.client()
		c.calls.Go(func() {
			for ps := c.pop("G", "T"); len(ps) > 0; ps = c.pop("G", "T") {
				c.ack(ps...)
				got <- bodiesOf(ps)
			}
			got <- nil
		})
	}
	seen := map[string]int{}
	for running := consumers; running > 0; {
		bodies := wait(t, got)
		if len(bodies) == 0 {
			running--
		}
		for _, b := range bodies {
			seen[b]++
		}
	}
	require.Len(t, seen, n)
	for b, times := range seen {
		require.Equal(t, 1, times, b)
	}
}

package broker

import (
	"context"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker/delivery/popping"
	"github.com/metaqio/metaq/internal/broker/delivery/retries"
	"github.com/metaqio/metaq/internal/broker/flow/breaker"
	"github.com/metaqio/metaq/internal/broker/observe/sample"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/message"
)

// outageRig is a running broker whose group G tries a message three times. A message's body is its number.
type outageRig struct {
	t       *testing.T
	b       *Broker
	ctx     context.Context
	running sync.WaitGroup
	sent    int

	dropsAnswers bool // the first one of each probe

	mu         sync.Mutex
	fails      func(number int) bool
	consumed   map[int]bool
	deliveries int
}

func newOutageRig(t *testing.T, mode string, fails func(int) bool) *outageRig {
	ctx, stop := context.WithCancel(t.Context())
	r := &outageRig{t: t, b: benchBroker(t), ctx: ctx, fails: fails, consumed: map[int]bool{}}
	g := entry.DefaultGroup("G")
	g.RetryMaxTimes, g.Attributes = 2, map[string]string{"+" + breaker.AttributeMode: mode}
	require.NoError(t, r.b.Admin(tester).PutGroup(ctx, g))
	r.running.Go(func() { _ = r.b.Run(ctx) })
	t.Cleanup(func() {
		stop()
		r.running.Wait()
	})
	return r
}

func (r *outageRig) send(n int, pause time.Duration) {
	for range n {
		send := benchSend()
		send.Body = strconv.AppendInt(nil, int64(r.sent), 10)
		send.Properties = message.AppendProperty(nil, message.PropertyShardingKey, string(send.Body))
		r.b.mustSend(r.t, &send)
		r.sent++
		<-time.After(pause)
	}
}

// handle reports whether the consumer succeeds.
func (r *outageRig) handle(rec *message.Record) bool {
	number, _ := strconv.Atoi(string(rec.Body))
	r.mu.Lock()
	defer r.mu.Unlock()
	r.deliveries++
	if r.fails(number) {
		return false
	}
	r.consumed[number] = true
	return true
}

func (r *outageRig) recover() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.fails = func(int) bool { return false }
}

func (r *outageRig) counts() (consumed, deliveries int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.consumed), r.deliveries
}

func (r *outageRig) check(err error) {
	if err != nil && r.ctx.Err() == nil {
		r.t.Error(err)
		<-r.ctx.Done()
	}
}

func (r *outageRig) pull(topic string) {
	dropped := -1
	for pull := anyPull(); r.ctx.Err() == nil; {
		if _, ok := r.b.Topic(topic); !ok {
			<-time.After(time.Second)
			continue
		}
		pull.Topic, pull.Suspend = []byte(topic), 15*time.Second
		res, records, err := r.b.Pull(r.ctx, tester, pull)
		r.check(err)
		if b, _ := r.status(); r.dropsAnswers && len(records) > 0 && b.State == sample.BreakerProbing && b.Probes > dropped {
			dropped = b.Probes
			continue
		}
		pull.Offset = res.Next
		for i := range records {
			if !r.handle(&records[i]) {
				r.check(r.b.SendBack(r.ctx, tester, &retries.Request{Group: "G", Position: records[i].Position, MaxReconsume: -1}))
			}
		}
	}
}

func (r *outageRig) pop(lease time.Duration, fifo bool) {
	for r.ctx.Err() == nil {
		got, err := r.b.Receive(r.ctx, tester, &popping.Request{
			Group: []byte("G"), Topic: []byte("T"), QueueID: -1, Max: 32, Invisible: lease.Milliseconds(), Wait: 15 * time.Second, ByMessageGroup: fifo,
		})
		r.check(err)
		for i := range got.Messages {
			if m := &got.Messages[i]; r.handle(&m.Record) {
				r.check(r.b.Ack(r.ctx, tester, m.Receipt))
			}
		}
	}
}

func (r *outageRig) status() (sample.Breaker, []string) {
	g, _ := r.b.Group("G")
	b, history := r.b.Breakers.Status(&g)
	var events []string
	for _, e := range history {
		events = append(events, e.What)
	}
	return b, events
}

// eachFailingConsumer runs a test in simulated time for each kind of consumer that reports failures.
func eachFailingConsumer(t *testing.T, mode string, fails func(int) bool, test func(*testing.T, *outageRig)) {
	for name, start := range map[string]func(*outageRig){
		"pull": func(r *outageRig) {
			r.running.Go(func() { r.pull("T") })
			r.running.Go(func() { r.pull(message.RetryTopic("G")) })
		},
		"pop":        func(r *outageRig) { r.running.Go(func() { r.pop(10*time.Second, false) }) },
		"long lease": func(r *outageRig) { r.running.Go(func() { r.pop(time.Minute, false) }) },
		"FIFO":       func(r *outageRig) { r.running.Go(func() { r.pop(10*time.Second, true) }) },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := newOutageRig(t, mode, fails)
				start(r)
				test(t, r)
			})
		})
	}
}

func TestAnOutageOfTenMinutesMakesNoDeadLetter(t *testing.T) {
	eachFailingConsumer(t, breaker.ModeHold, func(number int) bool { return number >= 300 }, func(t *testing.T, r *outageRig) {
		r.send(300+1500, 200*time.Millisecond)
		r.b.Breakers.TakeOver() // as a new leader does
		_, before := r.counts()
		r.send(1500, 200*time.Millisecond)
		b, _ := r.status()
		_, after := r.counts()
		require.Contains(t, []string{sample.BreakerOpen, sample.BreakerProbing}, b.State)
		require.GreaterOrEqual(t, b.Probes, 3)
		require.LessOrEqual(t, after-before, 30, "only probes pass")
		require.Len(t, r.b.Sampler.Count(t.Context()).Breakers, 1)

		r.recover()
		<-time.After(7 * time.Minute)
		consumed, _ := r.counts()
		b, events := r.status()
		require.Equal(t, r.sent, consumed)
		require.Zero(t, r.b.Stats.DeadLetters.Load())
		require.Equal(t, sample.BreakerClosed, b.State)
		require.Equal(t, []string{breaker.Tripped, breaker.Recovered}, events)
	})
}

// After a rebalance, the former owner of a queue drops what its last pull brings.
func TestADroppedAnswerDoesNotPassAProbe(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newOutageRig(t, breaker.ModeHold, func(int) bool { return true })
		r.dropsAnswers = true
		r.running.Go(func() { r.pull("T") })
		r.send(900, 200*time.Millisecond)
		b, events := r.status()
		require.Equal(t, []string{breaker.Tripped}, events)
		require.GreaterOrEqual(t, b.Probes, 3)
	})
}

// Clients send such a copy when a send-back fails.
func TestAClientsOwnCopyIsNoDeadLetterWhileTheGroupIsHeld(t *testing.T) {
	b := benchBroker(t)
	for dead, open := range []string{"true", "false"} {
		g := entry.DefaultGroup("G")
		g.Attributes = map[string]string{"+" + breaker.AttributeOpen: open}
		require.NoError(t, b.Admin(tester).PutGroup(t.Context(), g))
		send := benchSend()
		send.Topic, send.Reconsumed = []byte(message.RetryTopic("G")), 99
		_, err := b.Send(t.Context(), tester, &send)
		require.NoError(t, err)
		w, _ := b.store.Window(message.DLQTopic("G"), 0)
		require.EqualValues(t, dead, w.High)
	}
}

func TestABreakerThatOnlyAlarmsHoldsNothing(t *testing.T) {
	eachFailingConsumer(t, breaker.ModeAlarm, func(int) bool { return true }, func(t *testing.T, r *outageRig) {
		r.send(1000, 200*time.Millisecond)
		b, _ := r.status()
		require.Equal(t, sample.BreakerFailing, b.State)
		require.Positive(t, r.b.Stats.DeadLetters.Load())
		r.recover()
		r.send(150, time.Second)
		_, events := r.status()
		require.Equal(t, []string{breaker.Tripped, breaker.Recovered}, events)
	})
}

func TestPoisonedMessagesDoNotTripABreaker(t *testing.T) {
	eachFailingConsumer(t, breaker.ModeHold, func(number int) bool { return number < 99 || number%4 == 0 }, func(t *testing.T, r *outageRig) {
		r.send(99, 0) // too few, however often they fail
		<-time.After(5 * time.Minute)
		r.send(800, 0) // a quarter, whose failures may come when nothing else is delivered
		<-time.After(5 * time.Minute)
		_, events := r.status()
		require.Empty(t, events)
		require.EqualValues(t, 99+200, r.b.Stats.DeadLetters.Load())
	})
}

func TestPoisonedMessagesDoNotKeepABreakerOpen(t *testing.T) {
	eachFailingConsumer(t, breaker.ModeHold, func(number int) bool { return number < 120 }, func(t *testing.T, r *outageRig) {
		r.send(120, 0)
		r.send(10, 90*time.Second)
		<-time.After(30 * time.Minute)
		consumed, _ := r.counts()
		require.Equal(t, 10, consumed)
		require.EqualValues(t, 120, r.b.Stats.DeadLetters.Load())
	})
}

func TestAClosedOrDeletedBreakerStaysSoAtTheNextLeader(t *testing.T) {
	eachFailingConsumer(t, breaker.ModeHold, func(int) bool { return true }, func(t *testing.T, r *outageRig) {
		r.send(150, 0)
		<-time.After(3 * time.Minute)
		r.recover()
		r.b.Breakers.RecordOperatorChange("G", false, "ops")
		synctest.Wait()
		r.b.Breakers.TakeOver()
		b, events := r.status()
		require.Equal(t, sample.BreakerClosed, b.State)
		require.Equal(t, []string{breaker.Tripped, breaker.Closed}, events)

		require.NoError(t, r.b.store.Do(t.Context(), &entry.DeleteGroup{Name: "G"}, &entry.PutGroup{Group: entry.DefaultGroup("G")}))
		synctest.Wait()
		r.b.Breakers.TakeOver()
		_, events = r.status()
		require.Empty(t, events)
	})
}

package broker

import (
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker/delivery/lite"
	"github.com/metaqio/metaq/internal/broker/delivery/popping"
	"github.com/metaqio/metaq/internal/broker/flow/breaker"
	"github.com/metaqio/metaq/internal/broker/observe/sample"
	"github.com/metaqio/metaq/internal/storage/view/queue"
	"github.com/metaqio/metaq/message"
)

// consumeInOrder sends 200 messages, each also to a lite topic of its own. It then receives the lite topics or, without a subscriber, pops the queues
// in order. The group retries once, so that any attempt that is spent too many makes a dead letter.
func (r *outageRig) consumeInOrder(subscriber string) {
	g, _ := r.b.Group("G")
	g.RetryMaxTimes = 1
	require.NoError(r.t, r.b.Admin(tester).PutGroup(r.ctx, g))
	var names []string
	for ; r.sent < 200; r.sent++ {
		name, send := strconv.Itoa(r.sent), benchSend()
		send.Body, send.QueueID = []byte(name), int32(r.sent%4)
		send.Properties = message.AppendProperty(nil, message.PropertyMultiDispatch, queue.LiteQueue("T", name))
		r.b.mustSend(r.t, &send)
		names = append(names, name)
	}
	if subscriber != "" {
		require.NoError(r.t, r.b.SyncLite(r.ctx, tester, &lite.Request{Action: lite.Add, ClientID: subscriber, Group: "G", Topic: "T", Names: names}))
	}
	r.running.Go(func() {
		for r.ctx.Err() == nil {
			got, err := r.b.Receive(r.ctx, tester, &popping.Request{
				Group: []byte("G"), Topic: []byte("T"), QueueID: -1, Max: 32, Invisible: 10_000, Wait: 15 * time.Second, Order: true, Subscriber: subscriber,
			})
			r.check(err)
			for i := range got.Messages {
				if m := &got.Messages[i]; r.handle(&m.Record) {
					r.check(r.b.Ack(r.ctx, tester, m.Receipt))
				}
			}
		}
	})
}

func TestAnOutageOfConsumersInOrderMakesNoDeadLetter(t *testing.T) {
	for name, subscriber := range map[string]string{"lite": "c", "ordered pop": ""} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := newOutageRig(t, breaker.ModeHold, func(int) bool { return true })
				r.consumeInOrder(subscriber)
				<-time.After(time.Minute)
				_, before := r.counts()
				<-time.After(2 * time.Minute)
				b, _ := r.status()
				_, after := r.counts()
				require.Contains(t, []string{sample.BreakerOpen, sample.BreakerProbing}, b.State)
				require.GreaterOrEqual(t, b.Probes, 4, "a probe ends with its leases")
				require.LessOrEqual(t, after-before, 3*popping.MaxPop, "only probes pass")

				r.recover()
				<-time.After(2 * time.Minute)
				consumed, _ := r.counts()
				_, events := r.status()
				require.Equal(t, r.sent, consumed)
				require.Zero(t, r.b.Stats.DeadLetters.Load())
				require.Equal(t, []string{breaker.Tripped, breaker.Recovered}, events)
			})
		})
	}
}

func TestPoisonedLiteTopicsDoNotTripABreaker(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newOutageRig(t, breaker.ModeHold, func(number int) bool { return number%2 == 0 })
		r.consumeInOrder("c")
		<-time.After(time.Minute)
		_, events := r.status()
		require.Empty(t, events, "each failure counts once")
		require.EqualValues(t, 100, r.b.Stats.DeadLetters.Load())
	})
}

func TestABreakerThatOnlyAlarmsSparesNoLiteMessage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newOutageRig(t, breaker.ModeAlarm, func(int) bool { return true })
		r.consumeInOrder("c")
		<-time.After(30 * time.Second)
		b, _ := r.status()
		require.Equal(t, sample.BreakerFailing, b.State)
		require.EqualValues(t, r.sent, r.b.Stats.DeadLetters.Load())
	})
}

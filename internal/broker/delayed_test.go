package broker

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/delivery/sending"
	"github.com/metaqio/metaq/internal/broker/flow/limitconfig"
	"github.com/metaqio/metaq/internal/broker/flow/ratelimiter"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/message"
)

func putTopicWith(tb testing.TB, b *Broker, name, attribute, value string) {
	topic := entry.Topic{Name: name, ReadQueues: 4, WriteQueues: 4, Perm: 6, Attributes: map[string]string{attribute: value}}
	require.NoError(tb, b.store.Do(tb.Context(), &entry.PutTopic{Topic: topic}))
}

func sendBytes(t *testing.T, b *Broker, topic string, size int) error {
	send := benchSend()
	send.Topic, send.Body = []byte(topic), make([]byte, size)
	_, err := b.Send(t.Context(), tester, &send)
	return err
}

func TestSynchronousSendersAreSlowedWithoutErrors(t *testing.T) {
	for _, shards := range []int{1, 3} {
		synctest.Test(t, func(t *testing.T) {
			b := benchBroker(t)
			conf := *b.Config()
			conf.Shards = func() []string { return make([]string, shards) }
			b.Configure(conf)
			putTopicWith(t, b, "T", limitconfig.Messages, "192")
			began := time.Now()
			var senders sync.WaitGroup
			for range 32 {
				senders.Go(func() {
					for range 30 {
						if err := sendBytes(t, b, "T", 10); err != nil {
							t.Error(err)
						}
					}
				})
			}
			senders.Wait()
			require.InDelta(t, 5*shards-1, time.Since(began).Seconds(), 0.05, "a second is the burst")
			slowed := b.Sampler.Count(t.Context()).Slowed
			require.Len(t, slowed, 1)
			require.EqualValues(t, 192/shards, slowed[0].Share)
			require.Zero(t, b.node.DelayedBytes())
		})
	}
}

// recorder is a connection that notes its answers.
type recorder struct {
	*sink
	stored  []int32
	refused []*refusal.Error
}

func (r *recorder) Sent(to Reply, _ *sending.Sent)      { r.stored = append(r.stored, to.ID) }
func (r *recorder) Refused(_ Reply, why *refusal.Error) { r.refused = append(r.refused, why) }

// pass first waits for the goroutine that has stored an earlier change: while that goroutine holds the tail, answers come in a later pass.
func (r *recorder) pass(n int, serve func(*Loop, Reply)) {
	synctest.Wait()
	r.sink.pass(n, serve)
}

func (r *recorder) send(topic string, first, n int32, oneWay bool) {
	send := benchSend()
	send.Topic = []byte(topic)
	r.pass(int(n), func(l *Loop, _ Reply) {
		l.Send(tester, &send, Reply{Conn: r, ID: first, OneWay: oneWay})
		first++
	})
}

// after runs the passes that the timers of so long a time ask for.
func (r *recorder) after(d time.Duration) {
	<-time.After(d)
	r.pass(0, nil)
	r.pass(0, nil)
}

func limitedRecorder(t *testing.T) (*Broker, *recorder) {
	b := benchBroker(t)
	putTopicWith(t, b, "T", limitconfig.Messages, "2")
	putTopicWith(t, b, "other", limitconfig.Importance, limitconfig.Normal)
	return b, &recorder{sink: newSink(t, b)}
}

func TestPipelinedSendsWaitInOrderAndAreRefusedLast(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, r := limitedRecorder(t)
		r.send("T", 0, 6, false)
		r.send("other", 10, 1, false)
		require.Equal(t, []int32{0, 1, 2, 10}, r.stored, "another topic does not wait")
		require.Empty(t, r.refused)
		r.after(ratelimiter.RefusalDelay)
		require.Len(t, r.refused, 1)
		require.Equal(t, refusal.Busy, r.refused[0].Reason)
		require.Equal(t, 1300*time.Millisecond, r.refused[0].RetryAfter)
		require.ErrorContains(t, r.refused[0], "[OVERLOAD]topic T is over its limit of 2 messages a second (limit.messages)")

		putTopicWith(t, b, "T", limitconfig.Importance, limitconfig.Normal)
		r.send("T", 6, 1, false)
		r.after(time.Second)
		require.Equal(t, []int32{0, 1, 2, 10, 3, 4, 6}, r.stored, "without the limit, a send still does not overtake")
		require.Zero(t, b.node.DelayedBytes())
	})
}

func TestTheEndOfAConnectionDropsItsHeldSendsButNotOneWaySends(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, r := limitedRecorder(t)
		r.send("T", 0, 4, false)
		r.send("T", 4, 3, true)
		r.loop.Forget(r)
		r.after(time.Second)
		require.EqualValues(t, 4, b.Stats.Sends.Load())
		require.EqualValues(t, 2, b.throttle.Slowed()[0].Dropped)
		require.Zero(t, b.node.DelayedBytes())
		require.Empty(t, r.loop.delayed)
	})
}

func TestHeldSendsAreBoundedAndBounceWithTheLead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, r := limitedRecorder(t)
		b.node.Configure(ratelimiter.Settings{MaxHeldBytes: 1000, Step: limitconfig.StepNone})
		r.send("T", 0, 5, false)
		require.Len(t, r.refused, 1)
		require.Equal(t, "max-held-bytes", r.refused[0].Setting)
		r.loop.enterTerm(2)
		r.after(time.Second)
		require.Equal(t, refusal.ErrFollower, r.refused[1])
		require.Len(t, r.stored, 3)
		require.Zero(t, b.node.DelayedBytes())
	})
}

func TestLimitsOfBytesAndSize(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := benchBroker(t)
		putTopicWith(t, b, "T", limitconfig.Bytes, "1000")
		require.NoError(t, sendBytes(t, b, "T", 10_000), "it passes as debt")
		require.ErrorContains(t, sendBytes(t, b, "T", 1), "limit.bytes")
		<-time.After(8 * time.Second)
		require.NoError(t, sendBytes(t, b, "T", 1))

		putTopicWith(t, b, "T", limitconfig.Size, "100")
		require.NoError(t, sendBytes(t, b, "T", 100))
		require.EqualError(t, sendBytes(t, b, "T", 101), "the message body has 101 bytes, the limit of topic T is 100 (limit.size)")
	})
}

func TestAGroupReadsAtItsLimit(t *testing.T) {
	readers := map[string]func(r gatedRig, offset int) int{
		"pop": func(r gatedRig, _ int) int { return gatedReads["pop"](r, time.Minute) },
		"pull": func(r gatedRig, offset int) int {
			pull := anyPull()
			pull.Offset, pull.Suspend = message.QueueOffset(offset), time.Minute
			_, records, err := r.b.Pull(r.t.Context(), tester, pull)
			require.NoError(r.t, err)
			return len(records)
		},
	}
	for kind, read := range readers {
		synctest.Test(t, func(t *testing.T) {
			r, g := newGatedRig(t), entry.DefaultGroup("G")
			g.Attributes = map[string]string{limitconfig.Messages: "10"}
			require.NoError(t, r.b.store.Do(t.Context(), &entry.PutGroup{Group: g}))
			r.send(110)
			began := time.Now()
			for got := 0; got < 110; {
				got += read(r, got)
			}
			require.InDelta(t, 10, time.Since(began).Seconds(), 0.4, kind)
			require.True(t, r.b.throttle.Slowed()[0].Reads)
		})
	}
}

func TestPinnedStepsGiveWayInTheirOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := benchBroker(t)
		for _, importance := range []string{limitconfig.Low, limitconfig.Normal, limitconfig.High} {
			putTopicWith(t, b, importance, limitconfig.Importance, importance)
		}
		paced := func(topic string) bool {
			began := time.Now()
			for range 3 {
				require.NoError(t, sendBytes(t, b, topic, 32<<10))
			}
			return time.Since(began) > 0
		}
		for step := range limitconfig.StepTexts {
			b.node.Configure(ratelimiter.Settings{MaxHeldBytes: 1 << 20, Step: step})
			require.Equal(t, step >= 1, b.Shard().Paused())
			require.Equal(t, step >= 2, sendBytes(t, b, message.TopicTrace, 1) != nil)
			require.Equal(t, []bool{step >= 3, step >= 4, false}, []bool{paced(limitconfig.Low), paced(limitconfig.Normal), paced(limitconfig.High)}, step)
		}
	})
}

func decider(tb testing.TB) (decide func()) {
	b := benchBroker(tb)
	putTopicWith(tb, b, "T", limitconfig.Messages, "1000000000")
	p, send := b.newPass(), admission.Load{Part: admission.Part{Topic: []byte("T"), Body: make([]byte, 100)}}
	p.begin(passBatch())
	tb.Cleanup(p.tx.Unlock)
	return func() {
		if admitted, err := p.tx.AdmitSend(&tester.Identity, &send); err != nil || admitted.Delay > 0 {
			tb.Fatal("the limit was reached")
		}
	}
}

func TestADecisionAllocatesNothing(t *testing.T) {
	require.Zero(t, testing.AllocsPerRun(100, decider(t)))
}

func BenchmarkLimitDecision(b *testing.B) {
	decide := decider(b)
	b.ReportAllocs()
	for b.Loop() {
		decide()
	}
}

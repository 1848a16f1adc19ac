package broker

import (
	"errors"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/delivery/popping"
	"github.com/metaqio/metaq/internal/broker/delivery/pulling"
	"github.com/metaqio/metaq/internal/broker/delivery/retries"
	"github.com/metaqio/metaq/internal/broker/delivery/sending"
	"github.com/metaqio/metaq/internal/broker/observe/metrics"
	"github.com/metaqio/metaq/internal/broker/observe/sample"
	"github.com/metaqio/metaq/internal/broker/state/clients"
	"github.com/metaqio/metaq/internal/storage/shard"
	"github.com/metaqio/metaq/internal/testing/storetest"
	"github.com/metaqio/metaq/message"
)

// sampled is a broker with a topic T, a group G, and a clock that the test moves.
type sampled struct {
	*Broker
	t   *testing.T
	fs  vfs.FS
	now atomic.Int64
}

func newSampled(t *testing.T) *sampled {
	s := &sampled{t: t, fs: vfs.NewMem()}
	s.now.Store(time.Now().UnixMilli())
	var err error
	s.Broker, _, err = Open(Options{
		Shard: shard.Options{FS: s.fs, Dir: "a", SegmentBytes: 1 << 20, RingBytes: 1 << 20, Now: s.now.Load}, Config: Defaults(),
	})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, s.Close()) })
	require.NoError(t, s.store.Do(t.Context(), storetest.Topic("T"), storetest.Group("G")))
	return s
}

func (s *sampled) wait(d time.Duration) {
	s.now.Add(d.Milliseconds())
	s.store.Clock.Set()
}

// send sends messages a second apart.
func (s *sampled) send(topic string, n int) {
	for range n {
		s.mustSend(s.t, &sending.Request{Topic: []byte(topic), Body: []byte("x"), MaxReconsume: -1})
		s.wait(time.Second)
	}
}

func (s *sampled) join(topic string) *Caller {
	c := &Caller{Identity: Identity{Protocol: admission.Classic}, Peer: quiet{}}
	consumer := &clients.Consumer{Group: "G", Model: clients.Clustering, Subscriptions: []clients.Subscription{{Topic: topic}}}
	require.NoError(s.t, s.Heartbeat(s.t.Context(), c, &clients.Heartbeat{ClientID: topic, Consumers: []*clients.Consumer{consumer}}))
	return c
}

func (s *sampled) pull(c *Caller, at message.QueueOffset) []message.Record {
	_, records, err := s.Pull(s.t.Context(), c, &pulling.Request{Group: []byte("G"), Topic: []byte("T"), Offset: at, Max: 2, Commit: -1})
	require.NoError(s.t, err)
	return records
}

func (s *sampled) commit(c *Caller, at message.QueueOffset) {
	_, err := s.Commit(s.t.Context(), c, &pulling.CommitRequest{Group: []byte("G"), Topic: []byte("T"), Offset: at})
	require.NoError(s.t, err)
}

func (s *sampled) group() *sample.Group { return s.Sampler.Count(s.t.Context()).Group("G") }

func (s *sampled) requireLag(lag, inFlight int64, age time.Duration) {
	s.t.Helper()
	g := s.group()
	require.Equal(s.t, []any{lag, inFlight, age}, []any{g.Lag, g.InFlight, g.LagAge})
}

func TestSampleOfAGroupThatPulls(t *testing.T) {
	s := newSampled(t)
	s.send("T", 5)
	c := s.join("T")
	s.pull(c, 0)
	s.pull(c, 2)
	s.requireLag(5, 2, 5*time.Second) // although it has never committed
	require.Equal(t, 3*time.Second, s.group().Topics[0].ReadyAge)

	s.commit(c, 0)
	s.wait(time.Second)
	s.commit(c, 2)
	s.requireLag(3, 0, 4*time.Second)
	times := s.Meters.Latencies()["G"]
	require.Equal(t, []int64{5000 + 3000, 1000}, []int64{times.Delivery.Sum.Load(), times.Ack.Sum.Load()})
	require.Nil(t, s.group().Jump)

	s.join("U")
	require.Contains(t, s.group().Conflicts[0], "different topics")
	s.Disconnect(c)
	s.requireLag(0, 0, 0) // nobody wants T any more
}

func TestSampleOfAGroupThatPops(t *testing.T) {
	s := newSampled(t)
	s.send("T", 3)
	got, err := s.Receive(t.Context(), tester, &popping.Request{Group: []byte("G"), Topic: []byte("T"), QueueID: -1, Max: 2, Invisible: hour})
	require.NoError(t, err)
	s.requireLag(3, 2, 3*time.Second)
	require.NoError(t, s.Ack(t.Context(), tester, got.Messages[1].Receipt))
	s.wait(time.Minute)
	s.requireLag(2, 1, 63*time.Second)
	require.NoError(t, s.Ack(t.Context(), tester, got.Messages[0].Receipt))
	s.requireLag(1, 0, 61*time.Second)
	times := s.Meters.Latencies()["G"]
	require.Equal(t, []int64{3000, 60_000}, []int64{times.Delivery.Sum.Load(), times.Ack.Sum.Load()})
	require.Positive(t, s.Sampler.Health().OutByteRate)
}

func TestSampleOfAFIFOGroup(t *testing.T) {
	s := newSampled(t)
	s.send("T", 3)
	got, err := s.Receive(t.Context(), tester, fifoRequest(atMost(1)))
	require.NoError(t, err)
	s.requireLag(3, 1, 3*time.Second)
	require.NoError(t, s.Ack(t.Context(), tester, got.Messages[0].Receipt))
	s.requireLag(2, 0, 2*time.Second)
}

func TestSampleTellsOfRetriesAndDeadLetters(t *testing.T) {
	s := newSampled(t)
	s.send("T", 3)
	c := s.join("T")
	for i, pause := range []time.Duration{time.Hour, time.Second, time.Minute} {
		require.NoError(t, s.SendBack(t.Context(), c, &retries.Request{Group: "G", Position: s.pull(c, message.QueueOffset(i))[0].Position}))
		s.wait(pause)
	}
	g := s.group()
	d := g.LastDead
	require.Equal(t, []any{int64(3), int64(2), time.Minute, sending.MaxAttempts, "T"}, []any{g.DeadLetters, d.Burst, d.Age, d.Reason, d.Topic})

	rec := s.pull(c, 0)[0]
	for _, topic := range []string{message.RetryTopic("G"), message.PopRetryTopic("G", "T_1"), message.PopRetryTopicV2("G", "T")} {
		require.NoError(t, s.store.Do(t.Context(), storetest.Topic(topic)))
		_, err := s.sending.Send(t.Context(), admittedSend, sending.NextAttempt(&rec, topic))
		require.NoError(t, err)
	}
	g = s.group()
	require.EqualValues(t, 3, g.Retries)
	require.Positive(t, g.RetryRate)
}

func TestSampleTellsOfJumps(t *testing.T) {
	s := newSampled(t)
	s.send("T", 2100)
	c := s.join("T")
	s.pull(c, 0)
	s.pull(c, 2052)
	require.Equal(t, &sample.Jump{Topic: "T", Messages: 2050, Cause: metrics.JumpAhead}, s.group().Jump)
	s.commit(c, 2054)
	s.commit(c, 0)
	require.Equal(t, &sample.Jump{Topic: "T", Messages: 2054, Cause: metrics.JumpBack}, s.group().Jump)
	s.pull(c, 9100)
	require.Equal(t, &sample.Jump{Topic: "T", Messages: 7000, Cause: metrics.JumpBeyond}, s.group().Jump)
}

func TestSampleTellsOfLateTimers(t *testing.T) {
	s := newSampled(t)
	s.mustSend(t, &sending.Request{Topic: []byte("T"), Body: []byte("x"), MaxReconsume: -1, Properties: message.AppendProperty(nil, "TIMER_DELAY_SEC", "60")})
	require.NoError(t, s.delays.Tend(t.Context()))
	require.Zero(t, s.Sampler.Health().TimerOverdue)
	s.wait(90 * time.Second)
	r := s.Sampler.Health()
	require.Equal(t, []any{int64(1), 30 * time.Second}, []any{r.Timers, r.TimerOverdue})
	require.NoError(t, s.delays.Tend(t.Context()))
	require.Zero(t, s.Sampler.Health().TimerOverdue)
}

func TestSampleTellsOfDamage(t *testing.T) {
	s := newSampled(t)
	s.send("T", 3)
	first := s.pull(s.join("T"), 0)[0].Position
	for range 32 { // until memory has no copy from which the damage could be put back
		s.mustSend(t, &sending.Request{Topic: []byte("T"), Body: make([]byte, 64<<10), MaxReconsume: -1})
	}
	require.Zero(t, s.Sampler.Health().DamagedBytes)
	f, err := s.fs.OpenReadWrite(slices.Min(files(t, s.fs, "a/log")), vfs.WriteCategoryUnspecified)
	require.NoError(t, err)
	_, err = f.WriteAt([]byte("more than can be put back"), int64(first)+20)
	require.NoError(t, errors.Join(err, f.Close()))
	_, err = s.Shard().CheckNow(t.Context())
	require.NoError(t, err)
	require.Positive(t, s.Sampler.Health().DamagedBytes)
}

func TestSampleTellsOfTheReplica(t *testing.T) {
	s := newSampled(t)
	s.mustSend(t, &sending.Request{
		Topic: []byte("T"), Body: []byte("x"), MaxReconsume: -1, SysFlag: message.FlagTransactionPrepared,
		Properties: message.AppendProperty(message.AppendProperty(nil, "TRAN_MSG", "true"), "PGROUP", "P"),
	})
	_, err := s.Send(t.Context(), tester, &sending.Request{Topic: []byte("not valid"), Body: []byte("x")})
	require.Error(t, err)
	s.wait(time.Hour)
	s.Shard().Stats.Sync.ObserveN(time.Second, 100)
	r := s.Sampler.Health()
	require.Equal(t, []any{time.Hour, "P", err.Error(), time.Duration(0)}, []any{r.TransactionAge, r.TransactionGroup, r.Refusal, r.ClockStep})
	require.Positive(t, r.RefusedRate)
	require.Greater(t, r.Sync, time.Second/2)

	s.now.Add(-hour)
	for range 2 {
		r = s.Sampler.Health()
		require.Less(t, r.ClockStep, -59*time.Minute)
		require.Zero(t, r.RefusedRate)
		require.Zero(t, r.Sync)
	}
}

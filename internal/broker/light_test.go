package broker

import (
	"fmt"
	"runtime"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker/delivery/popping"
	"github.com/metaqio/metaq/internal/broker/delivery/pulling"
	"github.com/metaqio/metaq/internal/broker/delivery/retries"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/shard"
	"github.com/metaqio/metaq/message"
)

// pullAll pulls a queue from an offset to its end. It returns the bodies, and
// checks that the messages say in what order they came.
func pullAll(t *testing.T, b *Broker, topic string, from message.QueueOffset) (bodies []string) {
	t.Helper()
	last := message.QueueOffset(-1)
	for {
		r := pulling.Request{Group: []byte("G"), Topic: []byte(topic), Offset: from, Max: 32, Commit: -1, HasExpression: true, Expression: []byte("*")}
		res, records, err := b.Pull(t.Context(), tester, &r)
		require.NoError(t, err)
		for _, rec := range records {
			require.Greater(t, rec.QueueOffset, last)
			require.GreaterOrEqual(t, rec.QueueOffset, from)
			require.Less(t, rec.QueueOffset, res.Next)
			last = rec.QueueOffset
			bodies = append(bodies, string(rec.Body))
		}
		if res.Next >= res.Max || res.Status == pulling.OffsetOverflowOne {
			return bodies
		}
		require.Greater(t, res.Next, from, "%+v", res)
		from = res.Next
	}
}

// sendTo sends a message that names light queues.
func (k *keeping) sendTo(body, lights, more string) error {
	r := benchSend()
	r.Topic, r.QueueID, r.Body, r.Properties = []byte("T"), 0, []byte(body), []byte(message.PropertyMultiDispatch+"\x01"+lights+"\x02"+more)
	_, err := k.b.sending.Send(k.t.Context(), admittedSend, &r)
	return err
}

// A message is in its own queue and in each light queue that it names, at offsets of their own, also after a checkpoint and a restart.
func TestAMessageStandsInLightQueues(t *testing.T) {
	k := newKeeping(t)
	defer func() { require.NoError(t, k.b.Close()) }()
	var all, a, b []string
	for i := range 200 {
		body := fmt.Sprint("m", i)
		all = append(all, body)
		switch i % 4 {
		case 0:
			require.NoError(t, k.sendTo(body, "%LMQ%a", ""))
			a = append(a, body)
		case 1: // what somebody says of offsets does not count
			require.NoError(t, k.sendTo(body, "%LMQ%b,%LMQ%a", "INNER_MULTI_QUEUE_OFFSET\x0155,7\x02"))
			a, b = append(a, body), append(b, body)
		default:
			r := benchSend()
			r.QueueID, r.Body = 0, []byte(body)
			_, err := k.b.sending.Send(t.Context(), admittedSend, &r)
			require.NoError(t, err)
		}
		switch i {
		case 50:
			k.b.store.Shard.CheckpointNow()
		case 120:
			require.NoError(t, k.b.Close())
			k.open()
		}
	}
	for range 2 {
		require.Equal(t, all, pullAll(t, k.b, "T", 0))
		require.Equal(t, a, pullAll(t, k.b, "%LMQ%a", 0))
		require.Equal(t, b, pullAll(t, k.b, "%LMQ%b", 0))
		require.Equal(t, b[7:], pullAll(t, k.b, "%LMQ%b", 7))
		at, err := k.b.store.SearchOffset(t.Context(), "%LMQ%b", 0, k.now.Load()+1, false)
		require.NoError(t, err)
		require.Equal(t, len(b), int(at))
		k.b.store.Shard.CheckpointNow()
	}
	require.Equal(t, 2, k.b.store.Queues.Lights())
	commit(t, k.b, "%LMQ%g", "%LMQ%b", 0, 9)
	p := k.b.testPass()
	p.Begin(&shard.Batch{Done: func(*shard.Batch) {}})
	at, err := p.pull.Offset([]byte("%LMQ%g"), []byte("%LMQ%b"), 0, false, nil)
	p.End()
	require.NoError(t, err)
	require.Equal(t, message.QueueOffset(9), at)
	_, ok := k.b.store.Topic(message.RetryTopic("%LMQ%g"))
	require.False(t, ok, "such groups have nothing of their own but offsets")

	require.NoError(t, k.b.Admin(tester).DeleteTopic(t.Context(), "%LMQ%b"))
	require.NoError(t, k.sendTo("again", "%LMQ%b", ""))
	require.Equal(t, []string{"again"}, pullAll(t, k.b, "%LMQ%b", 0))
}

// A delayed message comes into its light queues when it is delivered; retention takes messages from there too.
func TestLightQueuesAndTime(t *testing.T) {
	k := newKeeping(t)
	defer func() { require.NoError(t, k.b.Close()) }()
	require.NoError(t, k.sendTo("later", "%LMQ%a", "TIMER_DELAY_SEC\x0110\x02"))
	require.NoError(t, k.sendTo("now", "%LMQ%a", ""))
	require.Equal(t, []string{"now"}, pullAll(t, k.b, "%LMQ%a", 0))
	k.now.Add(20_000)
	k.tend()
	require.Equal(t, []string{"now", "later"}, pullAll(t, k.b, "%LMQ%a", 0))
	for range 12 {
		k.send(100_000, "")
	}
	require.NoError(t, k.sendTo("young", "%LMQ%a", ""))
	k.drop()
	require.True(t, k.b.retention.Trim())
	low, high := k.b.bounds("%LMQ%a")
	require.Equal(t, message.QueueOffset(2), low)
	require.Equal(t, message.QueueOffset(3), high)
	require.Equal(t, []string{"young"}, pullAll(t, k.b, "%LMQ%a", low))
}

func (b *Broker) bounds(topic string) (low, high message.QueueOffset) {
	b.store.Shard.RLock()
	defer b.store.Shard.RUnlock()
	q := b.store.Queues.Topic([]byte(topic)).Queues[0]
	return q.Min(), q.End()
}

// Who waits for the first message of a light queue that nobody has used yet gets it.
func TestWaitingForALightQueue(t *testing.T) {
	b := benchBroker(t)
	pull := pulling.Request{Group: []byte("G"), Topic: []byte("%LMQ%a"), Max: 32, Commit: -1, HasExpression: true, Suspend: 1 << 40}
	answer := b.parkPull(t, tester, &pull)
	r := benchSend()
	r.Properties = []byte(message.PropertyMultiDispatch + "\x01%LMQ%a\x02")
	b.mustSend(t, &r)
	res, err := answer()
	require.NoError(t, err)
	require.Equal(t, pulling.Found, res.Status)
	require.Equal(t, 1, res.Count)
}

func TestLightQueuesThatCannotBe(t *testing.T) {
	k := newKeeping(t)
	defer func() { require.NoError(t, k.b.Close()) }()
	conf := *k.b.Config()
	conf.MaxLights = 3
	k.b.Configure(conf)
	for lights, why := range map[string]string{
		"a":                                "does not begin with %LMQ%",
		"%LMQ%":                            "does not begin with %LMQ% and go on",
		"%LMQ%a,":                          "does not begin with",
		"%LMQ%a/b":                         "a comma or a slash",
		"%LMQ%" + strings.Repeat("x", 251): "is too long: 256 bytes, limit 255",
		"%LMQ%a,%LMQ%b,%LMQ%a":             "names the light queue %LMQ%a twice",
		"%LMQ%a,%LMQ%b,%LMQ%c,%LMQ%d":      "the limit is 3 (max-light-queues",
		strings.Repeat("%LMQ%a,", 4000) + "%LMQ%b": "twice",
	} {
		require.ErrorContains(t, k.sendTo("m", lights, ""), why)
	}
	require.LessOrEqual(t, k.b.store.Queues.Lights(), 3)
	require.ErrorContains(t, k.b.Admin(tester).PutTopic(t.Context(), entry.Topic{Name: "%LMQ%x", ReadQueues: 1, WriteQueues: 1, Perm: 6}), "light queues")
	require.NoError(t, k.sendTo("m", "%LMQ%a", ""))
	p := k.b.testPass()
	p.Begin(passBatch())
	_, err := p.pop.Pop(p.b.admittedRead(), &popping.Request{Group: []byte("G"), Topic: []byte("%LMQ%a"), Max: 1})
	p.End()
	require.ErrorContains(t, err, "pulled, not popped")
	require.ErrorContains(t, k.b.retries.SendBack(t.Context(), &retries.Request{Group: "%LMQ%g", MaxReconsume: -1}), "no retries")
}

// BenchmarkLightQueues has 100,000 light queues that get a message now and then, two at a time.
func BenchmarkLightQueues(b *testing.B) {
	br := benchBroker(b)
	const n = 100_000
	names := make([][]byte, n)
	for i := range names {
		names[i] = fmt.Appendf(nil, "%%LMQ%%device-%06d", i)
	}
	var before, after runtime.MemStats
	runtime.GC()
	runtime.GC() // pools keep their content through one collection
	runtime.ReadMemStats(&before)
	require.NoError(b, br.Registry.EnsureLights(b.Context(), names...))
	runtime.GC()
	runtime.GC()
	runtime.ReadMemStats(&after)
	p, batch, r := br.testPass(), passBatch(), benchSend()
	props := append([]byte(nil), r.Properties...)
	i := 0
	b.ReportAllocs()
	for b.Loop() {
		if i%64 == 0 {
			batch.Reset()
			p.Begin(batch)
		}
		r.Properties = fmt.Appendf(props, "%s\x01%s,%s\x02", message.PropertyMultiDispatch, names[i*7919%n], names[(i*7919+1)%n])
		if _, err := p.send.Send(admittedSend, &r); err != nil {
			b.Fatal(err)
		}
		if i++; i%64 == 0 {
			p.End()
		}
	}
	if i%64 != 0 {
		p.End()
	}
	b.ReportMetric(float64(after.HeapAlloc-before.HeapAlloc)/n, "B/queue")
}

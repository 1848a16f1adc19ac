package broker

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker/delivery/lite"
	"github.com/metaqio/metaq/internal/broker/delivery/popping"
	"github.com/metaqio/metaq/internal/broker/flow/readgate"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/view/queue"
	"github.com/metaqio/metaq/message"
)

// timedGate holds all readers until a time, and then allows two messages a read.
type timedGate struct {
	mu                     sync.Mutex
	until                  time.Time
	asked, messages, bytes int
	reader                 readgate.Reader
}

func (g *timedGate) Allow(readgate.Reader) readgate.Grant {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.asked++
	return readgate.Grant{Max: 2, Wait: time.Until(g.until)}
}

func (g *timedGate) Delivered(r readgate.Reader, d readgate.Delivery) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.reader, g.messages, g.bytes = r, g.messages+d.Messages, g.bytes+d.Bytes
}

func (g *timedGate) holdFor(d time.Duration) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.until, g.asked = time.Now().Add(d), 0
}

func (g *timedGate) questions() int {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.asked
}

// gatedRig is a broker behind a timedGate. Its messages are in topic T, and in the lite topic a.
type gatedRig struct {
	t    *testing.T
	b    *Broker
	gate *timedGate
}

func newGatedRig(t *testing.T) gatedRig {
	r := gatedRig{t, benchBroker(t), &timedGate{}}
	r.b.store.Gates.Add(r.gate)
	ctx, stop := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() { _ = r.b.polls.Run(ctx) })
	t.Cleanup(func() {
		stop()
		running.Wait()
		r.b.lite.Reset()
	})
	return r
}

func (r gatedRig) send(n int) {
	for range n {
		send := benchSend()
		send.QueueID, send.Properties = 0, message.AppendProperty(nil, message.PropertyMultiDispatch, queue.LiteQueue("T", "a"))
		r.b.mustSend(r.t, &send)
		synctest.Wait()
	}
}

func (r gatedRig) receive(wait time.Duration, change func(*popping.Request)) int {
	request := &popping.Request{Group: []byte("G"), Topic: []byte("T"), QueueID: -1, Max: 32, Invisible: hour, Wait: wait}
	change(request)
	if request.Subscriber != "" {
		require.NoError(r.t, r.b.SyncLite(r.t.Context(), tester, &lite.Request{Action: lite.Add, ClientID: "c", Group: "G", Topic: "T", Names: []string{"a"}}))
	}
	got, err := r.b.Receive(r.t.Context(), tester, request)
	require.NoError(r.t, err)
	require.False(r.t, got.More && len(got.Messages) == 0, "the client would come again at once")
	return len(got.Messages)
}

var gatedReads = map[string]func(r gatedRig, wait time.Duration) int{
	"pull": func(r gatedRig, wait time.Duration) int {
		pull := anyPull()
		pull.Suspend = wait
		res, records, err := r.b.Pull(r.t.Context(), tester, pull)
		require.NoError(r.t, err)
		require.EqualValues(r.t, len(records), res.Next)
		return len(records)
	},
	"pop": func(r gatedRig, wait time.Duration) int { return r.receive(wait, func(*popping.Request) {}) },
	"ordered pop": func(r gatedRig, wait time.Duration) int {
		return r.receive(wait, func(q *popping.Request) { q.Order = true })
	},
	"FIFO": func(r gatedRig, wait time.Duration) int {
		return r.receive(wait, func(q *popping.Request) { q.ByMessageGroup = true })
	},
	"lite": func(r gatedRig, wait time.Duration) int {
		return r.receive(wait, func(q *popping.Request) { q.Subscriber = "c" })
	},
}

func TestAGateHoldsEachKindOfReaderInItsLongPoll(t *testing.T) {
	for name, read := range gatedReads {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r, got, began := newGatedRig(t), make(chan int), time.Now()
				r.gate.holdFor(12500 * time.Millisecond)
				go func() { got <- read(r, 10*time.Second) }()
				synctest.Wait()
				require.Zero(t, r.gate.questions(), "there is nothing to read")
				r.send(20)
				require.Equal(t, 1, r.gate.questions(), "only the first arrival wakes the request")
				require.Zero(t, <-got)
				require.InDelta(t, 10, time.Since(began).Seconds(), 0.2)
				require.LessOrEqual(t, r.gate.questions(), 12)

				require.Zero(t, read(r, 0))
				require.Equal(t, 2, read(r, time.Minute))
				require.InDelta(t, 12.5, time.Since(began).Seconds(), 0.2)
				require.Equal(t, 2, r.gate.messages)
				require.Greater(t, r.gate.bytes, 2*len(benchSend().Body))
				require.Equal(t, "G T test", r.gate.reader.Group.Name+" "+r.gate.reader.Topic.Name+" "+r.gate.reader.User)
			})
		})
	}
}

func TestAHeldPullCommitsAndCanBeWoken(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, pull := newGatedRig(t), anyPull()
		r.send(5)
		r.gate.holdFor(time.Hour)
		pull.Offset, pull.Commit, pull.Suspend = 4, 3, time.Minute
		answer := r.b.parkPull(t, tester, pull)
		synctest.Wait()
		require.EqualValues(t, 3, r.b.store.Offsets.Named("G", "T").At(0))

		began := time.Now()
		r.gate.holdFor(0)
		r.b.store.Gates.Wake()
		res, err := answer()
		require.NoError(t, err)
		require.Equal(t, 1, res.Count)
		require.Zero(t, time.Since(began))
	})
}

func TestANewGroupThatIsHeldMissesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newGatedRig(t)
		r.send(3)
		require.NoError(t, r.b.store.Do(t.Context(), &entry.PutGroup{Group: entry.DefaultGroup("new")}))
		r.gate.holdFor(time.Hour)
		require.Zero(t, r.receive(0, func(q *popping.Request) { q.Group, q.FromEnd = []byte("new"), true }))
		synctest.Wait()
		require.Zero(t, r.b.store.Offsets.Named("new", "T").At(0), "its start is fixed while the topic is young")
	})
}

package broker

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker/delivery/popping"
	"github.com/metaqio/metaq/internal/broker/delivery/timers"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/shard"
	"github.com/metaqio/metaq/message"
)

// keeping is a broker with a small log and a clock that is set by hand.
type keeping struct {
	t   *testing.T
	fs  *vfs.MemFS
	b   *Broker
	now atomic.Int64
}

func newKeeping(t *testing.T) *keeping {
	k := &keeping{t: t, fs: vfs.NewCrashableMem()}
	k.now.Store(1_800_000_000_000)
	k.open()
	require.NoError(t, k.b.Admin(tester).PutTopic(t.Context(), entry.Topic{Name: "T", ReadQueues: 1, WriteQueues: 1, Perm: 6}))
	return k
}

func (k *keeping) open() {
	var err error
	k.b, _, err = Open(Options{
		Shard: shard.Options{
			FS: k.fs, Dir: "shard", SlowSync: time.Hour, SegmentBytes: 1 << 20, RingBytes: 1 << 20, Manual: true, Now: k.now.Load,
		},
		Config: Defaults(),
	})
	require.NoError(k.t, err)
}

// crash cuts the power and starts again with what is on the disk.
func (k *keeping) crash(rng *rand.Rand) {
	left := k.fs.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: rng.IntN(101), RNG: rng})
	require.NoError(k.t, k.b.Close())
	k.fs = left
	k.open()
}

func (k *keeping) send(body int, props string) message.Position {
	k.t.Helper()
	r := benchSend()
	r.Topic, r.QueueID, r.Body, r.Properties = []byte("T"), 0, make([]byte, body), []byte(props)
	sent, err := k.b.sending.Send(k.t.Context(), admittedSend, &r)
	require.NoError(k.t, err)
	return sent.Positions[0]
}

// drop gives up all segments but the newest.
func (k *keeping) drop() {
	segments := k.b.store.Shard.Log().Segments()
	require.NoError(k.t, k.b.store.Do(k.t.Context(), &entry.DropLog{Before: segments[len(segments)-1].Start, Reason: "test"}))
	k.b.store.Shard.CheckpointNow()
}

// tend delivers what is due.
func (k *keeping) tend() { require.NoError(k.t, k.b.delays.Tend(k.t.Context())) }

// Segments go although delayed and half messages lie in them; those are delivered and committed all the
// same, once, after power cuts at any time, and nothing is left of them then.
func TestRetentionKeepsWhatIsNeeded(t *testing.T) {
	for seed := range uint64(5) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			rng := rand.New(rand.NewPCG(seed, 9))
			k := newKeeping(t)
			defer func() { require.NoError(t, k.b.Close()) }()
			const n = 30
			for i := range n {
				k.send(1000, fmt.Sprintf("TIMER_DELAY_SEC\x01%d\x02UNIQ_KEY\x01D%d\x02", 1000+i, i))
			}
			h := halfOf(t, k.b, "T", "H")
			for range 5 {
				for range 15 {
					k.send(100_000, "")
				}
				k.drop()
				require.Greater(t, k.b.store.Shard.Log().Start(), h.Half)
				if rng.IntN(2) == 0 {
					k.crash(rng)
				}
			}
			require.Equal(t, n, k.b.timers.Len())
			end := k.b.end("T", 0)
			list, err := k.b.delays.List(timers.Query{Limit: 3})
			require.NoError(t, err)
			require.Equal(t, "D0", list.Timers[0].Key)
			k.now.Add(1_000_000 + n/2*1000)
			if rng.IntN(2) == 0 {
				k.crash(rng)
			}
			k.tend()
			require.NoError(t, k.b.transactions.End(t.Context(), &h))
			k.crash(rng)
			k.now.Add(n * 1000)
			k.tend()
			require.Zero(t, k.b.timers.Len())
			require.Equal(t, end+n+1, k.b.end("T", 0))
			k.send(10, "")
			k.b.store.Shard.CheckpointNow()
			_, err = k.b.store.Shard.ReadKept(nil, h.Half)
			require.Error(t, err, "what is not needed any more is gone")
		})
	}
}

// Recalls and deliveries are decided by one goroutine: each message has one outcome, and who asked is told which.
func TestC086C087ARecallInTheLastMomentHasOneOutcome(t *testing.T) {
	b := benchBroker(t)
	ctx, cancel := testContext(t)
	ended := make(chan error, 1)
	go func() { ended <- b.delays.Run(ctx) }()
	defer func() { cancel(); require.NoError(t, <-ended) }()
	before := b.end("T", 0)
	const n = 200
	results := make(chan error, n)
	for i := range n {
		r := benchSend()
		r.Topic, r.QueueID = []byte("T"), 0
		r.Properties = []byte("TIMER_DELAY_MS\x01" + strconv.Itoa(20+i%10) + "\x02UNIQ_KEY\x01" + strconv.Itoa(i) + "\x02")
		sent, err := b.sending.Send(t.Context(), admittedSend, &r)
		require.NoError(t, err)
		time.AfterFunc(time.Duration(20+i%12)*time.Millisecond, func() {
			_, err := b.Recall(ctx, tester, &timers.RecallRequest{Topic: "T", Handle: string(sent.Handle)})
			results <- err
		})
	}
	recalled := 0
	for range n {
		if err := <-results; err == nil {
			recalled++
		} else {
			require.Equal(t, refusal.IllegalOperation, refusal.Of(err).Reason, err)
		}
	}
	require.Eventually(t, func() bool { return b.Gauges().Timers == 0 }, time.Minute, time.Millisecond)
	require.Equal(t, n-recalled, int(b.end("T", 0)-before))
	t.Logf("%d recalled in time", recalled)
}

func (k *keeping) receive(order bool) (offsets []message.QueueOffset) {
	k.t.Helper()
	got, err := k.b.Receive(k.t.Context(), tester, &popping.Request{Group: []byte("G"), Topic: []byte("T"), QueueID: -1, Max: 32, Invisible: 1000, Order: order})
	require.NoError(k.t, err)
	for _, m := range got.Messages {
		offsets = append(offsets, m.Record.QueueOffset)
	}
	return offsets
}

// fillAndDrop sends messages until the first is gone, and trims no queue. It returns the first one's place, and the first offset that is left.
func (k *keeping) fillAndDrop() (first entry.Location, left message.QueueOffset) {
	var positions []message.Position
	for range 15 {
		positions = append(positions, k.send(100_000, ""))
	}
	k.drop()
	left = message.QueueOffset(slices.IndexFunc(positions, func(at message.Position) bool { return at >= k.b.store.Shard.Log().Start() }))
	require.Positive(k.t, left)
	return entry.Location{Position: positions[0], Size: 100_000}, left
}

func TestAPopPassesOverWhatRetentionHasGivenUp(t *testing.T) {
	for _, order := range []bool{false, true} {
		k := newKeeping(t)
		_, left := k.fillAndDrop()
		got := k.receive(order)
		require.NotEmpty(t, got)
		require.Equal(t, left, got[0])
		require.NoError(t, k.b.Close())
	}
}

// A follower that lags may delete a segment before it folds a pop that was on its way.
func TestAnOrderedLeaseWhoseRecordIsGoneDoesNotBlockItsQueue(t *testing.T) {
	k := newKeeping(t)
	defer func() { require.NoError(t, k.b.Close()) }()
	require.Empty(t, k.receive(true))
	first, left := k.fillAndDrop()
	require.NoError(t, k.b.store.Do(t.Context(), &entry.Pop{
		Group: "G", Topic: "T", Order: true, Time: k.now.Load(), Invisible: 1000,
		Items: []entry.Popped{{Next: 1, Bits: 1, Places: entry.AppendLocation(nil, entry.Location{}, first)}},
	}))
	require.Empty(t, k.receive(true), "the lease holds the queue")
	k.now.Add(2000)
	got := append(k.receive(true), k.receive(true)...)
	require.NotEmpty(t, got)
	require.Equal(t, left, got[0])
}

func TestADelayedMessageIsDeliveredOnceHoweverOftenTheViewsAreLost(t *testing.T) {
	k := newKeeping(t)
	defer func() { require.NoError(t, k.b.Close()) }()
	k.send(10, "TIMER_DELAY_SEC\x01100\x02")
	k.fillAndDrop()
	require.NoError(t, k.b.Close())
	k.now.Add(200_000) // a running broker would not count a jump
	k.open()
	k.tend()
	require.Zero(t, k.b.timers.Len())
	for round := range 2 {
		require.NoError(t, k.b.Close())
		require.NoError(t, k.fs.RemoveAll("shard/views"))
		k.open()
		require.Zero(t, k.b.timers.Len(), "round %d", round)
		k.fillAndDrop()
	}
}

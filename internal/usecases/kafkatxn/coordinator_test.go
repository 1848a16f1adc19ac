package kafkatxn

import (
	"context"
	"fmt"
	"log/slog"
	"math"
	"sync"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/leader"
	"github.com/metaqio/metaq/internal/storage/shard"
)

const maxIDs = 8

// rig is a coordinator on one shard with async durability.
type rig struct {
	*Coordinator
	t     *testing.T
	disk  *vfs.MemFS
	shard string
}

func start(t *testing.T, disk *vfs.MemFS) *rig {
	r := &rig{t: t, disk: disk, shard: broker.Defaults().Name}
	b, _, err := broker.Open(broker.Options{
		Shard: shard.Options{
			FS: disk, Dir: "shard", RingBytes: 4 << 20, SegmentBytes: 4 << 20, SlowSync: time.Hour, Durability: shard.Async, SyncInterval: time.Hour,
		},
		Config: broker.Defaults(),
	})
	require.NoError(t, err)
	s := New(leader.New(leader.Options{Control: b}), Options{
		Histories: func() map[string]int64 { return map[string]int64{r.shard: 0} }, Log: slog.New(slog.DiscardHandler),
		MaxTimeout: func() time.Duration { return 30 * 24 * time.Hour }, MaxIDs: func() int { return maxIDs },
	})
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() { b.Run(ctx) })
	running.Go(func() { s.Run(ctx) })
	t.Cleanup(func() {
		cancel()
		running.Wait()
		require.NoError(t, b.Close())
	})
	require.Eventually(t, func() bool { return s.Coordinator() != nil }, time.Minute, time.Millisecond)
	r.Coordinator = s.Coordinator()
	return r
}

func (r *rig) tryInit(user, id string) (Request, error) {
	caller := *broker.ServerCaller()
	caller.User = user
	request := Request{ID: id, Producer: Producer{-1, -1}, Caller: &caller}
	var err error
	request.Producer, err = r.Init(r.t.Context(), request, 30*24*time.Hour)
	return request, err
}

func (r *rig) init(user, id string) Request {
	request, err := r.tryInit(user, id)
	require.NoError(r.t, err)
	return request
}

func (r *rig) begin(request Request) {
	_, err := r.AddShards(r.t.Context(), request, []string{r.shard}, false)
	require.NoError(r.t, err)
}

// age moves the last use of all IDs back. The clock is then trusted, as after a longer run.
func (r *rig) age(d time.Duration) {
	require.NoError(r.t, r.control.ClockSet(r.t.Context()))
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, t := range r.all {
		t.Updated -= d.Milliseconds()
	}
}

func (r *rig) has(id string) bool {
	_, exists := r.Find(id)
	return exists
}

func TestAProducerGetsANewIDWhenItsEpochsAreUsedUp(t *testing.T) {
	r := start(t, vfs.NewMem())
	last := r.init("", "job")
	last.Producer.Epoch = math.MaxInt16 - 1
	r.mu.Lock()
	r.all["job"].Producer = last.Producer
	r.mu.Unlock()
	r.begin(last)
	next, err := r.End(t.Context(), last, true, true)
	require.NoError(t, err)
	require.NotEqual(t, last.Producer.ID, next.ID)
	require.Zero(t, next.Epoch)

	again, err := r.End(t.Context(), last, true, true)
	require.NoError(t, err)
	require.Equal(t, next, again)
	_, err = r.AddShards(t.Context(), last, []string{r.shard}, false)
	require.True(t, refusal.Is(err, refusal.Conflict), err)
	last.Producer = next
	r.begin(last)
}

func TestOneUserCannotTakeAllIDs(t *testing.T) {
	r := start(t, vfs.NewMem())
	for i := range maxIDs {
		request := r.init("greedy", fmt.Sprint(i))
		if i == 0 {
			r.begin(request)
		}
	}
	_, err := r.tryInit("greedy", "one more")
	require.ErrorContains(t, err, IDsSetting)

	r.init("modest", "a")
	require.Equal(t, []bool{true, false, true}, []bool{r.has("0"), r.has("1"), r.has("2")}, "the oldest ID without a transaction expires")
	r.age(minIdleTime + time.Minute)
	r.init("greedy", "one more")
	require.True(t, r.has("a"))
}

func TestAnIdleIDExpiresUnlessItsTransactionIsOpen(t *testing.T) {
	r := start(t, vfs.NewMem())
	idle := r.init("", "idle")
	r.begin(r.init("", "open"))
	r.age(idleTime + time.Minute)
	r.mu.Lock()
	r.expireIdle()
	r.mu.Unlock()
	require.Eventually(t, func() bool { return r.IDs() == 1 }, time.Minute, 10*time.Millisecond)
	require.True(t, r.has("open"))
	_, err := r.AddShards(t.Context(), idle, []string{r.shard}, false)
	require.ErrorIs(t, err, errUnknownProducer)
}

func TestEachAnswerOutlastsAPowerCut(t *testing.T) {
	r := start(t, vfs.NewCrashableMem())
	afterCut := func() Row {
		row, exists := start(t, r.disk.CrashClone(vfs.CrashCloneCfg{})).Find("job")
		require.True(t, exists)
		return row
	}
	request := r.init("", "job")
	require.Equal(t, request.Producer, afterCut().Producer)
	r.begin(request)
	require.Equal(t, map[string]int64{r.shard: 0}, afterCut().Shards)
	_, err := r.End(t.Context(), request, true, true)
	require.NoError(t, err)
	require.Equal(t, Committed, afterCut().Outcome)
}

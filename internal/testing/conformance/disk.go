package conformance

import (
	"bytes"
	"fmt"
	"math"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/delivery/pulling"
	"github.com/metaqio/metaq/internal/broker/delivery/timers"
	"github.com/metaqio/metaq/internal/broker/flow/diskbudget"
	"github.com/metaqio/metaq/internal/broker/observe/search"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/storage/commitlog"
	"github.com/metaqio/metaq/internal/storage/shard"
	"github.com/metaqio/metaq/message"
)

// diskGate blocks selected disk operations, or makes them fail.
type diskGate struct {
	closed      atomic.Bool
	fails       error // instead of blocking
	matches     func(op errorfs.Op) bool
	open        chan struct{}
	once        sync.Once
	intercepted atomic.Int64
}

func newGate(matches func(op errorfs.Op) bool) *diskGate {
	return &diskGate{matches: matches, open: make(chan struct{})}
}

// wrap routes the disk operations of a broker through the diskGate.
func (g *diskGate) wrap(o *broker.Options) {
	o.Shard.FS = errorfs.Wrap(o.Shard.FS, errorfs.InjectorFunc(func(op errorfs.Op) error {
		if !g.closed.Load() || !g.matches(op) {
			return nil
		}
		g.intercepted.Add(1)
		if g.fails == nil {
			<-g.open
		}
		return g.fails
	}))
}

// release lets everything through for good.
func (g *diskGate) release() {
	g.closed.Store(false)
	g.once.Do(func() { close(g.open) })
}

func inLog(op errorfs.Op) bool {
	return strings.HasSuffix(op.Path, ".log") && strings.Contains(op.Path, "log/")
}

// While consumers of old messages wait for the disk, sends and consumers at the end go on.
func (s suite) TestC048ReadersOfTheDiskHoldUpNobody(t *testing.T) {
	g := newGate(func(op errorfs.Op) bool { return inLog(op) && op.Kind == errorfs.OpFileReadAt })
	defer g.release()
	r, c := s.start(t, options{
		broker: func(o *broker.Options) {
			coldIndex(o)
			o.Budget = diskbudget.New(diskbudget.Options{Slots: 2})
			o.Shard.CheckpointBytes = 1 << 30 // none comes by itself, so that what is new stays in memory
			g.wrap(o)
		},
		shard: func(o *shard.Options) { o.RingBytes, o.SegmentBytes = 1<<20, 1<<20 },
	})
	old := r.client()
	r.makeTopic("Old", 1)
	r.makeTopic("T", 1)
	c.fill("Old", 0, 400, strings.Repeat("x", 10_000))
	r.untilCold(c, "Old")
	g.closed.Store(true)
	var cold []<-chan pulled
	for i := range 40 {
		cold = append(cold, old.pullLater("READER", "Old", 0, int64(i), waitFor(0)))
	}
	eventually(t, func() bool { return g.intercepted.Load() > 0 }, "they wait for the disk")
	for i := range int64(100) {
		waits := c.pullLater("TAIL", "T", 0, i)
		require.Equal(t, i, r.client().mustSend("T", 0, "x", ""))
		requireStatus(t, wait(t, waits), pulling.Found)
	}
	for _, a := range cold {
		require.Empty(t, a)
	}
	g.release()
	for _, a := range cold {
		require.NoError(t, wait(t, a).err)
	}
}

// The delivery of messages that are due at once, too many for one entry, fails for a while: when it goes on, each is delivered once.
func (s suite) TestC077ADeliveryThatFailsIsRepeatedOnce(t *testing.T) {
	g := newGate(func(op errorfs.Op) bool {
		return inLog(op) && (op.Kind == errorfs.OpFileWriteAt || op.Kind == errorfs.OpFileWrite)
	})
	g.fails = fmt.Errorf("write: %w", syscall.ENOSPC)
	r, c := s.start(t, options{queues: 1, stopped: true, broker: g.wrap, shard: func(o *shard.Options) { o.RingBytes, o.SegmentBytes = 1<<20, 4<<20 }})
	due := fmt.Sprint(int64(epoch + 100))
	for i := range 20 {
		c.mustSend("T", 0, fmt.Sprintf("%020000d", i), props("TIMER_DELIVER_MS", due))
	}
	g.closed.Store(true)
	r.clock.Add(100)
	eventually(t, func() bool { return g.intercepted.Load() > 1 }, "the delivery has failed")
	require.Equal(t, int64(20), r.b.Info().Timers)
	requireRefused(t, c.send("T", 0, "now", "").err, refusal.Unavailable)
	g.release()
	eventually(t, func() bool { r.clock.Add(10); return r.high("T", 0) >= 20 }, "it is tried again")
	c.await("T", 0, 19)
	eventually(t, func() bool { return r.b.Info().Timers == 0 }, "none is pending")
	require.Equal(t, int64(20), c.mustSend("T", 0, "next", ""))
	for range 2 {
		got, _ := c.readAll("T", 0)
		require.Len(t, got, 21)
		require.Len(t, slices.Compact(slices.Sorted(slices.Values(got))), 21, "each once")
		c = r.restart()
	}
}

// With synchronous durability nobody sees a message before it is on the disk.
func (s suite) TestC208AMessageIsSeenWhenItIsSafe(t *testing.T) {
	g := newGate(func(op errorfs.Op) bool {
		return inLog(op) && (op.Kind == errorfs.OpFileSync || op.Kind == errorfs.OpFileSyncData || op.Kind == errorfs.OpFileSyncTo)
	})
	defer g.release()
	r, c := s.start(t, options{queues: 1, broker: g.wrap, shard: func(o *shard.Options) { o.Durability = shard.Sync }})
	producer := r.client()
	r.makeGroup("G", nil)
	waits := c.pullLater("G", "T", 0, 0)
	r.untilWaiting(1)
	g.closed.Store(true)
	sent := producer.sendLater("T", 0, "x", "")
	eventually(t, func() bool { return g.intercepted.Load() > 0 }, "the message is written, and waits for its sync")
	for range 20 {
		requirePulled(t, r.client().pull("G", "T", 0, 0), pulling.NoMessageInQueue, 0, 0, 0)
	}
	require.Empty(t, waits)
	require.Empty(t, sent)
	g.release()
	require.NoError(t, wait(t, sent).err)
	requirePulled(t, wait(t, waits), pulling.Found, 1, 0, 1)
}

// failing is a server whose first segment cannot be read as long as the diskGate is closed.
type failing struct {
	*rig
	c *client
	g *diskGate
}

func (s suite) startFailing(t *testing.T) *failing {
	f := &failing{g: newGate(func(op errorfs.Op) bool {
		return op.Kind == errorfs.OpFileReadAt && strings.HasSuffix(op.Path, "log/00000000000000000000.log")
	})}
	f.g.fails = syscall.EIO
	f.rig, f.c = s.start(t, options{
		queues: 1, broker: f.g.wrap,
		stopped: true,
		shard:   func(o *shard.Options) { o.SegmentBytes, o.RingBytes = 1<<20, 1<<20 },
	})
	f.makeTopic("Fill", 1)
	return f
}

// fail makes the disk fail for what was sent so far.
func (f *failing) fail() {
	f.c.fill("Fill", 0, 300, strings.Repeat("x", 10_000))
	f.g.closed.Store(true)
}

// Popped messages that cannot be read now come again when they can, and those of others do not wait for them.
func (s suite) TestPoppedMessagesWaitForADiskThatFails(t *testing.T) {
	f := s.startFailing(t)
	var want []string
	for i := range 20 {
		want = append(want, fmt.Sprint(i))
		f.c.mustSend("T", 0, want[i], "")
	}
	require.Len(t, f.c.pop("G", "T", popAtMost(32)), 20)
	f.fail()
	f.makeTopic("Young", 1)
	f.c.mustSend("Young", 0, "young", "")
	require.Len(t, f.c.pop("G", "Young"), 1)
	f.pass(2 * time.Minute)
	require.Equal(t, []string{"young"}, bodiesOf(f.c.pop("G", "Young")))
	require.True(t, f.log.has("it is kept, and tried again"))
	for range 5 {
		f.pass(time.Minute)
	}
	require.Empty(t, f.c.pop("G", "T"))
	f.g.release()
	f.pass(time.Minute)
	var got []string
	for _, p := range f.c.pop("G", "T", popAtMost(32)) {
		got = append(got, string(p.Record.Body))
	}
	require.ElementsMatch(t, want, got)
}

func (s suite) TestALookupFailsWhileItsMessageCannotBeRead(t *testing.T) {
	f := s.startFailing(t)
	f.c.mustSend("T", 0, "order", "KEYS\x01k\x02TAGS\x01k\x02")
	f.fail()
	queries := []search.Query{{Topic: "T", Key: "k", Max: 32}, {Topic: "T", Key: "k", Kind: search.Tag, Max: 32}}
	for _, q := range queries {
		_, err := f.admin().Query(t.Context(), &q)
		require.Error(t, err, q.Kind)
	}
	require.Error(t, f.admin().QueryAll(t.Context(), &search.Query{Key: "k", Max: 32}, func(*message.Record) bool { return true }))
	f.g.release()
	for _, q := range queries {
		found, err := f.admin().Query(t.Context(), &q)
		require.NoError(t, err)
		require.Equal(t, 1, found.Count, q.Kind)
	}
}

// What a group has not read of the retries of its pops comes to where it pulls, in order, when the disk can be read again.
func (s suite) TestLeftOversWaitForADiskThatFails(t *testing.T) {
	f := s.startFailing(t)
	f.c.numbered("T", 3)
	require.Len(t, f.c.pop("G", "T", popAtMost(32)), 3)
	f.pass(2 * time.Minute) // they lie in the retry topic of its pops
	f.fail()
	require.NoError(t, f.popMode("G", false))
	f.pass(time.Minute)
	require.Positive(t, f.g.intercepted.Load())
	f.g.release()
	f.pass(time.Minute)
	var got []string
	retry, _ := f.b.Topic(message.RetryTopic("G"))
	for q := range int(retry.ReadQueues) {
		got = append(got, bodies(f.c.read(message.RetryTopic("G"), q, 0))...)
	}
	require.ElementsMatch(t, []string{"0", "1", "2"}, got)
}

// A half message that is too old, and cannot be read, stays open until it can be put where an operator finds it. So does a delayed one.
func (s suite) TestHalfAndDelayedMessagesWaitForADiskThatFails(t *testing.T) {
	f := s.startFailing(t)
	f.c.half("T", 0, "half", "K")
	f.c.timed(3600_000, "delayed")
	f.fail()
	for range 73 {
		f.pass(time.Hour)
	}
	require.Equal(t, 1, f.b.Gauges().Timers)
	require.Equal(t, 1, f.admin().Transactions(-1, "", 10).Open)
	f.g.release()
	f.pass(time.Minute)
	require.Equal(t, "delayed", string(f.c.await("T", 0, 0).Body))
	require.Equal(t, "half", string(f.c.await(message.TopicTransactionStale, 0, 0).Body))
	require.Zero(t, f.admin().Transactions(-1, "", 10).Open)
}

// A delayed, a half and a popped message that the disk has damaged are given up and told; those beside them are not.
func (s suite) TestDamagedMessagesAreGivenUpAlone(t *testing.T) {
	t.Run("known", func(t *testing.T) {
		s.givenUpAlone(t, func(f *failing, at int64, _ string) {
			f.b.Shard().Log().MarkDamaged(commitlog.Span{From: message.Position(at), To: message.Position(at) + 1})
		})
	})
	t.Run("three bytes of the body", func(t *testing.T) {
		s.givenUpAlone(t, func(f *failing, at int64, body string) {
			f.b.Shard().SetPeers(func() []shard.Peer { return nil }) // no other replica has the message
			file, err := f.fs.OpenReadWrite(f.b.Shard().Log().Segments()[0].Path, vfs.WriteCategoryUnspecified)
			require.NoError(t, err)
			record := make([]byte, 200)
			_, err = file.ReadAt(record, at)
			require.NoError(t, err)
			n := bytes.Index(record, []byte(body))
			require.Positive(t, n)
			_, err = file.WriteAt([]byte("XXX"), at+int64(n))
			require.NoError(t, err)
			require.NoError(t, file.Close())
		})
	})
}

func (s suite) givenUpAlone(t *testing.T, damage func(f *failing, at int64, body string)) {
	f := s.startFailing(t)
	c := f.c
	for i := range 3 {
		c.mustSend("T", 0, fmt.Sprint("popped ", i), "")
	}
	popped := c.pop("G", "T", popAtMost(32))
	require.Len(t, popped, 3)
	f.makeTopic("Later", 1)
	for i := range 3 {
		c.mustSend("Later", 0, fmt.Sprint("later ", i), props("TIMER_DELAY_SEC", "3600"))
	}
	waiting, err := f.admin().Timers(timers.Query{Limit: 3})
	require.NoError(t, err)
	halves := []sent{c.half("T", 0, "half 0", "K0"), c.half("T", 0, "half 1", "K1")}
	f.fail()
	f.g.release()
	damage(f, int64(popped[1].Record.Position), "popped 1")
	damage(f, int64(waiting.Timers[1].Position), "later 1")
	damage(f, int64(halves[0].Positions[0]), "half 0")

	f.pass(2 * time.Minute)
	require.ElementsMatch(t, []string{"popped 0", "popped 2"}, bodiesOf(c.pop("G", "T", popAtMost(32))))
	require.True(t, f.log.has(`damaged, and given up" group=G topic=T queue=0 offset=1`))
	f.pass(time.Hour)
	c.await("Later", 0, 1)
	require.ElementsMatch(t, []string{"later 0", "later 2"}, bodies(c.read("Later", 0, 0)))
	require.True(t, f.log.has("a delayed message is damaged, and given up"))
	require.Zero(t, f.b.Gauges().Timers)
	f.pass(73 * time.Hour)
	require.Equal(t, []string{"half 1"}, bodies(c.read(message.TopicTransactionStale, 0, 0)))
	require.True(t, f.log.has("a half message that nobody has decided is damaged"))
	require.Zero(t, f.admin().Transactions(-1, "", 10).Open)
}

func (s suite) TestAPopGetsTheNeighboursOfADamagedMessageAtOnce(t *testing.T) {
	f := s.startFailing(t)
	for i := range 4 {
		f.c.mustSend("T", 0, fmt.Sprint(i), "")
	}
	stored := f.c.read("T", 0, 0)
	f.fail()
	f.g.release()
	for _, i := range []int{0, 2} {
		f.b.Shard().Log().MarkDamaged(commitlog.Span{From: stored[i].Position, To: stored[i].Position + 1})
	}
	require.Equal(t, []string{"1", "3"}, bodiesOf(f.c.pop("G", "T", popAtMost(32))))
}

// A message that the disk has damaged keeps neither the compaction of its topic from going on, nor the retention.
func (s suite) TestADamagedMessageHoldsUpNoOther(t *testing.T) {
	f := s.startFailing(t)
	c := f.c
	f.makeWith("C", 1, compacted)
	f.makeWith("R", 1, "+retention.time=1h")
	var at []int64
	for i := range 40 {
		c.mustSend("C", 0, fmt.Sprint(i), props("KEYS", fmt.Sprint("key", i%4)))
		c.mustSend("R", 0, fmt.Sprint(i), "")
	}
	for _, topic := range []string{"C", "R"} {
		at = append(at, int64(c.read(topic, 0, 0)[20].Position))
	}
	f.fail()
	f.g.release()
	for _, p := range at {
		f.b.Shard().Log().MarkDamaged(commitlog.Span{From: message.Position(p), To: message.Position(p) + 1})
	}
	f.pass(2 * time.Hour)
	eventually(t, func() bool { return f.low("R", 0) == 40 }, "all are old")
	eventually(t, func() bool { return f.log.has("queue compacted") }, "the rest is compacted")
	eventually(t, func() bool { return len(c.read("C", 0, 21)) < 19 }, "they can be read until the checkpoint that follows")
	require.Equal(t, []string{"36", "37", "38", "39"}, bodies(c.read("C", 0, 21)))
}

// uncachedFS has no page cache: its files seem to be on a disk, and cannot be mapped.
type uncachedFS struct{ vfs.FS }

type uncachedFile struct{ vfs.File }

func (fs uncachedFS) OpenReadWrite(name string, category vfs.DiskWriteCategory, opts ...vfs.OpenOption) (vfs.File, error) {
	f, err := fs.FS.OpenReadWrite(name, category, opts...)
	if err != nil {
		return nil, err
	}
	return uncachedFile{f}, nil
}

func (uncachedFile) Fd() uintptr { return math.MaxInt32 }

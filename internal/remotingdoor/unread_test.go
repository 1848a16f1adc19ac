package remotingdoor_test

import (
	"bytes"
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/timers"
	"github.com/metaqio/metaq/internal/commitlog"
	"github.com/metaqio/metaq/internal/protocol"
	"github.com/metaqio/metaq/internal/shard"
	"github.com/metaqio/metaq/message"
)

// failing is a server whose first segment cannot be read as long as the gate is closed.
type failing struct {
	*rig
	c    *client
	g    *gate
	log  *logged
	pass func(time.Duration)
}

func startFailing(t *testing.T) *failing {
	f := &failing{log: &logged{}, g: newGate(func(op errorfs.Op) bool {
		return op.Kind == errorfs.OpFileReadAt && strings.HasSuffix(op.Path, "log/00000000000000000000.log")
	})}
	f.g.fails = syscall.EIO
	var clock settableClock
	clock.set(1_700_000_000_000)
	f.rig = start(t, rigOptions{
		broker: func(o *broker.Options) { f.g.wrap(o); o.Log = f.log.logger() },
		shard:  func(o *shard.Options) { o.SegmentBytes, o.RingBytes, o.Now = 1<<20, 1<<20, clock.now },
	})
	f.pass = func(by time.Duration) {
		clock.set(clock.now() + by.Milliseconds())
		require.NoError(t, f.b.ClockSet(t.Context()))
	}
	f.c = f.client(t)
	f.c.makeTopic("T", 1)
	f.c.makeTopic("Fill", 1)
	return f
}

// fail makes the disk fail for what was sent so far.
func (f *failing) fail() {
	for range 300 {
		f.c.mustSend("Fill", 0, strings.Repeat("x", 10_000), "")
	}
	f.g.closed.Store(true)
}

// Popped messages that cannot be read now come again when they can, and those of others do not wait for them.
func TestPoppedMessagesWaitForADiskThatFails(t *testing.T) {
	f := startFailing(t)
	var want []string
	for i := range 20 {
		want = append(want, fmt.Sprint(i))
		f.c.mustSend("T", 0, want[i], "")
	}
	require.Len(t, f.c.pop("G", "T", ext{"maxMsgNums": 32}), 20)
	f.fail()
	f.c.makeTopic("Young", 1)
	f.c.mustSend("Young", 0, "young", "")
	require.Len(t, f.c.pop("G", "Young", nil), 1)
	f.pass(2 * time.Minute)
	require.Equal(t, []string{"young"}, bodiesOf(f.c.pop("G", "Young", nil)))
	require.True(t, f.log.has("it is kept, and tried again"))
	for range 5 {
		f.pass(time.Minute)
	}
	require.Empty(t, f.c.pop("G", "T", nil))
	f.g.release()
	f.pass(time.Minute)
	var got []string
	for _, p := range f.c.pop("G", "T", ext{"maxMsgNums": 32}) {
		got = append(got, string(p.Body))
	}
	require.ElementsMatch(t, want, got)
}

// What a group has not read of the retries of its pops comes to where it pulls, in order, when the disk can be read again.
func TestLeftOversWaitForADiskThatFails(t *testing.T) {
	f := startFailing(t)
	for i := range 3 {
		f.c.mustSend("T", 0, fmt.Sprint(i), "")
	}
	require.Len(t, f.c.pop("G", "T", ext{"maxMsgNums": 32}), 3)
	f.pass(2 * time.Minute) // they lie in the retry topic of its pops
	f.fail()
	f.c.ok(protocol.ReqSetMessageRequestMode, nil, []byte(`{"consumerGroup":"G","mode":"PULL","popShareQueueNum":0,"topic":"T"}`))
	f.pass(time.Minute)
	require.Positive(t, f.g.held.Load())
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
func TestHalfAndDelayedMessagesWaitForADiskThatFails(t *testing.T) {
	f := startFailing(t)
	f.c.half("T", 0, "half", "K")
	f.c.timed(3600_000, "delayed")
	f.fail()
	for range 73 {
		f.pass(time.Hour)
	}
	require.Equal(t, 1, f.b.Gauges().Timers)
	require.Equal(t, 1, f.b.Admin(tester).Transactions(-1, "", 10).Open)
	f.g.release()
	f.pass(time.Minute)
	require.Equal(t, "delayed", string(f.c.await("T", 0, 0).Body))
	require.Equal(t, "half", string(f.c.await(message.TopicTransactionStale, 0, 0).Body))
	require.Zero(t, f.b.Admin(tester).Transactions(-1, "", 10).Open)
}

// A delayed, a half and a popped message that the disk has damaged are given up and told; those beside them are not.
func TestDamagedMessagesAreGivenUpAlone(t *testing.T) {
	t.Run("known", func(t *testing.T) {
		givenUpAlone(t, func(f *failing, at int64, _ string) {
			f.b.Shard().Log().MarkDamaged(commitlog.Span{From: message.Position(at), To: message.Position(at) + 1})
		})
	})
	t.Run("one bit of the body", func(t *testing.T) {
		givenUpAlone(t, func(f *failing, at int64, body string) {
			file, err := f.fs.OpenReadWrite(f.b.Shard().Log().Segments()[0].Path, vfs.WriteCategoryUnspecified)
			require.NoError(t, err)
			record := make([]byte, 200)
			_, err = file.ReadAt(record, at)
			require.NoError(t, err)
			n := bytes.Index(record, []byte(body))
			require.Positive(t, n)
			_, err = file.WriteAt([]byte{body[0] ^ 1}, at+int64(n))
			require.NoError(t, err)
			require.NoError(t, file.Close())
		})
	})
}

func givenUpAlone(t *testing.T, damage func(f *failing, at int64, body string)) {
	f := startFailing(t)
	c := f.c
	for i := range 3 {
		c.mustSend("T", 0, fmt.Sprint("popped ", i), "")
	}
	popped := c.pop("G", "T", ext{"maxMsgNums": 32})
	require.Len(t, popped, 3)
	c.makeTopic("Later", 1)
	for i := range 3 {
		require.Equal(t, int32(0), c.send("Later", 0, fmt.Sprint("later ", i), props("TIMER_DELAY_SEC", "3600")).Code)
	}
	timers, err := f.b.Admin(tester).Timers(timers.Query{Limit: 3})
	require.NoError(t, err)
	halves := []halfMessage{c.half("T", 0, "half 0", "K0"), c.half("T", 0, "half 1", "K1")}
	f.fail()
	f.g.release()
	damage(f, int64(popped[1].Position), "popped 1")
	damage(f, int64(timers.Timers[1].Position), "later 1")
	damage(f, halves[0].position, "half 0")

	f.pass(2 * time.Minute)
	require.ElementsMatch(t, []string{"popped 0", "popped 2"}, bodiesOf(c.pop("G", "T", ext{"maxMsgNums": 32})))
	require.True(t, f.log.has(`damaged, and given up" group=G topic=T queue=0 offset=1`))
	f.pass(time.Hour)
	c.await("Later", 0, 1)
	require.ElementsMatch(t, []string{"later 0", "later 2"}, bodies(c.read("Later", 0, 0)))
	require.True(t, f.log.has("a delayed message is damaged, and given up"))
	require.Zero(t, f.b.Gauges().Timers)
	f.pass(73 * time.Hour)
	require.Equal(t, []string{"half 1"}, bodies(c.read(message.TopicTransactionStale, 0, 0)))
	require.True(t, f.log.has("a half message that nobody has decided is damaged"))
	require.Zero(t, f.b.Admin(tester).Transactions(-1, "", 10).Open)
}

// A message that the disk has damaged keeps neither the compaction of its topic from going on, nor the retention.
func TestADamagedMessageHoldsUpNoOther(t *testing.T) {
	f := startFailing(t)
	c := f.c
	c.makeWith("C", 1, compacted)
	c.makeWith("R", 1, "+retention.time=1h")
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
	eventually(t, func() bool { return c.low("R", 0) == 40 }, "all are old")
	eventually(t, func() bool { return f.log.has("queue compacted") }, "the rest is compacted")
	eventually(t, func() bool { return len(c.read("C", 0, 21)) < 19 }, "they can be read until the checkpoint that follows")
	require.Equal(t, []string{"36", "37", "38", "39"}, bodies(c.read("C", 0, 21)))
}

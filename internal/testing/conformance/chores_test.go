package conformance

import (
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admin"
	"github.com/metaqio/metaq/internal/broker/delivery/letters"
	"github.com/metaqio/metaq/internal/broker/delivery/popping"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/shard"
	"github.com/metaqio/metaq/message"
)

// What the broker does by itself about its clock and its disk. Clients only fill it, so these tests run once,
// without a protocol server.

var alone = suite{startServer: direct, durability: shard.Async}

// C043: no timer stands between an arrival and the answer to a waiting pull.
func TestC043AnArrivalWakesAPullWithoutDelay(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		r, c := alone.start(t, options{queues: 1})
		r.makeGroup("G", nil)
		for i := range int64(50) {
			waits := c.pullLater("G", "T", 0, i)
			r.untilWaiting(1)
			began := time.Now()
			c.mustSend("T", 0, "x", "")
			require.Len(t, wait(t, waits).records, 1)
			require.Zero(t, time.Since(began))
		}
	})
}

// steppedClock is the machine's clock, which somebody sets while the server runs.
type steppedClock struct{ by atomic.Int64 }

func (c *steppedClock) now() int64 { return time.Now().UnixMilli() + c.by.Load() }

// What waits for some time waits about that long, also when the clock is set back by an hour meanwhile: delayed messages, popped
// ones, and transactions that nobody decides. What waits for a moment waits until the clock says it.
func TestTheClockIsSetBackWhileMessagesWait(t *testing.T) {
	t.Parallel()
	synctest.Test(t, setTheClockBack)
}

func setTheClockBack(t *testing.T) {
	const hour = 3600_000
	clock := new(steppedClock)
	r, c := alone.start(t, options{shard: func(o *shard.Options) { o.Now = clock.now }, config: func(c *broker.Config) {
		c.DelayLevels = []time.Duration{time.Second}
		c.TransactionTimeout, c.TransactionInterval = time.Second, 10*time.Millisecond
	}})
	for _, topic := range []string{"T", "P", "L", "A"} {
		r.makeTopic(topic, 1)
	}
	r.trustClock() // all who watch the clock have read it
	c.mustSend("P", 0, "popped", "")
	require.Len(t, c.pop("G", "P", invisible(time.Second)), 1)
	begun := time.Now()
	c.timed(1000, "delayed")
	c.mustSend("L", 0, "level", props("DELAY", "1"))
	moment := clock.now() + 1000
	c.mustSend("A", 0, "moment", props("TIMER_DELIVER_MS", fmt.Sprint(moment)))
	far := c.timed(2*hour, "recalled")
	c.produce("c", "PG")
	c.half("T", 0, "half", "K")

	clock.by.Store(-hour)
	require.Equal(t, "delayed", string(c.await("T", 0, 0).Body))
	require.Equal(t, "level", string(c.await("L", 0, 0).Body))
	require.WithinRange(t, time.Now(), begun.Add(850*time.Millisecond), begun.Add(3*time.Second))
	require.NoError(t, c.recall("T", far).err)
	wait(t, c.checks)
	again := c.pop("G", "P", popWait(15*time.Second))
	require.Equal(t, []string{"popped"}, bodiesOf(again))

	require.Empty(t, c.read("A", 0, 0), "the clock does not say that it is due")
	clock.by.Store(0)
	require.GreaterOrEqual(t, c.await("A", 0, 0).StoreTime, moment)
}

// The clock is ahead for a moment, or behind: what waits for some time waits that long, and no popped message comes again before its time.
func TestTheClockIsWrongForAMoment(t *testing.T) {
	t.Parallel()
	const hour = 3600_000
	for _, by := range []int64{2 * hour, -2 * hour, 500_000 * hour} {
		t.Run(fmt.Sprint(by/hour, "h"), func(t *testing.T) {
			clock := new(steppedClock)
			r, c := alone.start(t, options{queues: 1, shard: func(o *shard.Options) { o.Now = clock.now }})
			r.makeTopic("P", 1)
			c.mustSend("P", 0, "popped", "")
			require.Len(t, c.pop("G", "P", invisible(time.Hour)), 1)
			c.timed(hour, "in an hour")
			c.timed(1200, "soon")
			begin := clock.now()
			clock.by.Store(by)
			if by > 0 {
				require.Equal(t, "soon", string(c.await("T", 0, 0).Body))
				require.Less(t, c.await("T", 0, 0).StoreTime, begin+hour, "it is stamped with what has really passed")
			} else {
				c.timed(300, "while it is behind")
				require.Equal(t, "while it is behind", string(c.await("T", 0, 0).Body))
			}
			clock.by.Store(0)
			c.timed(300, "later")
			c.await("T", 0, 1)
			if by < 0 {
				c.await("T", 0, 2) // the one that is soon
			}
			require.Equal(t, 1, r.b.Gauges().Timers, "that in an hour")
			require.Empty(t, c.pop("G", "P"))
			require.Equal(t, 1, r.b.Gauges().Popped)
		})
	}
}

// The clock is set back and forth while messages are sent: none is refused, and an offset is found for any time.
func TestC029TheClockIsSet(t *testing.T) {
	t.Parallel()
	r, c := alone.start(t, options{queues: 1, stopped: true})
	for _, minutes := range []int64{0, -10, 10, -10, 20} {
		r.clock.Store(epoch + minutes*60_000)
		c.fill("T", 0, 5, "x")
	}
	require.Len(t, c.read("T", 0, 0), 25)
	for minutes := int64(-20); minutes <= 30; minutes += 5 {
		at := r.search("T", epoch+minutes*60_000)
		require.LessOrEqual(t, at, int64(25))
	}
	require.Equal(t, int64(25), c.mustSend("T", 0, "x", ""))
}

// A timer far ahead is delivered once and not early, whatever happens to server and clock meanwhile.
func TestC085C203TimersOverRestartsAndClockJumps(t *testing.T) {
	t.Parallel()
	const day = 24 * 3600_000
	r, c := alone.start(t, options{queues: 1, stopped: true})
	for i := range 10 {
		due := fmt.Sprint(int64(epoch + 20*day + int64(i)))
		c.mustSend("T", 0, fmt.Sprint(i), props("TIMER_DELIVER_MS", due))
	}
	for _, days := range []int64{3, 6, 1, 12, -3650, 19} { // also back
		r.clock.Store(epoch + days*day)
		c = r.restart()
		require.Equal(t, int64(10), r.b.Info().Timers)
		require.Empty(t, c.read("T", 0, 0), "nothing is early")
	}
	r.clock.Store(epoch + 3650*day)
	c = r.restart()
	c.await("T", 0, 9)
	for range 2 {
		c = r.restart()
		require.Equal(t, []string{"0", "1", "2", "3", "4", "5", "6", "7", "8", "9"}, bodies(c.read("T", 0, 0)), "each once")
		require.Zero(t, r.b.Info().Timers)
	}
	r.clock.Store(epoch - day)
	c = r.restart()
	require.Equal(t, int64(10), c.mustSend("T", 0, "on", ""), "the server serves with a clock that was set back")
}

// smallDisk is a disk that others use, too. It counts how often it is asked for its room, which retention does at each look.
type smallDisk struct {
	vfs.FS
	size   int64
	others atomic.Int64 // bytes
	looks  atomic.Int64
	mute   atomic.Bool // it does not tell
}

func (d *smallDisk) GetDiskUsage(string) (vfs.DiskUsage, error) {
	d.looks.Add(1)
	if d.mute.Load() {
		return vfs.DiskUsage{}, vfs.ErrUnsupported
	}
	used := uint64(d.others.Load() + d.log())
	return vfs.DiskUsage{TotalBytes: uint64(d.size), UsedBytes: used, AvailBytes: uint64(d.size) - used}, nil
}

// log is how many bytes the log's segments have.
func (d *smallDisk) log() (sum int64) {
	names, _ := d.List("shard/log")
	for _, name := range names {
		if info, err := d.Stat("shard/log/" + name); err == nil && strings.HasSuffix(name, ".log") {
			sum += info.Size()
		}
	}
	return sum
}

// looked waits until retention has looked at the disk so often.
func (d *smallDisk) looked(t *testing.T, times int64) {
	t.Helper()
	from := d.looks.Load()
	eventually(t, func() bool { return d.looks.Load() >= from+times }, "retention looks at the disk")
}

// filling is a server whose log has several small segments, on such a disk.
type filling struct {
	*rig
	c    *client
	disk *smallDisk
}

const fillingSegment = 128 << 10

func startFilling(t *testing.T) *filling {
	f := &filling{disk: &smallDisk{size: 100 * fillingSegment}}
	f.rig, f.c = alone.start(t, options{
		queues: 1, stopped: true,
		broker: func(o *broker.Options) { f.disk.FS, o.Shard.FS = o.Shard.FS, f.disk },
		shard:  func(o *shard.Options) { o.SegmentBytes, o.RingBytes = fillingSegment, 1<<20 },
		config: func(c *broker.Config) { c.RetentionPeriod = 5 * time.Millisecond },
	})
	f.c.fill("T", 0, 600, strings.Repeat("x", 2000))
	return f
}

func TestTopicsThatOutliveTheLogHaveAShareOfTheDisk(t *testing.T) {
	t.Parallel()
	f, body := startFilling(t), strings.Repeat("x", 2000)
	f.makeWith("Long", 1, "+retention.time=forever")
	f.makeWith("Compacted", 1, compacted)
	f.configure(func(c *broker.Config) { c.RetainedMaxUse = 0.05 })
	sent := 0
	refused := func() bool {
		err := f.c.send("Long", 0, body, "").err
		if err == nil {
			sent++
		}
		return refusedFor(err, refusal.Unavailable)
	}
	eventually(t, refused, "its messages count while they are in the log")
	require.ErrorContains(t, f.c.send("Long", 0, body, "").err, "retained-max-use")
	require.True(t, f.b.Sampler.Health().Retained.Full())
	f.c.mustSend("T", 0, "others go on", "")
	f.c.mustSend("Compacted", 0, "so does this", props("KEYS", "k"))

	f.disk.others.Store(f.disk.size*88/100 - f.disk.log())
	eventually(t, func() bool { return f.low("T", 0) > 0 }, "a full disk takes the messages of other topics")
	got, _ := f.c.readAll("Long", 0)
	require.Len(t, got, sent)
	f.configure(func(c *broker.Config) { c.RetainedMaxUse = 0.5 })
	eventually(t, func() bool { return !refused() }, "a larger share takes sends again")
}

func TestAFullShareRefusesOnlyTheTopicsThatHoldMuchOfIt(t *testing.T) {
	t.Parallel()
	f, body := startFilling(t), strings.Repeat("x", 2000)
	f.makeWith("Forgotten", 1, "+retention.unconsumed=keep")
	f.makeWith("Busy", 1, "+retention.unconsumed=keep")
	f.makeGroup("G", nil)
	f.c.fill("Busy", 0, 300, body) // more than the share
	f.c.commit("G", "Busy", 0, 300)
	f.c.mustSend("Busy", 0, "unfinished", "")
	eventually(t, func() bool { n := f.b.RetainedBytes(); return 0 < n && n < 10_000 }, "finished messages do not count")
	f.configure(func(c *broker.Config) { c.RetainedMaxUse = 0.05 })

	refused := func() bool { return refusedFor(f.c.send("Forgotten", 0, body, "").err, refusal.Unavailable) }
	eventually(t, refused, "unfinished messages count while they are in the log")
	require.ErrorContains(t, f.c.send("Forgotten", 0, body, "").err, "(retained-max-use), and topic Forgotten holds")
	largest := f.b.Sampler.Health().Retained.Largest
	require.Equal(t, "Forgotten", largest.Name)
	require.True(t, largest.Unconsumed)
	f.c.mustSend("Busy", 0, "goes on", "")
	f.makeWith("New", 1, "+retention.unconsumed=keep")
	f.c.mustSend("New", 0, "goes on", "")

	f.disk.others.Store(f.disk.size*88/100 - f.disk.log())
	eventually(t, func() bool { return f.low("T", 0) > 0 }, "a full disk takes the messages of other topics")
	require.Zero(t, f.low("Forgotten", 0))
	f.c.commit("G", "Forgotten", 0, f.high("Forgotten", 0))
	eventually(t, func() bool { return !refused() }, "a consumed topic takes sends again")
}

func TestAMessageThatWaitsForItsMessageGroupIsKept(t *testing.T) {
	t.Parallel()
	r, c := alone.startRetained(t, "+retention.unconsumed=keep")
	byGroup := func(r *popping.Request) { r.ByMessageGroup, r.QueueID = true, 0 }
	for _, key := range []string{"a", "a", "b"} {
		c.mustSend("T", 0, key, props("__SHARDINGKEY", key))
	}
	first, second := c.popSoon("G", "T", byGroup, popAtMost(1)), c.popSoon("G", "T", byGroup, popAtMost(1))
	require.Equal(t, []string{"a", "b"}, bodiesOf(slices.Concat(first, second)))
	c.ack(first[0], second[0])
	r.dropLog(c)
	require.EqualValues(t, 1, r.low("T", 0))
	c = r.restart()
	last := c.popSoon("G", "T", byGroup)
	require.Equal(t, []string{"a"}, bodiesOf(last))
	c.ack(last...)
	eventually(t, func() bool { return r.low("T", 0) == 3 }, "all is finished")
}

func TestADeadLetterOfAKeepingTopicStaysUntilItIsDismissed(t *testing.T) {
	t.Parallel()
	r, c := alone.startRetained(t, "+retention.unconsumed=keep")
	dead := message.DLQTopic("G")
	r.makeGroup("G", nil)
	c.sendArchived(0, 4)
	for _, record := range c.read("T", 0, 0) {
		require.NoError(t, c.sendBack("G", record.Position, -1))
	}
	c.commit("G", "T", 0, 2)
	letter := c.await(dead, 0, 0)
	r.dropLog(c)
	require.Len(t, c.read(dead, 0, 0), 2)
	_, err := r.admin().Letters().MarkNew(t.Context(), "G", []letters.Letter{letters.LetterOf(&letter)}, letters.Dismissed)
	require.NoError(t, err)
	eventually(t, func() bool { return r.low(dead, 0) == 1 }, "the dismissed letter goes")
}

func TestKeepingUnconsumedMessagesNeedsTheFormat(t *testing.T) {
	t.Parallel()
	var older atomic.Bool
	var raised atomic.Int64
	check := func(format int) error {
		if older.Load() && format >= entry.FormatRouting {
			return shard.ErrOlderMember
		}
		return nil
	}
	older.Store(true)
	r, _ := alone.start(t, options{broker: func(o *broker.Options) {
		o.CheckFormat, o.Raise = check, func(format int) error { raised.Store(int64(format)); return check(format) }
	}})
	topic := entry.Topic{Name: "T", ReadQueues: 1, WriteQueues: 1, Perm: 6, Attributes: map[string]string{"+retention.unconsumed": "keep"}}
	err := r.admin().PutTopic(t.Context(), topic)
	require.ErrorIs(t, err, shard.ErrOlderMember)
	require.ErrorContains(t, err, "retention.unconsumed")
	require.False(t, r.hasTopic("T"))
	older.Store(false)
	require.NoError(t, r.admin().PutTopic(t.Context(), topic))
	require.EqualValues(t, entry.FormatRouting, raised.Load())
}

// A clock that is ahead, for a moment or for long, does not make messages old.
func TestAClockThatIsAheadGivesUpNothing(t *testing.T) {
	t.Parallel()
	const hour = 3600_000
	f := startFilling(t)
	begin := f.clock.Load()
	f.trustClock() // it has been right for long
	for _, ahead := range []int64{100 * hour, 500_000 * hour} {
		f.clock.Store(begin + ahead)
		eventually(t, func() bool { return f.log.has("no message is given up by the new time") }, "the operator is told")
		eventually(t, func() bool {
			f.c.mustSend("T", 0, "x", "")
			end := f.high("T", 0)
			return f.c.read("T", 0, end-1)[0].StoreTime >= begin+ahead
		}, "the new time has held, and counts for other things")
		f.disk.looked(t, 10)
		require.Zero(t, f.low("T", 0))
		f.clock.Store(begin + 1000)
		eventually(t, func() bool { return f.log.has("the clock is steady again") }, "it is put right")
		f.disk.looked(t, 10)
		require.Zero(t, f.low("T", 0))
	}
	f.c = f.restart()
	f.clock.Store(begin + 100*hour) // and nothing is known about it
	f.disk.looked(t, 10)
	require.Zero(t, f.low("T", 0))
	f.trustClock()
	eventually(t, func() bool { return f.low("T", 0) > 0 }, "who sets it on purpose is believed")
}

// What others have on the disk does not cost messages, unless giving some up makes room enough: then it is as many as are needed, at once.
func TestAFullDiskTakesWhatIsNeededOrNothing(t *testing.T) {
	t.Parallel()
	f := startFilling(t)
	segments := len(f.b.Shard().Log().Segments())
	require.Greater(t, segments, 9)
	f.disk.others.Store(99*fillingSegment - f.disk.log())
	eventually(t, func() bool { return f.log.has("others fill it") }, "the operator is told")
	f.disk.looked(t, 10)
	require.Zero(t, f.low("T", 0))
	f.disk.mute.Store(true)
	f.disk.looked(t, 10)
	require.Zero(t, f.low("T", 0), "unknown is not full")
	f.disk.others.Store(89*fillingSegment - f.disk.log() - 50_000) // nearly four too many
	f.disk.mute.Store(false)
	eventually(t, func() bool { return len(f.b.Shard().Log().Segments()) <= segments-4 }, "there is room")
	f.disk.looked(t, 50)
	require.Len(t, f.b.Shard().Log().Segments(), segments-4)
	require.Equal(t, 1, strings.Count(f.log.all(), "old messages are given up"), "in one go")
}

// A damaged header costs the time of the segment before it, and no message there.
func TestASegmentWithoutATimeIsKept(t *testing.T) {
	t.Parallel()
	f := startFilling(t)
	second := f.b.Shard().Log().Segments()[1].Path
	f.stop()
	file, err := f.fs.OpenReadWrite(second, vfs.WriteCategoryUnspecified)
	require.NoError(t, err)
	_, err = file.WriteAt([]byte{0xff}, 4) // of the magic
	require.NoError(t, err)
	require.NoError(t, file.Close())
	f.open()
	f.c = f.client()
	f.trustClock()
	f.disk.looked(t, 10)
	require.Zero(t, f.low("T", 0))
	f.clock.Store(f.clock.Load() + 80*3600_000)
	f.trustClock()
	eventually(t, func() bool { return f.low("T", 0) > 300 }, "nor does it keep what is behind it for ever")
}

func TestATopicKeepsAsManyBytesAsItSays(t *testing.T) {
	t.Parallel()
	r, c := alone.start(t, options{queues: 2, config: func(c *broker.Config) { c.RetentionPeriod = 2 * time.Millisecond }})
	body := strings.Repeat("x", 900) // about 1,100 bytes as it is stored
	for i := range 200 {
		c.mustSend("T", i%2, body, "")
	}
	require.Zero(t, r.low("T", 0))
	r.makeWith("T", 2, "+retention.bytes=50000") // counts for what is there, too
	left := func() int64 {
		sum := int64(0)
		for q := range 2 {
			sum += r.high("T", q) - r.low("T", q)
		}
		return sum
	}
	eventually(t, func() bool { return left() < 60 }, "what is more goes")
	require.GreaterOrEqual(t, left(), int64(45))
	for i := range 200 {
		c.mustSend("T", i%2, body, "")
	}
	eventually(t, func() bool { return left() < 60 }, "and goes on going")
	require.GreaterOrEqual(t, left(), int64(45), "but no more than that")
}

// Queues that are not read any more and hold messages, and queues that are written and not read, are told in the log.
func TestC168UnreadQueuesAreTold(t *testing.T) {
	t.Parallel()
	r, c := alone.start(t, options{queues: 10})
	for q := range 10 {
		c.mustSend("T", q, "x", "")
	}
	c.commit("G", "T", 9, 1)
	r.putTopic("T", 5, 5, 6)
	require.True(t, r.log.has("queues of a topic are not read any more and hold messages"))
	require.True(t, r.log.has("read_queues=5 messages=4"), "all but the one that is consumed: %s", r.log.all())
	require.False(t, r.log.has("producers write to queues"))
	r.putTopic("T", 10, 12, 6)
	require.True(t, r.log.has("producers write to queues of a topic that consumers do not read"))
}

// What retention takes from a group that has not consumed it is no lag any more, but is told per group and in the log.
func TestC180C202WhatAGroupLosesIsTold(t *testing.T) {
	t.Parallel()
	const segment = 128 << 10
	r, c := alone.start(t, options{
		queues: 1, shard: func(o *shard.Options) { o.SegmentBytes, o.RingBytes, o.CheckpointBytes = segment, 1<<20, 20_000 },
		config: func(c *broker.Config) {
			c.RetentionBytes, c.RetentionPeriod, c.DeleteUnconsumed = 2*segment, 10*time.Millisecond, true
		},
	})
	c.mustSend("T", 0, "first", "")
	c.commit("Late", "T", 0, 1)
	c.fill("T", 0, 400, strings.Repeat("x", 2000))
	eventually(t, func() bool {
		return r.low("T", 0) > 100 && r.log.has("event=group-overtaken group=Late topic=T messages=")
	}, "it is told")
	require.NotZero(t, r.b.Stats.Overtaken.Load())
	eventually(t, func() bool {
		before := r.low("T", 0)
		lags, _ := r.admin().Lags(10)
		return r.low("T", 0) == before && len(lags) == 1 && lags[0] == admin.GroupLag{Group: "Late", Topic: "T", Messages: 401 - before, Lost: before - 1}
	}, "the lag is what is there, and no more")
}

// A message that waits for its time keeps its segment, and is delivered.
func TestRetentionWaitsForDelayedMessages(t *testing.T) {
	t.Parallel()
	const segment = 128 << 10
	r, c := alone.start(t, options{
		queues: 1, stopped: true,
		shard: func(o *shard.Options) {
			o.SegmentBytes, o.RingBytes, o.CheckpointBytes = segment, 1<<20, 20_000
		},
		config: func(c *broker.Config) { c.RetentionBytes, c.RetentionPeriod = segment, 10*time.Millisecond },
	})
	r.makeTopic("Later", 1)
	c.mustSend("Later", 0, "later", props("TIMER_DELAY_MS", "2500"))
	body := strings.Repeat("x", 2000)
	c.fill("T", 0, 300, body)
	eventually(t, func() bool {
		return r.low("T", 0) > 100
	}, "the oldest segments are given up")
	r.b.Shard().CheckpointNow()
	r.pass(2500 * time.Millisecond)
	require.Equal(t, "later", string(c.await("Later", 0, 0).Body))
	eventually(t, func() bool {
		r.b.Shard().CheckpointNow()
		return r.b.Shard().Log().Start() > segment
	}, "then the segments go")
}

// A segment cannot be removed for a long time; the use of the disk is watched all the same.
func TestC199TheDiskIsWatchedWhileSegmentsAreRemoved(t *testing.T) {
	t.Parallel()
	const segment = 128 << 10
	g := newGate(func(op errorfs.Op) bool {
		return inLog(op) && (op.Kind == errorfs.OpRemove || op.Kind == errorfs.OpReuseForWrite)
	})
	defer g.release()
	r, c := alone.start(t, options{
		queues: 1, broker: func(o *broker.Options) { coldIndex(o); g.wrap(o) },
		shard:  func(o *shard.Options) { o.SegmentBytes, o.RingBytes, o.CheckpointBytes = segment, 1<<20, 20_000 },
		config: func(c *broker.Config) { c.RetentionBytes, c.RetentionPeriod = segment, 5*time.Millisecond },
	})
	g.closed.Store(true)
	c.fill("T", 0, 300, strings.Repeat("x", 2000))
	eventually(t, func() bool { return g.intercepted.Load() > 0 }, "a removal hangs")
	r.configure(func(c *broker.Config) { c.DiskStopUse = -1 })
	eventually(t, func() bool { return refusedFor(c.send("T", 0, "x", "").err, refusal.Unavailable) }, "sends are refused")
	r.configure(func(c *broker.Config) { c.DiskStopUse = 0.99 })
	eventually(t, func() bool { return c.send("T", 0, "x", "").err == nil }, "and accepted again")
	g.release()
}

// A checkpoint that is asked for while another one is being written comes after it: what compaction took away could be read until then, and forever
// where nothing else happens.
func TestACheckpointFollowsTheOneBefore(t *testing.T) {
	t.Parallel()
	g := newGate(func(op errorfs.Op) bool { return op.Kind == errorfs.OpFileSync && strings.Contains(op.Path, "views") })
	defer g.release()
	r, c := alone.start(t, options{queues: 1, broker: g.wrap})
	s := r.b.Shard()
	before := s.Stats.Checkpoints.Load()
	g.closed.Store(true)
	c.mustSend("T", 0, "first", "")
	s.CheckpointNow()
	eventually(t, func() bool { return g.intercepted.Load() > 0 }, "the first one is being written")
	c.mustSend("T", 0, "second", "")
	s.CheckpointNow()
	g.release()
	eventually(t, func() bool { return s.Stats.Checkpoints.Load() == before+2 }, "both are written")
}

// outliving is a server whose segments soon go, with a stopped clock, and a disk that a gate stands before.
func outliving(t *testing.T, g *diskGate) (*rig, *client) {
	r, c := alone.start(t, options{
		queues: 1, stopped: true, broker: g.wrap,
		shard:  func(o *shard.Options) { o.SegmentBytes, o.RingBytes = 1<<20, 1<<20 },
		config: func(c *broker.Config) { c.RetentionPeriod = 20 * time.Millisecond },
	})
	r.makeTopic("Fill", 1)
	return r, c
}

// A message is popped when the checkpoint that is being written has been taken down, and retention gives its segment up before that is done: neither the
// store nor that checkpoint knows that it is needed.
func TestMessagePoppedWhileACheckpointIsWrittenComesAgain(t *testing.T) {
	t.Parallel()
	g := newGate(func(op errorfs.Op) bool { return op.Kind == errorfs.OpFileSync && strings.Contains(op.Path, "views") })
	defer g.release()
	r, c := outliving(t, g)
	c.mustSend("T", 0, "precious", "")
	c.fill("Fill", 0, 400, strings.Repeat("x", 10_000))
	s := r.b.Shard()
	s.CheckpointNow()
	eventually(t, func() bool { return int64(s.Checkpointed()) > 3<<20 }, "a checkpoint knows the message")
	c.mustSend("Fill", 0, "x", "")
	g.closed.Store(true)
	s.CheckpointNow()
	eventually(t, func() bool { return g.intercepted.Load() > 0 }, "the next one is being written")
	require.Len(t, c.pop("G", "T"), 1)
	r.configure(func(c *broker.Config) { c.RetentionBytes = 1 << 20 })
	eventually(t, func() bool { return r.log.has("old messages are given up") }, "retention gives up what is old")
	g.release()
	eventually(t, func() bool { return s.Log().Start() > 0 }, "segments go")
	r.pass(2 * time.Minute)
	r.pass(time.Second)
	require.Equal(t, []string{"precious"}, bodiesOf(c.pop("G", "T")))
}

func TestDelayedMessageOutlivesAReadErrorWhenItsSegmentGoes(t *testing.T) {
	t.Parallel()
	var failed atomic.Int64
	g := newGate(func(op errorfs.Op) bool {
		return op.Kind == errorfs.OpFileReadAt && strings.HasSuffix(op.Path, "00000000000000000000.log") && failed.Add(1) <= 1
	})
	g.fails = syscall.EIO
	r, c := outliving(t, g)
	c.mustSend("T", 0, "precious", props("TIMER_DELAY_SEC", "3600"))
	c.fill("Fill", 0, 400, strings.Repeat("x", 10_000))
	r.b.Shard().CheckpointNow()
	g.closed.Store(true)
	r.configure(func(c *broker.Config) { c.RetentionBytes = 1 << 20 })
	eventually(t, func() bool { return g.intercepted.Load() == 1 }, "one read fails")
	eventually(t, func() bool { return r.b.Shard().Log().Start() > 0 }, "segments go")
	r.pass(2 * time.Hour)
	r.pass(time.Minute)
	eventually(t, func() bool { return len(c.read("T", 0, 0)) == 1 }, "it is delivered")
	require.Equal(t, []string{"precious"}, bodies(c.read("T", 0, 0)))
}

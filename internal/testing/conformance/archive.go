package conformance

import (
	"context"
	"errors"
	"fmt"
	"path"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/base/objectstore"
	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/delivery/pulling"
	"github.com/metaqio/metaq/internal/broker/lifecycle/archiving"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/storage/shard"
	"github.com/metaqio/metaq/message"
)

// bucket is an archive in memory that can be down, or store objects without saying so.
type bucket struct {
	objectstore.Store
	down, silent atomic.Bool
}

var errBucketDown = errors.New("the bucket is down")

func (b *bucket) Put(ctx context.Context, name string, content []byte) error {
	if b.down.Load() {
		return errBucketDown
	}
	if err := b.Store.Put(ctx, name, content); err != nil || !b.silent.Load() {
		return err
	}
	return context.DeadlineExceeded
}

func (b *bucket) names() (names []string) {
	for file, err := range b.Walk(context.Background()) {
		if err == nil && strings.HasSuffix(file.Name, ".mqa") { // the folder may not exist yet
			names = append(names, file.Name)
		}
	}
	return names
}

// ownerMarker returns the content of the object that identifies the archive's owner.
func (b *bucket) ownerMarker() string {
	for file, err := range b.Walk(context.Background()) {
		if err == nil && strings.HasPrefix(path.Base(file.Name), "owner") {
			content, _ := b.Get(context.Background(), file.Name, 1<<10)
			return string(content)
		}
	}
	return ""
}

const archivedSegment = 64 << 10

// startArchived has a log that retention keeps at two segments, and a topic T of two queues with an attribute.
func (s suite) startArchived(t *testing.T, attribute string) (*rig, *client, *bucket) {
	return s.startArchivedWith(t, attribute, false)
}

// startArchivedWith is startArchived. With unsynced, the disks forget in a power cut all that was not synced on purpose.
func (s suite) startArchivedWith(t *testing.T, attribute string, unsynced bool) (*rig, *client, *bucket) {
	b := &bucket{Store: objectstore.Folder(vfs.NewMem(), "archive")}
	r, c := s.start(t, options{
		stopped: true, crashable: unsynced, broker: coldIndex,
		shard: func(o *shard.Options) {
			o.SegmentBytes, o.RingBytes, o.CheckpointBytes = archivedSegment, 1<<20, 20_000
			if unsynced {
				o.Durability, o.SyncInterval = shard.Async, time.Hour
			}
		},
		config: func(c *broker.Config) {
			c.RetentionBytes, c.RetentionPeriod, c.Archive, c.ArchiveGrace = 2*archivedSegment, 5*time.Millisecond, b, time.Hour
		},
	})
	r.makeWith("T", 2, attribute)
	r.makeTopic("Other", 1)
	return r, c, b
}

func archivedBody(i int) string { return fmt.Sprintf("%-1000d", i) }

// sendArchived sends the messages with some numbers to T. Each tenth has the tag Rare.
func (c *client) sendArchived(from, to int) {
	for i := from; i < to; i++ {
		c.mustSend("T", i%2, archivedBody(i), props("TAGS", map[bool]string{true: "Rare", false: "Usual"}[i%10 == 0]))
	}
}

// dropLog fills segments until retention has deleted all that the log had before.
func (r *rig) dropLog(c *client) {
	end := r.b.Shard().Applied()
	c.fill("Other", 0, 3*archivedSegment/4000, strings.Repeat("x", 4000))
	eventually(r.t, func() bool { r.b.Shard().CheckpointNow(); return r.b.Shard().Log().Start() >= end }, "the segments are deleted")
	r.admin().TrimQueues() // retention may trim the queues only in its next period
}

// requireArchived reads queue 0 of T from an offset on, and expects the even messages of some ranges of numbers.
func (c *client) requireArchived(at int64, ranges ...[2]int) {
	c.t.Helper()
	for _, numbers := range ranges {
		for i := numbers[0]; i < numbers[1]; {
			a := c.pull("Replay", "T", 0, at)
			require.NoError(c.t, a.err)
			require.Greater(c.t, a.next(), at)
			for _, record := range a.records {
				require.Equal(c.t, archivedBody(i), string(record.Body))
				require.EqualValues(c.t, i/2, record.QueueOffset)
				i += 2
			}
			at = a.next()
		}
	}
}

func (s suite) TestConsumersReadThroughTheArchiveIntoTheLog(t *testing.T) {
	r, c, _ := s.startArchived(t, "+retention.time=forever")
	c.mustSend("Other", 0, "gone", "")
	c.sendArchived(0, 100)
	first := c.read("T", 0, 0)[0].Position
	r.pass(time.Minute)
	c.sendArchived(100, 200)
	r.dropLog(c)
	c.sendArchived(200, 220)
	require.Positive(t, r.low("Other", 0))
	c.requireArchived(0, [2]int{0, 220})

	c = r.restart() // nothing is cached
	require.Zero(t, r.low("T", 1))
	r.makeGroup("Failing", nil)
	require.NoError(t, c.sendBack("Failing", first, -1))
	require.Equal(t, archivedBody(0), string(c.await(message.DLQTopic("Failing"), 0, 0).Body))
	_, err := r.admin().Record(first + 1)
	requireRefused(t, err, refusal.NoMessage)
	require.EqualValues(t, 50, r.search("T", epoch+30_000))

	var rare []message.Record
	for at := int64(0); at < 110; {
		a := c.pull("Rare", "T", 0, at, byTags("Rare"))
		rare, at = append(rare, a.records...), a.next()
	}
	require.Len(t, rare, 22)

	popped := map[string]bool{}
	for len(popped) < 220 {
		for _, d := range c.popSoon("Popping", "T") {
			popped[string(d.Record.Body)] = true
			if string(d.Record.Body) != archivedBody(7) {
				c.ack(d)
			}
		}
	}
	c = r.restart()
	r.pass(time.Hour)
	require.Equal(t, []string{archivedBody(7)}, bodiesOf(c.popSoon("Popping", "T")), "the end of its lease reads it again")
}

func (s suite) TestSegmentsStayUntilTheArchiveHasThemOrAnOperatorGivesUp(t *testing.T) {
	r, c, b := s.startArchived(t, "+retention.time=forever")
	c.sendArchived(0, 100)
	r.dropLog(c)
	b.down.Store(true)
	pinned := r.b.Shard().Applied()
	c.sendArchived(100, 200)
	c.fill("Other", 0, 3*archivedSegment/4000, strings.Repeat("x", 4000))
	eventually(t, func() bool {
		h := r.b.Archive.Health()
		return h.Holds && strings.Contains(h.Problem, errBucketDown.Error())
	}, "the operator is told")
	_, err := r.admin().DropExpired(t.Context())
	require.NoError(t, err)
	require.LessOrEqual(t, r.b.Shard().Log().Start(), pinned)
	c.requireArchived(0, [2]int{0, 200})

	for _, dryRun := range []bool{true, false} {
		lost, err := r.admin().GiveUpUnarchived(t.Context(), dryRun)
		require.NoError(t, err)
		require.Equal(t, map[string]int64{"T": 100}, lost)
	}
	r.dropLog(c)
	c.sendArchived(200, 220)
	c.requireArchived(0, [2]int{0, 100}, [2]int{200, 220})
	r.makeGroup("Slow", nil)
	c.commit("Slow", "T", 0, 10)
	requireGap := func() {
		t.Helper()
		backlog := r.admin().Backlog("Slow", "T")
		require.Equal(t, []int64{50, 50, 60, 0}, []int64{backlog[0].Messages, backlog[0].Lost, backlog[1].Messages, backlog[1].Lost})
	}
	requireGap()
	for n := 0; n < 120; {
		n += len(c.popSoon("Popping", "T"))
	}
	b.down.Store(false)
	r.dropLog(c)
	c.requireArchived(0, [2]int{0, 100}, [2]int{200, 220})
	r.restart()
	requireGap()
}

func (s suite) TestATopicStaysArchivedWhenTheLogIsToKeepItsMessagesAsLong(t *testing.T) {
	r, c, _ := s.startArchived(t, "+retention.time=100h")
	c.sendArchived(0, 100)
	r.dropLog(c)
	r.configure(func(c *broker.Config) { c.RetentionTime = 200 * time.Hour })
	c.sendArchived(100, 200)
	r.dropLog(c) // by its bytes
	c.requireArchived(0, [2]int{0, 200})
}

func (s suite) TestABrokenObjectIsNamedAndNeverSkipped(t *testing.T) {
	r, c, b := s.startArchived(t, "+retention.time=forever")
	c.sendArchived(0, 100)
	r.dropLog(c)
	name := b.names()[0]
	whole, err := b.Get(t.Context(), name, 1<<20)
	require.NoError(t, err)
	for _, content := range [][]byte{nil, whole[:len(whole)-1], append(make([]byte, 40), whole[40:]...)} {
		require.NoError(t, b.Delete(t.Context(), name))
		if content != nil {
			require.NoError(t, b.Put(t.Context(), name, content))
		}
		require.ErrorContains(t, c.pull("Replay", "T", 0, 0).err, name)
		require.Contains(t, r.b.Archive.Health().Problem, name)
		verified, err := r.b.Archive.Verify(t.Context(), "T", archiving.Cursor{})
		require.NoError(t, err)
		require.Equal(t, name, verified.Broken[0].Object)
		require.Zero(t, verified.Broken[0].Queues[0].From)
	}
	require.NoError(t, b.Put(t.Context(), name, whole))
	c.requireArchived(0, [2]int{0, 100})
}

func (s suite) TestObjectsAreDeletedAGracePeriodAfterTheirMessages(t *testing.T) {
	r, c, b := s.startArchived(t, "+retention.time=100h")
	// The clock of the test jumps, and ages count only what has really passed.
	shorten := func(grace time.Duration) { r.configure(func(c *broker.Config) { c.ArchiveGrace = grace }) }
	shorten(time.Millisecond)
	c.sendArchived(0, 100)
	r.dropLog(c)
	old, position := b.names(), c.read("T", 0, 0)[0].Position

	shorten(24 * time.Hour)
	r.deleteTopic("T")
	r.makeWith("T", 2, "+retention.time=100h")
	requireStatus(t, c.pull("Replay", "T", 0, 0), pulling.NoMessageInQueue)
	_, err := r.admin().Record(position)
	requireRefused(t, err, refusal.NoMessage)
	c.mustSend("T", 0, "new", "")
	r.dropLog(c)
	require.Equal(t, []string{"new"}, bodies(c.read("T", 0, 0)))
	require.Len(t, b.names(), len(old)+1)

	b.silent.Store(true)
	c.mustSend("T", 0, "twice", "")
	c.fill("Other", 0, 3*archivedSegment/4000, strings.Repeat("x", 4000))
	eventually(t, func() bool { return len(b.names()) == len(old)+2 && r.b.Archive.Health().Problem != "" }, "an orphan is stored")
	c = r.restart()
	b.silent.Store(false)
	r.dropLog(c)
	r.pass(25 * time.Hour)
	r.trustClock()
	shorten(time.Millisecond)
	eventually(t, func() bool { return len(b.names()) == 2 }, "the old topic's objects and the orphans are deleted")
	require.Equal(t, []string{"twice"}, bodies(c.read("T", 0, 1)))

	r.pass(100 * time.Hour)
	r.trustClock()
	eventually(t, func() bool { r.pass(time.Second); return len(b.names()) == 0 }, "expired objects are deleted")
	require.EqualValues(t, 2, r.low("T", 0))
}

func (s suite) TestAShardOwnsItsObjectsAfterAPowerCut(t *testing.T) {
	r, c, b := s.startArchivedWith(t, "+retention.time=forever", true)
	c.sendArchived(0, 100)
	r.dropLog(c)
	before := b.ownerMarker()
	r.restart()
	eventually(t, func() bool { now := b.ownerMarker(); return now != "" && now != before }, "the new leader renews the mark")
	r.powerCut(vfs.CrashCloneCfg{})()
	doubted, err := r.b.Archive.Settle(t.Context(), false)
	require.NoError(t, err)
	require.False(t, doubted)
}

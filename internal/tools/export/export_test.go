package export

import (
	"context"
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

	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/internal/base/objectstore"
	"github.com/metaqio/metaq/metaqtest"
)

func smallFiles(o *Options) { o.FileBytes = 400 }

func TestHoursAreCompleteAlsoOnAnIdleTopic(t *testing.T) {
	r := newRig(t)
	first := r.send(10)
	r.advance(2 * time.Hour)
	third := r.send(2) // one queue stays idle
	s := r.run()
	require.Equal(t, []any{int64(12), int64(2), r.hour(2)}, []any{s.Messages, s.Files, s.CompleteUntil})
	require.Equal(t, [][]string{first, nil, third}, [][]string{r.in(0), r.in(1), r.in(2)})
	require.Equal(t, []int{0, 1}, r.marked(successName))

	r.advance(30*time.Minute + 59*time.Second)
	before := names(t, r.location)
	require.Zero(t, r.run().Messages)
	require.Equal(t, before, names(t, r.location), "within the grace")
	r.advance(time.Second)
	r.run()
	require.Equal(t, []int{0, 1, 2}, r.marked(successName))

	r.advance(59 * time.Minute)
	fifth := r.send(1)
	r.run()
	require.Equal(t, fifth, r.in(4), "a later message needs no grace")
	require.Equal(t, []int{0, 1, 2, 3}, r.marked(successName))
	require.Empty(t, r.warnings)
}

func TestATimeRangeCanBeContinued(t *testing.T) {
	r := newRig(t)
	var parts [][]string
	for range 5 {
		parts = append(parts, r.send(4))
		r.advance(40 * time.Minute) // 0:30, 1:10, 1:50, 2:30, 3:10
	}
	between := func(from, until time.Time) func(*Options) { return func(o *Options) { o.From, o.Until = from, until } }
	r.run(between(r.hour(1), r.hour(1).Add(50*time.Minute)))
	require.Equal(t, parts[1], r.all())
	require.Empty(t, r.marked(successName))
	r.run(between(r.hour(1), r.hour(3)))
	require.Equal(t, slices.Concat(parts[1:4]...), r.all())
	require.Equal(t, []int{1, 2}, r.marked(successName))
	require.Zero(t, r.run(between(r.hour(1), r.hour(2))).Messages)
	_, err := r.try(between(r.hour(0), r.hour(3)))
	require.ErrorContains(t, err, "cannot get earlier messages")
}

func TestFiltersAreTagsOrConditions(t *testing.T) {
	r := newRig(t)
	sent := r.send(6)
	for expression, want := range map[string][]string{
		"odd": {sent[1], sent[3], sent[5]}, " odd ||even": sent, "none": nil, "n>=4": sent[4:], "TAGS = 'even' AND n BETWEEN 1 AND 3": sent[2:3],
	} {
		r.location = objectstore.Folder(vfs.NewMem(), "lake")
		r.run(func(o *Options) { o.Filter = expression })
		require.Equal(t, want, r.all(), expression)
	}
	_, err := r.try(func(o *Options) { o.Filter = "other" })
	require.ErrorContains(t, err, "give the same, or export to a new place")
	_, err = ParseFilter("n >")
	require.Error(t, err)
}

// The disk fills at each operation in turn. Then the next run begins, after a power cut or without one.
func TestExactlyOnceWhereverARunFails(t *testing.T) {
	r := newRig(t)
	r.send(12)
	r.advance(time.Hour)
	r.send(4)
	for at := int64(0); ; at++ {
		var operations atomic.Int64
		disk := vfs.NewCrashableMem()
		r.location = objectstore.Folder(errorfs.Wrap(disk, errorfs.InjectorFunc(func(op errorfs.Op) error {
			if op.Kind.ReadOrWrite() == errorfs.OpIsWrite && operations.Add(1) > at {
				return syscall.ENOSPC
			}
			return nil
		})), "lake")
		_, err := r.try(smallFiles)
		if operations.Load() <= at {
			require.NoError(t, err)
			require.Greater(t, at, int64(50))
			return
		}
		for _, next := range []vfs.FS{disk.CrashClone(vfs.CrashCloneCfg{}), disk} {
			r.location = objectstore.Folder(next, "lake")
			if len(r.marked(successName)) > 0 || err == nil {
				require.Equal(t, r.sent[:12], r.in(0), at)
			}
			require.Subset(t, r.sent, r.all(), "readers see only whole files")
			r.run(func(o *Options) { o.FileBytes = 700 })
			require.Equal(t, r.sent, r.all(), at)
			require.Equal(t, []int{0}, r.marked(successName), at)
			require.NotContains(t, r.marked(".broker"), 0, "a closed hour has no drafts")
		}
		if err != nil {
			require.ErrorIs(t, err, syscall.ENOSPC)
		}
	}
}

func TestSeveralExportersWriteEachMessageOnce(t *testing.T) {
	r := newRig(t)
	for range 4 {
		r.send(100)
		r.advance(time.Hour)
	}
	var exported atomic.Int64
	var running sync.WaitGroup
	for i := range int64(3) {
		running.Go(func() {
			s, err := r.try(func(o *Options) { o.FileBytes, o.Group = 500+300*i, "lake" })
			exported.Add(s.Messages)
			if err != nil {
				t.Error(err)
			}
		})
	}
	running.Wait()
	require.Equal(t, r.sent, r.all())
	require.EqualValues(t, len(r.sent), exported.Load())
	require.Equal(t, []int{0, 1, 2, 3}, r.marked(successName))
}

func (r *rig) awaitRetention(first int64) {
	require.Eventually(r, func() bool {
		stats, err := r.client.TopicStats(r.Context(), topic)
		return err == nil && !slices.ContainsFunc(stats, func(q admin.QueueStats) bool { return q.Min < first })
	}, time.Minute, 10*time.Millisecond)
}

func TestWhatRetentionRemovedIsReported(t *testing.T) {
	r := newRig(t, "retention.time=90m")
	exported := r.send(3)
	r.run()
	r.send(6)
	r.advance(time.Hour)
	kept := r.send(3)
	r.advance(time.Hour)
	r.awaitRetention(3)
	require.EqualValues(t, 6, r.run().Lost)
	require.Equal(t, slices.Concat(exported, kept), r.all())
	require.Contains(t, r.warnings, "queue 1 of shard broker-a, offsets 1 to 2: "+causeRemoved)
	require.Equal(t, []int{0, 1}, r.marked(lostPrefix))
	require.Empty(t, r.marked(successName))
	r.advance(time.Hour)
	require.Zero(t, r.run().Lost)
	require.Equal(t, []int{2}, r.marked(successName))

	r.location, r.warnings = objectstore.Folder(vfs.NewMem(), "new"), nil
	r.awaitRetention(4)
	r.run()
	require.Contains(t, strings.Join(r.warnings, "\n"), "retention has removed 12 earlier ones")
}

func TestAWrongClockReopensNoHour(t *testing.T) {
	r := newRig(t)
	r.send(3)
	r.now.Add((2 * time.Hour).Milliseconds())
	r.run()
	require.Equal(t, []int{0, 1}, r.marked(successName))
	r.now.Add(-(2 * time.Hour).Milliseconds())
	late := r.send(3)
	require.EqualValues(t, 3, r.run().Misdated)
	require.Equal(t, late, r.in(2))

	r.advance(3 * time.Hour)
	r.server.Advance(48 * time.Hour) // only the server's clock
	early := r.send(3)
	_, err := r.try()
	require.ErrorContains(t, err, "correct the clock that is wrong")
	r.server.Advance(-48 * time.Hour)
	after := r.send(3)
	require.EqualValues(t, 3, r.run().Misdated)
	require.Equal(t, [][]string{slices.Concat(late, early), after}, [][]string{r.in(2), r.in(3)})
	require.Equal(t, []int{0, 1, 2}, r.marked(successName))
}

func TestForeignFilesStopTheExportUntilTheyAreGone(t *testing.T) {
	r := newRig(t)
	r.send(3)
	for _, name := range []string{"notes/a.txt", hourDir(r.first) + "/part-0.parquet", fileName("broker-a", 3, r.first)} {
		require.NoError(t, r.location.Put(t.Context(), name, []byte("foreign")))
		_, err := r.try()
		require.ErrorContains(t, err, name)
		require.NoError(t, r.location.Delete(t.Context(), name))
		r.run()
		require.Equal(t, r.sent, r.all())
		if name != "notes/a.txt" {
			r.send(3)
		} else {
			r.send(1)
		}
	}
}

func TestATopicThatWasMadeAnewIsRefused(t *testing.T) {
	r := newRig(t)
	r.send(6)
	r.run()
	other := metaqtest.Start(t)
	other.CreateTopic(topic, 3)
	r.server, r.client = other, connect(t, other.Addr())
	_, err := r.try()
	require.ErrorContains(t, err, "was exported up to offset 2, but now ends at offset 0")
	r.send(9)
	_, err = r.try()
	require.ErrorContains(t, err, "has another message before that offset")
}

func TestHoursWaitForAShardThatIsAway(t *testing.T) {
	r := newRig(t)
	r.send(3)
	r.run()
	require.NoError(t, r.location.Put(t.Context(), shardsDir+"/"+safeName("_away"), nil))
	r.advance(time.Hour)
	r.send(3)
	_, err := r.try()
	require.ErrorContains(t, err, "delete _export/shards/%5Faway")
	require.Equal(t, r.sent, r.all())
	require.Empty(t, r.marked(successName))
	require.NoError(t, r.location.Delete(t.Context(), "_export/shards/%5Faway"))
	r.run()
	require.Equal(t, []int{0}, r.marked(successName))
}

func TestAFollowerIsAGroupThatNoResetMoves(t *testing.T) {
	r := newRig(t)
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	e, err := Open(ctx, r.client, r.location, r.options(func(o *Options) { o.Group, o.Until = "lake", r.hour(1) }))
	require.NoError(t, err)
	ended := make(chan error, 1)
	go func() { ended <- e.Follow(ctx, 10*time.Millisecond) }()
	operator := connect(t, r.server.Addr())
	for round := range int64(3) {
		r.send(6)
		require.Eventually(t, func() bool {
			offsets, err := operator.Offsets(ctx, "lake", topic)
			return err == nil && !slices.ContainsFunc(offsets, func(o admin.GroupOffset) bool { return o.Committed != 2*(round+1) })
		}, time.Minute, 10*time.Millisecond)
		members, err := operator.Members(ctx, "lake")
		require.NoError(t, err)
		require.Len(t, members.Members, 1)
		reset, err := operator.PlanReset(ctx, "lake", topic, admin.Earliest())
		require.NoError(t, err)
		require.NoError(t, operator.ApplyReset(ctx, "lake", reset))
	}
	r.advance(time.Hour)
	require.NoError(t, <-ended)
	require.Equal(t, r.sent, r.all())
	require.Equal(t, []int{0}, r.marked(successName))
}

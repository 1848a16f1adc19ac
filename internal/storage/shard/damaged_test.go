package shard_test

import (
	"bytes"
	"errors"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/raftlog"
	"github.com/metaqio/metaq/internal/storage/shard"
)

// secondOfThree opens a replica of [calmWorld] without a network.
func secondOfThree(w *world, fs vfs.FS) setup {
	return setup{fs: fs, id: 2, voters: []uint64{1, 2, 3}, segment: w.segment, keys: true, established: true, send: func(raftlog.Message) {}}
}

func segmentPaths(t *testing.T, fs vfs.FS) (paths []string) {
	names, err := fs.List("shard/log")
	require.NoError(t, err)
	for _, name := range slices.Sorted(slices.Values(names)) {
		if path := "shard/log/" + name; strings.HasSuffix(name, ".log") && len(readAll(t, fs, path)) > 0 {
			paths = append(paths, path)
		}
	}
	return paths
}

func TestADamagedReplicaSaysWhatItNeeds(t *testing.T) {
	w, _ := trimmedFollower(t)
	whole := w.nodes[2].fs
	segments := segmentPaths(t, whole)
	require.Greater(t, len(segments), 2)
	remove := func(paths ...string) func(vfs.FS) {
		return func(fs vfs.FS) {
			for _, path := range paths {
				require.NoError(t, fs.RemoveAll(path))
			}
		}
	}
	for name, c := range map[string]struct {
		damage func(vfs.FS)
		needs  error
	}{
		"nothing":         {func(vfs.FS) {}, nil},
		"the extent":      {func(fs vfs.FS) { writeAll(t, fs, "shard/extent", []byte(strings.Repeat("x", 600))) }, nil},
		"the first part":  {remove(segments[0]), shard.ErrNeedsSnapshot},
		"a middle part":   {remove(segments[1]), shard.ErrNeedsSnapshot},
		"the last part":   {remove(segments[len(segments)-1]), shard.ErrNeedsSnapshot},
		"the whole log":   {remove("shard/log"), shard.ErrNeedsSnapshot},
		"all files":       {remove("shard"), shard.ErrNeedsSnapshot},
		"no members":      {remove("shard/raft.members"), shard.ErrNeedsSnapshot},
		"damaged members": {func(fs vfs.FS) { writeAll(t, fs, "shard/raft.members", nil) }, shard.ErrNeedsSnapshot},
		"no vote":         {remove("shard/raft"), shard.ErrNeedsVote},
		"an empty vote":   {func(fs vfs.FS) { writeAll(t, fs, "shard/raft", nil) }, shard.ErrNeedsVote},
		"the views and the first entry": {func(fs vfs.FS) {
			damageTables(t, fs, "shard/views", 0)
			writeAll(t, fs, segments[0], append(make([]byte, 100), readAll(t, fs, segments[0])[100:]...))
		}, shard.ErrNeedsSnapshot},
	} {
		t.Run(name, func(t *testing.T) {
			fs := whole.CrashClone(vfs.CrashCloneCfg{})
			c.damage(fs)
			for range 2 { // a failed start hides nothing from the next one
				r, err := secondOfThree(w, fs).open()
				require.ErrorIs(t, err, c.needs)
				if err == nil {
					require.False(t, r.Status().InDoubt)
					require.NoError(t, r.Close())
				}
			}
		})
	}
}

func TestARunningReplicaRestoresItsVoteAndMembers(t *testing.T) {
	for _, path := range []string{"shard/raft", "shard/raft.members"} {
		for _, damage := range []func(vfs.FS){
			func(fs vfs.FS) { require.NoError(t, fs.Remove(path)) },
			func(fs vfs.FS) { writeAll(t, fs, path, bytes.Repeat([]byte("x"), 5000)) },
		} {
			w, _ := calmWorld(t)
			fs := w.nodes[2].fs.CrashClone(vfs.CrashCloneCfg{})
			var repairs []shard.Repair
			set := secondOfThree(w, fs)
			set.repaired = func(r shard.Repair) { repairs = append(repairs, r) }
			r := mustOpen(t, set)
			before, err := raftlog.ReadStatus(fs, "shard/raft")
			require.NoError(t, err)
			damage(fs)
			for range 2 {
				_, err = r.CheckNow(t.Context())
				require.NoError(t, err)
			}
			require.Len(t, repairs, 1)
			require.Equal(t, shard.PartVote, repairs[0].Part)
			require.Contains(t, repairs[0].Cause, path)

			crashed := fs.CrashClone(vfs.CrashCloneCfg{})
			after, err := raftlog.ReadStatus(crashed, "shard/raft")
			require.NoError(t, err)
			require.Equal(t, before, after)
			require.NoError(t, mustOpen(t, secondOfThree(w, crashed)).Close())
			require.NoError(t, r.Close())
		}
	}
}

func TestAReplicaThatHasLostItsLastEntriesIsInDoubt(t *testing.T) {
	w, leader := calmWorld(t)
	follower := w.nodes[2]
	end := follower.r.Log().Tail()
	leader.begin()
	w.drain()
	leader.Tick()
	w.drain()
	follower.r.Tick()
	require.Greater(t, follower.r.Applied(), end)
	fs := follower.fs.CrashClone(vfs.CrashCloneCfg{})
	writeAll(t, fs, "shard/extent", readAll(t, follower.fs, "shard/extent")) // the page cache has survived
	segment := segmentPaths(t, fs)[0]
	writeAll(t, fs, segment, readAll(t, fs, segment)[:end])

	var repairs []shard.Repair
	set := secondOfThree(w, fs)
	set.repaired = func(r shard.Repair) { repairs = append(repairs, r) }
	for range 2 {
		r := mustOpen(t, set)
		require.True(t, r.Status().InDoubt)
		require.NoError(t, r.Close())
	}
	require.Len(t, repairs, 1)
	require.EqualValues(t, follower.r.Applied()-end, repairs[0].Bytes)
}

func TestSettingAReplicaAsideKeepsItsVoteAndItsLog(t *testing.T) {
	w, leader := trimmedFollower(t)
	cause := errors.New("a test")
	for steps, done := 0, false; !done; steps++ {
		disk, left := w.nodes[2].fs.CrashClone(vfs.CrashCloneCfg{}), steps
		failing := errorfs.Wrap(disk, errorfs.InjectorFunc(func(errorfs.Op) error {
			if left--; left < 0 {
				return syscall.EIO
			}
			return nil
		}))
		done = shard.SetAside(shard.Options{FS: failing, Dir: "shard"}, cause) == nil
		var repairs []shard.Repair
		o := shard.Options{FS: disk.CrashClone(vfs.CrashCloneCfg{}), Dir: "shard", ID: 2, SegmentBytes: w.segment, Repaired: func(r shard.Repair) { repairs = append(repairs, r) }}
		require.True(t, shard.HasVote(o), "a power cut after %d steps", steps)
		if !shard.Discarded(o) {
			require.False(t, done)
			require.NotEmpty(t, segmentPaths(t, o.FS))
			continue
		}
		require.Equal(t, cause, shard.Damage(o))
		names, err := o.FS.List("shard+damaged/log")
		require.NoError(t, err)
		require.NotEmpty(t, names)

		var snapshot strings.Builder
		c, err := shard.OpenCopy(o)
		require.NoError(t, err)
		require.NoError(t, leader.WriteSnapshot(t.Context(), &snapshot, c.Has))
		require.NoError(t, errors.Join(c.Receive(strings.NewReader(snapshot.String())), c.Install(), c.Close()))
		require.Len(t, repairs, 1)
		require.Equal(t, shard.PartReplica, repairs[0].Part)
		names, err = o.FS.List("")
		require.NoError(t, err)
		require.Equal(t, []string{"shard"}, names)
		r := mustOpen(t, secondOfThree(w, o.FS))
		require.True(t, r.Status().InDoubt)
		require.NoError(t, r.Close())
	}
}

func TestAReplicaWithADamagedKeyIndexStopsAndRebuildsIt(t *testing.T) {
	w, leader := calmWorld(t)
	follower := w.nodes[2]
	for range 20 { // until its runs are merged
		leader.begin()
		w.drain()
		leader.Tick()
		w.drain()
		follower.r.CheckpointNow()
		if follower.r.failed != nil {
			break
		}
		names, err := follower.fs.List("shard/views/files")
		require.NoError(t, err)
		path := "shard/views/files/" + slices.Min(names)
		f, err := follower.fs.OpenReadWrite(path, vfs.WriteCategoryUnspecified)
		require.NoError(t, err)
		_, err = f.WriteAt(bytes.Repeat([]byte{0xff}, len(readAll(t, follower.fs, path))), 0)
		require.NoError(t, errors.Join(err, f.Close()))
	}
	require.True(t, shard.IsDamage(follower.r.failed), "%v", follower.r.failed)
	require.NoError(t, follower.r.Close())

	var repairs []shard.Repair
	set := secondOfThree(w, follower.fs)
	set.repaired = func(r shard.Repair) { repairs = append(repairs, r) }
	require.NoError(t, mustOpen(t, set).Close())
	require.Len(t, repairs, 1)
	require.Equal(t, shard.PartViews, repairs[0].Part)
}

// Records are kept after the checkpoint, so a store without its last write still fits the log.
func TestViewsThatHaveLostTheirKeptRecordsAreRebuilt(t *testing.T) {
	w, leader := calmWorld(t)
	follower := w.nodes[2]
	var at entry.Location
	for i := range 200 {
		b := &shard.Batch{}
		require.True(t, leader.add(b, "T", 0, "precious"+strings.Repeat("x", 1000)))
		leader.submit(b)
		w.drain()
		if i == 0 {
			at = entry.Location{Position: b.Position(0), Size: b.Msgs[0].Size}
		}
	}
	leader.command(t, popOf(at))
	giveUp(t, leader)
	w.drain()
	leader.Tick()
	w.drain()
	follower.r.CheckpointNow()
	require.Positive(t, follower.r.Log().Start())

	names, err := follower.fs.List("shard/views")
	require.NoError(t, err)
	manifest := "shard/views/" + slices.Max(slices.DeleteFunc(names, func(name string) bool { return !strings.HasPrefix(name, "MANIFEST-") }))
	fs := crashed(t, follower.fs)
	whole := readAll(t, fs, manifest)
	writeAll(t, fs, manifest, whole[:len(whole)-20])
	r := mustOpen(t, secondOfThree(w, fs))
	require.NoError(t, still(r, at))
	require.NoError(t, r.Close())
}

// With async durability, no entry says that an earlier one was synced. A start took the damage for a torn write, and cut the log there.
func TestAReplicaCutsOffNoEntriesBehindDamageThatWasSynced(t *testing.T) {
	w := newWorld(1)
	w.cluster, w.durability = &simCluster{w: w}, shard.Async
	for _, id := range w.ids() {
		require.NoError(t, w.start(w.nodes[id]))
		t.Cleanup(func() { w.nodes[id].r.Close() })
	}
	w.found()
	leader, follower := w.nodes[1].r, w.nodes[2]
	leader.command(t, putTopic("T", 1))
	for range 5 {
		leader.begin()
		w.drain()
		leader.Tick()
		w.drain()
		require.NoError(t, follower.r.Log().Sync())
		follower.r.Tick()
	}
	fs := crashed(t, follower.fs)
	segment := segmentPaths(t, fs)[0]
	damaged := append(make([]byte, 100), readAll(t, fs, segment)[100:]...)
	writeAll(t, fs, segment, slices.Clone(damaged))
	set := secondOfThree(w, fs)
	set.durability = shard.Async
	_, err := set.open()
	require.ErrorIs(t, err, shard.ErrNeedsSnapshot)
	require.Equal(t, damaged, readAll(t, fs, segment))
}

package shard_test

import (
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/kv"
	"github.com/metaqio/metaq/internal/storage/shard"
	"github.com/metaqio/metaq/internal/storage/view/key"
	"github.com/metaqio/metaq/internal/storage/view/queue"
	"github.com/metaqio/metaq/message"
)

// A shard does everything that there is at random, while retention takes the beginning of its log again and again. Then its views are lost, and folded
// again: they are what they were.
func TestViewsAreFoldedAgainAsTheyWere(t *testing.T) {
	first, n := seeds(t, 12)
	for seed := first; seed < first+n; seed++ {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			fs := randomShard(t, seed)
			whole, lost := setup{fs: crashed(t, fs), segment: 64 << 10, keys: true}, setup{fs: crashed(t, fs), segment: 64 << 10, keys: true}
			require.NoError(t, lost.fs.RemoveAll("shard/views"))
			want, got := stateOf(t, whole), stateOf(t, lost)
			for i := range min(len(want), len(got)) {
				require.Equal(t, want[i], got[i])
			}
			require.Len(t, got, len(want))
			require.Equal(t, want, stateOf(t, lost), "after another start")
		})
	}
}

// randomShard leaves the folder of a shard that has lost the beginning of its log.
func randomShard(t *testing.T, seed uint64) vfs.FS {
	w := newWorld(seed)
	n := w.nodes[1]
	n.fs = vfs.NewMem()
	n.r = mustOpen(t, setup{fs: n.fs, segment: w.segment, checkpoint: 10 << 10, keys: true, now: func() int64 { return w.clock }})
	w.commands = &simCommands{w: w, turn: int(seed), seen: map[entry.Kind]int{}}
	for i := range 4000 {
		w.clock += int64(w.rng.IntN(5))
		w.commands.send(n)
		w.propose(n)
		if i%500 == 400 {
			segments := n.r.Log().Segments()
			n.r.command(t, &entry.DropLog{Before: segments[len(segments)/2].Start, Reason: "test"})
			n.r.CheckpointNow()
		}
		require.NoError(t, n.r.failed)
	}
	require.Positive(t, n.r.Log().Start())
	require.NoError(t, n.r.Close())
	return n.fs
}

// stateOf starts a shard and says what its views have, as far as retention has left it.
func stateOf(t *testing.T, s setup) (out []string) {
	t.Helper()
	r := mustOpen(t, s)
	for _, b := range r.queues.Bounds() {
		require.NoError(t, b.Trim())
	}
	start, firstIndex := r.Log().Start(), r.Log().Segments()[0].FirstIndex
	names := map[string]bool{}
	for _, name := range r.topicNames(t) {
		for _, q := range r.queues.Topic([]byte(name)).Queues {
			before, left := q.CompactedTo()
			out = append(out, fmt.Sprintf("%s %d: end %d compacted %d %d", name, q.ID(), q.End(), before, left))
			if !q.Sparse() {
				out = append(out, fmt.Sprintf("%s %d: min %d", name, q.ID(), q.Min()))
			}
			for _, e := range entriesOf(t, q) {
				if e.Position >= start || q.Topic().Retained() {
					out = append(out, fmt.Sprintf("%s %d: %+v", name, q.ID(), e))
				}
			}
		}
		names[name] = true
	}
	search := r.keys.Search()
	for i := range 200 {
		require.NoError(t, search.Each(key.Topic([]byte("T")).Of(fmt.Appendf(nil, "%c%d", 'a'+i%5, i)), 0, math.MaxInt64, func(pos message.Position) bool {
			if pos >= start {
				out = append(out, fmt.Sprint("key ", i, " at ", pos))
			}
			return true
		}))
	}
	require.NoError(t, search.Close())
	require.NoError(t, r.Close())
	store, err := kv.Open(s.fs, "shard/views", slog.New(slog.DiscardHandler))
	require.NoError(t, err)
	require.NoError(t, store.Scan([]byte{0, 'k'}, []byte{0xff}, func(k, v []byte) bool {
		if k[0] == 'I' { // only the log has a producer's batches, so its last one counts, unless retention has deleted that
			if v = slices.Concat(v[:28], v[len(v)-16:]); binary.BigEndian.Uint64(v[12:]) < firstIndex {
				return true
			}
		}
		if !slices.Contains([]byte{'k', 'q'}, k[0]) && !strings.HasPrefix(string(k), "\x00r") {
			out = append(out, fmt.Sprintf("%q=%x", k, v))
		}
		return true
	}))
	require.NoError(t, store.Close())
	return out
}

// topicNames are all topics of the queue index, light queues too.
func (r *replica) topicNames(t *testing.T) (names []string) {
	t.Helper()
	for name := range r.topics.Names() {
		names = append(names, name)
	}
	for i := range simLights {
		if name := fmt.Sprint(message.LightPrefix, i); r.queues.Topic([]byte(name)) != nil {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// entriesOf reads the index of a queue.
func entriesOf(t *testing.T, q *queue.Queue) (out []queue.Entry) {
	t.Helper()
	var e [1]queue.Entry
	for off := q.Min(); off < q.End(); off++ {
		n, err := q.Read(off, e[:])
		if errors.Is(err, queue.ErrCold) {
			n, err = q.Stored().Read(off, e[:])
		}
		require.NoError(t, err)
		if n == 1 && e[0].Offset == off {
			out = append(out, e[0])
		}
	}
	return out
}

// damages are ways in which views/ can be lost.
var damages = map[string]func(t *testing.T, fs vfs.FS){
	"gone": func(t *testing.T, fs vfs.FS) { require.NoError(t, fs.RemoveAll("shard/views")) },
	"a table flipped": func(t *testing.T, fs vfs.FS) {
		names, err := fs.List("shard/views")
		require.NoError(t, err)
		for _, name := range names {
			if strings.HasSuffix(name, ".sst") {
				flipAt(t, fs, "shard/views/"+name, 30)
			}
		}
	},
	"a value that is none": func(t *testing.T, fs vfs.FS) {
		s, err := kv.Open(fs, "shard/views", nil)
		require.NoError(t, err)
		b := s.NewBatch()
		b.Set([]byte("gcG"), []byte{0xff, 0xff})
		require.NoError(t, s.CommitKept(b, 0))
		require.NoError(t, s.Flush())
		require.NoError(t, s.Close())
	},
}

func flipAt(t *testing.T, fs vfs.FS, path string, off int64) {
	t.Helper()
	f, err := fs.OpenReadWrite(path, vfs.WriteCategoryUnspecified)
	require.NoError(t, err)
	var b [1]byte
	_, err = f.ReadAt(b[:], off)
	require.NoError(t, err)
	b[0] ^= 0x10
	_, err = f.WriteAt(b[:], off)
	require.NoError(t, err)
	require.NoError(t, f.Close())
}

// dropping is a shard whose queue 1 of topic T has no message left in the log, and whose queue 0 begins at an offset.
func dropping(t *testing.T, set setup) {
	r := mustOpen(t, set)
	r.command(t, putTopic("T", 2))
	r.command(t, &entry.PutGroup{Group: entry.DefaultGroup("G")})
	b := &shard.Batch{}
	for range 7 {
		require.True(t, r.add(b, "T", 1, "old"))
	}
	require.NoError(t, r.submit(b).Err)
	for i := range 200 {
		mustPut(t, r, fmt.Sprint("a", i, " ", strings.Repeat("x", 1000)))
	}
	r.command(t, &entry.CommitOffsets{Group: "G", Topic: "T", Items: []entry.QueueAt{{Queue: 0, Offset: 150}, {Queue: 1, Offset: 7}}})
	r.CheckpointNow()
	r.command(t, &entry.DropLog{Before: r.Log().Segments()[1].Start, Reason: "test"})
	r.CheckpointNow()
	require.Positive(t, r.Log().Start())
	mustPut(t, r, "a200")
	require.NoError(t, r.Close())
}

// requireWhole checks that all messages of queue 0 are there that the log has, and that it goes on where it was.
func requireWhole(t *testing.T, r *replica) {
	t.Helper()
	q := r.queues.Topic([]byte("T")).Queues[0]
	require.Equal(t, message.QueueOffset(201), q.End())
	entries := entriesOf(t, q)
	first := entries[slices.IndexFunc(entries, func(e queue.Entry) bool { return e.Position >= r.Log().Start() })].Offset
	require.Less(t, first, message.QueueOffset(100))
	for off := first; off < 201; off++ {
		require.True(t, strings.HasPrefix(r.body(t, "T", 0, off), fmt.Sprint("a", off)), "%d", off)
	}
	b := mustPut(t, r, "next")
	require.Equal(t, message.QueueOffset(201), b.Msgs[0].Offset)
}

func TestDamagedViewsAreFoldedAgain(t *testing.T) {
	whole := setup{fs: vfs.NewMem(), segment: 64 << 10, keys: true}
	dropping(t, whole)
	for name, damage := range damages {
		for _, second := range []string{"whole", "damaged", "missing"} {
			t.Run(fmt.Sprintf("%s, second copy %s", name, second), func(t *testing.T) {
				set := whole
				set.fs = crashed(t, whole.fs)
				damage(t, set.fs)
				switch second {
				case "missing":
					require.NoError(t, set.fs.RemoveAll("shard/memory"))
				case "damaged":
					names, err := set.fs.List("shard/memory")
					require.NoError(t, err)
					for _, n := range names {
						if strings.HasSuffix(n, ".sst") {
							flipAt(t, set.fs, "shard/memory/"+n, 30)
						}
					}
				}
				r := mustOpen(t, set)
				requireWhole(t, r)
				require.Equal(t, message.QueueOffset(150), r.offsets.Of([]byte("G"), []byte("T")).At(0))
				if second == "whole" {
					require.Equal(t, message.QueueOffset(7), r.queues.Topic([]byte("T")).Queues[1].End())
					require.NotNil(t, r.groups.Get([]byte("G")))
				}
				require.NoError(t, r.Close())
				r = mustOpen(t, set)
				require.Equal(t, message.QueueOffset(202), r.queues.Topic([]byte("T")).Queues[0].End())
				require.NoError(t, r.Close())
			})
		}
	}
}

// An old copy of one of the two folders was put back.
func TestViewsThatDoNotFitTheLogAreFoldedAgain(t *testing.T) {
	set := setup{fs: vfs.NewMem(), segment: 64 << 10, keys: true}
	r := mustOpen(t, set)
	r.command(t, putTopic("T", 2))
	mustPut(t, r, "first")
	require.NoError(t, r.Close())
	old := crashed(t, set.fs)
	r = mustOpen(t, set)
	for i := range 20 {
		mustPut(t, r, fmt.Sprint("b", i))
	}
	r.command(t, &entry.CommitOffsets{Group: "G", Topic: "T", Items: []entry.QueueAt{{Queue: 0, Offset: 21}}})
	require.NoError(t, r.Close())

	behind := setup{fs: crashed(t, set.fs), segment: 64 << 10, keys: true}
	require.NoError(t, behind.fs.RemoveAll("shard/log"))
	_, err := vfs.Clone(old, behind.fs, "shard/log", "shard/log")
	require.NoError(t, err)
	r = mustOpen(t, behind)
	require.Equal(t, "first", r.body(t, "T", 0, 0))
	require.Equal(t, message.QueueOffset(21), mustPut(t, r, "next").Msgs[0].Offset, "consumers that were there before would not see a smaller one")
	require.Equal(t, message.QueueOffset(21), r.offsets.Of([]byte("G"), []byte("T")).At(0))
	require.NoError(t, r.Close())

	whole := setup{fs: vfs.NewMem(), segment: 64 << 10, keys: true}
	dropping(t, whole)
	require.NoError(t, whole.fs.RemoveAll("shard/views"))
	_, err = vfs.Clone(old, whole.fs, "shard/views", "shard/views")
	require.NoError(t, err)
	r = mustOpen(t, whole)
	requireWhole(t, r)
	require.NoError(t, r.Close())
}

// Whatever the process does while it makes the store anew, the next start makes it again.
func TestFoldingAgainMayBeInterrupted(t *testing.T) {
	whole := setup{fs: vfs.NewMem(), segment: 64 << 10, keys: true, checkpoint: 10 << 10}
	dropping(t, whole)
	undisturbed := setup{fs: crashed(t, whole.fs), segment: 64 << 10, keys: true}
	require.NoError(t, undisturbed.fs.RemoveAll("shard/views"))
	want := stateOf(t, undisturbed)
	for writes := int64(1); ; writes += 11 {
		mem := crashed(t, whole.fs)
		require.NoError(t, mem.RemoveAll("shard/views"))
		var n atomic.Int64
		set := whole
		set.fs = errorfs.Wrap(mem, errorfs.InjectorFunc(func(op errorfs.Op) error {
			if op.Kind.ReadOrWrite() == errorfs.OpIsWrite && strings.HasPrefix(op.Path, "shard/views") && n.Add(1) >= writes {
				return syscall.EIO
			}
			return nil
		}))
		r, err := set.open()
		if err == nil {
			_ = r.Close()
		}
		again := setup{fs: crashed(t, mem), segment: 64 << 10, keys: true}
		require.Equal(t, want, stateOf(t, again), "after an error of write %d", writes)
		if n.Load() < writes {
			return
		}
	}
}

// One byte of any file of the views is changed: the shard starts, and has all its messages and offsets.
func TestAnyFlippedByteOfTheViewsIsMended(t *testing.T) {
	whole := setup{fs: vfs.NewMem(), segment: 64 << 10, keys: true}
	dropping(t, whole)
	rng := rand.New(rand.NewPCG(1, 2))
	for _, dir := range []string{"shard/views", "shard/views/files", "shard/memory"} {
		names, err := whole.fs.List(dir)
		require.NoError(t, err)
		for _, name := range names {
			info, err := whole.fs.Stat(dir + "/" + name)
			require.NoError(t, err)
			for range 4 {
				if info.IsDir() || info.Size() == 0 {
					break
				}
				off := rng.Int64N(info.Size())
				set := whole
				set.fs = crashed(t, whole.fs)
				flipAt(t, set.fs, dir+"/"+name, off)
				r, err := set.open()
				require.NoError(t, err, "%s/%s at %d", dir, name, off)
				requireWhole(t, r)
				require.Equal(t, message.QueueOffset(150), r.offsets.Of([]byte("G"), []byte("T")).At(0))
				require.Equal(t, message.QueueOffset(7), r.queues.Topic([]byte("T")).Queues[1].End())
				require.NoError(t, r.Close())
			}
		}
	}
}

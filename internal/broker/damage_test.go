package broker

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"os"
	"path"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/storage/commitlog"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/kv"
	"github.com/metaqio/metaq/internal/storage/shard"
	"github.com/metaqio/metaq/internal/storage/view/queue"
	"github.com/metaqio/metaq/message"
)

func packAll() shard.Packing { return shard.PackAll }

// openQuietly opens a broker on what randomWork has left. Nothing happens in it by itself.
func openQuietly(fs vfs.FS) (*Broker, commitlog.Recovery, error) {
	return Open(Options{
		Shard:  shard.Options{FS: fs, Dir: "shard", Durability: shard.Sync, SlowSync: time.Hour, SegmentBytes: segment, RingBytes: 1 << 20, CheckpointBytes: 1 << 40, Packing: packAll},
		Config: Defaults(), IndexMemory: 5000,
	})
}

// killed is the folder of a broker that had all sorts of messages, offsets and settings when it was killed: a part of the log is behind the last checkpoint.
func killed(t *testing.T) vfs.FS {
	fs := vfs.NewCrashableMem()
	randomWork(t, fs, rand.New(rand.NewPCG(1, 1)))
	b, _, err := openQuietly(fs)
	require.NoError(t, err)
	for i := range 40 { // batches, which are packed
		r := benchSend()
		r.Topic, r.QueueID, r.Batch, r.Body = []byte("T0"), int32(i%3), true, nil
		for k := range 2 + 3*i {
			r.Body = message.AppendBatchMember(r.Body, 0, fmt.Appendf(nil, "%d %s", k, strings.Repeat("x", i*k%200)), fmt.Appendf(nil, "UNIQ_KEY\x01packed-%d-%d\x02", i, k))
		}
		_, err := b.sending.Send(t.Context(), admittedSend, &r)
		require.NoError(t, err)
	}
	for i := range 501 { // enough, however few the random work has left
		r := benchSend()
		r.Properties = fmt.Appendf(nil, "UNIQ_KEY\x01last-%d\x02", i) // the topic may store each key once
		r.Topic, r.QueueID, r.Body = []byte("T0"), int32(i%3), fmt.Appendf(nil, "%d %s", i, strings.Repeat("x", i%200))
		_, err := b.sending.Send(t.Context(), admittedSend, &r)
		require.NoError(t, err)
	}
	left := fs.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: 100, RNG: rand.New(rand.NewPCG(1, 1))})
	require.NoError(t, b.Close())
	return left
}

// files are the paths of all files below a folder.
func files(t *testing.T, fs vfs.FS, dir string) (all []string) {
	names, err := fs.List(dir)
	require.NoError(t, err)
	for _, name := range names {
		name = path.Join(dir, name)
		info, err := fs.Stat(name)
		require.NoError(t, err)
		if info.IsDir() {
			all = append(all, files(t, fs, name)...)
		} else if info.Size() > 0 {
			all = append(all, name)
		}
	}
	return all
}

// damageBytes changes so many bytes of a file, not behind everything in it, and says which.
func damageBytes(t *testing.T, fs vfs.FS, name string, n int, rng *rand.Rand) string {
	f, err := fs.OpenReadWrite(name, vfs.WriteCategoryUnspecified)
	require.NoError(t, err)
	defer f.Close()
	b, err := io.ReadAll(io.NewSectionReader(f, 0, 1<<30))
	require.NoError(t, err)
	used := len(strings.TrimRight(string(b), "\x00"))
	if n > 1 {
		used -= 8000 // what is torn at the end cannot be told from a write that the power cut off
	}
	at := rng.IntN(max(1, used))
	b = b[at:][:n]
	for i := range b {
		b[i] ^= byte(1 + rng.IntN(255))
	}
	_, err = f.WriteAt(b, int64(at))
	require.NoError(t, err)
	return fmt.Sprintf("%s, %d bytes at %d", name, n, at)
}

// stored is every message that the broker has, by topic, queue and offset. The error is that of damaged views.
func stored(t *testing.T, b *Broker, topics map[string]bool) (all map[shard.Lost]string, err error) {
	all = map[shard.Lost]string{}
	for name := range topics {
		b.store.Shard.RLock()
		topic := b.store.Queues.Topic([]byte(name))
		b.store.Shard.RUnlock()
		if topic == nil {
			continue
		}
		for _, q := range topic.Queues {
			var entries [64]queue.Entry
			for off := q.Min(); off < q.End(); {
				found, err := b.store.RawEntries(q, off, entries[:])
				if errors.Is(err, kv.ErrDamaged) {
					return nil, err
				}
				require.NoError(t, err)
				if len(found) == 0 {
					break
				}
				for _, e := range found {
					off = e.Offset + 1
					r, err := b.store.Record(e)
					if errors.Is(err, commitlog.ErrDamaged) {
						continue
					}
					require.NoError(t, err, "%s %d@%d", name, q.ID(), e.Offset)
					require.NoError(t, r.CheckBody(), "%s %d@%d", name, q.ID(), e.Offset)
					all[shard.Lost{Topic: name, Queue: q.ID(), From: e.Offset, To: off}] = fmt.Sprintf("%s %s", r.Body, r.Properties)
				}
			}
		}
	}
	return all, nil
}

// damagePlaces is how many bytes are damaged, one after the other.
func damagePlaces() int {
	if n, err := strconv.Atoi(os.Getenv("METAQ_DAMAGE")); err == nil {
		return n
	}
	return 200
}

// Whatever byte is damaged: the broker starts, or says what makes it start; what is lost is named, and everything else is there.
func TestAnyDamagedByteIsSurvived(t *testing.T) {
	whole := killed(t)
	topics := map[string]bool{}
	require.NoError(t, commitlog.Walk("shard/log", whole, 0, func(_ string, f commitlog.Frame) error {
		eachRecord(f, func(_ shard.At, record []byte) {
			var r message.Record
			_, err := r.Parse(record)
			require.NoError(t, err)
			topics[string(r.Topic)] = true
		})
		return nil
	}))
	copied := func() vfs.FS {
		fs := vfs.NewMem()
		ok, err := vfs.Clone(whole, fs, "shard", "shard")
		require.True(t, ok && err == nil, err)
		return fs
	}
	b, _, err := openQuietly(copied())
	require.NoError(t, err)
	want, err := stored(t, b, topics)
	require.NoError(t, err)
	require.NoError(t, b.Close())
	require.Greater(t, len(want), 500)

	all := files(t, whole, "shard")
	for seed := range uint64(damagePlaces()) {
		rng := rand.New(rand.NewPCG(seed, 7))
		kind := []string{"shard/log/", "shard/log/", "shard/views/", "shard/raft"}[seed%4]
		fs, name := copied(), ""
		for !strings.HasPrefix(name, kind) {
			name = all[rng.IntN(len(all))]
		}
		n := 1
		if seed%5 == 0 && kind == "shard/log/" {
			n = 2 + rng.IntN(1000)
		}
		where := damageBytes(t, fs, name, n, rng)
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			t.Log(where)
			lost := map[shard.Lost]bool{}
			b, rec, err := openQuietly(fs)
			if err != nil {
				t.Log(err)
				require.ErrorContains(t, err, "metaq log repair")
				gaps, err := commitlog.FindGaps("shard/log", fs)
				require.NoError(t, err)
				named, err := shard.LostIn(fs, "shard/log", gaps, func(float64) {})
				require.NoError(t, err)
				noteEach(lost, named...)
				require.NoError(t, shard.CloseGaps("shard/log", fs, gaps))
				b, _, err = openQuietly(fs)
				require.NoError(t, err)
			}
			named, err := shard.LostIn(fs, "shard/log", rec.Gaps, func(float64) {})
			require.NoError(t, err)
			noteEach(lost, named...)
			found, err := b.store.Shard.CheckNow(t.Context())
			require.NoError(t, err)
			require.True(t, n > 1 || len(found) == 0, "one byte is always known")
			noteEach(lost, found)
			got, err := stored(t, b, topics)
			if err != nil { // views that are found damaged while they are in use are made anew by the next start
				_ = b.Close()
				b, _, err = openQuietly(fs)
				require.NoError(t, err)
				got, err = stored(t, b, topics)
				require.NoError(t, err)
			}
			for id, text := range want {
				if got[id] == text {
					continue
				}
				require.Empty(t, got[id], id)
				next := shard.Lost{Topic: id.Topic, Queue: id.Queue, From: id.To, To: id.To + 1}
				if _, more := got[next]; n == 1 || more { // the last of a queue is known by what is left of it, and that may be nothing
					require.True(t, lost[id], "%s is lost and was not named", id)
				}
			}
			for id := range lost {
				require.Empty(t, got[id], "%s is there, but was called lost", id)
			}
			require.NoError(t, b.Close())
		})
	}
}

// noteEach notes messages one by one.
func noteEach(lost map[shard.Lost]bool, gaps ...[]shard.Lost) {
	for _, gap := range gaps {
		for _, l := range gap {
			for off := l.From; off < l.To; off++ {
				lost[shard.Lost{Topic: l.Topic, Queue: l.Queue, From: off, To: off + 1}] = true
			}
		}
	}
}

// A store may open and load, and lack keys that only the fold of the log's rest misses.
func TestViewsThatLackAPartOfTheIndexAreFoldedAgain(t *testing.T) {
	fs := vfs.NewCrashableMem()
	for round := range 2 {
		b, _, err := openQuietly(fs)
		require.NoError(t, err)
		require.NoError(t, b.Admin(tester).PutTopic(t.Context(), entry.Topic{Name: "T", ReadQueues: 1, WriteQueues: 1, Perm: 6}))
		b.sendN(t, "T", 3)
		if round == 1 {
			fs = fs.CrashClone(vfs.CrashCloneCfg{})
		}
		require.NoError(t, b.Close())
	}
	s, err := kv.Open(fs, "shard/views", slog.New(slog.DiscardHandler))
	require.NoError(t, err)
	batch, index := s.NewBatch(), []byte("qi")
	batch.DeleteRange(index, kv.PrefixEnd(index))
	require.NoError(t, errors.Join(s.Commit(batch, s.Applied()), s.Flush(), s.Close()))

	b, _, err := openQuietly(fs)
	require.NoError(t, err)
	defer b.Close()
	got, err := stored(t, b, map[string]bool{"T": true})
	require.NoError(t, err)
	require.Len(t, got, 6)
	_, err = fs.Stat("shard/views.damaged")
	require.NoError(t, err)
}

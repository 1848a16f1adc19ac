package broker

import (
	"log/slog"
	"math/rand/v2"
	"os"
	"path"
	"reflect"
	"slices"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/base/packed"
	"github.com/metaqio/metaq/internal/broker/state/store"
	"github.com/metaqio/metaq/internal/storage/commitlog"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/kv"
	"github.com/metaqio/metaq/internal/storage/shard"
	"github.com/metaqio/metaq/internal/storage/view/archive"
	"github.com/metaqio/metaq/internal/storage/view/branch"
	"github.com/metaqio/metaq/internal/storage/view/dedup"
	"github.com/metaqio/metaq/internal/storage/view/group"
	"github.com/metaqio/metaq/internal/storage/view/key"
	"github.com/metaqio/metaq/internal/storage/view/offset"
	"github.com/metaqio/metaq/internal/storage/view/override"
	"github.com/metaqio/metaq/internal/storage/view/owner"
	"github.com/metaqio/metaq/internal/storage/view/pop"
	"github.com/metaqio/metaq/internal/storage/view/producer"
	"github.com/metaqio/metaq/internal/storage/view/queue"
	"github.com/metaqio/metaq/internal/storage/view/record"
	"github.com/metaqio/metaq/internal/storage/view/setting"
	"github.com/metaqio/metaq/internal/storage/view/timer"
	"github.com/metaqio/metaq/internal/storage/view/topic"
	"github.com/metaqio/metaq/internal/storage/view/txn"
	"github.com/metaqio/metaq/message"
)

// refold folds frames as a shard does after a restart.
type refold struct {
	fs     *vfs.MemFS
	frames []commitlog.Frame
	rng    *rand.Rand          // nil: nothing happens
	kinds  map[entry.Kind]bool // of commands that were folded

	store  *kv.Store
	queues *queue.View
	views  []shard.View
	at     int // frames that are folded
}

func (r *refold) open(t *testing.T) {
	t.Helper()
	var err error
	r.store, err = kv.Open(r.fs, "views", slog.New(slog.DiscardHandler))
	require.NoError(t, err)
	r.queues = queue.New(5000)
	offsets := offset.New()
	r.views = []shard.View{r.queues, topic.New(), group.New(), offsets, timer.New(), txn.New(), pop.New(offsets), setting.New(), owner.New(), override.New(), record.New(), dedup.New(), branch.New(), producer.New(), r.queues.Records(), archive.New(), key.New(slog.New(slog.DiscardHandler))}
	r.views = append(r.views, store.NewTransactions(r.queues, func() message.Position { return 0 }))
	have := map[string]bool{}
	for _, v := range r.views {
		have[path.Base(reflect.TypeOf(v).Elem().PkgPath())] = true
		require.NoError(t, v.Load(r.store))
	}
	all, err := os.ReadDir("../storage/view")
	require.NoError(t, err)
	for _, v := range all {
		require.True(t, have[v.Name()], "the view of package %s is to be folded here too", v.Name())
	}
	r.at = int(r.store.Applied().Index) // the number of frames, here
}

// crash forgets everything that is not in the store.
func (r *refold) crash(t *testing.T) {
	t.Helper()
	require.NoError(t, r.store.Close())
	r.open(t)
}

func (r *refold) run(t *testing.T) {
	r.open(t)
	for r.at < len(r.frames) {
		r.fold(t)
		if r.rng == nil {
			continue
		}
		switch r.rng.IntN(60) {
		case 0:
			r.crash(t)
		case 1, 2, 3:
			r.checkpoint(t, r.rng.IntN(20), r.rng.IntN(4) == 0)
		}
	}
	r.checkpoint(t, 0, false)
	require.NoError(t, r.store.Close())
}

// checkpoint takes one, folds on while it is written, and may crash before it is.
func (r *refold) checkpoint(t *testing.T, meanwhile int, crash bool) {
	t.Helper()
	at := r.at
	var writes []func(*kv.Batch)
	var done []func()
	for _, v := range r.views {
		w, d := v.Checkpoint()
		writes, done = append(writes, w), append(done, d)
	}
	for range min(meanwhile, len(r.frames)-r.at) {
		r.fold(t)
	}
	if crash {
		r.crash(t)
		return
	}
	b := r.store.NewBatch()
	for _, w := range writes {
		w(b)
	}
	require.NoError(t, r.store.Commit(b, kv.Applied{Position: message.Position(at), Index: uint64(at), Term: 1}))
	require.NoError(t, r.store.Flush())
	for _, d := range done {
		d()
	}
}

func (r *refold) fold(t *testing.T) {
	t.Helper()
	f := r.frames[r.at]
	r.at++
	rest := eachRecord(f, func(at shard.At, record []byte) {
		counts, err := shard.FoldBytes(r.queues, at, record)
		require.NoError(t, err)
		for _, v := range r.views[1:] {
			if w, ok := v.(shard.RecordView); ok && counts {
				_, err := shard.FoldBytes(w, at, record)
				require.NoError(t, err)
			}
		}
	})
	at := shard.At{Index: f.Index, Time: f.Time, Position: f.Position}
	commands := entry.NewReader(rest)
	for c, ok := commands.Next(); ok; c, ok = commands.Next() {
		r.kinds[c.Kind] = true
		for _, v := range r.views {
			if w, ok := v.(shard.CommandView); ok && wants(w, c.Kind) {
				require.NoError(t, w.FoldCommand(at, c))
			}
		}
	}
	require.NoError(t, commands.Err())
}

// eachRecord calls f for the records of a frame and returns its commands.
func eachRecord(frame commitlog.Frame, f func(at shard.At, record []byte)) (commands []byte) {
	records := packed.NewReader(frame.Payload)
	at := shard.At{Index: frame.Index, Time: frame.Time}
	for range frame.Count {
		at.Position = frame.Position + message.Position(commitlog.HeaderSize+records.Offset())
		record, err := records.Next()
		if err != nil {
			panic(err)
		}
		f(at, record)
	}
	return records.Rest()
}

func wants(v shard.CommandView, kind entry.Kind) bool {
	return slices.Contains(v.Commands(), kind)
}

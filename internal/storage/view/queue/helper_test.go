package queue

import (
	"errors"
	"log/slog"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/kv"
	"github.com/metaqio/metaq/internal/storage/shard"
	"github.com/metaqio/metaq/message"
)

func openStore(t testing.TB) *kv.Store {
	t.Helper()
	s, err := kv.Open(vfs.NewMem(), "views", slog.New(slog.DiscardHandler))
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, s.Close()) })
	return s
}

// loaded is a view of what the store has, with room for so many chunks.
func loaded(t testing.TB, s *kv.Store, chunks int) *View {
	t.Helper()
	v := New(chunks * chunkBytes)
	require.NoError(t, v.Load(s))
	return v
}

func fold(t testing.TB, v *View, c entry.Command) {
	t.Helper()
	require.NoError(t, v.FoldCommand(shard.At{}, entry.Raw{Kind: c.Kind(), Body: c.AppendBody(nil)}))
}

func putTopic(name string, read, write int32) entry.Command {
	return &entry.PutTopic{Topic: entry.Topic{Name: name, ReadQueues: read, WriteQueues: write, Perm: 6}}
}

func write(t testing.TB, s *kv.Store, w func(*kv.Batch)) {
	t.Helper()
	b := s.NewBatch()
	w(b)
	require.NoError(t, s.Commit(b, kv.Applied{Position: 1, Index: 1, Term: 1}))
}

func checkpoint(t testing.TB, s *kv.Store, v *View) {
	t.Helper()
	w, done := v.Checkpoint()
	write(t, s, w)
	done()
}

// entryAt is what a test appends at an offset.
func entryAt(q *Queue, off message.QueueOffset) Entry {
	return Entry{Offset: off, Position: message.Position(int64(off)*1000 + int64(q.id)), Size: int32(100 + off), Tag: int32(off) * 7}
}

func appendTo(t testing.TB, q *Queue, n int) {
	t.Helper()
	for range n {
		off := q.Assign(1)
		e := entryAt(q, off)
		require.True(t, q.Append(off, e.Position, e.Size, e.Tag, shard.Times{}))
	}
}

// read reads entries from wherever they are, as the broker does.
func read(t testing.TB, q *Queue, from message.QueueOffset, dst []Entry) (n int, cold bool) {
	t.Helper()
	n, err := q.Read(from, dst)
	if errors.Is(err, ErrCold) {
		n, err = q.Stored().Read(from, dst)
		cold = true
	}
	require.NoError(t, err)
	return n, cold
}

// requireAll looks at every offset of a queue from low on, in steps of all sorts.
func requireAll(t testing.TB, q *Queue, low message.QueueOffset) {
	t.Helper()
	for _, step := range []int{1, 7, 64, 1000} {
		dst := make([]Entry, step)
		for from := low; from < q.End(); {
			n, _ := read(t, q, from, dst)
			require.Positive(t, n, "offset %d of %d", from, q.End())
			for i := range n {
				require.Equal(t, entryAt(q, from+message.QueueOffset(i)), dst[i])
			}
			from += message.QueueOffset(n)
		}
	}
	n, err := q.Read(q.End(), make([]Entry, 5))
	require.NoError(t, err)
	require.Zero(t, n)
}

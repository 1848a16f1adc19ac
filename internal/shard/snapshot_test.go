package shard_test

import (
	"bytes"
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/entry"
	"github.com/metaqio/metaq/internal/raftlog"
	"github.com/metaqio/metaq/internal/shard"
)

// interrupted is a buffer that has something done when it first holds half a segment.
type interrupted struct {
	bytes.Buffer
	by func()
}

func (w *interrupted) Write(b []byte) (int, error) {
	if by := w.by; by != nil && w.Len() > 1<<19 {
		w.by = nil
		by()
	}
	return w.Buffer.Write(b)
}

func TestASnapshotIsWholeOrNotThere(t *testing.T) {
	r := mustOpen(t, setup{fs: vfs.NewMem(), keys: true})
	defer r.Close()
	r.command(t, putTopic("T", 1))
	r.command(t, putTopic("Late", 1))
	send := func(topic string, n int) {
		for range n {
			b := &shard.Batch{}
			r.add(b, topic, 0, "key "+strings.Repeat("x", 60_000))
			require.NoError(t, r.submit(b).Err)
		}
	}
	send("T", 60)
	w := &interrupted{by: func() { // sends go on, and retention overtakes the copy
		send("Late", 20)
		r.command(t, &entry.DropLog{Before: 2 << 20})
		r.CheckpointNow()
		send("T", 1)
	}}
	require.NoError(t, r.WriteSnapshot(t.Context(), w))

	fs := vfs.NewCrashableMem()
	o := shard.Options{FS: fs, Dir: "shard", ID: 2, SegmentBytes: 1 << 20}
	changed := slices.Clone(w.Bytes())
	changed[len(changed)/2]++
	for _, bad := range [][]byte{nil, w.Bytes()[:w.Len()/2], w.Bytes()[:w.Len()-1], changed} {
		require.Error(t, shard.ReadSnapshot(o, bytes.NewReader(bad)))
		left, err := fs.List("")
		require.NoError(t, err)
		require.Empty(t, left)
	}
	require.NoError(t, shard.ReadSnapshot(o, w))

	copied := mustOpen(t, setup{fs: fs.CrashClone(vfs.CrashCloneCfg{}), id: 2, keys: true, send: func(raftlog.Message) {}})
	defer copied.Close()
	require.EqualValues(t, 2<<20, copied.Log().Start())
	require.Equal(t, r.Log().Tail(), copied.Log().Tail())
	require.Equal(t, []uint64{1}, copied.Status().Voters)
	require.True(t, copied.Status().InDoubt)
	bodies, err := copied.bodies("Late", 0)
	require.NoError(t, err)
	require.Len(t, bodies, 20)
}

package branch

import (
	"log/slog"
	"strconv"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/kv"
	"github.com/metaqio/metaq/internal/storage/shard"
)

func TestACheckpointHasTheBranchesAndTheLastOutcomes(t *testing.T) {
	s, err := kv.Open(vfs.NewMem(), "views", slog.New(slog.DiscardHandler))
	require.NoError(t, err)
	defer s.Close()
	v := New()
	fold := func(c entry.Command) {
		require.NoError(t, v.FoldCommand(shard.At{Time: 7}, entry.Raw{Kind: c.Kind(), Body: c.AppendBody(nil)}))
	}
	reload := func() {
		write, _ := v.Checkpoint()
		b := s.NewBatch()
		write(b)
		require.NoError(t, s.Commit(b, kv.Applied{Position: 1, Index: 1, Term: 1}))
		loaded := New()
		require.NoError(t, loaded.Load(s))
		require.True(t, len(v.numbers) == len(loaded.numbers) && v.next == loaded.next && v.bytes == loaded.bytes)
		require.Equal(t, v.open, loaded.open)
		v = loaded
	}
	for _, xid := range []string{"kept", "decided", "ended"} {
		fold(&entry.PrepareBranch{XID: xid, Messages: [][]byte{[]byte("record")}})
	}
	reload()
	fold(&entry.EndBranch{XID: "decided", Decision: entry.Rollback, Heuristic: true})
	fold(&entry.EndBranch{XID: "ended", Decision: entry.Commit, Digest: 5})
	reload()
	require.EqualValues(t, 2*Overhead+len("record"), v.Bytes())
	require.Equal(t, entry.Rollback, v.Get("decided").Heuristic)
	outcome, _ := v.Outcome("ended")
	require.Equal(t, Outcome{entry.Commit, 5}, outcome)

	for i := range MaxOutcomes + 10 {
		fold(&entry.EndBranch{XID: strconv.Itoa(i), Decision: entry.Commit})
	}
	reload()
	for xid, want := range map[string]bool{"ended": false, "9": false, "10": true, strconv.Itoa(MaxOutcomes + 9): true} {
		_, remembered := v.Outcome(xid)
		require.Equal(t, want, remembered, xid)
	}
}

package owner

import (
	"fmt"
	"log/slog"
	"slices"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/kv"
	"github.com/metaqio/metaq/internal/storage/shard"
)

func fold(t *testing.T, v *View, c entry.Command) {
	t.Helper()
	require.NoError(t, v.FoldCommand(shard.At{}, entry.Raw{Kind: c.Kind(), Body: c.AppendBody(nil)}))
}

func (v *View) list() (out []string) {
	v.Each(func(group, topic string, queue int32, client string) {
		out = append(out, fmt.Sprint(group, " ", topic, " ", queue, " ", client))
	})
	slices.Sort(out)
	return out
}

func openStore(t *testing.T) *kv.Store {
	t.Helper()
	s, err := kv.Open(vfs.NewMem(), "views", slog.New(slog.DiscardHandler))
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, s.Close()) })
	return s
}

// reopened is what a checkpoint has kept.
func reopened(t *testing.T, s *kv.Store, v *View) []string {
	t.Helper()
	write, done := v.Checkpoint()
	b := s.NewBatch()
	write(b)
	require.NoError(t, s.Commit(b, kv.Applied{Position: 1, Index: 1, Term: 1}))
	done()
	again := New()
	require.NoError(t, again.Load(s))
	return again.list()
}

func TestTheLastOwnerOfAQueueIsKnown(t *testing.T) {
	v, s := New(), openStore(t)
	fold(t, v, &entry.OwnQueues{Group: "G", Topic: "T", Queues: []int32{0, 1, 300}, Client: "c1"})
	fold(t, v, &entry.OwnQueues{Group: "G", Topic: "T", Queues: []int32{1}, Client: "c2"})
	fold(t, v, &entry.OwnQueues{Group: "G", Topic: "U", Queues: []int32{0}, Client: "c\x00"})
	fold(t, v, &entry.OwnQueues{Group: "H", Topic: "T", Queues: []int32{0}, Client: "c3"})
	fold(t, v, &entry.OwnQueues{Group: "H", Topic: "T", Queues: []int32{5}})
	want := []string{"G T 0 c1", "G T 1 c2", "G T 300 c1", "G U 0 c\x00", "H T 0 c3"}
	require.Equal(t, want, v.list())
	require.Equal(t, want, reopened(t, s, v))

	fold(t, v, &entry.OwnQueues{Group: "G", Topic: "T", Queues: []int32{0, 1}})
	require.Equal(t, []string{"G T 300 c1", "G U 0 c\x00", "H T 0 c3"}, reopened(t, s, v))
	fold(t, v, &entry.DeleteTopic{Name: "T"})
	require.Equal(t, []string{"G U 0 c\x00"}, reopened(t, s, v))
	fold(t, v, &entry.DeleteGroup{Name: "G"})
	require.Empty(t, reopened(t, s, v))
	require.Empty(t, v.owners)
}

func TestDamageIsAnError(t *testing.T) {
	for _, kind := range New().Commands() {
		require.Error(t, New().FoldCommand(shard.At{}, entry.Raw{Kind: kind, Body: []byte{0xff}}), kind)
	}
	for key, value := range map[string]string{"l": "", "l\x05G": "x", "l\x01GT": "", "l\x01GU": "\x01", "l\x01GV": "\x01\x05c"} {
		s := openStore(t)
		b := s.NewBatch()
		b.Set([]byte(key), []byte(value))
		require.NoError(t, s.Commit(b, kv.Applied{Position: 1, Index: 1, Term: 1}))
		require.ErrorContains(t, New().Load(s), "owner view", "%q", key)
	}
}

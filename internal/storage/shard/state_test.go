package shard_test

import (
	"fmt"
	"io"
	"math/rand/v2"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/storage/raftlog"
	"github.com/metaqio/metaq/internal/storage/shard"
)

func readAll(t *testing.T, fs vfs.FS, path string) []byte {
	t.Helper()
	f, err := fs.Open(path)
	require.NoError(t, err)
	b, err := io.ReadAll(f)
	require.NoError(t, err)
	require.NoError(t, f.Close())
	return b
}

func writeAll(t *testing.T, fs vfs.FS, path string, b []byte) {
	t.Helper()
	f, err := fs.Create(path, vfs.WriteCategoryUnspecified)
	require.NoError(t, err)
	_, err = f.Write(b)
	require.NoError(t, err)
	require.NoError(t, f.Close())
}

func TestTheOnlyReplicaNeedsNoFileOfTermAndVote(t *testing.T) {
	fs := vfs.NewMem()
	set := setup{fs: fs}
	var want []string
	for i := range 4 { // each start is a term
		r := mustOpen(t, set)
		if i == 0 {
			r.command(t, putTopic("T", 1))
		}
		want = append(want, fmt.Sprint("m", i))
		store(t, r, want[i])
		require.NoError(t, r.Close())
	}
	whole := readAll(t, fs, "shard/raft")
	rng := rand.New(rand.NewPCG(1, 1))
	for name, change := range map[string]func(b []byte) []byte{
		"gone": nil, "empty": func([]byte) []byte { return nil }, "half": func(b []byte) []byte { return b[:17] }, "zeros": func(b []byte) []byte { return make([]byte, len(b)) },
		"one slot": func(b []byte) []byte { b[3] ^= 1; return b }, "the other slot": func(b []byte) []byte { b[4096+20] ^= 1; return b },
		"both slots": func(b []byte) []byte { b[20] ^= 1; b[4096+20] ^= 1; return b },
		"text":       func([]byte) []byte { return []byte("term: 4\\r\\n") },
		"noise": func(b []byte) []byte {
			for i := range b {
				b[i] = byte(rng.IntN(256))
			}
			return b
		},
	} {
		t.Run(name, func(t *testing.T) {
			if change == nil {
				require.NoError(t, fs.Remove("shard/raft"))
			} else {
				writeAll(t, fs, "shard/raft", change(append([]byte(nil), whole...)))
			}
			for range 2 {
				r := mustOpen(t, set)
				want = append(want, fmt.Sprint("m", len(want)))
				store(t, r, want[len(want)-1])
				got, err := r.bodies("T", 0)
				require.NoError(t, err)
				require.Equal(t, want, got)
				require.NoError(t, r.Close())
			}
		})
	}
}

func TestOneOfSeveralReplicasNeedsItsVote(t *testing.T) {
	fs := vfs.NewMem()
	r := mustOpen(t, setup{fs: fs}) // entries of term 1, as a replica of three could have them
	r.command(t, putTopic("T", 1))
	require.NoError(t, r.Close())
	set := setup{fs: fs, id: 1, voters: []uint64{1, 2, 3}, send: func(raftlog.Message) {}}
	writeAll(t, fs, "shard/raft", []byte("damaged"))
	for range 2 {
		_, err := set.open()
		require.ErrorIs(t, err, raftlog.ErrState)
		require.ErrorContains(t, err, "it is damaged")
	}
	require.NoError(t, fs.Remove("shard/raft"))
	_, err := set.open()
	require.ErrorIs(t, err, raftlog.ErrState)
	require.ErrorContains(t, err, "missing or old")
}

// store sends a message to the first queue of a topic.
func store(t *testing.T, r *replica, body string) {
	t.Helper()
	b := &shard.Batch{}
	require.True(t, r.add(b, "T", 0, body))
	require.NoError(t, r.submit(b).Err)
}

package shard_test

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/shard"
	"github.com/metaqio/metaq/message"
)

// submitRun submits commands as they are.
func (r *replica) submitRun(run []byte) *shard.Batch { return r.submit(&shard.Batch{Commands: run}) }

// viewsOf is what the views of a closed shard have, without the place in the log.
func viewsOf(t *testing.T, fs vfs.FS) string {
	t.Helper()
	dump, err := dumpViews(fs)
	require.NoError(t, err)
	_, rest, _ := bytes.Cut(dump, []byte{'\n'})
	return string(rest)
}

// A command that cannot be read changes no view, whoever submitted it is told, and the shard goes on and starts again.
func TestUnreadableCommandsArePassedOver(t *testing.T) {
	set := setup{fs: vfs.NewMem(), keys: true}
	r := mustOpen(t, set)
	r.command(t, putTopic("T", 1))
	mustPut(t, r, "whole")
	require.NoError(t, r.Close())
	want := viewsOf(t, set.fs)

	r = mustOpen(t, set)
	n := int64(0)
	for _, kind := range entry.Kinds() {
		if kind == entry.KindPutSetting || kind == entry.KindAuditRecord { // no view folds them
			continue
		}
		b := r.submitRun([]byte{byte(kind), 2, 0xff, 0xff})
		require.ErrorIs(t, b.Err, shard.ErrUnreadable, "%v", kind)
		require.ErrorContains(t, b.Err, kind.String())
		n++
		require.Equal(t, n, r.Stats.Unreadable.Load(), "%v", kind)
	}
	huge := entry.Append(nil, putTopic("Huge", 1<<30))
	require.ErrorIs(t, r.submitRun(huge).Err, shard.ErrUnreadable)
	require.ErrorIs(t, r.submitRun([]byte{byte(entry.KindPutTopic), 100, 1}).Err, shard.ErrUnreadable)
	require.NoError(t, r.failed)
	// Nothing of what came since the last checkpoint is in the store yet: the next start folds it from the log.
	clone := setup{fs: crashed(t, set.fs), keys: true}
	again := mustOpen(t, clone)
	require.Equal(t, n+2, again.Stats.Unreadable.Load())
	require.NoError(t, again.Close())
	require.NoError(t, r.Close())
	require.Equal(t, want, viewsOf(t, set.fs))
	require.Equal(t, want, viewsOf(t, clone.fs))
}

// Commands of several batches are one run in the log. One that is cut off takes the beginning of the next with it, wherever it is folded.
func TestACommandThatIsCutOffIsTheSameEverywhere(t *testing.T) {
	set := setup{fs: vfs.NewMem()}
	r := mustOpen(t, set)
	put := entry.Append(nil, putTopic("A", 1))
	var inner []*shard.Batch
	outer := &shard.Batch{Commands: entry.Append(nil, putTopic("First", 1))}
	outer.Done = func(*shard.Batch) { // the tail is held: both become one entry
		for _, run := range [][]byte{put[:len(put)-3], entry.Append(nil, putTopic("B", 1)), entry.Append(nil, putTopic("C", 1))} {
			b := &shard.Batch{Commands: run, Done: func(*shard.Batch) {}}
			inner = append(inner, b)
			r.Submit(b)
		}
	}
	r.Submit(outer)
	require.ErrorIs(t, inner[0].Err, shard.ErrUnreadable)
	clone := setup{fs: crashed(t, set.fs)}
	require.NoError(t, r.Close())
	again := mustOpen(t, clone)
	require.NoError(t, again.Close())
	require.Equal(t, viewsOf(t, set.fs), viewsOf(t, clone.fs))
}

// A message that cannot be read is lost alone.
func TestAMessageThatCannotBeReadIsLostAlone(t *testing.T) {
	for _, how := range []string{"topic", "size"} {
		t.Run(how, func(t *testing.T) {
			set := setup{fs: vfs.NewMem()}
			r := mustOpen(t, set)
			r.command(t, putTopic("T", 1))
			mustPut(t, r, "a1")
			b := &shard.Batch{}
			require.True(t, r.add(b, "T", 0, "b1"))
			if how == "topic" {
				binary.BigEndian.PutUint32(b.Records[message.TailAt(b.Records)-4-len("b1"):], 1<<30) // the body's length
			} else {
				binary.BigEndian.PutUint32(b.Records, 1<<30)
			}
			require.NoError(t, r.submit(b).Err)
			mustPut(t, r, "c1")
			set.fs = crashed(t, set.fs)
			require.NoError(t, r.Close())
			r = mustOpen(t, set)
			defer r.Close()
			mustPut(t, r, "d1")
			require.Equal(t, int64(1), r.Stats.Unreadable.Load())
			q := r.queues.Topic([]byte("T")).Queues[0]
			require.Equal(t, message.QueueOffset(4), q.End())
			for off, want := range []string{"a1", "", "c1", "d1"} {
				require.Equal(t, want, r.body(t, "T", 0, message.QueueOffset(off)))
			}
		})
	}
}

// Who does not know a command would go on with other views than the program that wrote it.
func TestCommandsOfANewerVersionAreRefused(t *testing.T) {
	set := setup{fs: vfs.NewMem()}
	r := mustOpen(t, set)
	r.command(t, putTopic("T", 1))
	require.NoError(t, r.Close())
	want := viewsOf(t, set.fs)
	r = mustOpen(t, set)
	at := r.Log().Tail()
	b := r.submitRun(append([]byte{250, 1, 0}, entry.Append(nil, putTopic("U", 1))...))
	require.ErrorIs(t, b.Err, shard.ErrNewer)
	require.ErrorIs(t, r.failed, shard.ErrNewer)
	_ = r.Close()
	for range 2 {
		_, err := set.open()
		require.ErrorIs(t, err, shard.ErrNewer)
		require.ErrorContains(t, err, "kind 250")
		require.ErrorContains(t, err, fmt.Sprintf("position %d ", at))
	}
	require.Equal(t, want, viewsOf(t, set.fs))
}

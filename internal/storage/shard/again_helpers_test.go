package shard_test

import (
	"errors"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/storage/shard"
	"github.com/metaqio/metaq/internal/storage/view/queue"
	"github.com/metaqio/metaq/message"
)

func mustPut(t *testing.T, r *replica, body string) *shard.Batch {
	t.Helper()
	b := &shard.Batch{}
	require.True(t, r.add(b, "T", 0, body))
	require.NoError(t, r.submit(b).Err)
	return b
}

// crashed copies a file system as it is now.
func crashed(t *testing.T, fs vfs.FS) *vfs.MemFS {
	t.Helper()
	to := vfs.NewMem()
	_, err := vfs.Clone(fs, to, "shard", "shard")
	require.NoError(t, err)
	return to
}

// body reads a message; "" if the index has none at the offset.
func (r *replica) body(t *testing.T, topic string, queueID int32, off message.QueueOffset) string {
	t.Helper()
	r.RLock()
	defer r.RUnlock()
	q := r.queues.Topic([]byte(topic)).Queues[queueID]
	var e [1]queue.Entry
	n, err := q.Read(off, e[:])
	if errors.Is(err, queue.ErrCold) {
		n, err = q.Stored().Read(off, e[:])
	}
	require.NoError(t, err)
	if n == 0 || e[0].Size == 0 {
		return ""
	}
	raw, err := r.Log().Read(nil, e[0].Position, int(e[0].Size))
	require.NoError(t, err)
	var rec message.Record
	_, err = rec.Parse(raw)
	require.NoError(t, err)
	return string(rec.Body)
}

package server_test

import (
	"path/filepath"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/transport/protocol"
)

// untilReady waits until the server says that it takes sends.
func (o *oldFolder) untilReady() {
	o.t.Helper()
	require.Eventually(o.t, func() bool { return o.n.Broker().Ready() == nil }, time.Minute, 10*time.Millisecond)
}

// Linux does not remount a file system for reading while files are open for writing, except after errors of the disk. Then syncs fail as well.
func TestAFileSystemThatIsReadOnlyAfterAnError(t *testing.T) {
	var noWrites, noSyncs atomic.Bool
	o := &oldFolder{t: t, data: filepath.Join(t.TempDir(), "data")}
	o.disk = errorfs.Wrap(vfs.Default, errorfs.InjectorFunc(func(op errorfs.Op) error {
		refuses := &noWrites
		if op.Kind == errorfs.OpFileSync || op.Kind == errorfs.OpFileSyncData || op.Kind == errorfs.OpFileSyncTo {
			refuses = &noSyncs
		}
		if refuses.Load() && op.Kind.ReadOrWrite() == errorfs.OpIsWrite {
			return syscall.EROFS
		}
		return nil
	}))
	onlyReads := func() {
		a := send(t, o.c)
		require.EqualValues(t, protocol.RespServiceNotAvailable, a.Code)
		require.Contains(t, a.Remark, "read-only")
		require.ErrorContains(t, o.n.Broker().Ready(), "read-only")
		o.n.Broker().Shard().CheckpointNow()
		a = o.call(protocol.ReqHeartBeat, `{"clientID":"c","consumerDataSet":[{"groupName":"new","consumeType":"CONSUME_PASSIVELY","messageModel":"CLUSTERING"}]}`)
		require.Zero(t, a.Code, a.Remark)
		o.requireMessages()
		o.requireNames()
		o.requireProgress()
	}
	o.clock.Store(endOfStory + 1000)
	unpack(t, "testdata/34f9de6/killed.tar.zst", o.data)
	noWrites.Store(true)
	noSyncs.Store(true)
	o.open()
	t.Cleanup(func() { o.stop() })
	onlyReads()
	noSyncs.Store(false) // from now on: a sync of something that was written must not fail
	noWrites.Store(false)
	o.untilReady()
	require.Equal(t, "0:0", o.send("T", 0, "first", "KEYS", "k"))

	noWrites.Store(true)
	onlyReads()
	noWrites.Store(false)
	o.untilReady()
	require.Equal(t, "0:1", o.send("T", 0, "second", "KEYS", "k"))

	noWrites.Store(true)
	o.stop()
	noWrites.Store(false)
	o.open()
	o.requireMessages()
	require.Equal(t, []string{"0 first", "1 second"}, o.read("T", 0))
	o.goOn()
}

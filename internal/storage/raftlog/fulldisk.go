package raftlog

import (
	"github.com/metaqio/metaq/internal/storage/commitlog"
	"github.com/metaqio/metaq/message"
)

// A follower whose disk is full drops entries as the network might, and goes on voting and applying; the leader sends them again. What raft has taken
// cannot be dropped any more: if the disk refuses that, Pump waits, and the node falls silent as with a disk that hangs.

// ensureSpace fails with [commitlog.ErrFull] if the log cannot grow up to a position.
func (n *Node) ensureSpace(end message.Position) error {
	if more := end - n.opts.Log.Tail(); more > 0 {
		return n.opts.Log.EnsureSpace(int64(more))
	}
	return nil
}

// store runs a write without the lock, and retries it while the disk is full.
func (n *Node) store(write func() error) error {
	return n.withoutLock(func() error {
		for {
			if err := write(); err == nil || n.opts.AwaitSpace == nil || !commitlog.Temporary(err) || !n.opts.AwaitSpace(err) {
				return err
			}
		}
	})
}

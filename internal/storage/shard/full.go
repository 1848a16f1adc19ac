package shard

import (
	"errors"
	"fmt"
	"syscall"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/metaqio/metaq/internal/storage/commitlog"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/message"
)

// refusal is why the newest messages could not be stored.
type refusal struct {
	err   error // an ErrFull
	bytes int64 // that they had
}

// Full reports whether messages are refused because the disk takes no writes. Any goroutine may call it.
func (s *Shard) Full() bool { return s.full.Load() != nil }

// WhyFull is the [ErrFull] that messages are refused with, or nil. Any goroutine may call it.
func (s *Shard) WhyFull() error {
	if r := s.full.Load(); r != nil {
		return r.err
	}
	return nil
}

// ReadOnly reports whether the disk does not even take commands. Any goroutine may call it.
func (s *Shard) ReadOnly() bool {
	err := s.WhyFull()
	return err != nil && (!s.Leads() || errors.Is(err, syscall.EROFS))
}

// recordFull records that the log has refused so many bytes, and returns the error for the affected batches.
func (s *Shard) recordFull(cause error, bytes int64) error {
	r := &refusal{fmt.Errorf("%w: %w", ErrFull, cause), bytes}
	switch {
	case s.full.Swap(r) != nil:
	case errors.Is(cause, syscall.EROFS):
		s.opts.Log.Warn("the file system is read-only: nothing can be stored, reads go on; it goes on by itself when that is over", "dir", s.opts.Dir,
			"error", cause, "do", "see why (dmesg), then: mount -o remount,rw")
	default:
		s.opts.Log.Warn("the disk is full: nothing can be stored, reads go on; it goes on by itself when there is room", "dir", s.opts.Dir, "error", cause)
	}
	return r.err
}

func (s *Shard) clearFull() {
	s.full.Store(nil)
	s.opts.Log.Info("the disk takes messages again", "dir", s.opts.Dir)
}

// checkDiskRecovered probes whether the disk accepts writes again, because no send may reach a server that is not ready. REQUIRES: the
// caller is the log writer.
func (s *Shard) checkDiskRecovered() {
	largestWrite := int64(s.opts.RingBytes / 2)
	if r := s.full.Load(); r != nil && s.log.EnsureSpace(min(r.bytes, largestWrite)+s.reserve()) == nil {
		s.clearFull()
	}
}

// On a full disk, the rest of the last segment is rationed. Messages leave a reserve, and commands without messages leave a quarter of it.
// The remainder is for retention's DropLog command, which frees space, and for a leader's first entry.

// mayUseReserve reports whether a batch may be stored although the disk is too full for messages.
func (s *Shard) mayUseReserve(b *Batch) bool {
	if len(b.Msgs) > 0 {
		return false
	}
	r := entry.NewReader(b.Commands)
	if c, ok := r.Next(); ok && c.Kind == entry.KindDropLog {
		return s.node.Leading() && s.log.EnsureSpace(int64(b.size())+commitlog.HeaderSize) == nil
	}
	return s.log.EnsureSpace(int64(b.size())+s.reserve()/4) == nil
}

// dropWithoutEntry applies retention's DropLog command although the log has no space for it, which happens after releases without the
// reserve. It reports whether b was such a command. A sole replica needs no consensus, and the new start of its log replaces the entry: see
// followStart.
func (s *Shard) dropWithoutEntry(b *Batch, cause error) bool {
	if !s.alone() || len(b.Msgs) > 0 || !vfs.IsNoSpaceError(cause) && !errors.Is(cause, syscall.EDQUOT) {
		return false
	}
	var d entry.DropLog
	r := entry.NewReader(b.Commands)
	if c, ok := r.Next(); !ok || c.Kind != entry.KindDropLog || d.ParseBody(c.Body) != nil || d.Before <= s.log.Start() {
		return false
	}
	_, more := r.Next()
	return !more && s.dropLogBefore(d.Before) == nil
}

// followStart tells the views of segments that are gone, if no entry and no checkpoint has.
func (s *Shard) followStart() error {
	if s.opts.Queues.Start() >= s.log.Start() {
		return nil
	}
	return s.dropLogBefore(s.log.Start())
}

// dropLogBefore makes the views drop the log before a position, without a log entry. REQUIRES: the caller is the log writer.
func (s *Shard) dropLogBefore(before message.Position) error {
	s.state.Lock()
	defer s.state.Unlock()
	_, _, err := s.foldCommands(At{Position: s.Applied(), Index: s.checkpoint.index}, entry.Append(nil, &entry.DropLog{Before: before}))
	return err
}

// lead makes the sole voter the leader, which needs a little space in the log. Without that space the shard serves reads, and retries with
// each tick. REQUIRES: the caller is the log writer.
func (s *Shard) lead() error {
	if err := s.log.EnsureSpace(commitlog.HeaderSize); errors.Is(err, commitlog.ErrFull) {
		_ = s.recordFull(err, 0)
		return nil
	}
	if err := s.node.Campaign(); err != nil {
		return fmt.Errorf("campaign: %w", err)
	}
	err := s.node.Pump()
	s.publishLeading()
	return err
}

// leadAgain retries lead after a start on a full disk. REQUIRES: the caller is the log writer.
func (s *Shard) leadAgain() {
	if s.node.Leading() {
		return
	}
	if err := s.lead(); err != nil {
		s.failTail(err)
	}
}

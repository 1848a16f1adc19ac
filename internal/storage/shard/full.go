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

// Full says whether messages are refused because the disk takes no writes. Any goroutine.
func (s *Shard) Full() bool { return s.full.Load() != nil }

// WhyFull is the [ErrFull] that messages are refused with, or nil. Any goroutine.
func (s *Shard) WhyFull() error {
	if r := s.full.Load(); r != nil {
		return r.err
	}
	return nil
}

// ReadOnly says whether the disk does not even take commands. Any goroutine.
func (s *Shard) ReadOnly() bool {
	err := s.WhyFull()
	return err != nil && (!s.Leads() || errors.Is(err, syscall.EROFS))
}

// noteFull notes that the log did not take so many bytes, and returns the error for their batches.
func (s *Shard) noteFull(cause error, bytes int64) error {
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

func (s *Shard) noteRoom() {
	s.full.Store(nil)
	s.opts.Log.Info("the disk takes messages again", "dir", s.opts.Dir)
}

// lookForRoom finds out that the disk takes writes again: nobody may send to a server that is not ready. REQUIRES: the caller holds the tail.
func (s *Shard) lookForRoom() {
	largestWrite := int64(s.opts.RingBytes / 2)
	if r := s.full.Load(); r != nil && s.log.EnsureRoom(min(r.bytes, largestWrite)+s.reserve()) == nil {
		s.noteRoom()
	}
}

// What a full disk leaves of the last segment is given out in order: messages leave a reserve, commands without messages a quarter of it, and the rest
// is for retention's word, which makes room, and for a leader's first entry.

// mayUseReserve says whether a batch may be stored although there is no room for messages.
func (s *Shard) mayUseReserve(b *Batch) bool {
	if len(b.Msgs) > 0 {
		return false
	}
	r := entry.NewReader(b.Commands)
	if c, ok := r.Next(); ok && c.Kind == entry.KindDropLog {
		return s.node.Leading() && s.log.EnsureRoom(int64(b.size())+commitlog.HeaderSize) == nil
	}
	return s.log.EnsureRoom(int64(b.size())+s.reserve()/4) == nil
}

// dropWithoutRoom makes retention's word true although the log has no room for it, as programs without the reserve have left it, and says whether a batch
// was that. The only replica needs nobody's consent, and the start of its log says afterwards what the entry would have: see followStart.
func (s *Shard) dropWithoutRoom(b *Batch, cause error) bool {
	if !s.alone() || len(b.Msgs) > 0 || !vfs.IsNoSpaceError(cause) && !errors.Is(cause, syscall.EDQUOT) {
		return false
	}
	var d entry.DropLog
	r := entry.NewReader(b.Commands)
	if c, ok := r.Next(); !ok || c.Kind != entry.KindDropLog || d.ParseBody(c.Body) != nil || d.Before <= s.log.Start() {
		return false
	}
	_, more := r.Next()
	return !more && s.giveUp(d.Before) == nil
}

// followStart tells the views of segments that are gone, if no entry and no checkpoint has.
func (s *Shard) followStart() error {
	if s.opts.Queues.Start() >= s.log.Start() {
		return nil
	}
	return s.giveUp(s.log.Start())
}

// giveUp has the views give up the log before a position, without an entry. REQUIRES: the caller holds the tail.
func (s *Shard) giveUp(before message.Position) error {
	s.state.Lock()
	defer s.state.Unlock()
	_, _, err := s.foldCommands(At{Position: s.Applied(), Index: s.checkpoint.index}, entry.Append(nil, &entry.DropLog{Before: before}))
	return err
}

// lead makes the only voter the leader. That takes a little room in the log: without any it serves reads, and is asked to lead again with each tick.
// REQUIRES: the caller holds the tail.
func (s *Shard) lead() error {
	if err := s.log.EnsureRoom(commitlog.HeaderSize); errors.Is(err, commitlog.ErrFull) {
		_ = s.noteFull(err, 0)
		return nil
	}
	if err := s.node.Campaign(); err != nil {
		return fmt.Errorf("campaign: %w", err)
	}
	err := s.node.Pump()
	s.noteLeading()
	return err
}

// leadAgain is lead after a start without room. REQUIRES: the caller holds the tail.
func (s *Shard) leadAgain() {
	if s.node.Leading() {
		return
	}
	if err := s.lead(); err != nil {
		s.failTail(err)
	}
}

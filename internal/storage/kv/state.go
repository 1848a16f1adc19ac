package kv

import (
	"errors"
	"fmt"
	"io"
	iofs "io/fs"
	"log/slog"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// How long a write waits on a full disk before it tries again.
const (
	firstWait = 10 * time.Millisecond
	maxWait   = 500 * time.Millisecond
)

// maxUnread is how many reads of the engine may fail in the background, each of them tried several times, until the table is taken for lost.
const maxUnread = 100

// state tracks the failures of a store's disk, and the writes that wait for it.
type state struct {
	fs      vfs.FS // the underlying file system, without retries
	dir     string
	log     *slog.Logger
	reserve reserve
	owners  owners
	unlock  closeFunc // may be called twice
	existed bool      // opening the store writes nothing: what is written meanwhile is the background's, and may wait

	lockRefused bool // somebody else has the store open

	open    atomic.Bool   // the store is open: before that, every error is the opener's
	hurry   chan struct{} // closed when writes must stop waiting for free space
	failed  chan struct{} // closed when the store takes nothing more
	err     error         // why; set before failed is closed
	ending  atomic.Bool   // failed is being closed
	stuck   chan struct{} // closed when the engine can't be stopped any more
	leaving atomic.Bool   // stuck is being closed
	left    atomic.Bool   // the store was closed without its engine
	broken  atomic.Pointer[error]
	unread  atomic.Int64 // reads that failed in the background
	waiting atomic.Int64 // writes that wait for free space

	distrustsUnreadable atomic.Bool // see Store.DistrustUnreadable
}

func newState(fs vfs.FS, dir string, log *slog.Logger) *state {
	s := &state{fs: fs, dir: dir, log: log, hurry: make(chan struct{}), failed: make(chan struct{}), stuck: make(chan struct{})}
	s.unlock = func() error { return nil }
	s.reserve.open(fs, dir)
	return s
}

// fail ends the store; the first reason counts.
func (s *state) fail(err error) {
	if s.ending.CompareAndSwap(false, true) {
		s.err = err
		close(s.failed)
	}
}

// abandon ends the store and leaves its engine alone, which would try for ever.
func (s *state) abandon(err error) {
	s.fail(err)
	if s.leaving.CompareAndSwap(false, true) {
		close(s.stuck)
	}
}

// failure is why the store can't go on, or nil.
func (s *state) failure() error {
	select {
	case <-s.failed:
		return s.err
	default:
		return nil
	}
}

// admit lets nothing be written any more once the engine is left alone.
func (s *state) admit() {
	select {
	case <-s.stuck:
		select {} // the process is about to end, or the store has been given up
	default:
	}
}

// interceptFatal does not return after a write error in the manifest, its marker or the folder. The engine would answer that error with a panic,
// or with Fatalf while it holds the lock that snapshots and iterators need.
func (s *state) interceptFatal(path string, err error) error {
	if err != nil && s.open.Load() && (path == s.dir || strings.Contains(s.fs.PathBase(path), "MANIFEST-")) {
		s.abandon(err)
		s.admit()
	}
	return err
}

// unlessAbandoned makes a call in which the engine may wait for a flush or a compaction. An abandoned engine never completes those.
func (s *state) unlessAbandoned(call func() error) error {
	done := make(chan error, 1)
	go func() { done <- call() }()
	select {
	case err := <-done:
		return err
	case <-s.stuck:
		<-s.failed
		return s.err
	}
}

// isTemporary reports whether an error ends once a resource is available again: disk space, write access or file descriptors.
func isTemporary(err error) bool {
	return isFull(err) || isReadOnly(err) || errors.Is(err, syscall.EMFILE) || errors.Is(err, syscall.ENFILE)
}

func isFull(err error) bool { return vfs.IsNoSpaceError(err) || errors.Is(err, syscall.EDQUOT) }

// waitForRetry reports whether something that ended with err is to be tried once more, after a while.
func (s *state) waitForRetry(err error, write bool, wait *time.Duration) bool {
	if err == nil {
		return false
	}
	if !isTemporary(err) {
		s.broken.CompareAndSwap(nil, &err)
		return false
	}
	if isFull(err) && s.reserve.spend(s.log) {
		return true
	}
	if !s.open.Load() && !(write && s.existed) {
		return false
	}
	select {
	case <-s.hurry:
		s.abandon(fmt.Errorf("%w: %w", ErrFull, err))
		s.admit()
	default:
	}
	*wait = min(max(2**wait, firstWait), maxWait)
	timer := time.NewTimer(*wait)
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-s.hurry: // one last time
	case <-s.failed:
	}
	return true
}

// retryWrite calls do again and again while the disk is full.
func (s *state) retryWrite(do func() error) error {
	var wait time.Duration
	for waits := false; ; {
		s.admit()
		err := do()
		if !s.waitForRetry(err, true, &wait) {
			if waits && s.waiting.Add(-1) == 0 {
				s.log.Info("the views' checkpoint goes on", "dir", s.dir)
			}
			return err
		}
		if !waits && wait > 0 {
			waits = true
			if s.waiting.Add(1) == 1 {
				s.log.Warn("the views' checkpoint waits for the disk, and goes on by itself: the log has everything", "dir", s.dir, "reason", err)
			}
		}
	}
}

// damagedName is the file that says that the store was found damaged while it was in use. Without it, a start that happens not to read the bad bytes
// would come upon them again and again.
const damagedName = "damaged"

// damaged fails the store because a file is corrupt, and writes a marker file for the next start.
func (s *state) damaged(err error) {
	if !errors.Is(err, ErrDamaged) {
		err = damage(err)
	}
	s.broken.CompareAndSwap(nil, &err) // for who opens it just now
	if !s.open.Load() || s.failure() != nil {
		return
	}
	s.fail(err)
	s.log.Error("the views' store is damaged: messages are safe in the log, and the views are folded from it again when the shard is opened", "dir", s.dir, "error", err)
	if e := Distrust(s.fs, s.dir, "found while it was in use: "+err.Error()); e != nil {
		s.log.Warn("the damage cannot be noted for the next start", "dir", s.dir, "error", e)
	}
}

// corruptionPause slows down the engine, which repeats a failed compaction at once until the store is closed.
const corruptionPause = 50 * time.Millisecond

// corrupted is called for each read of a damaged block. Unlike in background, the engine does not hold its lock.
func (s *state) corrupted(i pebble.DataCorruptionInfo) {
	if s.broken.Load() != nil {
		<-time.After(corruptionPause)
	}
	s.damaged(fmt.Errorf("%w: %s: %w", ErrDamaged, i.Path, i.Details))
}

// Distrust makes the next [Open] of the store in a folder fail as damaged, with the reason why.
func Distrust(fs vfs.FS, dir, why string) error {
	return writeSynced(fs, dir, damagedName, func(w io.Writer) error { _, err := io.WriteString(w, why); return err })
}

// recordedDamage returns the damage that an earlier run has recorded, or nil.
func recordedDamage(fs vfs.FS, dir string) error {
	f, err := fs.Open(fs.PathJoin(dir, damagedName))
	if err != nil {
		return nil //nolint:nilerr // no damage was recorded
	}
	defer f.Close()
	text, _ := io.ReadAll(io.LimitReader(f, 4096)) // that it is there says enough
	return fmt.Errorf("%w: %s", ErrDamaged, text)
}

// damage says of an error of the engine which file is damaged.
func damage(err error) error {
	if info := pebble.ExtractDataCorruptionInfo(err); info != nil {
		return fmt.Errorf("%w: %s: %w", ErrDamaged, info.Path, info.Details)
	}
	return fmt.Errorf("%w: %w", ErrDamaged, err)
}

// openError classifies an error of the engine's Open. The engine does not mark all damage as corruption, for example a table of the wrong size.
// So every error is damage unless the operating system or the lock caused it.
func (s *state) openError(err error) error {
	_, system := errors.AsType[syscall.Errno](err)
	_, path := errors.AsType[*iofs.PathError](err)
	if s.lockRefused || (system || path) && !errors.Is(err, iofs.ErrNotExist) && !pebble.IsCorruptionError(err) {
		return err
	}
	return damage(err)
}

// background is called when the engine failed at something that it will try again at once: reads may succeed then; a failed write is the end.
func (s *state) background(err error) {
	switch broken := s.broken.Load(); {
	case s.left.Load():
		select {} // it would take a processor for as long as the process lives
	case broken != nil && errors.Is(*broken, ErrDamaged): // the disk works, so the engine can still be closed
		s.damaged(*broken)
	case broken != nil:
		s.abandon(err)
	case pebble.IsCorruptionError(err), s.unread.Add(1) > maxUnread:
		s.damaged(err)
	default:
		s.log.Warn("the views' store cannot be read in the background, and tries again", "dir", s.dir, "error", err)
	}
}

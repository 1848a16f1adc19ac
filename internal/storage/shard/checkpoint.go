package shard

import (
	"cmp"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/metaqio/metaq/internal/storage/commitlog"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/kv"
	"github.com/metaqio/metaq/message"
)

// checkpoint is the state for writing checkpoints. Fields without a comment belong to the log writer.
type checkpoint struct {
	index, term uint64           // of the last folded entry
	started     message.Position // of the last checkpoint that was begun
	busy        atomic.Bool      // one is being written
	skipped     atomic.Bool      // one was not written: a later one would lack its changes
	again       atomic.Bool      // another one was asked for meanwhile
	dropping    sync.Mutex       // held while segments are deleted meanwhile
	dropWaits   atomic.Bool      // a goroutine waits for dropping
	at          atomic.Int64     // position of the last one that is on the disk
	writing     sync.WaitGroup
	drop        atomic.Int64   // retention gave up everything before; segments follow when a checkpoint is past them
	needed      []atomic.Int64 // for each of Options.Views: the view needs no record before this position, see eachPinner
	unread      entry.Location // a record that is needed and could not be read; for who writes checkpoints
	err         error          // why the last one was not written; for who has waited for writing
}

// beginCheckpoint collects the changes of the views and writes them in the background. REQUIRES: the caller is the log writer.
func (s *Shard) beginCheckpoint() {
	if s.checkpoint.busy.Load() || s.checkpoint.skipped.Load() || s.tail.failed {
		return
	}
	at := kv.Applied{Position: s.Applied(), Index: s.checkpoint.index, Term: s.checkpoint.term}
	if at.Index == 0 || at.Position == s.checkpoint.started || !s.log.Settled() { // what views hand over has to be written: they do not repeat it
		if s.Full() && s.checkpoint.drop.Load() > int64(s.log.Start()) { // no entry will come before they are gone
			s.inBackground(func() { s.dropSegments(true) })
		}
		return
	}
	start := time.Now()
	var writes []func(*kv.Batch)
	var done []func()
	s.state.Lock()
	for _, v := range s.views() {
		w, d := v.Checkpoint()
		writes, done = append(writes, w), append(done, d)
	}
	s.state.Unlock()
	s.checkpoint.started = at.Position
	s.inBackground(func() {
		err := s.awaitFreeSpace()
		if err == nil {
			err = s.writeCheckpoint(at, writes)
		}
		if err != nil {
			s.checkpointFailed(err)
			return
		}
		s.state.Lock()
		for _, d := range done {
			d()
		}
		s.checkpoint.at.Store(int64(at.Position)) // under the lock: see untaken
		s.state.Unlock()
		s.store.Reserve(s.reserveBytes())
		s.Stats.Checkpoints.Add(1)
		s.Stats.Checkpoint.Observe(time.Since(start))
		s.stopIfDistrusted()
		s.dropSegments(true)
		s.completeBackupStore()
		s.reclaim()
	})
}

// inBackground runs f, which the next checkpoint waits for. REQUIRES: the caller is the log writer, and none is being written.
func (s *Shard) inBackground(f func()) {
	s.checkpoint.busy.Store(true)
	finish := func() {
		f()
		s.checkpoint.busy.Store(false)
		if s.checkpoint.again.Swap(false) {
			s.do(s.beginCheckpoint)
		}
	}
	if s.opts.Manual { // run synchronously, so that tests are deterministic
		finish()
		return
	}
	s.checkpoint.writing.Go(finish)
}

// usualCheckpoint is more than most checkpoints take, in bytes.
const usualCheckpoint = 16 << 20

// awaitFreeSpace returns when the disk has space for a checkpoint, or the store stops waiting. Deleting expired segments frees space and
// needs almost none. Waiting here is better than running out of space in the middle of a checkpoint, which blocks all other writes to the
// store.
func (s *Shard) awaitFreeSpace() error {
	for waits := false; ; waits = true {
		s.dropSegments(true)
		total, free := s.DiskSize()
		urgent := s.checkpoint.drop.Load() > int64(s.log.Start()) && s.store.Reserved() // they may wait for this very checkpoint
		if total == 0 || free >= min(s.reserveBytes(), usualCheckpoint) || urgent || s.opts.Manual {
			if waits {
				s.opts.Log.Info("the views' checkpoint goes on", "dir", s.opts.Dir)
			}
			return nil
		}
		if !waits {
			s.opts.Log.Warn("the disk is full: the views' checkpoint waits for room, and goes on by itself; the log has everything", "dir", s.opts.Dir, "free", free)
		}
		if !s.store.Pause() {
			return cmp.Or(s.store.Failure(), fmt.Errorf("%w: %d bytes are free", kv.ErrFull, free))
		}
	}
}

// reserveBytes is how much of the disk is kept for the checkpoints that are written when it is full.
func (s *Shard) reserveBytes() int64 { return checkpointReserve(s.opts.SegmentBytes) }

func checkpointReserve(segmentBytes int64) int64 { return min(segmentBytes/8, 64<<20) }

// Overhead is the disk space that a replica takes at least besides its messages and views: preallocated log, and the reserve for checkpoints.
func Overhead(segmentBytes int64) int64 {
	return min(segmentBytes, commitlog.InitialBytes) + checkpointReserve(segmentBytes)
}

// checkpointFailed judges an error of a checkpoint. Only at the end a full disk is one; what the checkpoint would have
// saved is folding at the next start.
func (s *Shard) checkpointFailed(err error) {
	s.checkpoint.skipped.Store(true)
	if errors.Is(err, kv.ErrFull) {
		s.opts.Log.Warn("last checkpoint not written, the next start folds from the one before", "dir", s.opts.Dir, "error", err)
		return
	}
	s.checkpoint.err = err
	s.fail(err)
}

func (s *Shard) writeCheckpoint(at kv.Applied, writes []func(*kv.Batch)) error {
	// The store must never know more than the log that is on the disk.
	if s.log.Synced() < at.Position {
		if err := s.sync(); err != nil {
			return err
		}
		if s.log.Synced() < at.Position { // the disk has taken no writes since the start
			return fmt.Errorf("%w: the log is not surely on the disk", kv.ErrFull)
		}
	}
	return s.storeCheckpoint(at, writes)
}

// storeCheckpoint writes a checkpoint. REQUIRES: the log is synced up to its position.
func (s *Shard) storeCheckpoint(at kv.Applied, writes []func(*kv.Batch)) error {
	b := s.store.NewBatch()
	for _, w := range writes {
		w(b)
	}
	if err := s.store.Commit(b, at); err != nil {
		return err
	}
	return s.store.Flush()
}

// foldDrop records that retention has expired the oldest part of the log.
func (s *Shard) foldDrop(c entry.Raw) error {
	var d entry.DropLog
	if err := d.ParseBody(c.Body); err != nil {
		return err
	}
	if int64(d.Before) > s.checkpoint.drop.Load() {
		s.checkpoint.drop.Store(int64(d.Before))
	}
	return nil
}

// dropSegments removes the segments that retention gave up. Records in them that views need are kept first, or else such
// segments stay. So they do after an error, until the next checkpoint.
func (s *Shard) dropSegments(keep bool) {
	for more := true; more; {
		var err error
		more, err = s.dropSome(keep)
		switch {
		case err == nil:
		case s.log.Err() != nil || errors.Is(err, kv.ErrDamaged):
			s.fail(fmt.Errorf("drop old segments: %w", err))
			return
		default:
			s.opts.Log.Warn("old segments stay for now: nothing is lost, it is tried again after the next checkpoint", "dir", s.opts.Dir, "error", err)
			return
		}
		if s.applied.Load()-s.checkpoint.at.Load() >= s.opts.CheckpointBytes || s.Failure() != nil {
			return // the next checkpoint has waited long enough, and goes on with it
		}
	}
}

// dropSome is a step of dropSegments, and reports whether there may be more to do.
func (s *Shard) dropSome(keep bool) (more bool, err error) {
	at := s.checkpoint.at.Load() // first: what views need is asked of this checkpoint or a later one
	n, err := s.findNeeded(message.Position(min(s.checkpoint.drop.Load(), at)))
	if err != nil || len(n.starts) < 2 {
		return false, err
	}
	before := n.until(0)
	if keep {
		if before, err = s.keepNeeded(&n); err != nil {
			return false, err
		}
	}
	if before == n.starts[0] || !s.untaken(n.starts[1], at) {
		return false, nil
	}
	s.updateBackupStore(before)
	s.recordStart(before)
	dropped := 0
	for _, next := range n.starts[1:] {
		if next > before || !s.untaken(next, at) {
			break
		}
		one, err := s.log.Drop(next)
		dropped += one
		if err != nil {
			return false, err
		}
	}
	if dropped > 0 {
		s.opts.Log.Info("old segments dropped", "segments", dropped, "log_begins_at", int64(s.log.Start()))
	}
	return dropped > 0, nil
}

// untaken reports whether what views needed before a position at the checkpoint that ends at another one is all that they need there now.
func (s *Shard) untaken(before message.Position, at int64) bool {
	s.state.RLock()
	defer s.state.RUnlock()
	if s.checkpoint.at.Load() != at {
		return false // a later one is done, which goes on with it
	}
	for _, v := range s.opts.Views {
		if t, ok := v.(LatePinner); ok && t.Taken() < before {
			return false
		}
	}
	return true
}

// CheckpointNow begins a checkpoint, or schedules one after the running checkpoint. Expired segments are deleted first, because the running
// checkpoint may be waiting for their space.
func (s *Shard) CheckpointNow() {
	s.do(func() {
		s.checkpoint.again.Store(!s.opts.Manual) // first: it may end now
		if s.checkpoint.busy.Load() && !s.opts.Manual {
			s.dropBesideCheckpoint()
			return
		}
		s.checkpoint.again.Store(false)
		s.beginCheckpoint()
	})
}

// dropBesideCheckpoint deletes expired segments in the background. One goroutine does so and at most one waits, because each would update the
// backup store again, and the checkpoint would wait for all of them.
func (s *Shard) dropBesideCheckpoint() {
	if s.checkpoint.dropWaits.Swap(true) {
		return
	}
	s.checkpoint.writing.Go(func() {
		s.checkpoint.dropping.Lock()
		defer s.checkpoint.dropping.Unlock()
		s.checkpoint.dropWaits.Store(false)
		s.dropSegments(false)
	})
}

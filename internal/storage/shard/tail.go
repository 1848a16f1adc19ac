package shard

import (
	"cmp"
	"context"
	"fmt"
	"runtime"
	"slices"
	"time"

	"github.com/metaqio/metaq/internal/base/packed"
	"github.com/metaqio/metaq/internal/storage/commitlog"
	"github.com/metaqio/metaq/message"
)

// tail is the log writer's working state.
type tail struct {
	batches   []*Batch // taken, being processed
	spare     []*Batch
	groups    []group
	proposals []proposal // proposed, still to be committed, in the order of their index
	abandoned bool       // see Shard.Abandon
	slowness  time.Duration
	lazy      bool // nothing of what is being proposed needs a sync
	watched   bool // a submitter wants to be told when the log writer is stuck
	mayWait   bool // the log writer is the shard's own goroutine
	failed    bool
	read      []byte // of entries that are folded from the log
	record    Record // that is being folded: the views would make each one escape
	admission Admission
	packer    packed.Packer
	compared  parsedFrame // see compareFolds
}

// group is a run of batches that share a frame.
type group struct {
	from, to int // in batches
	pos      message.Position
	size     int // of the frame
}

// proposal is a proposed frame and the batches in it.
type proposal struct {
	index, term uint64
	time        int64
	batches     []*Batch
}

// maxFrame bounds a frame's payload: a quarter of the ring at most, so that a frame is folded long before the ring overwrites it, and no
// more than a segment takes.
func (s *Shard) maxFrame() int {
	return min(s.opts.RingBytes/8, 16<<20, int(s.opts.SegmentBytes)-commitlog.HeaderSize)
}

// maxRound bounds the batches that are written together. Half a ring takes them with their headers, and with what frames leave empty at the ends of
// segments: less than one frame, or, where segments are small, as much as there is in them.
func (s *Shard) maxRound() int {
	half := s.opts.RingBytes / 2
	if s.opts.SegmentBytes < int64(half) {
		return half / 4
	}
	return half - s.maxFrame() - half/16
}

// MaxBatch is how many bytes a batch may have; larger ones fail with ErrTooLarge.
func (s *Shard) MaxBatch() int { return s.maxFrame() }

// SyncsAll reports whether each message is synced before it is committed.
func (s *Shard) SyncsAll() bool { return s.opts.Durability == Sync }

// Batches that may be late wait for so long, and for so many others, unless one comes that may not.
const (
	lateTime = 5 * time.Millisecond
	maxLate  = 64
)

// maxInlineSlowSyncs limits how long a goroutine that must not block writes the batches of others, in multiples of Options.SlowSync.
const maxInlineSlowSyncs = 5

// Submit queues a batch for the log, and writes it on the calling goroutine if no other is writing. The batch's Done is called in any case.
func (s *Shard) Submit(b *Batch) { s.submit(b, true) }

// Put queues a batch without processing it. The caller must submit another batch immediately, and both are processed together.
func (s *Shard) Put(b *Batch) {
	s.mu.Lock()
	if s.accept(b) {
		s.mu.Unlock()
	}
}

// SubmitAsync is like Submit, but returns at once: another goroutine processes the batch.
func (s *Shard) SubmitAsync(b *Batch) { s.submit(b, s.opts.Manual) }

// accept adds a batch to those that wait; when the shard is stopped it answers instead, and gives mu back. REQUIRES: mu held.
func (s *Shard) accept(b *Batch) bool {
	if s.stopped != nil {
		b.Err = s.stopped
		s.mu.Unlock()
		b.Done(b)
		return false
	}
	s.waiting = append(s.waiting, b)
	s.backpressure.add(b.weight(), s.opts.RingBytes)
	return true
}

func (s *Shard) submit(b *Batch, inline bool) {
	s.mu.Lock()
	if !s.accept(b) {
		return
	}
	if !b.Late || s.writerActive || len(s.waiting) == maxLate {
		s.unlockAndWrite(inline, b.Stuck)
		return
	}
	if !s.late {
		s.late = true
		time.AfterFunc(lateTime, s.takeLate)
	}
	s.mu.Unlock()
}

// takeLate processes the batches that were late, if nobody has yet.
func (s *Shard) takeLate() {
	s.mu.Lock()
	s.late = false
	if len(s.waiting) == 0 {
		s.mu.Unlock()
		return
	}
	s.unlockAndWrite(true, nil)
}

// Do submits b on behalf of a goroutine and waits for it. It yields first, so that
// every other runnable submitter gets into the same entry. The batch goes on when
// ctx ends early: its outcome is then unknown to the caller. A Done that b has is
// called in any case, before Do returns or after it gave up.
func (s *Shard) Do(ctx context.Context, b *Batch) error {
	done := make(chan struct{})
	before := b.Done
	b.Done = func(b *Batch) {
		if before != nil {
			before(b)
		}
		close(done)
	}
	runtime.Gosched()
	s.SubmitAsync(b) // as the log writer, the caller could not return when ctx ends
	select {
	case <-done:
		return b.Err
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// do schedules f to run on the log writer. f does not run if the shard is stopped.
func (s *Shard) do(f func()) { s.doAs(s.opts.Manual, f) }

// doAs is like do. With inline, the caller becomes the log writer if there is none.
func (s *Shard) doAs(inline bool, f func()) {
	s.mu.Lock()
	if s.stopped != nil {
		s.mu.Unlock()
		return
	}
	s.jobs = append(s.jobs, f)
	s.unlockAndWrite(inline, nil)
}

// runJob is do for a shard that is stopped.
func (s *Shard) runJob(f func()) {
	s.mu.Lock()
	s.jobs = append(s.jobs, f)
	s.unlockAndWrite(true, nil)
}

// unlockAndWrite releases mu and starts processing the waiting batches, unless a log writer is active. The caller does the work if inline
// is set, otherwise the shard's goroutine. stuck is called if the disk blocks the caller. REQUIRES: mu held.
func (s *Shard) unlockAndWrite(inline bool, stuck func()) {
	if s.writerActive {
		if s.overlapping {
			notify(s.submitted)
		}
		s.mu.Unlock()
		return
	}
	s.writerActive = true
	if !inline {
		s.mu.Unlock()
		s.tailWake <- struct{}{} // does not block: there is no other log writer
		return
	}
	s.watch.stuck = stuck
	s.mu.Unlock()
	s.tail.watched = stuck != nil
	s.writeLoop(false)
}

// runTail is the shard's goroutine. It writes the log while syncs are too slow for an event loop, and for asynchronous submitters.
func (s *Shard) runTail() {
	for {
		select {
		case <-s.tailWake:
			s.tail.watched = false
			s.writeLoop(true)
		case <-s.closed:
			return
		}
	}
}

// syncsSlowly reports whether what waits has to wait long for the disk, because that is slow or gets much. REQUIRES: mu held.
func (s *Shard) syncsSlowly() bool {
	if s.backpressure.bytes >= minOverlapBytes && s.mayOverlap() {
		return true
	}
	return s.slow.Load() && (len(s.jobs) > 0 || !s.alone() || slices.ContainsFunc(s.waiting, func(b *Batch) bool { return !b.Lazy }))
}

// writeLoop processes waiting batches in rounds until none is left. A caller that must not block hands over to runTail when the work takes
// long, or others keep submitting. REQUIRES: the caller has set writerActive.
func (s *Shard) writeLoop(mayWait bool) {
	var own time.Time // when the first round, with the caller's own batches, ended
	s.tail.mayWait = mayWait
	for round := 0; ; round++ {
		s.mu.Lock()
		full := s.stopped == nil && s.mustWaitForReplicas()
		if len(s.jobs) == 0 && (len(s.waiting) == 0 || full) {
			s.writerActive, s.watch.stuck = false, nil
			s.mu.Unlock()
			return
		}
		if round == 1 {
			own = time.Now()
		}
		if !mayWait && (s.syncsSlowly() || round > 1 && time.Since(own) > maxInlineSlowSyncs*s.opts.SlowSync) {
			s.watch.stuck = nil
			s.mu.Unlock()
			s.tailWake <- struct{}{} // does not block: there is no other log writer
			return
		}
		jobs := s.jobs
		s.jobs = nil
		s.takeAndUnlock(full)
		for _, j := range jobs {
			j()
		}
		s.process()
	}
}

// mustWaitForReplicas reports whether batches have to wait until followers have confirmed more entries, or a leadership transfer has ended.
// Only the log writer may call it.
func (s *Shard) mustWaitForReplicas() bool {
	return !s.alone() && !s.tail.failed && !s.tail.abandoned && (s.node.Moving() || s.unfolded() > int64(s.opts.RingBytes/2)) && s.node.Leading()
}

// unfolded is how much of the log is not committed yet.
func (s *Shard) unfolded() int64 { return int64(s.log.Tail()) - s.applied.Load() }

// takeAndUnlock moves as many waiting batches as fit in a round into tail.batches, in order; none if too much of the log is uncommitted.
// It releases mu, and tells the submitters if an overload has ended.
func (s *Shard) takeAndUnlock(full bool) {
	n, size, limit := 0, 0, s.maxRound()
	for ; n < len(s.waiting) && !full; n++ {
		if size += s.waiting[n].logSize(); n > 0 && size > limit {
			break
		}
	}
	if n == len(s.waiting) {
		s.tail.batches, s.waiting = s.waiting, s.tail.spare[:0]
	} else {
		s.tail.batches = append(s.tail.spare[:0], s.waiting[:n]...)
		rest := copy(s.waiting, s.waiting[n:])
		clear(s.waiting[rest:])
		s.waiting = s.waiting[:rest]
	}
	relieved := s.backpressure.take(s.tail.batches, s.opts.RingBytes)
	s.mu.Unlock()
	for _, f := range relieved {
		f()
	}
}

// writeTaken writes tail.batches to the log and proposes them, or refuses them. It reports whether any was valid.
func (s *Shard) writeTaken() (valid bool) {
	batches := s.tail.batches
	if s.tail.failed || s.tail.abandoned {
		s.refuse(batches, cmp.Or(s.Failure(), ErrStopped))
	} else if batches = s.rejectIfDiskFull(s.rejectUnstorable(batches)); len(batches) > 0 {
		if err := s.mayPropose(); err != nil {
			s.refuse(batches, err)
		} else {
			s.propose(s.admit(batches))
		}
		valid = true
	}
	clear(s.tail.batches)
	s.tail.spare = s.tail.batches[:0]
	return valid
}

// process makes entries of tail.batches and handles whatever raft has ready.
func (s *Shard) process() {
	start := s.beginRound()
	defer s.endRound()
	failed := s.tail.failed
	valid := s.writeTaken()
	if failed {
		return
	}
	var err error
	if s.shouldOverlap() {
		err = s.commitOverlapping()
	} else {
		err = s.node.Pump()
		if valid {
			s.Stats.Append.Observe(clock() - start)
		}
	}
	if err != nil {
		s.failTail(err)
		s.failProposals(s.Failure())
		return
	}
	s.tail.lazy = false
	s.afterCommits()
}

// afterCommits tells those who wait for folded entries, and begins a checkpoint when one is due.
func (s *Shard) afterCommits() {
	s.wakeSync()
	s.publishLeading()
	s.opts.Folded()
	if s.applied.Load()-int64(s.checkpoint.started) >= s.opts.CheckpointBytes {
		s.beginCheckpoint()
	}
}

func (s *Shard) refuse(batches []*Batch, err error) {
	for _, b := range batches {
		if b.Err == nil {
			b.Err = err
		}
		b.Done(b)
	}
}

func (s *Shard) failProposals(err error) {
	for _, f := range s.tail.proposals {
		s.refuse(f.batches, err)
	}
	s.tail.proposals = s.tail.proposals[:0]
}

// publishLeading publishes whether this replica leads now, and in which term.
func (s *Shard) publishLeading() {
	term := uint64(0)
	if s.node.Leading() {
		term = s.node.Term()
	}
	changed := term != s.leads.Load()
	if changed {
		s.leads.Store(term)
	}
	s.announceProgress()
	if !s.alone() {
		s.announceRound(changed)
	}
}

// rejectUnstorable fails the batches that are too large, meant for another term or behind a failure in their series, and returns the rest.
// A caller that reads the term, then the views, and then submits thus knows that no other leader's entries came in between.
func (s *Shard) rejectUnstorable(batches []*Batch) []*Batch {
	kept := batches[:0]
	for _, b := range batches {
		switch size := b.size(); {
		case b.previous != nil && b.previous.Err != nil:
			b.Err = b.previous.Err
		case b.Term != 0 && (b.Term != s.node.Term() || !s.node.Leading()):
			b.Err = fmt.Errorf("%w: the batch belongs to term %d", ErrNotLeader, b.Term)
		case size > s.maxFrame():
			b.Err = fmt.Errorf("%w: %d bytes, limit %d (an eighth of ring-bytes, a segment, or 16 MiB)", ErrTooLarge, size, s.maxFrame())
		default:
			kept = append(kept, b)
			continue
		}
		b.Done(b)
	}
	return kept
}

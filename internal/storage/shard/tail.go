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

// tail is what the holder works with.
type tail struct {
	batches   []*Batch // taken, being processed
	spare     []*Batch
	groups    []group
	proposals []proposal // proposed, still to be committed, in the order of their index
	abandoned bool       // see Shard.Abandon
	slowness  time.Duration
	lazy      bool // nothing of what is being proposed needs a sync
	watched   bool // somebody wants to be told when the holder is stuck
	failed    bool
	read      []byte // of entries that are folded from the log
	record    Record // that is being folded: the views would make each one escape
	admission Admission
	packer    packed.Packer
	compared  seen // see compareFolds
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

// maxFrame bounds a frame's payload: a quarter of the ring at the most, so that a
// frame is folded long before the ring overwrites it, and no more than a segment takes.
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

// Batches that may be late wait for so long, and for so many others, unless one comes that may not.
const (
	lateTime = 5 * time.Millisecond
	maxLate  = 64
)

// patience is how many slow syncs (Options.SlowSync) who may not wait for the disk holds the tail for others.
const patience = 5

// Submit gives a batch to the tail. Its Done is called in any case.
func (s *Shard) Submit(b *Batch) { s.submit(b, true) }

// Put gives a batch to the tail that is processed with the caller's next one, which has to follow immediately.
func (s *Shard) Put(b *Batch) {
	s.mu.Lock()
	if s.accept(b) {
		s.mu.Unlock()
	}
}

// Leave is Submit for who has something else to do: another goroutine processes the batch.
func (s *Shard) Leave(b *Batch) { s.submit(b, s.opts.Manual) }

// accept adds a batch to those that wait; when the shard is stopped it answers instead, and gives mu back. REQUIRES: mu held.
func (s *Shard) accept(b *Batch) bool {
	if s.stopped != nil {
		b.Err = s.stopped
		s.mu.Unlock()
		b.Done(b)
		return false
	}
	s.waiting = append(s.waiting, b)
	s.crowd.add(b.weight(), s.opts.RingBytes)
	return true
}

func (s *Shard) submit(b *Batch, inline bool) {
	s.mu.Lock()
	if !s.accept(b) {
		return
	}
	if !b.Late || s.held || len(s.waiting) == maxLate {
		s.unlockAndHold(inline, b.Stuck)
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
	s.unlockAndHold(true, nil)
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
	s.Leave(b) // who holds the tail could not give up
	select {
	case <-done:
		return b.Err
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// do runs f as the tail's holder, soon; not at all when the shard is stopped.
func (s *Shard) do(f func()) { s.doAs(s.opts.Manual, f) }

// doAs is do; with inline, the caller holds the tail if that is free.
func (s *Shard) doAs(inline bool, f func()) {
	s.mu.Lock()
	if s.stopped != nil {
		s.mu.Unlock()
		return
	}
	s.jobs = append(s.jobs, f)
	s.unlockAndHold(inline, nil)
}

// runJob is do for a shard that is stopped.
func (s *Shard) runJob(f func()) {
	s.mu.Lock()
	s.jobs = append(s.jobs, f)
	s.unlockAndHold(true, nil)
}

// unlockAndHold has what waits processed, unless somebody does already: by the caller (inline), or by the tail's goroutine. stuck is called when the disk
// keeps the caller. REQUIRES: mu held.
func (s *Shard) unlockAndHold(inline bool, stuck func()) {
	if s.held {
		s.mu.Unlock()
		return
	}
	s.held = true
	if !inline {
		s.mu.Unlock()
		s.tailWake <- struct{}{} // there is room: nobody else holds the tail
		return
	}
	s.watch.stuck = stuck
	s.mu.Unlock()
	s.tail.watched = stuck != nil
	s.hold(false)
}

// runTail holds the tail while syncs are too slow for an event loop, and for those who leave it.
func (s *Shard) runTail() {
	for {
		select {
		case <-s.tailWake:
			s.tail.watched = false
			s.hold(true)
		case <-s.closed:
			return
		}
	}
}

// syncsSlowly says whether what waits has to wait for a disk that is slow. REQUIRES: mu held.
func (s *Shard) syncsSlowly() bool {
	return s.slow.Load() && (len(s.jobs) > 0 || !s.alone() || slices.ContainsFunc(s.waiting, func(b *Batch) bool { return !b.Lazy }))
}

// hold processes what waits, a round after the other, until nothing does. Who may not wait for the disk leaves it to runTail when that takes long, and when
// others go on submitting. REQUIRES: held was set by the caller.
func (s *Shard) hold(mayWait bool) {
	var own time.Time // when the first round was over, with what the holder had submitted
	for round := 0; ; round++ {
		s.mu.Lock()
		full := s.stopped == nil && s.crammed()
		if len(s.jobs) == 0 && (len(s.waiting) == 0 || full) {
			s.held, s.watch.stuck = false, nil
			s.mu.Unlock()
			return
		}
		if round == 1 {
			own = time.Now()
		}
		if !mayWait && (s.syncsSlowly() || round > 1 && time.Since(own) > patience*s.opts.SlowSync) {
			s.watch.stuck = nil
			s.mu.Unlock()
			s.tailWake <- struct{}{} // there is room: nobody else holds the tail
			return
		}
		jobs := s.jobs
		s.jobs = nil
		relieved := s.take(full)
		s.mu.Unlock()
		for _, f := range relieved {
			f()
		}
		for _, j := range jobs {
			j()
		}
		s.process(s.tail.batches)
		clear(s.tail.batches)
		s.tail.spare = s.tail.batches[:0]
	}
}

// crammed says that what waits has to wait until other replicas have taken more, or the lead. Tail's holder only.
func (s *Shard) crammed() bool {
	return !s.alone() && !s.tail.failed && !s.tail.abandoned && (s.node.Moving() || s.unfolded() > int64(s.opts.RingBytes/2)) && s.node.Leading()
}

// unfolded is how much of the log is not committed yet.
func (s *Shard) unfolded() int64 { return int64(s.log.Tail()) - s.applied.Load() }

// take moves as much of what waits as a round has room for into tail.batches, in order; nothing when the log is full of what is not committed. It returns who
// is to be told that there is room again. REQUIRES: mu held.
func (s *Shard) take(full bool) (relieved []func()) {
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
	return s.crowd.take(s.tail.batches, s.opts.RingBytes)
}

// process makes entries of the batches and handles whatever raft has ready.
func (s *Shard) process(batches []*Batch) {
	start := s.beginRound()
	defer s.endRound()
	if s.tail.failed {
		s.refuse(batches, s.Failure())
		return
	}
	if s.tail.abandoned {
		s.refuse(batches, cmp.Or(s.Failure(), ErrStopped))
	} else if batches = s.fitting(s.possible(batches)); len(batches) > 0 {
		if err := s.mayPropose(); err != nil {
			s.refuse(batches, err)
		} else {
			s.propose(s.admit(batches))
		}
		defer func() { s.Stats.Append.Observe(clock() - start) }()
	}
	if err := s.node.Pump(); err != nil {
		s.failTail(err)
		s.failProposals(s.Failure())
		return
	}
	s.tail.lazy = false
	s.wakeSync()
	s.noteLeading()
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

// noteLeading tells everybody whether this replica leads now, and since which term.
func (s *Shard) noteLeading() {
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

// possible refuses batches that can never be stored, and returns what is left: those that are too large, and those that were meant for another leadership.
// Who reads the term, then the views, then submits, so knows that no other leader's entries came between what it saw and its batch.
func (s *Shard) possible(batches []*Batch) []*Batch {
	kept := batches[:0]
	for _, b := range batches {
		switch size := b.size(); {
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

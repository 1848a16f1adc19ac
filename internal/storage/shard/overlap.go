package shard

import "time"

// With sync durability and much in flight, a sole replica writes and folds entries while another goroutine syncs the earlier ones, so
// that the disk is never idle.

// minOverlapBytes is the size of a sync from which the other work takes long enough to repay that goroutine.
const minOverlapBytes = 256 << 10

func (s *Shard) mayOverlap() bool { return s.opts.Durability == Sync && s.alone() && !s.opts.Manual }

// shouldOverlap reports whether to commit the proposals with commitOverlapping. Only the log writer may call it.
func (s *Shard) shouldOverlap() bool {
	return s.mayOverlap() && s.tail.mayWait && !s.tail.lazy && len(s.tail.proposals) > 0 && s.log.Written()-s.log.Synced() >= minOverlapBytes
}

// syncResult is the outcome of one sync.
type syncResult struct {
	took time.Duration
	err  error
}

// commitOverlapping commits the proposals, and those that it makes meanwhile, until none is left.
func (s *Shard) commitOverlapping() (err error) {
	written, synced := make(chan struct{}, 1), make(chan syncResult, 8)
	go s.syncEach(written, synced)
	s.setOverlapping(true)
	for notify(written); len(s.tail.proposals) > 0 && err == nil && !s.tail.failed; {
		select {
		case <-s.submitted:
			s.writeAhead()
			notify(written)
		case r := <-synced:
			err = s.commitSynced(r)
		}
	}
	s.setOverlapping(false)
	close(written)
	for r := range synced { // after a failed write, the entries of a running sync stay in the log, so their senders must be told
		if err == nil {
			err = s.commitSynced(r)
		}
	}
	if err == nil && s.tail.failed {
		return s.Failure()
	}
	return err
}

// syncEach syncs the log after each signal, until written is closed.
func (s *Shard) syncEach(written <-chan struct{}, synced chan<- syncResult) {
	defer close(synced)
	for range written {
		var r syncResult
		if s.unsynced() { // a checkpoint syncs too
			start := clock()
			r.err = s.sync()
			r.took = clock() - start
		}
		synced <- r
	}
}

// commitSynced folds the entries that are on the disk. For the watch of a hanging disk, that ends a round.
func (s *Shard) commitSynced(r syncResult) error {
	if r.err != nil {
		return r.err
	}
	if r.took > 0 {
		s.observeSync(r.took)
		s.Stats.Append.Observe(r.took)
	}
	if err := s.node.CommitUpTo(s.log.Synced()); err != nil {
		return err
	}
	s.afterCommits()
	s.beginRound()
	return nil
}

// writeAhead writes the waiting batches, unless much is uncommitted, or a job waits. Jobs expect that a sole replica has folded all entries.
func (s *Shard) writeAhead() {
	s.mu.Lock()
	if len(s.jobs) > 0 || s.unfolded() > int64(s.opts.RingBytes/4) {
		s.mu.Unlock()
		return
	}
	s.takeAndUnlock(false)
	s.writeTaken()
}

func (s *Shard) setOverlapping(on bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.overlapping = on
	if on && len(s.waiting) > 0 {
		notify(s.submitted)
	}
}

// notify signals on a channel with a capacity of 1.
func notify(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

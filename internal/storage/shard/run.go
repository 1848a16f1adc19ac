package shard

import (
	"context"
	"sync"
	"time"

	"github.com/metaqio/metaq/internal/base/period"
	"github.com/metaqio/metaq/internal/storage/commitlog"
)

// Run drives the shard's clock until ctx ends: raft ticks, interval syncs, evictions and checkpoints by time.
func (s *Shard) Run(ctx context.Context) error {
	var evicting sync.WaitGroup
	defer evicting.Wait()
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	syncing := make(chan error, 1)
	go func() { syncing <- s.runSyncs(ctx) }() // which may take long: ticks do not wait for it
	s.events.running.Store(true)
	defer s.events.running.Store(false)
	interval := tickTime
	if s.alone() || s.opts.ExternalClock {
		interval = time.Second // no election depends on it
	}
	evicting.Go(func() { s.runEvictions(ctx) })
	tick := time.NewTicker(interval)
	defer tick.Stop()
	last := s.opts.Now()
	hung := false
	var health commitlog.Health
	defer func() { s.reportLogRepairs(health) }()
	for {
		select {
		case err := <-syncing:
			return err
		case <-tick.C:
			if interval != tickTime { // raft's clocks must not be aligned: replicas would campaign at the same moment
				tick.Reset(period.Until(interval))
			}
			if err := s.Hangs(); err != nil != hung {
				hung = err != nil
				s.logHang(err)
			}
			health = s.reportLogRepairs(health)
			if s.opts.Durability == Async && !s.marked.Load() {
				s.do(s.markAhead)
			}
			if s.Full() {
				s.do(s.checkDiskRecovered)
			}
			if !s.opts.ExternalClock {
				s.Tick()
			}
			last = min(last, s.opts.Now()) // the clock may be set back
			if s.opts.Now()-last < s.opts.CheckpointInterval.Milliseconds() {
				continue
			}
			last = s.opts.Now()
			s.do(s.beginCheckpoint)
		}
	}
}

func (s *Shard) logHang(err error) {
	if err != nil {
		s.opts.Log.Error("the disk hangs", "error", err)
		return
	}
	s.opts.Log.Info("the disk answers again", "dir", s.opts.Dir)
}

// runSyncs syncs what was written without one, an interval later, until ctx ends.
func (s *Shard) runSyncs(ctx context.Context) error {
	syncs := time.NewTicker(s.opts.SyncInterval)
	defer syncs.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-s.closed:
			return nil
		case <-s.wrote:
			syncs.Reset(s.opts.SyncInterval)
		case <-syncs.C:
			if s.unsynced() {
				if err := s.sync(); err != nil {
					s.fail(err)
					return err
				}
				continue
			}
			s.resting.Store(true)
			if !s.unsynced() { // looked at again, for who wrote meanwhile did not see that
				syncs.Stop()
			}
		}
	}
}

func (s *Shard) unsynced() bool { return s.log.Synced() < s.log.Written() }

// wakeSync has Run sync what was written, if it rests.
func (s *Shard) wakeSync() {
	if s.resting.Load() && s.unsynced() && s.resting.CompareAndSwap(true, false) {
		select {
		case s.wrote <- struct{}{}:
		default: // Run has not seen the last one yet, or has ended
		}
	}
}

// Leads reports whether this replica led when the tail was last processed. Any goroutine; it does not wait for the tail.
func (s *Shard) Leads() bool { return s.leads.Load() != 0 }

// LeadingTerm is the term in which this replica led, with everything folded that earlier leaders left, when the tail was last processed; 0
// when it did not. For Batch.Term: read it before the views. Any goroutine may call it.
func (s *Shard) LeadingTerm() uint64 { return s.leads.Load() }

// Leading reports whether this replica leads and may take batches.
func (s *Shard) Leading() bool { return s.Leads() && s.Failure() == nil }

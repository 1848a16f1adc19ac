package shard

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/metaqio/metaq/internal/storage/commitlog"
	"github.com/metaqio/metaq/internal/storage/raftlog"
	"github.com/metaqio/metaq/message"
)

// tickTime is the period of raft's clock: a silent leader is replaced after 0.5 to 1 s, one whose disk hangs after 1 s.
const tickTime = 50 * time.Millisecond

// TickTime is how often Tick is to be called with Options.ExternalClock.
const TickTime = tickTime

// alone says that the shard has no other replica, and can get none before it is opened again.
func (s *Shard) alone() bool { return s.opts.Send == nil }

// pump makes the log writer process raft's pending work soon.
func (s *Shard) pump() { s.do(func() {}) }

// Tick advances raft's clock by one step, without waiting for the tail. Run calls it; so does who drives a shard by hand (Options.Manual)
// or has a clock for all shards (Options.ExternalClock).
func (s *Shard) Tick() {
	switch {
	case s.alone() && !s.Leads():
		s.do(s.leadAgain)
	case s.Failure() == nil && s.node.Tick():
		s.pump()
	}
	if !s.alone() {
		s.announceStatus()
		s.tickExtent()
	}
}

// Beat is this shard's part of the heartbeat for another node: see [raftlog.Node.Beat].
func (s *Shard) Beat(to uint64) (raftlog.Beat, bool) {
	b, ok := s.node.Beat(to)
	return b, ok && s.Failure() == nil
}

// HearBeat takes this shard's part of another node's heartbeat.
func (s *Shard) HearBeat(from uint64, b raftlog.Beat) { s.node.HearBeat(from, b) }

// TickQuiescent is a cheaper Tick, for several steps. It does nothing and returns false unless the shard is quiescent.
func (s *Shard) TickQuiescent(ticks int) bool {
	s.mu.Lock()
	free := !s.writerActive && s.stopped == nil
	s.mu.Unlock()
	quiescent := free && s.node.TickQuiescent(ticks)
	if s.events.quiescent.Swap(quiescent) != quiescent { // the status does not change in between
		s.announceStatus()
	}
	return quiescent
}

// Trailing lists the members that this leader does not know to be in sync.
func (s *Shard) Trailing() []uint64 { return s.node.Trailing() }

// Campaign makes the replica stand for election now.
func (s *Shard) Campaign() {
	s.do(func() {
		if err := s.node.Campaign(); err != nil {
			s.opts.Log.Warn("campaign", "error", err)
		}
	})
}

// Receive takes messages of another replica, and keeps the slice. If the tail is free the caller stores them, so it may wait for the disk; not for
// heartbeats alone.
func (s *Shard) Receive(messages ...raftlog.Message) {
	if s.Failure() != nil {
		return
	}
	messages = slices.DeleteFunc(messages, s.node.Hear)
	inline := slices.ContainsFunc(messages, func(m raftlog.Message) bool { return !m.IsHeartbeat() })
	s.doAs(inline || s.opts.Manual, func() {
		for _, m := range messages {
			if err := s.node.Step(m); errors.Is(err, commitlog.ErrFull) {
				_ = s.recordFull(err, s.opts.SegmentBytes)
			} else if err != nil {
				s.opts.Log.Debug("message refused", "message", m.String(), "error", err)
			}
		}
	})
}

// waitForSpace implements [raftlog.Options.AwaitSpace]. It gives up when the shard stops.
func (s *Shard) waitForSpace(cause error) bool {
	_ = s.recordFull(cause, 0)
	time.Sleep(tickTime)
	if s.hurried.Load() {
		s.stop()
	}
	return s.Failure() == nil
}

// StopWaitingForSpace announces Close. From now on the shard stops instead of waiting for free disk space, so that Receive returns.
func (s *Shard) StopWaitingForSpace() { s.hurried.Store(true) }

// Confirmed is how far the other replicas are: see [raftlog.Node.Confirmed].
func (s *Shard) Confirmed() map[uint64]uint64 { return s.node.Confirmed() }

// ConfirmedEnd is how far another replica is in the log: see [raftlog.Node.ConfirmedEnd].
func (s *Shard) ConfirmedEnd(id uint64) message.Position { return s.node.ConfirmedEnd(id) }

// Status is what this replica knows of the leader and the members. Any goroutine may call it.
func (s *Shard) Status() raftlog.Status { return s.node.Status() }

// ChangeMembers begins a change of the replicas: see [raftlog.Node.ChangeMembers].
func (s *Shard) ChangeMembers(voters, learners []uint64) error {
	if err := s.Failure(); err != nil {
		return err
	}
	defer s.pump()
	return s.node.ChangeMembers(voters, learners)
}

// MoveLead begins a leadership transfer: see [raftlog.Node.MoveLead]. Batches wait meanwhile, and fail with ErrNotLeader if it succeeds.
func (s *Shard) MoveLead(to uint64) error {
	if err := s.Failure(); err != nil {
		return err
	}
	defer s.pump()
	return s.node.MoveLead(to)
}

// Resign returns when another replica leads, so that this one can be stopped without a pause; or with [raftlog.ErrNoSuccessor]. REQUIRES: Run runs.
func (s *Shard) Resign(ctx context.Context) error {
	for {
		if leader := s.Status().Leader; leader != 0 && leader != s.opts.ID {
			return nil
		}
		if err := s.MoveLead(0); err != nil && !errors.Is(err, ErrNotLeader) {
			return err
		}
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-time.After(tickTime):
		}
	}
}

// Abandon fails all uncommitted and all later batches with [ErrStopped]. It is for a replica that has failed or whose Run has ended, which
// has no clock and would never notice the loss of its majority. It does not block.
func (s *Shard) Abandon() {
	s.mu.Lock()
	s.jobs = append(s.jobs, func() {
		s.tail.abandoned = true
		s.failProposals(cmp.Or(s.Failure(), ErrStopped))
	})
	s.unlockAndWrite(s.opts.Manual, nil)
}

// leaveReplicas stops the log writer and fails the uncommitted batches, which the other replicas may still commit. REQUIRES: the caller is
// the log writer.
func (s *Shard) leaveReplicas() {
	s.tail.failed = true
	s.failProposals(s.Failure())
}

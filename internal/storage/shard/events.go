package shard

import (
	"sync"
	"sync/atomic"

	"github.com/metaqio/metaq/internal/storage/raftlog"
)

// events lets other packages wait for changes of a replica, so that they need not poll an idle one.
type events struct {
	status, progress signal
	changes          atomic.Uint64
	running          atomic.Bool
	leaderless       atomic.Bool
	quiescent        atomic.Bool

	mu   sync.Mutex // guards last
	last replicaSummary

	term    uint64 // of the last round; belongs to the log writer
	applied int64  // likewise
}

type replicaSummary struct {
	raftlog.Summary
	leadingTerm uint64
	full        bool
}

// signal wakes all goroutines that wait for it. Raising it costs one atomic load while there are none.
type signal struct{ waiting atomic.Pointer[chan struct{}] }

func (s *signal) wait() <-chan struct{} {
	for {
		if c := s.waiting.Load(); c != nil {
			return *c
		}
		if c := make(chan struct{}); s.waiting.CompareAndSwap(nil, &c) {
			return c
		}
	}
}

func (s *signal) raise() {
	if s.waiting.Load() == nil {
		return
	}
	if c := s.waiting.Swap(nil); c != nil {
		close(*c)
	}
}

// StatusChanged is closed when Status, Trailing, LeadingTerm or Full of a replica changes, one tick later at most. Call it before reading those.
func (s *Shard) StatusChanged() <-chan struct{} { return s.events.status.wait() }

// StatusChanges counts those changes.
func (s *Shard) StatusChanges() uint64 { return s.events.changes.Load() }

// Progressed is closed when a replica has applied more of the log. Call it before reading Applied.
func (s *Shard) Progressed() <-chan struct{} { return s.events.progress.wait() }

// Running reports whether Run is active.
func (s *Shard) Running() bool { return s.events.running.Load() }

// announceStatus raises the signal if the status differs from the one announced last. Any goroutine may call it.
func (s *Shard) announceStatus() {
	e := &s.events
	e.mu.Lock()
	defer e.mu.Unlock()
	if now := (replicaSummary{s.node.Summary(), s.LeadingTerm(), s.Full()}); now != e.last {
		e.last = now
		e.leaderless.Store(now.Leader == 0)
		e.changes.Add(1)
		e.status.raise()
	}
}

// announceProgress raises the signal if more of the log is applied. Only the log writer may call it.
func (s *Shard) announceProgress() {
	if e, applied := &s.events, s.applied.Load(); applied != e.applied {
		e.applied = applied
		e.progress.raise()
	}
}

// announceRound tells of elections at once; other changes wait for the next tick. Only the log writer may call it.
func (s *Shard) announceRound(leadChanged bool) {
	e := &s.events
	if term := s.node.Term(); leadChanged || term != e.term || e.leaderless.Load() {
		e.term = term
		s.announceStatus()
	}
}

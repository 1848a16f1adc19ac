package shard

import (
	"sync"
	"sync/atomic"

	"github.com/metaqio/metaq/internal/raftlog"
)

// events lets other packages wait for changes of a replica, so that they need not poll an idle one.
type events struct {
	status, progress signal
	changes          atomic.Uint64
	running          atomic.Bool
	leaderless       atomic.Bool

	mu   sync.Mutex // guards last
	last replicaSummary

	term    uint64 // of the last round; belongs to the tail's holder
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

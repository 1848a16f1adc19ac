package kafka

import (
	"maps"
	"strconv"
	"sync"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/metaqio/metaq/internal/protocols/kafka/code"
)

type outcome struct {
	key  kmsg.Key
	code code.Code
}

type counts struct {
	waitingFetches atomic.Int64
	rebalances     atomic.Int64 // of earlier terms

	prefetchUsed, prefetchDropped atomic.Int64 // bytes

	mu       sync.Mutex // guards requests
	requests map[outcome]int64
}

func (c *counts) count(o outcome) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.requests == nil {
		c.requests = map[outcome]int64{}
	}
	c.requests[o]++
}

// Requests calls f with the number of requests for each name and error code. A request counts with its first error.
func (s *Server) Requests(f func(request, code string, calls int64)) {
	s.counts.mu.Lock()
	requests := maps.Clone(s.counts.requests)
	s.counts.mu.Unlock()
	for o, n := range requests {
		f(o.key.Name(), strconv.Itoa(int(o.code)), n)
	}
}

// Connections returns the number of open connections.
func (s *Server) Connections() int64 { return s.opts.Listener.Stats().Open }

// WaitingFetches is the number of fetches that wait for records.
func (s *Server) WaitingFetches() int64 { return s.counts.waitingFetches.Load() }

// ReadAhead returns the bytes that were read ahead for consumers and then fetched, and those that were dropped.
func (s *Server) ReadAhead() (used, dropped int64) {
	return s.counts.prefetchUsed.Load(), s.counts.prefetchDropped.Load()
}

// Groups returns the number of members that this node coordinates now, and of the rebalances that it has begun.
func (s *Server) Groups() (members, rebalances int64) {
	var now struct{ Members, Rebalances int64 }
	if c := s.coordinator.Load(); c != nil {
		now = c.Stats()
	}
	return now.Members, now.Rebalances + s.counts.rebalances.Load()
}

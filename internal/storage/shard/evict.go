package shard

import (
	"context"
	"time"

	"github.com/metaqio/metaq/message"
)

// evictTime is how often a follower gives memory back. Pages that were just freed are the cheapest to write to again.
const evictTime = 200 * time.Millisecond

// runEvictions keeps a follower's log out of the page cache until ctx ends. Nobody reads a follower, and should it come to lead, the ring has the newest part.
func (s *Shard) runEvictions(ctx context.Context) {
	for from := s.Applied(); ; {
		var due <-chan time.Time
		progressed := s.Progressed()
		if from < s.Applied() {
			due, progressed = time.After(evictTime), nil
		}
		select {
		case <-ctx.Done():
			return
		case <-s.closed:
			return
		case <-progressed:
		case <-due:
			from = s.evict(from)
		}
	}
}

// evict takes what is synced and folded out of the page cache, from a position on, unless this replica leads. It returns where that ends.
func (s *Shard) evict(from message.Position) message.Position {
	to := min(s.log.Synced(), message.Position(s.applied.Load()))
	if !s.Leads() {
		s.log.Evict(from, to)
	}
	return to
}

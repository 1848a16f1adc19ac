package shard

import (
	"context"
	"sync"
	"time"

	"github.com/metaqio/metaq/message"
)

// evictTime is how often a follower gives memory back. Pages that were just freed are the cheapest to write to again.
const evictTime = 200 * time.Millisecond

// runEvictions keeps a follower's log out of the page cache, and a leader's large records within their bound, until ctx ends. Nobody reads a
// follower, and should it come to lead, the ring has the newest part.
func (s *Shard) runEvictions(ctx context.Context) {
	for from, messages := s.Applied(), s.Stats.Messages.Load(); ; {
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
			from, messages = s.evict(from), s.reportSends(messages)
		}
	}
}

// reportSends tells the pacer if senders have waited for syncs since the message count was before. It returns the current count.
func (s *Shard) reportSends(before int64) int64 {
	now := s.Stats.Messages.Load()
	if now != before && s.opts.Durability == Sync && s.opts.Pacer != nil {
		s.opts.Pacer.RecordSends()
	}
	return now
}

// evict takes what is synced and folded out of the page cache, from a position on, unless this replica leads. It returns where that ends.
func (s *Shard) evict(from message.Position) message.Position {
	to := min(s.log.Synced(), message.Position(s.applied.Load()))
	for _, r := range s.large.takeUpTo(to) {
		s.log.CountLarge(r.position, r.size)
	}
	if !s.alone() && !s.Leads() {
		s.log.Evict(from, to)
	}
	return to
}

// largeRecords are those that this replica has written as the leader and that the cache does not count yet. The kernel evicts only synced pages.
type largeRecords struct {
	mu   sync.Mutex
	list []largeRecord
}

type largeRecord struct {
	position message.Position
	size     int
}

func (l *largeRecords) add(position message.Position, size int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.list = append(l.list, largeRecord{position, size})
}

// takeUpTo removes and returns the records that end at a position or before it.
func (l *largeRecords) takeUpTo(end message.Position) (taken []largeRecord) {
	l.mu.Lock()
	defer l.mu.Unlock()
	n := 0
	for n < len(l.list) && l.list[n].position+message.Position(l.list[n].size) <= end {
		n++
	}
	taken, l.list = l.list[:n], l.list[n:]
	return taken
}

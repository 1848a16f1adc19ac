package shard

import (
	"errors"
	"fmt"
	"sync/atomic"
	"time"
)

// A hanging disk (a stalled volume, an unreachable network file system) must block only the goroutine that waits for it. watch lets another
// goroutine take over the log writer's other work, and Hangs informs operators.

const (
	// stuckTime is how long a write round may take before another goroutine takes over the log writer's other work.
	stuckTime = 50 * time.Millisecond
	// hangTime is how long the disk may take before that is worth telling.
	hangTime = time.Second
)

// ErrHangs means that the disk does not answer.
var ErrHangs = errors.New("the disk has not answered")

var opened = time.Now()

// clock is the monotonic time, more than 0.
func clock() time.Duration { return time.Since(opened) }

// watch monitors the duration of the log writer's current round.
type watch struct {
	since atomic.Int64 // when the round began; 0: there is none
	looks atomic.Bool  // checkStuck is to come
	stuck func()       // the log writer's Batch.Stuck; guarded by Shard.mu
}

// beginRound records the start of a round, in which the disk may block the log writer.
func (s *Shard) beginRound() time.Duration {
	now := clock()
	s.watch.since.Store(int64(now))
	if s.tail.watched && !s.watch.looks.Load() && s.watch.looks.CompareAndSwap(false, true) {
		time.AfterFunc(stuckTime, s.checkStuck)
	}
	return now
}

func (s *Shard) endRound() { s.watch.since.Store(0) }

// reportStuck calls the log writer's Batch.Stuck once. The lock keeps the writer inside Submit, because a later call would interrupt its
// next pass.
func (s *Shard) reportStuck() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.watch.stuck != nil {
		s.watch.stuck()
		s.watch.stuck = nil
	}
}

// checkStuck tells who submitted when its round takes too long. It comes again only while there are rounds, so that an idle process sleeps.
func (s *Shard) checkStuck() {
	left := stuckTime
	if since := s.watch.since.Load(); since != 0 {
		if left -= clock() - time.Duration(since); left <= 0 {
			s.reportStuck()
		}
	}
	if left > 0 && left < stuckTime {
		time.AfterFunc(left, s.checkStuck)
		return
	}
	s.watch.looks.Store(false)
	// A round that has begun meanwhile may have seen that somebody looks.
	if since := s.watch.since.Load(); since != 0 && clock()-time.Duration(since) < stuckTime && s.watch.looks.CompareAndSwap(false, true) {
		time.AfterFunc(stuckTime, s.checkStuck)
	}
}

// hangTracker tracks concurrent operations that should each finish quickly, in order to detect a hang.
type hangTracker struct {
	under atomic.Int32
	since atomic.Int64 // when one of them began or ended last, while there are some
}

func (e *hangTracker) begin(now time.Duration) {
	if e.under.Load() == 0 { // first, for who looks sees both
		e.since.Store(int64(now))
	}
	e.under.Add(1)
}

func (e *hangTracker) end(now time.Duration) {
	e.since.Store(int64(now))
	e.under.Add(-1)
}

// Hangs returns an error while a disk write or sync takes far too long. The error tells since when, which data is safe and what to do.
func (s *Shard) Hangs() error {
	now := clock()
	oldest := now
	if at := s.watch.since.Load(); at != 0 {
		oldest = time.Duration(at)
	}
	if s.syncs.under.Load() > 0 {
		oldest = min(oldest, time.Duration(s.syncs.since.Load()))
	}
	if now-oldest < hangTime {
		return nil
	}
	safe := "every acknowledged message is safe, messages that come now are acknowledged when it answers"
	if s.opts.Durability == Async {
		safe = "messages acknowledged since then (durability async) are in memory only, and would be lost with the power"
	}
	return fmt.Errorf("%w since %s, for %s: %s; look at the disk under %s (dmesg, iostat -x 1), everything goes on by itself when it answers",
		ErrHangs, opened.Add(oldest).Format(time.RFC3339), (now - oldest).Truncate(time.Second), safe, s.opts.Dir)
}

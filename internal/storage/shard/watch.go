package shard

import (
	"errors"
	"fmt"
	"sync/atomic"
	"time"
)

// A disk that hangs (a stalled volume, a network file system whose server is away) keeps whoever waits for it, and nobody else: watch has the work of the
// holder of the tail taken over, Hangs tells operators.

const (
	// stuckTime is how long a round may take before somebody else does what the tail's holder would have done next.
	stuckTime = 50 * time.Millisecond
	// hangTime is how long the disk may take before that is worth telling.
	hangTime = time.Second
)

// ErrHangs says that the disk does not answer.
var ErrHangs = errors.New("the disk has not answered")

var opened = time.Now()

// clock is the monotonic time, more than 0.
func clock() time.Duration { return time.Since(opened) }

// watch looks after the round that the tail's holder is in.
type watch struct {
	since atomic.Int64 // when the round began; 0: there is none
	looks atomic.Bool  // lookAfter is to come
	stuck func()       // of the holder; guarded by Shard.mu
}

// beginRound notes that the holder may be kept by the disk from now on.
func (s *Shard) beginRound() time.Duration {
	now := clock()
	s.watch.since.Store(int64(now))
	if s.tail.watched && !s.watch.looks.Load() && s.watch.looks.CompareAndSwap(false, true) {
		time.AfterFunc(stuckTime, s.lookAfter)
	}
	return now
}

func (s *Shard) endRound() { s.watch.since.Store(0) }

// reportStuck calls the holder's Batch.Stuck once. The lock keeps the holder inside Submit: a later call would interrupt the holder's next pass.
func (s *Shard) reportStuck() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.watch.stuck != nil {
		s.watch.stuck()
		s.watch.stuck = nil
	}
}

// lookAfter tells who submitted when its round takes too long. It comes again only while there are rounds, so that an idle process sleeps.
func (s *Shard) lookAfter() {
	left := stuckTime
	if since := s.watch.since.Load(); since != 0 {
		if left -= clock() - time.Duration(since); left <= 0 {
			s.reportStuck()
		}
	}
	if left > 0 && left < stuckTime {
		time.AfterFunc(left, s.lookAfter)
		return
	}
	s.watch.looks.Store(false)
	// A round that has begun meanwhile may have seen that somebody looks.
	if since := s.watch.since.Load(); since != 0 && clock()-time.Duration(since) < stuckTime && s.watch.looks.CompareAndSwap(false, true) {
		time.AfterFunc(stuckTime, s.lookAfter)
	}
}

// effort is something that several may do at the same time and that should take moments.
type effort struct {
	under atomic.Int32
	since atomic.Int64 // when one of them began or ended last, while there are some
}

func (e *effort) begin(now time.Duration) {
	if e.under.Load() == 0 { // first, for who looks sees both
		e.since.Store(int64(now))
	}
	e.under.Add(1)
}

func (e *effort) end(now time.Duration) {
	e.since.Store(int64(now))
	e.under.Add(-1)
}

// Hangs is not nil while the disk does not answer a write or a sync, for longer than that should ever take. It says since when, what is safe and what to do.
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

package outbox

import (
	"context"
	"time"
)

const (
	margin     = 1000                   // the front cursor stays before the newest numbers, whose transactions may be open
	searchTime = 100 * time.Millisecond // of the sweep, between two looks at the front
	restFactor = 9                      // times as long as a sweep has worked without success
)

// scheduler chooses the messages of each batch with two cursors, as the Java library does. The front cursor moves past messages that cannot leave,
// and does not read them again. The sweep walks over those messages now and then: it retries them, probes topics that are down, and finds messages
// that were committed late. While both cursors have work, each gets half of the time.
type scheduler struct {
	*relay
	store Scanner

	oldest    int64
	front     int64 // 0 if at most a few refused messages are behind the cursor
	surveyDue time.Time

	sweepDue, sweepAllowedAt, sweepBegan time.Time

	sweepEnd  int64 // 0 between sweeps
	cursor    int64
	windowEnd int64
	draining  bool // the last batch of the window has had success
	wasted    time.Duration
}

// pass sends a batch for each cursor that has one, and returns how long there will be no work.
func (s *scheduler) pass(ctx context.Context) (idle time.Duration, err error) {
	if err := s.settleLate(ctx); err != nil {
		return 0, err
	}
	if err := s.survey(ctx); err != nil {
		return 0, err
	}
	f := s.topics.forFront()
	f.After = s.front
	p, err := s.sendFiltered(ctx, f, s.o.batch)
	if p.taken == 0 {
		idle = s.o.every
	}
	if err != nil || s.front == 0 && s.sweepEnd == 0 && s.topics.empty() {
		return idle, err
	}
	if start := time.Now(); !start.Before(s.sweepDue) && (p.taken == 0 || !start.Before(s.sweepAllowedAt)) {
		err = s.sweep(ctx, start)
		s.sweepAllowedAt = time.Now().Add(time.Since(start))
	}
	return min(idle, time.Until(s.sweepDue)), err
}

func (s *scheduler) sendFiltered(ctx context.Context, f Filter, n int) (passed, error) {
	p, err := s.sendBatch(ctx, batchTime, func(token string) ([]Entry, error) { return s.store.TakeFiltered(ctx, token, n, s.o.lease, f) })
	if p.done < p.taken {
		s.surveyDue = time.Time{}
	}
	return p, err
}

// survey moves the front cursor to the first message that awaits its first attempt, once a second.
func (s *scheduler) survey(ctx context.Context) error {
	if time.Now().Before(s.surveyDue) {
		return nil
	}
	oldest, newest, err := s.store.Bounds(ctx)
	if err != nil {
		return err
	}
	if newest == 0 {
		s.topics.reset()
	}
	limit := max(newest-margin, 0)
	if oldest > s.oldest && s.front == 0 && s.topics.empty() { // nothing is stuck
		limit = 0
	}
	f := s.topics.forFront()
	f.UntriedOnly, f.After, f.UpTo = true, max(s.front, oldest-1), limit
	for f.After < limit {
		w, err := s.store.Search(ctx, f)
		if err != nil {
			return err
		}
		f.After = w.End
		if w.First != 0 {
			limit = w.First - 1
		}
	}
	if limit < oldest {
		limit = 0
	}
	s.oldest, s.front, s.surveyDue = oldest, limit, time.Now().Add(time.Second)
	return nil
}

// sweep continues the sweep until it has sent one batch or its time is over.
func (s *scheduler) sweep(ctx context.Context, start time.Time) (err error) {
	if s.sweepEnd == 0 {
		end := s.front
		if f := s.topics.forFront(); len(f.Skip)+len(f.SkipRetries) > 0 {
			if _, end, err = s.store.Bounds(ctx); err != nil {
				return err
			}
		}
		s.sweepEnd, s.sweepBegan, s.cursor, s.wasted = end, start, 0, 0
	}
	for searching := true; searching && s.cursor < s.sweepEnd; searching = searching && time.Since(start) < searchTime {
		if searching, err = s.step(ctx); err != nil {
			return err
		}
	}
	if !s.draining {
		s.wasted += time.Since(start)
	}
	if s.cursor >= s.sweepEnd {
		s.sweepEnd = 0
		if !s.topics.endSweep(s.sweepBegan) {
			s.sweepDue = time.Now().Add(min(max(restFactor*s.wasted, time.Second), s.o.rest))
		}
	}
	return nil
}

// step sends a batch of the current window, or else moves behind the window.
func (s *scheduler) step(ctx context.Context) (moved bool, err error) {
	f, n := s.topics.forSweep(), s.o.batch
	f.After, f.UpTo = s.cursor, s.sweepEnd
	if !s.draining {
		w, err := s.store.Search(ctx, f)
		if err != nil {
			return false, err
		}
		s.windowEnd = w.End
		if w.First == 0 {
			s.cursor = w.End
			return true, nil
		}
		if s.topics.isDown(w.Topic) {
			n = min(n, downAfter)
		}
	}
	f.UpTo = s.windowEnd
	p, err := s.sendFiltered(ctx, f, n)
	if p.taken == 0 && !s.draining { // others have the lease
		s.sweepDue = time.Now().Add(searchTime)
	}
	s.draining = p.done > 0
	return false, err
}

package outbox

import (
	"context"
	"time"
)

const (
	// frontCursorLag is how many sequence numbers the front cursor stays behind the newest message. Transactions that add messages in that
	// range may still be open.
	frontCursorLag = 1000
	// maxSweepSearchTime is how long the sweep may search before the front cursor runs again.
	maxSweepSearchTime = 100 * time.Millisecond
	// sweepPauseFactor is the pause after a sweep, as a multiple of the time that the sweep spent without sending anything.
	sweepPauseFactor = 9
)

// scheduler chooses the messages of each batch with two cursors, as the Java library does. The front cursor moves past messages that cannot
// be sent now, and does not read them again. The sweep cursor passes over those messages periodically: it retries them, probes topics that
// are down, and finds messages that were committed late. While both cursors have work, each gets half of the time.
type scheduler struct {
	*relay
	store Scanner

	oldest      int64     // the store's lowest sequence number at the last advanceFrontCursor
	frontCursor int64     // the front cursor takes messages after this sequence number; 0 means from the start
	advanceDue  time.Time // when advanceFrontCursor next queries the store

	// The sweep runs from sweepDue on, but while the front cursor has work, not before sweepAllowedAt.
	sweepDue, sweepAllowedAt, sweepBegan time.Time

	sweepEnd      int64         // last sequence number of the current sweep; 0 between sweeps
	sweepCursor   int64         // the sweep continues after this sequence number
	windowEnd     int64         // last sequence number of the range that the sweep searched last
	draining      bool          // the last batch made progress, so the next one comes from the same window without a search
	fruitlessTime time.Duration // time that the current sweep has spent without sending anything
}

// sendNextBatches sends a batch for each cursor that has work, and returns how long to wait before the next pass.
func (s *scheduler) sendNextBatches(ctx context.Context) (idle time.Duration, err error) {
	if err := s.storeLateOutcomes(ctx); err != nil {
		return 0, err
	}
	if err := s.advanceFrontCursor(ctx); err != nil {
		return 0, err
	}
	f := s.topics.frontCursorFilter()
	f.After = s.frontCursor
	p, err := s.sendFiltered(ctx, f, s.o.batch)
	if p.taken == 0 {
		idle = s.o.pollInterval
	}
	if err != nil || s.frontCursor == 0 && s.sweepEnd == 0 && s.topics.isEmpty() {
		return idle, err
	}
	if start := time.Now(); !start.Before(s.sweepDue) && (p.taken == 0 || !start.Before(s.sweepAllowedAt)) {
		err = s.continueSweep(ctx, start)
		s.sweepAllowedAt = time.Now().Add(time.Since(start))
	}
	return min(idle, time.Until(s.sweepDue)), err
}

func (s *scheduler) sendFiltered(ctx context.Context, f Filter, n int) (batchResult, error) {
	p, err := s.sendBatch(ctx, batchTimeLimit, func(token string) ([]Entry, error) { return s.store.TakeFiltered(ctx, token, n, s.o.lease, f) })
	if p.done < p.taken {
		s.advanceDue = time.Time{}
	}
	return p, err
}

// advanceFrontCursor moves the front cursor up to the first message that awaits its first attempt. It does so once a second, and after each batch
// with unsent messages.
func (s *scheduler) advanceFrontCursor(ctx context.Context) error {
	if time.Now().Before(s.advanceDue) {
		return nil
	}
	oldest, newest, err := s.store.Bounds(ctx)
	if err != nil {
		return err
	}
	if newest == 0 {
		s.topics.reset()
	}
	limit := max(newest-frontCursorLag, 0)
	if oldest > s.oldest && s.frontCursor == 0 && s.topics.isEmpty() { // the oldest messages are being sent, so nothing needs to be skipped
		limit = 0
	}
	f := s.topics.frontCursorFilter()
	f.UntriedOnly, f.After, f.UpTo = true, max(s.frontCursor, oldest-1), limit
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
	s.oldest, s.frontCursor, s.advanceDue = oldest, limit, time.Now().Add(time.Second)
	return nil
}

// continueSweep starts or continues a sweep, until it has sent one batch or has searched for maxSweepSearchTime.
func (s *scheduler) continueSweep(ctx context.Context, start time.Time) (err error) {
	if s.sweepEnd == 0 {
		end := s.frontCursor
		if f := s.topics.frontCursorFilter(); len(f.Skip)+len(f.SkipRetries) > 0 {
			if _, end, err = s.store.Bounds(ctx); err != nil {
				return err
			}
		}
		s.sweepEnd, s.sweepBegan, s.sweepCursor, s.fruitlessTime = end, start, 0, 0
	}
	for searching := true; searching && s.sweepCursor < s.sweepEnd; searching = searching && time.Since(start) < maxSweepSearchTime {
		if searching, err = s.sweepWindow(ctx); err != nil {
			return err
		}
	}
	if !s.draining {
		s.fruitlessTime += time.Since(start)
	}
	if s.sweepCursor >= s.sweepEnd {
		s.sweepEnd = 0
		if !s.topics.resetAfterSweep(s.sweepBegan) {
			s.sweepDue = time.Now().Add(min(max(sweepPauseFactor*s.fruitlessTime, time.Second), s.o.maxBackoff))
		}
	}
	return nil
}

// sweepWindow sends a batch from the sweep's current window. If the window has nothing to send, sweepWindow moves the cursor past the window
// and returns true.
func (s *scheduler) sweepWindow(ctx context.Context) (moved bool, err error) {
	f, n := s.topics.sweepFilter(), s.o.batch
	f.After, f.UpTo = s.sweepCursor, s.sweepEnd
	if !s.draining {
		w, err := s.store.Search(ctx, f)
		if err != nil {
			return false, err
		}
		s.windowEnd = w.End
		if w.First == 0 {
			s.sweepCursor = w.End
			return true, nil
		}
		if s.topics.isDown(w.Topic) {
			n = min(n, failuresUntilTopicDown)
		}
	}
	f.UpTo = s.windowEnd
	p, err := s.sendFiltered(ctx, f, n)
	if p.taken == 0 && !s.draining { // another relay has leased the messages that Search found
		s.sweepDue = time.Now().Add(maxSweepSearchTime)
	}
	s.draining = p.done > 0
	return false, err
}

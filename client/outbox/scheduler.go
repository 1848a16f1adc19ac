package outbox

import (
	"context"
	"time"
)

const (
	// newMessageCursorLag is how many sequence numbers the scheduler's cursor for new messages stays behind the newest
	// message. Messages in that range may still appear, because their transactions may not have committed yet.
	newMessageCursorLag = 1000
	// retryScanTimeSlice is how long the scan of older messages for retries may search before new messages are sent again.
	retryScanTimeSlice = 100 * time.Millisecond
	// retryScanPauseFactor limits the load of the scans of older messages for retries. The pause after a scan is this factor times the time
	// that the scan spent without sending anything, but at least a second and at most the maximum backoff.
	retryScanPauseFactor = 9
)

// scheduler chooses the messages of each batch so that a backlog of failing messages does not delay new messages. Like the Java library, it
// reads the store with two cursors.
//
// The cursor for new messages moves past messages that cannot be sent now, and does not read them again.
//
// The second cursor belongs to the retry scan, which periodically reads the messages that the first cursor has skipped. The scan retries
// failed messages, tests whether failing topics have recovered, and finds messages whose transactions committed late. While both cursors
// have messages to send, each gets half of the time.
type scheduler struct {
	*relay
	store Scanner

	oldest           int64     // the store's lowest sequence number when newMessageCursor was last updated
	newMessageCursor int64     // new messages are read after this sequence number; 0 means from the start of the store
	advanceDue       time.Time // when newMessageCursor is next updated, which queries the store

	// Times of the scan of older messages for retries. The scan may run from scanDue on. While there are new messages to send, it
	// also waits until scanAllowedAt. scanBegan is when the current scan started.
	scanDue, scanAllowedAt, scanBegan time.Time

	scanEnd       int64         // sequence number at which the current scan for retries ends; 0 between scans
	scanCursor    int64         // the scan for retries continues after this sequence number
	windowEnd     int64         // last sequence number that the retry scan's latest call of Scanner.Search covered
	draining      bool          // the retry scan's last batch made progress, so the next batch is read up to windowEnd without a new search
	fruitlessTime time.Duration // time that the current scan for retries has spent without sending anything
}

// sendNextBatches is one iteration of Run's send loop. It sends a batch of new messages, and continues the scan of older messages for
// retries if that scan is due. It returns how long to wait before the next iteration.
func (s *scheduler) sendNextBatches(ctx context.Context) (idle time.Duration, err error) {
	if err := s.storeLateOutcomes(ctx); err != nil {
		return 0, err
	}
	if err := s.advanceNewMessageCursor(ctx); err != nil {
		return 0, err
	}
	f := s.topics.newMessageFilter()
	f.After = s.newMessageCursor
	p, err := s.sendFiltered(ctx, f, s.o.batch)
	if p.taken == 0 {
		idle = s.o.pollInterval
	}
	if err != nil || s.newMessageCursor == 0 && s.scanEnd == 0 && s.topics.isEmpty() {
		return idle, err
	}
	if start := time.Now(); !start.Before(s.scanDue) && (p.taken == 0 || !start.Before(s.scanAllowedAt)) {
		err = s.continueRetryScan(ctx, start)
		s.scanAllowedAt = time.Now().Add(time.Since(start))
	}
	return min(idle, time.Until(s.scanDue)), err
}

func (s *scheduler) sendFiltered(ctx context.Context, f Filter, n int) (batchResult, error) {
	p, err := s.sendBatch(ctx, batchTimeLimit, func(token string) ([]Entry, error) { return s.store.TakeFiltered(ctx, token, n, s.o.lease, f) })
	if p.done < p.taken {
		s.advanceDue = time.Time{}
	}
	return p, err
}

// advanceNewMessageCursor moves the cursor for new messages forward, to just before the first message that awaits its first send attempt.
// It does so once a second, and after each batch that left messages unsent.
func (s *scheduler) advanceNewMessageCursor(ctx context.Context) error {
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
	limit := max(newest-newMessageCursorLag, 0)
	// If the oldest messages are being sent and no topic is failing, there is no backlog to skip, and the cursor stays at the start.
	if oldest > s.oldest && s.newMessageCursor == 0 && s.topics.isEmpty() {
		limit = 0
	}
	f := s.topics.newMessageFilter()
	f.UntriedOnly, f.After, f.UpTo = true, max(s.newMessageCursor, oldest-1), limit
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
	s.oldest, s.newMessageCursor, s.advanceDue = oldest, limit, time.Now().Add(time.Second)
	return nil
}

// continueRetryScan starts or continues the scan of older messages for retries. It returns when it has sent one batch, has
// searched for retryScanTimeSlice, or has finished the scan.
func (s *scheduler) continueRetryScan(ctx context.Context, start time.Time) (err error) {
	if s.scanEnd == 0 {
		end := s.newMessageCursor
		if f := s.topics.newMessageFilter(); len(f.Skip)+len(f.SkipRetries) > 0 {
			if _, end, err = s.store.Bounds(ctx); err != nil {
				return err
			}
		}
		s.scanEnd, s.scanBegan, s.scanCursor, s.fruitlessTime = end, start, 0, 0
	}
	for searching := true; searching && s.scanCursor < s.scanEnd; searching = searching && time.Since(start) < retryScanTimeSlice {
		if searching, err = s.scanNextRange(ctx); err != nil {
			return err
		}
	}
	if !s.draining {
		s.fruitlessTime += time.Since(start)
	}
	if s.scanCursor >= s.scanEnd {
		s.scanEnd = 0
		if !s.topics.resetAfterRetryScan(s.scanBegan) {
			s.scanDue = time.Now().Add(min(max(retryScanPauseFactor*s.fruitlessTime, time.Second), s.o.maxBackoff))
		}
	}
	return nil
}

// scanNextRange sends one batch from the window of a few thousand messages that follows the cursor of the scan for retries. If the window
// has nothing to send, scanNextRange moves the cursor past the window and returns true.
func (s *scheduler) scanNextRange(ctx context.Context) (moved bool, err error) {
	f, n := s.topics.retryScanFilter(), s.o.batch
	f.After, f.UpTo = s.scanCursor, s.scanEnd
	if !s.draining {
		w, err := s.store.Search(ctx, f)
		if err != nil {
			return false, err
		}
		s.windowEnd = w.End
		if w.First == 0 {
			s.scanCursor = w.End
			return true, nil
		}
		if s.topics.isDown(w.Topic) {
			n = min(n, failuresUntilTopicDown)
		}
	}
	f.UpTo = s.windowEnd
	p, err := s.sendFiltered(ctx, f, n)
	if p.taken == 0 && !s.draining { // Search found messages, but another process has leased them, so try again later
		s.scanDue = time.Now().Add(retryScanTimeSlice)
	}
	s.draining = p.done > 0
	return false, err
}

package outbox

import (
	"sync"
	"time"
)

const (
	// failuresUntilTopicDown is the number of consecutive failed first attempts after which a topic counts as down. Retries do not count, because a few
	// order keys may fail again and again on a healthy topic.
	failuresUntilTopicDown = 32
	// maxFailedRetriesPerSweep is the number of consecutive failed retries after which a sweep stops retrying a topic.
	maxFailedRetriesPerSweep = 500
	// maxUnansweredSendsPerTopic is the number of unanswered sends at which a topic is skipped.
	maxUnansweredSendsPerTopic = 500
	// minSentInFastBatch defines a slow batch: one that ran out of time after sending fewer than this many messages of a topic.
	minSentInFastBatch = 100
	// slowBatchesUntilSkipped is the number of consecutive slow batches after which the front cursor skips a topic.
	slowBatchesUntilSkipped = 3
	// maxSlowBatchesPerSweep is the number of slow batches after which a sweep skips a topic.
	maxSlowBatchesPerSweep = 10
	// minBacklogMessages is the number of one topic's messages in a batch from which the topic counts as having a backlog.
	minBacklogMessages = 200
	// maxTrackedTopics limits the number of tracked topics, because each adds up to four arguments to an SQL statement.
	maxTrackedTopics = 5000
)

// topicHealthTracker tracks the topics that have recently failed or been slow, and decides which of their messages the scheduler skips.
type topicHealthTracker struct {
	forgetAfter time.Duration // how long a topic stays tracked after its last failure

	mu     sync.Mutex
	states map[string]*topicHealth
}

// topicHealth is the recent history of a topic that has failed or been slow.
type topicHealth struct {
	lastFailure      time.Time
	outage           bool // a direct send has found no server, and nothing has succeeded since
	pending          int  // sends that had no answer when their batch ended, and still have none
	failedFirstTries int  // consecutive failed first attempts
	slowBatches      int  // consecutive slow batches
	// retryCycleStart is set if one sweep cannot retry all failed lanes. The next sweeps retry only the lanes that were due at this time,
	// so that no lane starves.
	retryCycleStart time.Time

	// The following fields are reset at the end of each sweep.
	confirmedDown bool // a first attempt has shown that the topic is still down, so this sweep skips it
	failedRetries int  // consecutive failed retries; jumps to the limit if the topic is down or the batch ran out of time
	slowInSweep   int  // slow batches in this sweep
}

// sendCounts counts the results of one topic's messages in a batch. Pending and postponed messages count as failed too.
type sendCounts struct {
	sent, sentRetries               int
	failedFirstTries, failedRetries int
	pending, postponed              int // sends without an answer, and lanes still waiting to send, when the batch ended
}

func (t *sendCounts) addAttempt(e *Entry, sent bool) {
	switch {
	case sent:
		t.sent++
		t.sentRetries += min(e.Attempts, 1)
	case e.Attempts == 0:
		t.failedFirstTries++
	default:
		t.failedRetries++
	}
}

func (s *topicHealth) isDown() bool { return s.failedFirstTries >= failuresUntilTopicDown }

func (s *topicHealth) recordSuccess() {
	if s.isDown() {
		s.failedRetries, s.retryCycleStart = 0, time.Time{}
	}
	s.failedFirstTries, s.confirmedDown, s.outage = 0, false, false
}

// recordBatch updates the state with the topic's results in one batch.
func (s *topicHealth) recordBatch(t sendCounts) {
	outOfTime := t.pending+t.postponed > 0
	s.pending += t.pending
	if t.sent > 0 {
		s.recordSuccess()
	} else if t.failedFirstTries > 0 {
		s.failedFirstTries += t.failedFirstTries
		s.confirmedDown = s.isDown()
	}
	switch {
	case t.sentRetries > 0:
		s.failedRetries = 0
	case t.failedRetries > 0 && (s.isDown() || outOfTime):
		s.failedRetries += maxFailedRetriesPerSweep
	default:
		s.failedRetries += t.failedRetries
	}
	if s.failedRetries >= maxFailedRetriesPerSweep && s.retryCycleStart.IsZero() {
		s.retryCycleStart = time.Now()
	}
	switch {
	case outOfTime && t.sent < minSentInFastBatch && t.sent+t.failedFirstTries > 0:
		s.slowBatches++
		s.slowInSweep++
	case t.failedFirstTries >= failuresUntilTopicDown && t.sent+t.failedFirstTries >= minBacklogMessages:
		s.slowBatches++ // a backlog in which many messages fail also counts as slow
	case t.sent > 0:
		s.slowBatches = 0
	}
}

// update calls change with the state of a topic. An untracked topic gets a state only if failed is true and maxTrackedTopics is not reached;
// otherwise change is not called.
func (t *topicHealthTracker) update(topic string, failed bool, change func(*topicHealth)) {
	t.mu.Lock()
	defer t.mu.Unlock()
	s := t.states[topic]
	if s == nil {
		if !failed || len(t.states) >= maxTrackedTopics {
			return
		}
		s = &topicHealth{}
		t.states[topic] = s
	}
	if failed {
		s.lastFailure = time.Now()
	}
	change(s)
}

func (t *topicHealthTracker) hasOutage(topic string) (outage bool) {
	t.update(topic, false, func(s *topicHealth) { outage = s.outage && time.Since(s.lastFailure) < t.forgetAfter })
	return outage
}

func (t *topicHealthTracker) isDown(topic string) (down bool) {
	t.update(topic, false, func(s *topicHealth) { down = s.isDown() })
	return down
}

func (t *topicHealthTracker) isEmpty() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return len(t.states) == 0
}

func (t *topicHealthTracker) reset() {
	t.mu.Lock()
	defer t.mu.Unlock()
	clear(t.states)
}

// frontCursorFilter returns the filter for the front cursor, which leaves failing and slow topics to the sweep.
func (t *topicHealthTracker) frontCursorFilter() (f Filter) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for topic, s := range t.states {
		if s.isDown() || s.slowBatches >= slowBatchesUntilSkipped || s.pending >= maxUnansweredSendsPerTopic {
			f.Skip = append(f.Skip, topic)
		} else if !s.retryCycleStart.IsZero() {
			f.SkipRetries = append(f.SkipRetries, topic)
		}
	}
	return f
}

// sweepFilter returns the filter for the sweep, which skips the topics that have used up their attempts in this sweep.
func (t *topicHealthTracker) sweepFilter() Filter {
	t.mu.Lock()
	defer t.mu.Unlock()
	f := Filter{Overdue: map[string]time.Duration{}}
	for topic, s := range t.states {
		switch {
		case s.confirmedDown || s.slowInSweep >= maxSlowBatchesPerSweep || s.pending >= maxUnansweredSendsPerTopic:
			f.Skip = append(f.Skip, topic)
		case s.failedRetries >= maxFailedRetriesPerSweep:
			f.SkipRetries = append(f.SkipRetries, topic)
		case !s.retryCycleStart.IsZero():
			f.Overdue[topic] = time.Since(s.retryCycleStart)
		}
	}
	return f
}

// resetAfterSweep resets each topic's limits for the next sweep, and forgets the topics without recent failures. It reports whether a slow topic
// reached its limit, in which case the next sweep should start at once.
func (t *topicHealthTracker) resetAfterSweep(began time.Time) (sweepAgain bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for topic, s := range t.states {
		if s.pending == 0 && began.Sub(s.lastFailure) > t.forgetAfter {
			delete(t.states, topic)
		}
		sweepAgain = sweepAgain || s.slowInSweep >= maxSlowBatchesPerSweep
		if s.failedRetries < maxFailedRetriesPerSweep {
			s.retryCycleStart = time.Time{}
		}
		s.confirmedDown, s.failedRetries, s.slowInSweep = false, 0, 0
	}
	return sweepAgain
}

package outbox

import (
	"sync"
	"time"
)

const (
	// failuresUntilTopicDown is the number of consecutive failed first attempts after which a topic counts as down. Failed retries do not
	// count, because the messages of a few order keys may fail again and again on a healthy topic.
	failuresUntilTopicDown = 32
	// maxFailedRetriesPerScan is the number of consecutive failed retries after which a topic gets no more retries in the current scan of
	// older messages for retries.
	maxFailedRetriesPerScan = 500
	// maxUnansweredSendsPerTopic is the number of sends without a response at which the outbox stops sending to their topic.
	maxUnansweredSendsPerTopic = 500
	// slowBatchSentThreshold decides whether a batch is slow for a topic. It is slow if it reached its time limit after sending fewer than
	// this many of the topic's messages.
	slowBatchSentThreshold = 100
	// slowBatchesUntilTopicSkipped is the number of consecutive slow batches after which a topic is left out of the batches of new
	// messages. Only the periodic scan for retries then sends the topic's messages.
	slowBatchesUntilTopicSkipped = 3
	// maxSlowBatchesPerScan is the number of slow batches after which a topic is skipped for the rest of a scan for retries.
	maxSlowBatchesPerScan = 10
	// topicBacklogThreshold is how many messages of one topic a batch must contain for the topic to count as having a backlog.
	topicBacklogThreshold = 200
	// maxTrackedTopics limits how many failing or slow topics are tracked, because each adds up to four arguments to an SQL statement.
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
	outage           bool // Outbox.Send could not reach a server for this topic, and no send has succeeded since
	pending          int  // sends that had no response when their batch stopped waiting, and still have none
	failedFirstTries int  // consecutive messages whose first send attempt failed
	slowBatches      int  // consecutive batches that timed out after few of this topic's messages, or in which many failed
	// retryCycleStart is the time at which the topic reached the limit of failed retries for one scan of the store, or zero.
	// While it is set, scans retry only the messages that were already due at that time, so that the oldest failed messages cannot use up
	// every scan's retries.
	retryCycleStart time.Time

	// The following fields describe the current scan for retries, and are reset when the scan ends.
	confirmedDown bool // a first send attempt failed while the topic was down, so the rest of the retry scan skips the topic
	failedRetries int  // consecutive failed retries; one failure reaches the limit if the topic is down or the batch timed out
	slowInScan    int  // batches of the current retry scan that ran out of time after sending few of this topic's messages
}

// sendCounts counts the results of one topic's messages in a batch. If the batch runs out of time, each unanswered send counts as failed,
// and so does the next message of each ordering group that was still ready to send.
type sendCounts struct {
	sent, sentRetries               int
	failedFirstTries, failedRetries int
	pending, postponed              int // when the batch ended: sends without a response, and ordering groups still ready to send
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

// recordBatch updates the topic's failure and slowness counters with the topic's results in one batch.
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
		s.failedRetries += maxFailedRetriesPerScan
	default:
		s.failedRetries += t.failedRetries
	}
	if s.failedRetries >= maxFailedRetriesPerScan && s.retryCycleStart.IsZero() {
		s.retryCycleStart = time.Now()
	}
	switch {
	case outOfTime && t.sent < slowBatchSentThreshold && t.sent+t.failedFirstTries > 0:
		s.slowBatches++
		s.slowInScan++
	case t.failedFirstTries >= failuresUntilTopicDown && t.sent+t.failedFirstTries >= topicBacklogThreshold:
		s.slowBatches++ // many of the topic's messages in a large batch failed, which is treated like a slow batch
	case t.sent > 0:
		s.slowBatches = 0
	}
}

// update calls change with the state of a topic. An untracked topic gets a state only if failed is true and maxTrackedTopics is not
// reached; otherwise change is not called.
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

// newMessageFilter returns the filter for reading new messages. It skips failing and slow topics, whose messages are sent by the periodic
// scan for retries instead.
func (t *topicHealthTracker) newMessageFilter() (f Filter) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for topic, s := range t.states {
		if s.isDown() || s.slowBatches >= slowBatchesUntilTopicSkipped || s.pending >= maxUnansweredSendsPerTopic {
			f.Skip = append(f.Skip, topic)
		} else if !s.retryCycleStart.IsZero() {
			f.SkipRetries = append(f.SkipRetries, topic)
		}
	}
	return f
}

// retryScanFilter returns the filter for the current scan for retries. It skips the topics that have reached a limit on failed,
// slow or unanswered sends.
func (t *topicHealthTracker) retryScanFilter() Filter {
	t.mu.Lock()
	defer t.mu.Unlock()
	f := Filter{Overdue: map[string]time.Duration{}}
	for topic, s := range t.states {
		switch {
		case s.confirmedDown || s.slowInScan >= maxSlowBatchesPerScan || s.pending >= maxUnansweredSendsPerTopic:
			f.Skip = append(f.Skip, topic)
		case s.failedRetries >= maxFailedRetriesPerScan:
			f.SkipRetries = append(f.SkipRetries, topic)
		case !s.retryCycleStart.IsZero():
			f.Overdue[topic] = time.Since(s.retryCycleStart)
		}
	}
	return f
}

// resetAfterRetryScan is called when a scan for retries ends; began is the start of that scan. It resets each topic's per-scan
// counters, and forgets the topics without recent failures. It reports whether the scan skipped a topic for being slow, in which case the
// next scan should start at once.
func (t *topicHealthTracker) resetAfterRetryScan(began time.Time) (scanAgain bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for topic, s := range t.states {
		if s.pending == 0 && began.Sub(s.lastFailure) > t.forgetAfter {
			delete(t.states, topic)
		}
		scanAgain = scanAgain || s.slowInScan >= maxSlowBatchesPerScan
		if s.failedRetries < maxFailedRetriesPerScan {
			s.retryCycleStart = time.Time{}
		}
		s.confirmedDown, s.failedRetries, s.slowInScan = false, 0, 0
	}
	return scanAgain
}

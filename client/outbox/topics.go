package outbox

import (
	"sync"
	"time"
)

const (
	downAfter       = 32  // first attempts that fail in a row. Retries do not count: a few keys may fail again and again.
	retriesPerSweep = 500 // that fail in a row
	maxPending      = 500
	slowBelow       = 100 // messages in a batch that has run out of time
	slowAfter       = 3   // such batches in a row
	slowPerSweep    = 10
	backlogFrom     = 200  // messages of one topic in a batch
	maxTopics       = 5000 // each takes up to four arguments of a statement
)

// topics tracks the topics that have recently failed or been slow, and decides which of their messages the relay's cursors skip.
type topics struct {
	memory time.Duration // how long trouble is remembered

	mu     sync.Mutex
	states map[string]*topicState
}

type topicState struct {
	troubledAt   time.Time
	outage       bool // a direct send has found no server, and nothing has succeeded since
	pending      int
	failedFirsts int
	slowBatches  int
	// Set if one sweep does not reach all failed lanes. The next sweeps retry only the lanes that were due then, so that none starves.
	cycleBegan time.Time

	// Of the current sweep.
	probed        bool // the topic is still down
	failedRetries int
	slowInSweep   int
}

// tally counts the results of one topic's messages in a batch. Pending and postponed messages count as failed too.
type tally struct {
	sent, sentRetries           int
	failedFirsts, failedRetries int
	pending, postponed          int
}

func (t *tally) count(e *Entry, sent bool) {
	switch {
	case sent:
		t.sent++
		t.sentRetries += min(e.Attempts, 1)
	case e.Attempts == 0:
		t.failedFirsts++
	default:
		t.failedRetries++
	}
}

func (s *topicState) down() bool { return s.failedFirsts >= downAfter }

func (s *topicState) succeed() {
	if s.down() {
		s.failedRetries, s.cycleBegan = 0, time.Time{}
	}
	s.failedFirsts, s.probed, s.outage = 0, false, false
}

func (s *topicState) record(t tally) {
	outOfTime := t.pending+t.postponed > 0
	s.pending += t.pending
	if t.sent > 0 {
		s.succeed()
	} else if t.failedFirsts > 0 {
		s.failedFirsts += t.failedFirsts
		s.probed = s.down()
	}
	switch {
	case t.sentRetries > 0:
		s.failedRetries = 0
	case t.failedRetries > 0 && (s.down() || outOfTime):
		s.failedRetries += retriesPerSweep
	default:
		s.failedRetries += t.failedRetries
	}
	if s.failedRetries >= retriesPerSweep && s.cycleBegan.IsZero() {
		s.cycleBegan = time.Now()
	}
	switch {
	case outOfTime && t.sent < slowBelow && t.sent+t.failedFirsts > 0:
		s.slowBatches++
		s.slowInSweep++
	case t.failedFirsts >= downAfter && t.sent+t.failedFirsts >= backlogFrom:
		s.slowBatches++ // a backlog of which a part fails
	case t.sent > 0:
		s.slowBatches = 0
	}
}

// update changes the state of a topic. Only trouble gives a topic a state.
func (t *topics) update(topic string, trouble bool, change func(*topicState)) {
	t.mu.Lock()
	defer t.mu.Unlock()
	s := t.states[topic]
	if s == nil {
		if !trouble || len(t.states) >= maxTopics {
			return
		}
		s = &topicState{}
		t.states[topic] = s
	}
	if trouble {
		s.troubledAt = time.Now()
	}
	change(s)
}

func (t *topics) hasOutage(topic string) (outage bool) {
	t.update(topic, false, func(s *topicState) { outage = s.outage && time.Since(s.troubledAt) < t.memory })
	return outage
}

func (t *topics) isDown(topic string) (down bool) {
	t.update(topic, false, func(s *topicState) { down = s.down() })
	return down
}

func (t *topics) empty() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return len(t.states) == 0
}

func (t *topics) reset() {
	t.mu.Lock()
	defer t.mu.Unlock()
	clear(t.states)
}

func (t *topics) forFront() (f Filter) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for topic, s := range t.states {
		if s.down() || s.slowBatches >= slowAfter || s.pending >= maxPending {
			f.Skip = append(f.Skip, topic)
		} else if !s.cycleBegan.IsZero() {
			f.SkipRetries = append(f.SkipRetries, topic)
		}
	}
	return f
}

func (t *topics) forSweep() Filter {
	t.mu.Lock()
	defer t.mu.Unlock()
	f := Filter{Overdue: map[string]time.Duration{}}
	for topic, s := range t.states {
		switch {
		case s.probed || s.slowInSweep >= slowPerSweep || s.pending >= maxPending:
			f.Skip = append(f.Skip, topic)
		case s.failedRetries >= retriesPerSweep:
			f.SkipRetries = append(f.SkipRetries, topic)
		case !s.cycleBegan.IsZero():
			f.Overdue[topic] = time.Since(s.cycleBegan)
		}
	}
	return f
}

// endSweep gives each topic a new share of attempts, and reports whether a slow topic has used up its last share.
func (t *topics) endSweep(began time.Time) (more bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for topic, s := range t.states {
		if s.pending == 0 && began.Sub(s.troubledAt) > t.memory {
			delete(t.states, topic)
		}
		more = more || s.slowInSweep >= slowPerSweep
		if s.failedRetries < retriesPerSweep {
			s.cycleBegan = time.Time{}
		}
		s.probed, s.failedRetries, s.slowInSweep = false, 0, 0
	}
	return more
}

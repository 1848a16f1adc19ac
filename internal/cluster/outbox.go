package cluster

import (
	"sync"
	"time"

	"github.com/metaqio/metaq/internal/raftlog"
)

const (
	// maxQueued bounds the bytes that wait for one node, but for the last message. More is dropped, and raft sends it again.
	maxQueued = 64 << 20
	// lingerTime is how long news of a commit waits for entries to travel with. Under load that halves the messages in both directions.
	lingerTime = 5 * time.Millisecond
)

// outbox holds the messages of a route.
type outbox struct {
	filled chan struct{}

	mu       sync.Mutex // guards the following
	messages []raftlog.Message
	writing  []raftlog.Message // taken last; the two swap their memory
	queued   int               // weight of messages
	taken    int               // that of writing
	due      bool              // messages are to be written now
	lingers  bool              // endLinger is to come
}

func (o *outbox) put(m raftlog.Message) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if last := len(o.messages) - 1; last >= 0 && m.Supersedes(&o.messages[last]) {
		o.queued -= weight(&o.messages[last])
		o.messages = o.messages[:last]
	}
	if o.queued+o.taken < maxQueued {
		o.messages, o.queued = append(o.messages, m), o.queued+weight(&m)
	}
	if !m.CanWait() {
		o.wake()
	} else if !o.lingers {
		o.lingers = true
		time.AfterFunc(lingerTime, o.endLinger)
	}
}

func (o *outbox) endLinger() {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.lingers = false; len(o.messages) > 0 {
		o.wake()
	}
}

// wake has what waits written. REQUIRES: mu held.
func (o *outbox) wake() {
	o.due = true
	select {
	case o.filled <- struct{}{}:
	default:
	}
}

// take returns what is due, or nil. That is valid, and counts against the bound, until the next call.
func (o *outbox) take() []raftlog.Message {
	o.mu.Lock()
	defer o.mu.Unlock()
	clear(o.writing)
	if o.writing, o.taken = o.writing[:0], 0; !o.due || len(o.messages) == 0 {
		return nil
	}
	o.writing, o.messages, o.taken, o.queued, o.due = o.messages, o.writing, o.queued, 0, false
	return o.writing
}

package replication

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/metaqio/metaq/internal/storage/raftlog"
)

const (
	// maxQueued bounds the bytes that wait for one node, but for the last message. More is dropped, and raft sends it again.
	maxQueued = 64 << 20
	// Messages that no commit waits for are delayed up to these limits, to be sent together with others. Such messages are commit notices,
	// and entries for a follower that the majority does not need.
	lingerTime  = 5 * time.Millisecond
	lingerBytes = 1 << 20
	// farLingerTime is that of entries for another region. Each write costs the leader processor time, which its senders need.
	farLingerTime = 25 * time.Millisecond
)

// Outbox queues the Raft messages for one stream to another node.
type Outbox struct {
	filled chan struct{}
	far    atomic.Bool // the receiver is in another region, so all messages linger: large pieces compress better, and wake the writer less often

	mu       sync.Mutex // guards the following
	messages []raftlog.Message
	writing  []raftlog.Message // taken last; the two swap their memory
	queued   int               // weight of messages
	taken    int               // weight of the messages in writing
	due      bool              // messages are to be written now
	lingers  bool              // endLinger is to come
	direct   direct
	since    time.Time // the first message after the last pulse; zero: there was none
}

// NewOutbox creates an empty outbox. [Outbox.Deliver] sends its messages.
func NewOutbox() *Outbox { return &Outbox{filled: make(chan struct{}, 1)} }

// direct lets a goroutine with only a few bytes write them itself while the connection's writer is idle, which is cheaper than waking the
// writer.
type direct struct {
	offer   func([]byte) int // see eventloop.Offerer; nil: the writer is at work, or there is none
	encoder encoder
	rest    []byte // that the connection has not taken; the writer begins with it
}

// Write implements io.Writer, without waiting.
func (d *direct) Write(b []byte) (int, error) {
	n := 0
	if len(d.rest) == 0 {
		n = d.offer(b)
	}
	d.rest = append(d.rest, b[n:]...)
	return len(b), nil
}

// Put queues a message, or drops it if the queue is full. It does not block.
func (o *Outbox) Put(m raftlog.Message) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.since.IsZero() {
		o.since = time.Now()
	}
	if last := len(o.messages) - 1; last >= 0 && m.Supersedes(&o.messages[last]) {
		o.queued -= weight(&o.messages[last])
		o.messages = o.messages[:last]
	}
	if o.queued+o.taken < maxQueued {
		o.messages, o.queued = append(o.messages, m), o.queued+weight(&m)
	}
	if !m.CanWait() && !o.far.Load() || o.queued >= lingerBytes {
		o.wake()
	} else if !o.lingers {
		o.lingers = true
		time.AfterFunc(o.lingerTime(&m), o.endLinger)
	}
}

func (o *Outbox) lingerTime(m *raftlog.Message) time.Duration {
	if o.far.Load() && m.IsAppend() { // late answers would shrink what can be under way
		return farLingerTime
	}
	return lingerTime
}

// unconfirmedSince returns the time of the first message that no pulse has followed; zero if there is none. pulsed is true if a pulse has
// just arrived.
func (o *Outbox) unconfirmedSince(pulsed bool) time.Time {
	o.mu.Lock()
	defer o.mu.Unlock()
	if pulsed {
		o.since = time.Time{}
	}
	return o.since
}

func (o *Outbox) endLinger() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.lingers = false
	if len(o.messages) > 0 {
		o.wake()
	}
}

// wake causes the queued messages to be written. REQUIRES: mu held.
func (o *Outbox) wake() {
	if d := &o.direct; d.offer != nil && o.queued <= bufferBytes && d.encoder.write(d, o.messages...) == nil {
		clear(o.messages)
		o.messages, o.queued = o.messages[:0], 0
		if len(d.rest) == 0 {
			return
		}
	}
	o.due, o.direct.offer = true, nil
	select {
	case o.filled <- struct{}{}:
	default:
	}
}

// allowDirectWrites lets other goroutines write to the connection, unless messages are due. REQUIRES: all taken messages have been written.
func (o *Outbox) allowDirectWrites(offer func([]byte) int) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if !o.due {
		o.direct.offer = offer
	}
}

// endDirectWrites undoes allowDirectWrites, and returns the unwritten rest of the last direct write.
func (o *Outbox) endDirectWrites() (rest []byte) {
	o.mu.Lock()
	defer o.mu.Unlock()
	rest, o.direct.rest, o.direct.offer = o.direct.rest, nil, nil
	return rest
}

// take returns the messages that are due, or nil. They stay valid, and count against the queue's limit, until the next call.
func (o *Outbox) take() []raftlog.Message {
	o.mu.Lock()
	defer o.mu.Unlock()
	clear(o.writing)
	o.writing, o.taken = o.writing[:0], 0
	if !o.due || len(o.messages) == 0 {
		o.due = false
		return nil
	}
	o.writing, o.messages, o.taken, o.queued, o.due = o.messages, o.writing, o.queued, 0, false
	return o.writing
}

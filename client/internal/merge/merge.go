package merge

import (
	"bytes"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/message"
)

const (
	// From is how many messages are under way before later ones are merged. With fewer, a request for each costs little.
	From = 32
	// MemberBytes is more than a member of a batch takes besides its body and properties.
	MemberBytes = 32

	// An answer releases the waiting messages; so do maxWait and maxWaiting.
	maxWait    = time.Millisecond
	maxWaiting = 512
	// maxMessageBytes is the largest message that gains by merging.
	maxMessageBytes = 4 << 10
	// maxTargets bounds the memory of a producer with very many topics.
	maxTargets = 1 << 14
)

// Target is a topic at a broker.
type Target struct{ Topic, Broker string }

// Queue says which messages may share a batch.
type Queue struct {
	Target
	ID   int32
	Link any // the connection, which has to be comparable
}

// Message is a member of a batch. Its bytes must not change until it has an answer.
type Message struct {
	Flag             int32
	Body, Properties []byte
}

// Merger is that of one producer, whose messages are of type T. Any goroutine may use it.
type Merger[T any] struct {
	send     func(parts []T, body []byte)
	busy     atomic.Bool   // messages wait, or are being given to their connections
	underWay atomic.Int64  // requests
	wake     chan struct{} // an answer has come, or enough messages wait

	mu      sync.Mutex        // guards the following
	allowed map[Target]string // the properties that the server adds to a single message
	waiting []entry[T]
	running bool

	flushing         sync.Mutex // keeps the order; guards the following
	taken            []entry[T]
	body, properties []byte
}

type entry[T any] struct {
	Message
	item  T
	queue Queue
	added string
	next  int // in taken, of the same batch; 0: none
}

// batch is a chain of entries.
type batch struct{ first, last, count, bytes int }

// New makes a merger. send has to copy the batch's body before it returns, and to call [Merger.Answered] later. A single message has no body.
func New[T any](send func(parts []T, body []byte)) *Merger[T] {
	return &Merger[T]{send: send, wake: make(chan struct{}, 1), allowed: map[Target]string{}}
}

// Learn notes the value of [protocol.FieldMerge] in an answer. An empty one forbids merging.
func (m *Merger[T]) Learn(to Target, added []byte) {
	m.mu.Lock()
	defer m.mu.Unlock()
	switch {
	case m.allowed[to] == string(added):
	case len(added) == 0:
		delete(m.allowed, to)
	case len(m.allowed) >= maxTargets:
		m.allowed = map[Target]string{to: string(added)}
	default:
		m.allowed[to] = string(added)
	}
}

// plain says whether a server treats a message with these properties in a batch as it would alone.
func plain(properties []byte) bool {
	for name := range message.Properties(properties) {
		switch string(name) {
		case message.PropertyUniqueKey, message.PropertyShardingKey:
		case message.PropertyRegion, message.PropertyTraceOn, message.PropertyCluster, message.PropertyPopReceipt, message.PropertyMultiDispatch,
			message.PropertyDelayLevel, message.PropertyHalf:
			return false
		default:
			if name[0] == '_' || bytes.HasPrefix(name, []byte("TIMER_")) { // priorities, lite topics and delays
				return false
			}
		}
	}
	return true
}

// Add takes an uncompressed message, if it is small and the server allows that.
func (m *Merger[T]) Add(to Queue, msg Message, item T) bool {
	if len(msg.Body)+len(msg.Properties) > maxMessageBytes || !plain(msg.Properties) {
		return false
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	added := m.allowed[to.Target]
	if added == "" {
		return false
	}
	if m.waiting = append(m.waiting, entry[T]{Message: msg, item: item, queue: to, added: added}); len(m.waiting) == maxWaiting {
		m.signal()
	}
	if !m.running {
		m.running = true
		go m.run()
	}
	m.busy.Store(true)
	return true
}

// Answered says that a request has its answer, or has failed.
func (m *Merger[T]) Answered() {
	m.underWay.Add(-1)
	m.signal()
}

func (m *Merger[T]) signal() {
	select {
	case m.wake <- struct{}{}:
	default:
	}
}

func (m *Merger[T]) run() {
	timer := time.NewTimer(maxWait)
	defer timer.Stop()
	for more := true; more; {
		if m.underWay.Load() == 0 {
			runtime.Gosched() // as long as a single message waits for its connection's writer
		} else {
			timer.Reset(maxWait)
			select {
			case <-m.wake:
			case <-timer.C:
			}
		}
		m.Flush()
		m.mu.Lock()
		more = len(m.waiting) > 0
		m.running = more
		m.mu.Unlock()
	}
}

// Flush sends the waiting messages. Every other send calls it first, so that none overtakes them.
func (m *Merger[T]) Flush() {
	if !m.busy.Load() {
		return
	}
	m.flushing.Lock()
	defer m.flushing.Unlock()
	m.mu.Lock()
	m.taken, m.waiting = m.waiting, m.taken[:0]
	m.mu.Unlock()
	for _, b := range m.group() {
		m.sendBatch(b)
	}
	clear(m.taken)
	m.mu.Lock()
	defer m.mu.Unlock()
	m.busy.Store(len(m.waiting) > 0)
}

// group chains the taken messages into batches, in the order of their first members.
func (m *Merger[T]) group() (batches []*batch) {
	open := map[Queue]*batch{}
	for i := range m.taken {
		e := &m.taken[i]
		b, size := open[e.queue], len(e.Body)+len(e.Properties)+len(e.added)+MemberBytes
		if b == nil || b.bytes+size > protocol.MergeBytes {
			b = &batch{first: i}
			open[e.queue], batches = b, append(batches, b)
		} else {
			m.taken[b.last].next = i
		}
		b.last, b.count, b.bytes = i, b.count+1, b.bytes+size
	}
	return batches
}

func (m *Merger[T]) sendBatch(b *batch) {
	m.underWay.Add(1)
	parts := make([]T, 0, b.count)
	m.body = m.body[:0]
	for e := &m.taken[b.first]; len(parts) < b.count; e = &m.taken[e.next] {
		if parts = append(parts, e.item); b.count > 1 {
			m.properties = append(append(m.properties[:0], e.Properties...), e.added...)
			m.body = message.AppendBatchMember(m.body, e.Flag, e.Body, m.properties)
		}
	}
	m.send(parts, m.body)
}

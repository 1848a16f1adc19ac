package merge

import (
	"runtime"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// MinInFlight is how many messages are under way before later ones are merged. With fewer, a request for each costs little.
	MinInFlight = 32
	// MemberBytes is more than a member of a batch takes besides its body and properties.
	MemberBytes = 32
	// MaxMessageBytes is the largest message that gains by merging.
	MaxMessageBytes = 8 << 10

	// An answer releases the waiting messages; so do maxWait and maxWaiting.
	maxWait    = time.Millisecond
	maxWaiting = 512
	// maxTargets bounds the memory of a producer with very many topics.
	maxTargets = 1 << 14
)

// Target is a topic at a broker.
type Target struct{ Topic, Broker string }

// Key says which messages may share a batch.
type Key struct {
	Topic   string
	Broker  string // "" for those that go to the queue of the first one; the others name their queues
	SysFlag int32  // names the compression of each body
}

// slot returns the key under which the newest batch of k is open. Messages that name their queues have one slot for all compressions,
// because a message that joined an older batch would overtake those in a newer one.
func (k Key) slot() Key {
	if k.Broker != "" {
		k.SysFlag = 0
	}
	return k
}

// Merger merges the messages of one producer, which keeps a T for each message. It is safe for concurrent use.
type Merger[T any] struct {
	send     func(*Batch[T])
	busy     atomic.Bool   // messages wait, or are being given to their connections
	crowded  atomic.Bool   // the last flush had at least From messages
	underWay atomic.Int64  // requests
	wake     chan struct{} // an answer has come, or enough messages wait
	unused   sync.Pool     // batches

	mu      sync.Mutex        // guards the following
	limits  map[Target]int    // of a batch, in bytes
	waiting []*Batch[T]       // in the order of their first members
	open    map[Key]*Batch[T] // the last waiting batch of each slot
	last    *Batch[T]         // open[lastKey], which saves the lookup
	lastKey Key
	count   int // messages that wait
	running bool

	flushing sync.Mutex // keeps the order; guards taken
	taken    []*Batch[T]
}

// New makes a merger. send has to call [Merger.Answered] later, and then [Merger.Reuse].
func New[T any](send func(*Batch[T])) *Merger[T] {
	m := &Merger[T]{send: send, wake: make(chan struct{}, 1), limits: map[Target]int{}, open: map[Key]*Batch[T]{}}
	m.unused.New = func() any {
		b := new(Batch[T])
		b.giveBack = func() { m.Reuse(b) }
		return b
	}
	return m
}

// Learn records the [protocol.MergeLimit] of a response.
func (m *Merger[T]) Learn(to Target, limit int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	switch {
	case m.limits[to] == limit:
	case limit == 0:
		delete(m.limits, to)
	case len(m.limits) >= maxTargets:
		m.limits = map[Target]int{to: limit}
	default:
		m.limits[to] = limit
	}
}

// Busy reports whether there may be a batch to join.
func (m *Merger[T]) Busy() bool { return m.busy.Load() }

// Crowded reports whether the producer has just sent many messages at once. Its next burst is then merged from the first message on.
func (m *Merger[T]) Crowded() bool { return m.crowded.Load() }

// IsOpen reports whether a batch waits for the messages of a key.
func (m *Merger[T]) IsOpen(key Key) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	b := m.open[key.slot()]
	return b != nil && b.sysFlag == key.SysFlag
}

// Add copies a message into the waiting batch of its key. If that is full, of another cohort or missing, the message begins a batch for a broker,
// provided that one is named and allows it.
func (m *Merger[T]) Add(key Key, cohort any, broker string, msg *Message, member T) bool {
	size := msg.Size()
	if size > MaxMessageBytes || len(msg.Properties) > 0 && !plain(msg.Properties) {
		return false
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if slot := key.slot(); m.last == nil || m.lastKey != slot {
		m.last, m.lastKey = m.open[slot], slot
	}
	if b := m.last; b == nil || b.sysFlag != key.SysFlag || b.cohort != cohort || len(b.Body)+size+MemberBytes > b.limit {
		limit := m.limits[Target{key.Topic, broker}]
		if limit == 0 {
			return false
		}
		m.begin(cohort, limit, key.SysFlag)
	}
	m.last.add(msg, member, key.Broker != "")
	if m.count++; m.count == maxWaiting {
		m.signal()
	}
	return true
}

// begin opens a batch for lastKey. mu is held.
func (m *Merger[T]) begin(cohort any, limit int, sysFlag int32) {
	b := m.unused.Get().(*Batch[T]) //nolint:forcetypeassert // nothing else is in the pool
	b.cohort, b.limit, b.sysFlag = cohort, limit, sysFlag
	m.last, m.open[m.lastKey], m.waiting = b, b, append(m.waiting, b)
	if !m.running {
		m.running = true
		go m.run()
	}
	m.busy.Store(true)
}

// Answered says that a request has its answer, or has failed.
func (m *Merger[T]) Answered() {
	m.underWay.Add(-1)
	m.signal()
}

// Reuse takes back a batch that the producer no longer refers to. A connection may still be writing the body.
func (m *Merger[T]) Reuse(b *Batch[T]) {
	if b.borrowers.Add(-1) < 0 {
		b.reset()
		m.unused.Put(b)
	}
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
	if m.count > 0 {
		m.crowded.Store(m.count >= MinInFlight)
	}
	m.taken, m.waiting, m.last, m.count = m.waiting, m.taken[:0], nil, 0
	clear(m.open)
	m.mu.Unlock()
	for _, b := range m.taken {
		m.underWay.Add(1)
		m.send(b)
	}
	clear(m.taken)
	m.mu.Lock()
	defer m.mu.Unlock()
	m.busy.Store(len(m.waiting) > 0)
}

package readgate

import (
	"time"

	"github.com/metaqio/metaq/internal/base/waiters"
	"github.com/metaqio/metaq/internal/storage/view/group"
	"github.com/metaqio/metaq/internal/storage/view/queue"
	"github.com/metaqio/metaq/internal/storage/view/topic"
	"github.com/metaqio/metaq/message"
)

// maxWait is the longest time that a blocked request waits before it checks again, so a gate need not announce its changes.
const maxWait = time.Second

// Reader describes a pull or pop request that wants to take messages.
type Reader struct {
	Group *group.Group
	// Topic is the one that the request names: a retry topic for its own pulls, but not for pops; the parent of a lite topic.
	Topic *topic.Topic
	User  string // "": anonymous
	// Broadcast says that the reader gets all messages, whatever the other members get.
	Broadcast bool
	// Queue and Offset are where a pull begins. Pops leave them zero, except for [Barriers].
	Queue  *queue.Queue
	Offset int64
}

// Delivery describes the messages that a read has taken.
type Delivery struct {
	Messages, Bytes int
	First           int  // how many of the messages are first deliveries, not retries
	Leased          bool // the reader acknowledges each message
}

// Grant is a gate's answer. The zero value allows everything.
type Grant struct {
	Max  int           // messages at most; 0: no bound
	Wait time.Duration // if positive, the reader gets nothing, and asks again after this time
	// NoRetries makes a pop skip redeliveries, and check again within a second.
	NoRetries bool
}

// Gate can block or limit readers, as a rate limit or a circuit breaker does. Its methods are called from any goroutine, mostly under the
// shard's state lock. They must neither block nor allocate.
type Gate interface {
	// Allow is asked only when a queue has messages to look at. It must reserve nothing, because the read may still bring nothing.
	Allow(r Reader) Grant
	// Delivered reports what a read has taken.
	Delivered(r Reader, d Delivery)
}

// BarrierPause is how long a reader that is blocked at a barrier waits before it checks again.
const BarrierPause = 250 * time.Millisecond

// Barriers finds the offsets in queues that a reader may not pass yet.
type Barriers interface {
	// End returns the first offset that a reader may not take of its Queue, from its Offset on. ordered says that the request asks for order;
	// a pull cannot. It is called under the shard's state lock, and does not block.
	End(r Reader, ordered bool) (end message.QueueOffset, bounded bool)
}

// Set is the gates of a shard. The zero value has none.
type Set struct {
	Barriers // set before the set is in use

	gates   []Gate
	blocked waiters.List
}

// Add adds a gate. REQUIRES: the set is not in use yet.
func (s *Set) Add(g Gate) { s.gates = append(s.gates, g) }

// Allow combines the answers of all gates. Max is at most wanted, and 0 if the reader has to wait.
func (s *Set) Allow(r Reader, wanted int) Grant {
	all := Grant{Max: wanted}
	for _, g := range s.gates {
		grant := g.Allow(r)
		if grant.Wait > 0 {
			return Grant{Wait: min(grant.Wait, maxWait)}
		}
		if grant.Max > 0 {
			all.Max = min(all.Max, grant.Max)
		}
		all.NoRetries = all.NoRetries || grant.NoRetries
	}
	return all
}

// Delivered tells all gates what a read has taken.
func (s *Set) Delivered(r Reader, d Delivery) {
	for _, g := range s.gates {
		g.Delivered(r, d)
	}
}

// AddBlocked registers a blocked request's waiter, so that Wake notifies the waiter until it leaves the list.
func (s *Set) AddBlocked(w *waiters.Waiter) { s.blocked.Park(w) }

// Wake makes all blocked requests check the gates again.
func (s *Set) Wake() { s.blocked.NotifyAll() }

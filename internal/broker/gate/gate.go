package gate

import (
	"time"

	"github.com/metaqio/metaq/internal/base/waiters"
	"github.com/metaqio/metaq/internal/storage/view/group"
	"github.com/metaqio/metaq/internal/storage/view/topic"
)

// maxWait is how long a held request goes without asking again, so a gate need not announce its changes.
const maxWait = time.Second

// Reader is who takes messages.
type Reader struct {
	Group *group.Group
	// Topic is the one that the request names: a retry topic for its own pulls, but not for pops; the parent of a lite topic.
	Topic *topic.Topic
	User  string // "": anonymous
	// Broadcast says that the reader gets all messages, whatever the other members get.
	Broadcast bool
}

// Grant is a gate's answer. The zero value allows everything.
type Grant struct {
	Max  int           // messages at most; 0: no bound
	Wait time.Duration // if positive, the reader gets nothing, and asks again after this time
}

// Gate is a reason to hold readers. Its methods are called from any goroutine, mostly under the shard's state lock. They must neither block nor allocate.
type Gate interface {
	// Allow is asked only when a queue has messages to look at. It must reserve nothing, because the read may still bring nothing.
	Allow(r Reader) Grant
	// Delivered reports what a read has taken.
	Delivered(r Reader, messages, bytes int)
}

// Set is the gates of a shard. The zero value has none.
type Set struct {
	gates []Gate
	held  waiters.List
}

// Add adds a gate. REQUIRES: the set is not in use yet.
func (s *Set) Add(g Gate) { s.gates = append(s.gates, g) }

// Allow returns how many of the wanted messages a reader may take. If that is none, wait says when to ask again.
func (s *Set) Allow(r Reader, wanted int) (allowed int, wait time.Duration) {
	for _, g := range s.gates {
		grant := g.Allow(r)
		if grant.Wait > 0 {
			return 0, min(grant.Wait, maxWait)
		}
		if grant.Max > 0 {
			wanted = min(wanted, grant.Max)
		}
	}
	return wanted, 0
}

// Delivered tells all gates what a read has taken.
func (s *Set) Delivered(r Reader, messages, bytes int) {
	for _, g := range s.gates {
		g.Delivered(r, messages, bytes)
	}
}

// Hold has Wake notify a waiter, until that leaves.
func (s *Set) Hold(w *waiters.Waiter) { s.held.Park(w) }

// Wake has all held requests ask again.
func (s *Set) Wake() { s.held.NotifyAll() }

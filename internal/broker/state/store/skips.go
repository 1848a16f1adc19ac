package store

import (
	"sync"
	"time"

	"github.com/metaqio/metaq/internal/base/stats"
	"github.com/metaqio/metaq/internal/storage/view/queue"
	"github.com/metaqio/metaq/message"
)

const (
	// maxFetched bounds the offsets that are remembered for the readers without a group of one queue.
	maxFetched = 1 << 16
	// firstCommitTime is how long after a fetch the first commit of a group may belong to it.
	firstCommitTime = time.Minute
)

// Reader is a group in one queue. Group is empty for Kafka's consumers and for bindings, whose reads name none.
type Reader struct {
	Group string
	Topic *queue.Topic // so that a new topic with the same name is another one
	Queue int32
}

// Skips counts the messages that readers do not get because no replica has them intact, until package missed has stored the counts. Its
// methods do not block. Any goroutine may use it.
type Skips struct {
	Total stats.Counter // once for each group, and once for all readers without one

	added   chan struct{}
	mu      sync.Mutex
	readers map[Reader]*skipped
}

// skipped is what one reader has not got.
type skipped struct {
	until    message.QueueOffset // the damaged messages before it are counted, so a repeated read counts nothing
	unstored int64

	fetched   map[message.QueueOffset]bool // without a group: the damaged messages
	fetchedAt time.Time
}

func newSkips() *Skips { return &Skips{added: make(chan struct{}, 1), readers: map[Reader]*skipped{}} }

// of returns the state of a reader. REQUIRES: mu held.
func (k *Skips) of(r Reader) *skipped {
	if k.readers[r] == nil {
		k.readers[r] = &skipped{}
	}
	return k.readers[r]
}

// Passed reports that a read has left out the message at an offset.
func (k *Skips) Passed(r Reader, at message.QueueOffset) {
	k.mu.Lock()
	defer k.mu.Unlock()
	s := k.of(r)
	if r.Group == "" {
		if s.fetched == nil {
			s.fetched = map[message.QueueOffset]bool{}
		}
		s.fetchedAt = time.Now()
		if len(s.fetched) < maxFetched {
			s.fetched[at] = true
		}
	}
	if at >= s.until {
		s.until = at + 1
		k.Total.Add(1)
		k.add(r, 1)
	}
}

// GivenUp reports that a message is lost which the group had leased.
func (k *Skips) GivenUp(r Reader) {
	k.Total.Add(1)
	k.Add(r, 1)
}

// Committed reports that a group whose reads do not name it has advanced its offset. from is negative at its first commit.
func (k *Skips) Committed(r Reader, from, to message.QueueOffset) {
	if k.Total.Load() == 0 { // as a rule
		return
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	anyone := k.readers[Reader{Topic: r.Topic, Queue: r.Queue}]
	if anyone == nil || from < 0 && time.Since(anyone.fetchedAt) > firstCommitTime { // the group may have begun behind the damage
		return
	}
	s := k.of(r)
	from = max(from, s.until)
	for at := range anyone.fetched {
		if from <= at && at < to {
			s.until = max(s.until, at+1)
			k.add(r, 1)
		}
	}
}

// Add adds to a group's count that waits to be stored.
func (k *Skips) Add(r Reader, n int64) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.add(r, n)
}

func (k *Skips) add(r Reader, n int64) {
	if r.Group == "" {
		return
	}
	k.of(r).unstored += n
	select {
	case k.added <- struct{}{}:
	default:
	}
}

// Added is signalled when [Skips.Take] has something.
func (k *Skips) Added() <-chan struct{} { return k.added }

// Take removes and returns the counts that wait to be stored.
func (k *Skips) Take() map[Reader]int64 {
	k.mu.Lock()
	defer k.mu.Unlock()
	counts := map[Reader]int64{}
	for r, s := range k.readers {
		if s.unstored > 0 {
			counts[r], s.unstored = s.unstored, 0
		}
	}
	return counts
}

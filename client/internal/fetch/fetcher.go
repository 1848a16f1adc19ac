package fetch

import (
	"sync"
	"sync/atomic"

	"github.com/metaqio/metaq/client/internal/group"
	"github.com/metaqio/metaq/internal/base/packed"
)

// Fetcher is what the queues of one member have in common. Its exported fields do not change after the first call.
type Fetcher[M any] struct {
	Member *group.Member
	Offset func(*M) int64 // of a message in its queue

	// What is fetched ahead for each queue: messages, bytes, and offsets from the oldest message that is not done to the newest.
	Messages    int
	Bytes, Span int64
	Total       int64 // bytes of all queues

	SendsSubscription bool // with each pull, also where the broker knows it from a heartbeat
	// Commits has each pull carry the committed offset. Without that, a new leader would store the offset of the pull as the progress of a broadcast member.
	Commits bool
	// Reuses has the memory of a batch reused once all its messages are done.
	Reuses bool

	unused sync.Pool    // of *[]M
	owned  atomic.Int64 // queues that are ours, or about to be
	paused atomic.Bool
	joint  joinedPulls[M]
}

// Reader is the consumer of one queue. Its methods are called by goroutines that read connections, and must not wait.
type Reader[M any] interface {
	// Parse decodes a record for each of some zero messages, and returns the first of these with those that are wanted. They may refer to the records.
	Parse(into []M, records *packed.Stream) ([]M, error)
	// Deliver takes a batch that is not empty.
	Deliver(*Batch[M])
	// Committed is the offset that the member's progress has, or else the one at which the queue was taken.
	Committed() int64
	// Owns reports whether the queue may be pulled now. It must not call the queue.
	Owns() bool
	// Moved tells that the queue goes on from another offset. It must not call the queue.
	Moved()
}

// SetOwned sets the number of queues that share Total.
func (f *Fetcher[M]) SetOwned(n int) { f.owned.Store(int64(n)) }

// AddOwned adds to that number.
func (f *Fetcher[M]) AddOwned(n int) { f.owned.Add(int64(n)) }

// SetPaused stops or resumes fetching. To resume, the caller then calls [Queue.Pull] of each queue.
func (f *Fetcher[M]) SetPaused(paused bool) { f.paused.Store(paused) }

// Paused is what SetPaused has set.
func (f *Fetcher[M]) Paused() bool { return f.paused.Load() }

// portion is how many bytes a pull may bring. A queue holds two at most: each has an equal part of the total, so that none can starve another.
func (f *Fetcher[M]) portion() int64 { return f.Total / max(f.owned.Load(), 1) / 2 }

package fetch

import (
	"sync"
	"sync/atomic"

	"github.com/metaqio/metaq/client/internal/group"
	"github.com/metaqio/metaq/internal/base/packed"
)

// Fetcher contains the settings and state shared by the queues of one member. Its exported fields do not change after the first call.
type Fetcher[M any] struct {
	Member *group.Member
	Offset func(*M) int64 // returns a message's offset in its queue

	// Prefetch limits for each queue: messages, bytes, and offsets from the oldest unfinished message to the newest.
	Messages    int
	Bytes, Span int64
	Total       int64 // prefetch limit for all queues together, in bytes

	SendsSubscription bool // send the subscription with each pull, even if the broker knows it from a heartbeat
	// Commits has each pull carry the committed offset. Without that, a new leader would store the offset of the pull as the progress of a broadcast member.
	Commits bool
	// Reuses has the memory of a batch reused once all its messages are done.
	Reuses bool

	unused   sync.Pool    // of *[]M
	owned    atomic.Int64 // queues that are ours, or about to be
	backlogs atomic.Int64 // queues whose last answer was large
	paused   atomic.Bool
	joint    joinedPulls[M]
	headroom headroom
}

// Reader is the consumer of one queue. Its methods are called by goroutines that read connections, and must not wait.
type Reader[M any] interface {
	// Parse decodes one record into each zero element of into, and returns a prefix of into with the wanted messages. They may alias the
	// records.
	Parse(into []M, records *packed.Stream) ([]M, error)
	// Deliver takes a batch that is not empty.
	Deliver(*Batch[M])
	// CommittedOffset returns the member's committed offset or, if there is none, the offset at which it started the queue.
	CommittedOffset() int64
	// MayConsume reports whether the queue may be pulled now. It must not call the queue.
	MayConsume() bool
	// OnOffsetReset tells that the queue goes on from another offset. It must not call the queue.
	OnOffsetReset()
}

// SetOwned sets the number of queues that share Total.
func (f *Fetcher[M]) SetOwned(n int) { f.owned.Store(int64(n)) }

// AddOwned adds n to the number of queues that share Total.
func (f *Fetcher[M]) AddOwned(n int) { f.owned.Add(int64(n)) }

// SetPaused stops or resumes fetching. To resume, the caller then calls [Queue.Pull] of each queue.
func (f *Fetcher[M]) SetPaused(paused bool) { f.paused.Store(paused) }

// Paused reports whether fetching is paused.
func (f *Fetcher[M]) Paused() bool { return f.paused.Load() }

// portion returns the byte limit of one pull. A queue buffers at most two portions, an equal share of the total, so that no queue starves
// another.
func (f *Fetcher[M]) portion() int64 { return f.Total / max(f.owned.Load(), 1) / 2 }

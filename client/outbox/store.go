package outbox

import (
	"context"
	"errors"
	"time"

	"github.com/metaqio/metaq/client"
)

// ErrFull says that a store has as many messages as it may: the service is away for too long, or nobody runs the outbox.
var ErrFull = errors.New("outbox is full")

// Store keeps messages. Its methods may be called by any goroutine.
type Store interface {
	// Add keeps messages, all or none, which it prepares (see [Prepare]). Errors: [ErrFull], client.ErrInvalid.
	Add(ctx context.Context, ms ...*client.Message) error
	// Waiting tells whether messages of a lane are there that are still to be sent.
	Waiting(ctx context.Context, lane int64) (bool, error)

	// Take gives the oldest messages that may be sent now, at most n, in order. Until Settle is called with the same token, or the lease has passed,
	// nobody else gets them, nor others of their lanes.
	Take(ctx context.Context, token string, n int, lease time.Duration) ([]Entry, error)
	// Settle tells what became of messages that were taken. Those that it does not name are as before.
	Settle(ctx context.Context, token string, outcomes []Outcome) error

	// Stats tells how much is there.
	Stats(ctx context.Context) (Stats, error)
	// List gives the messages behind a number, at most n, in order.
	List(ctx context.Context, after int64, n int) ([]Entry, error)
	// Drop gives up messages by their numbers, and tells how many were there.
	Drop(ctx context.Context, seqs ...int64) (int, error)
	// Retry has messages sent soon that were refused, or wait for their next attempt. It tells how many were there.
	Retry(ctx context.Context, seqs ...int64) (int, error)
}

// Scanner is a [Store] that can leave messages out, as both stores of this module can. With it, a topic that fails holds up only itself. From any
// other store the oldest messages are taken first, so a type that wraps a store should embed Scanner.
type Scanner interface {
	Store
	// Bounds gives the lowest and the highest number of a message, or zeros. It may ignore a few refused messages before the first waiting one.
	Bounds(ctx context.Context) (oldest, newest int64, err error)
	// Search reads a few thousand messages at the start of the filter's range, which has to have an end. It ignores leases.
	Search(ctx context.Context, f Filter) (Window, error)
	// TakeFiltered is Take for the messages that pass a filter.
	TakeFiltered(ctx context.Context, token string, n int, lease time.Duration, f Filter) ([]Entry, error)
}

// Filter leaves messages out. No filter lets a message overtake an earlier one with its topic and OrderKey.
type Filter struct {
	After       int64                    // the messages up to this number, and all messages of their lanes
	UpTo        int64                    // the messages behind this number, unless it is 0
	UntriedOnly bool                     // all lanes that have failed
	Skip        []string                 // these topics
	SkipRetries []string                 // the failed lanes of these topics
	Overdue     map[string]time.Duration // the failed lanes of these topics, unless they have been due for so long
}

// Window is the result of a search.
type Window struct {
	End   int64  // the number up to which it has searched: more than Filter.After, and at most Filter.UpTo
	First int64  // the number of the first message that may be sent now and passes the filter, or 0
	Topic string // of that message
}

// Outcome is what became of an attempt to send a message.
type Outcome struct {
	Seq     int64
	Sent    bool          // a server has it
	Refused bool          // no server will ever take it
	Pending bool          // no answer has come yet: the lane waits, and a later Settle with another token has the result. Only for a [Scanner].
	Problem string        // why it was not sent
	Wait    time.Duration // until its lane is tried again
}

// Stats are gauges.
type Stats struct {
	Waiting int       // messages that are to be sent
	Refused int       // messages that were set aside
	Oldest  time.Time // when the oldest one that waits was put there; zero when none does
}

// Age is how long the oldest message waits.
func (s Stats) Age() time.Duration {
	if s.Oldest.IsZero() {
		return 0
	}
	return max(time.Since(s.Oldest), 0)
}

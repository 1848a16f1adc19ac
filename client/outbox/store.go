package outbox

import (
	"context"
	"errors"
	"time"

	"github.com/metaqio/metaq/client"
)

// ErrFull means that a store has reached its size limit, because the servers have been unavailable for too long or no process runs the
// outbox.
var ErrFull = errors.New("outbox is full")

// Store persists the messages of an outbox. It must be safe for concurrent use.
type Store interface {
	// Add calls [Prepare] on the messages and stores all or none of them. Errors: [ErrFull], client.ErrInvalid.
	Add(ctx context.Context, ms ...*client.Message) error
	// Waiting reports whether a [Lane] has unsent messages.
	Waiting(ctx context.Context, lane int64) (bool, error)

	// Take leases and returns, in order, at most n of the oldest messages that may be sent now. No other caller gets these messages, or
	// others of their lanes, until Settle is called with the same token or the lease expires.
	Take(ctx context.Context, token string, n int, lease time.Duration) ([]Entry, error)
	// Settle records the results for messages that were taken with token. Messages without an outcome stay unchanged.
	Settle(ctx context.Context, token string, outcomes []Outcome) error

	// Stats returns the size and age of the backlog.
	Stats(ctx context.Context) (Stats, error)
	// List returns, in order, at most n messages whose sequence numbers are greater than after.
	List(ctx context.Context, after int64, n int) ([]Entry, error)
	// Drop deletes messages by sequence number, and returns how many existed.
	Drop(ctx context.Context, seqs ...int64) (int, error)
	// Retry makes refused or backed-off messages due again, and returns how many existed.
	Retry(ctx context.Context, seqs ...int64) (int, error)
}

// Scanner is a [Store] that can skip messages by a [Filter], so that a failing topic does not block others. Both stores of this module
// implement it. From any other store the oldest messages are taken first, so a type that wraps a store should embed Scanner.
type Scanner interface {
	Store
	// Bounds returns the lowest and the highest sequence number, or zeros if the store is empty. It may ignore a few refused messages
	// before the first waiting one.
	Bounds(ctx context.Context) (oldest, newest int64, err error)
	// Search looks for a sendable message among a few thousand at the start of the filter's range. Filter.UpTo must be set. Leases are
	// ignored.
	Search(ctx context.Context, f Filter) (Window, error)
	// TakeFiltered is Take for the messages that pass a filter.
	TakeFiltered(ctx context.Context, token string, n int, lease time.Duration, f Filter) ([]Entry, error)
}

// Filter says which messages to skip. No filter lets a message overtake an earlier one with the same topic and OrderKey.
type Filter struct {
	After       int64                    // skip messages up to this sequence number, and the rest of their lanes
	UpTo        int64                    // skip messages after this sequence number, unless it is 0
	UntriedOnly bool                     // skip all lanes that have failed
	Skip        []string                 // skip these topics
	SkipRetries []string                 // skip the failed lanes of these topics
	Overdue     map[string]time.Duration // skip the failed lanes of these topics, unless they have been due for this long
}

// Window is the result of [Scanner.Search].
type Window struct {
	End   int64  // the last sequence number searched: more than Filter.After, and at most Filter.UpTo
	First int64  // sequence number of the first message that is due and passes the filter, or 0
	Topic string // topic of the message with the sequence number First
}

// Outcome is the result of an attempt to send a message.
type Outcome struct {
	Seq     int64
	Sent    bool // a server has stored the message
	Refused bool // the message was refused permanently
	// Pending means that the send has no answer yet. The lane waits, and a later Settle with another token brings the result. Only a
	// [Scanner] gets such outcomes.
	Pending bool
	Problem string        // why the message was not sent
	Wait    time.Duration // backoff before the message's lane is retried
}

// Stats describes the current backlog of a store.
type Stats struct {
	Waiting int       // messages that are to be sent
	Refused int       // messages that were refused permanently, and are not retried
	Oldest  time.Time // when the oldest waiting message was added; zero if none is waiting
}

// Age returns how long the oldest message has been waiting.
func (s Stats) Age() time.Duration {
	if s.Oldest.IsZero() {
		return 0
	}
	return max(time.Since(s.Oldest), 0)
}

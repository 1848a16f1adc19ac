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
	// Waiting reports whether an ordering group (see [Lane]) has messages, even rejected ones.
	Waiting(ctx context.Context, lane int64) (bool, error)

	// Take leases and returns, in order, at most n of the oldest messages that may be sent now. token is a unique ID for the lease. No
	// other caller gets these messages, or other messages of their ordering groups (see [Lane]), until Settle is called with the same token
	// or the lease expires.
	Take(ctx context.Context, token string, n int, lease time.Duration) ([]Entry, error)
	// Settle stores the results of sending the messages that Take leased with token, and ends that lease. Messages without an outcome stay
	// unchanged.
	Settle(ctx context.Context, token string, outcomes []Outcome) error

	// Stats returns the size and age of the backlog.
	Stats(ctx context.Context) (Stats, error)
	// List returns, in order, at most n messages whose sequence numbers are greater than after.
	List(ctx context.Context, after int64, n int) ([]Entry, error)
	// Drop deletes messages by sequence number, and returns how many existed.
	Drop(ctx context.Context, seqs ...int64) (int, error)
	// Retry makes the given messages due at once, even if they were permanently rejected or are waiting after a failed send. It returns how
	// many of the messages existed.
	Retry(ctx context.Context, seqs ...int64) (int, error)
}

// Scanner is a [Store] that can skip messages by a [Filter], so that a failing topic does not block other topics. The stores of outboxsql
// and outboxfile implement it. With a Store that is not a Scanner, the outbox always sends the oldest messages first. A type that wraps a
// store should therefore embed Scanner, not Store.
type Scanner interface {
	Store
	// Bounds returns the lowest and the highest sequence number, or zeros if the store is empty. For the lowest number it may skip a few
	// permanently rejected messages.
	Bounds(ctx context.Context) (oldest, newest int64, err error)
	// Search looks for the first message that passes f and is due to be sent, whether or not it is leased. It reads only a few thousand
	// messages after the sequence number f.After. f.UpTo must be set.
	Search(ctx context.Context, f Filter) (Window, error)
	// TakeFiltered is Take for the messages that pass a filter.
	TakeFiltered(ctx context.Context, token string, n int, lease time.Duration, f Filter) ([]Entry, error)
}

// Filter tells a [Scanner] which messages to skip. Skipping never reorders messages with the same topic and OrderKey.
type Filter struct {
	After       int64                    // skip messages up to this sequence number, and later ones of their ordering groups
	UpTo        int64                    // skip messages after this sequence number, unless it is 0
	UntriedOnly bool                     // skip each ordering group (see [Lane]) in which a send has failed
	Skip        []string                 // skip these topics
	SkipRetries []string                 // in these topics, skip each ordering group in which a send has failed
	Overdue     map[string]time.Duration // by topic: skip an ordering group with a failed send until its retry is this overdue
}

// Window is the result of [Scanner.Search]: how far the search has read, and the first sendable message that it has found.
type Window struct {
	End   int64  // the last sequence number searched: more than Filter.After, and at most Filter.UpTo
	First int64  // sequence number of the first message that is due and passes the filter, or 0
	Topic string // topic of the message with the sequence number First
}

// Outcome is the result of an attempt to send a message.
type Outcome struct {
	Seq     int64
	Sent    bool // a server has stored the message
	Refused bool // the message was permanently rejected as invalid or damaged, and must not be retried or overtaken in its ordering group
	// Pending means that the server has not responded to the send yet. The message's ordering group (see [Lane]) must not be sent
	// meanwhile. The final result arrives in a later call of Settle, with another token. Only a [Scanner] gets such outcomes.
	Pending bool
	Problem string        // why the message was not sent
	Wait    time.Duration // how long to wait before the message's ordering group is sent again
}

// Stats describes the current backlog of a store.
type Stats struct {
	Waiting int       // messages that are to be sent, also those behind a rejected one
	Refused int       // messages that were permanently rejected as invalid or damaged, and are not retried
	Oldest  time.Time // when the oldest waiting message was added; zero if none is waiting
}

// Age returns how long the oldest message has been waiting.
func (s Stats) Age() time.Duration {
	if s.Oldest.IsZero() {
		return 0
	}
	return max(time.Since(s.Oldest), 0)
}

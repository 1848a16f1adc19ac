package dedup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/metaqio/metaq/client"
	"github.com/metaqio/metaq/client/dedup/internal/records"
	"github.com/metaqio/metaq/message"
)

// State is the result of [Store.Claim]: whether the caller may handle a message.
type State int

// The results of a claim.
const (
	Mine  State = iota // the caller got the lease and should handle the message
	Done               // the message has already been handled
	Taken              // another handler has the lease on the message
)

// Store records which messages have been handled, and which are leased to a running handler. In its methods, work is the name of a
// message's deduplication record, and holder is the unique ID of one attempt to handle the message. A Store must be safe for concurrent
// use.
type Store interface {
	// Claim leases the record named work to the attempt with the ID holder, unless the record is done or leased to another attempt. If
	// holder already has the lease, Claim renews the lease.
	Claim(ctx context.Context, work, holder string, lease time.Duration) (State, error)
	// Finish marks the record named work as done, which means that its message was handled. It does not matter who has the lease.
	Finish(ctx context.Context, work, holder string) error
	// Release ends the lease on the record named work, if the attempt with the ID holder still has that lease.
	Release(ctx context.Context, work, holder string) error
}

// ErrOvertaken means that a handler has lost its lease on a message, so another handler may be processing the same message. It is the cause
// (see context.Cause) with which the first handler's context is cancelled.
var ErrOvertaken = errors.New("the lease of a message is over, and another may work on it")

// Dedup wraps handlers so that they process each message once.
type Dedup struct {
	name  string
	store Store
	o     options
	done  *recentSet // messages that this process has handled recently
}

// New creates a Dedup. All processes that deduplicate the same messages must pass the same name, usually that of the consumer group.
//
// The name is the prefix of the keys in the store, which have the forms NAME/KEY and NAME@TOPIC/KEY. Two names that share a store must
// therefore not overlap as "billing" and "billing/eu" or "billing@eu" do. Errors: client.ErrInvalid.
func New(name string, s Store, opts ...Option) (*Dedup, error) {
	o, err := newOptions(opts)
	switch {
	case err != nil:
		return nil, fmt.Errorf("dedup: %w: %w", client.ErrInvalid, err)
	case name == "" || s == nil:
		return nil, fmt.Errorf("dedup: %w: it needs a name and a store", client.ErrInvalid)
	}
	return &Dedup{name: name, store: s, o: o, done: newRecentSet(o.remember)}, nil
}

// Handler returns a handler that calls next once for each message. A message is redelivered later if another handler is working on it or
// the store is unavailable.
func (d *Dedup) Handler(next client.Handler) client.Handler {
	return func(ctx context.Context, m *client.Delivery) error {
		key := d.o.key(m)
		if key == "" {
			return next(ctx, m)
		}
		names := records.Of(d.name, m, key)
		work := cmp.Or(names.Scoped, names.Plain)
		if d.done.has(work) {
			return nil
		}
		err := d.handle(ctx, next, m, &claim{d: d, names: names, holder: message.NewUniqueKey()})
		if err == nil {
			d.done.add(work)
		}
		return err
	}
}

// handle leases message m through c, and calls next if it gets the lease. It returns nil if next succeeds or m was handled earlier.
func (d *Dedup) handle(ctx context.Context, next client.Handler, m *client.Delivery, c *claim) error {
	handled := false
	// Mark the message as done, or release its lease. This is deferred so that it also runs if the handler panics.
	defer func() {
		if handled {
			if err := c.finish(ctx); err != nil {
				d.o.log.Warn("a message was handled, but the store has not recorded that; another consumer would handle a redelivery again", "message", m.ID(), "error", err)
			}
		} else if err := c.release(ctx); err != nil {
			d.o.log.Warn("the lease of a failed message was not released; other consumers wait until the lease expires", "message", m.ID(), "error", err)
		}
	}()
	state, until, err := c.acquire(ctx)
	switch {
	case err != nil:
		return fmt.Errorf("ask whether message %s was handled: %w", m.ID(), err)
	case state == Done:
		return nil
	case state == Taken:
		return client.Later(d.o.lease)
	}
	lease := d.startRenewer(ctx, c, until)
	defer lease.stop()
	err = next(lease.ctx, m)
	handled = err == nil
	return err
}

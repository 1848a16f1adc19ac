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

// State is the result of [Store.Claim].
type State int

// The results of a claim.
const (
	Mine  State = iota // the caller got the lease and should do the work
	Done               // the work is already done
	Taken              // another holder has the lease
)

// Store records which work is done and which is leased to a handler. It must be safe for concurrent use.
type Store interface {
	// Claim leases the work to holder, unless the work is done or leased to another holder. If holder already has the lease, it is renewed.
	Claim(ctx context.Context, work, holder string, lease time.Duration) (State, error)
	// Finish records that the work is done, regardless of who has the lease.
	Finish(ctx context.Context, work, holder string) error
	// Release ends the lease, if holder still has it.
	Release(ctx context.Context, work, holder string) error
}

// ErrOvertaken is the cause of a handler's context cancellation when another handler may have started the same work.
var ErrOvertaken = errors.New("the lease of a message is over, and another may work on it")

// Dedup wraps handlers so that they process each message once.
type Dedup struct {
	name  string
	store Store
	o     options
	done  *recentSet // messages that this process has handled recently
}

// New creates a Dedup. All processes that share the work must use the same name, usually that of the consumer group. Records are named
// NAME/KEY and NAME@TOPIC/KEY, so no name in a store may begin with another name followed by / or @. Errors: client.ErrInvalid.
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

// handle calls next if the claim succeeds. It returns nil if the message is done, now or earlier.
func (d *Dedup) handle(ctx context.Context, next client.Handler, m *client.Delivery, c *claim) error {
	handled := false
	defer func() { // deferred so that it also runs if next panics
		if handled {
			if err := c.finish(ctx); err != nil {
				d.o.log.Warn("a message was handled, and that could not be noted: if it comes again elsewhere, it is handled again", "message", m.ID(), "error", err)
			}
		} else if err := c.release(ctx); err != nil {
			d.o.log.Warn("a message that was not handled is closed to others until its lease is over", "message", m.ID(), "error", err)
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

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

// State is what became of a claim.
type State int

// The states of some work.
const (
	Mine  State = iota // it is ours to do
	Done               // somebody has done it
	Taken              // somebody is doing it
)

// Store knows what is done, and who is doing what. Its methods may be called by any goroutine.
type Store interface {
	// Claim gives some work to a holder until the lease is over, unless it is done, or another has it. Who has it already gets a new lease.
	Claim(ctx context.Context, work, holder string, lease time.Duration) (State, error)
	// Finish notes that it is done, whoever has it.
	Finish(ctx context.Context, work, holder string) error
	// Release gives it back, if the holder still has it.
	Release(ctx context.Context, work, holder string) error
}

// ErrOvertaken is the cause by which the context of a handler ends when somebody else may have begun the same work.
var ErrOvertaken = errors.New("the lease of a message is over, and another may work on it")

// Dedup makes handlers that do their work once.
type Dedup struct {
	name  string
	store Store
	o     options
	done  *recent
}

// New makes a Dedup. All who share the work use the same name: that of the consumer group, as a rule. Work is known as NAME/KEY and
// NAME@TOPIC/KEY, so no name in a store may begin with another one and / or @. Errors: client.ErrInvalid.
func New(name string, s Store, opts ...Option) (*Dedup, error) {
	o, err := newOptions(opts)
	switch {
	case err != nil:
		return nil, fmt.Errorf("dedup: %w: %w", client.ErrInvalid, err)
	case name == "" || s == nil:
		return nil, fmt.Errorf("dedup: %w: it needs a name and a store", client.ErrInvalid)
	}
	return &Dedup{name: name, store: s, o: o, done: newRecent(o.remember)}, nil
}

// Handler has next called once for each message. One that another is working on comes again later, and so does one for which the store cannot be asked.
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
	defer func() { // also when next panics
		if handled {
			if err := c.finish(ctx); err != nil {
				d.o.log.Warn("a message was handled, and that could not be noted: if it comes again elsewhere, it is handled again", "message", m.ID(), "error", err)
			}
		} else if err := c.release(ctx); err != nil {
			d.o.log.Warn("a message that was not handled is closed to others until its lease is over", "message", m.ID(), "error", err)
		}
	}()
	state, until, err := c.take(ctx)
	switch {
	case err != nil:
		return fmt.Errorf("ask whether message %s was handled: %w", m.ID(), err)
	case state == Done:
		return nil
	case state == Taken:
		return client.Later(d.o.lease)
	}
	lease := d.hold(ctx, c, until)
	defer lease.end()
	err = next(lease.ctx, m)
	handled = err == nil
	return err
}

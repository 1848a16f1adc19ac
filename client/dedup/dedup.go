package dedup

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/metaqio/metaq/client"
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

// New makes a Dedup. All who share the work use the same name: that of the consumer group, as a rule. Work is known as NAME/KEY, so
// no name in a store may begin with another one and a slash. Errors: client.ErrInvalid.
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
		work := d.name + "/" + key
		if d.done.has(work) {
			return nil
		}
		holder := message.NewUniqueKey()
		state, until, err := d.claim(ctx, work, holder)
		switch {
		case err != nil:
			return fmt.Errorf("ask whether message %s was handled: %w", m.ID(), err)
		case state == Done:
			d.done.add(work)
			return nil
		case state == Taken:
			return client.Later(d.o.lease)
		}
		return d.do(ctx, next, m, work, holder, until)
	}
}

// noting bounds how long it takes to note what became of some work.
const noting = 10 * time.Second

// do does some work that is ours until a time.
func (d *Dedup) do(ctx context.Context, next client.Handler, m *client.Delivery, work, holder string, until time.Time) (err error) {
	lease := d.hold(ctx, work, holder, until)
	finished := false
	defer func() { // also when next panics
		lease.end()
		note, cancel := context.WithTimeout(context.WithoutCancel(ctx), noting)
		defer cancel()
		if !finished || err != nil {
			if failed := d.store.Release(note, work, holder); failed != nil {
				d.o.log.Warn("a message that was not handled is closed to others until its lease is over", "message", m.ID(), "error", failed)
			}
			return
		}
		d.done.add(work)
		if failed := d.store.Finish(note, work, holder); failed != nil {
			d.o.log.Warn("a message was handled, and that could not be noted: if it comes again elsewhere, it is handled again", "message", m.ID(), "error", failed)
		}
	}()
	err = next(lease.ctx, m)
	finished = true
	return err
}

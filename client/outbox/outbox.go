package outbox

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/metaqio/metaq/client"
	"github.com/metaqio/metaq/client/internal/cluster"
	"github.com/metaqio/metaq/internal/transport/remoting"
)

// Outbox sends the messages in a [Store]. It is safe for concurrent use.
type Outbox struct {
	p      *client.Producer
	s      Store
	o      options
	wake   chan struct{}
	topics *topics
	sent   atomic.Int64
	tries  atomic.Int64
}

// New creates an outbox. Stored messages are sent only while [Outbox.Run] runs. The producer may be shared with other code.
func New(p *client.Producer, s Store, opts ...Option) (*Outbox, error) {
	o, err := newOptions(opts)
	if err != nil {
		return nil, fmt.Errorf("outbox: %w: %w", client.ErrInvalid, err)
	}
	if p == nil || s == nil {
		return nil, fmt.Errorf("outbox: %w: it needs a producer and a store", client.ErrInvalid)
	}
	t := &topics{memory: max(2*o.rest, 20*time.Second), states: map[string]*topicState{}}
	return &Outbox{p: p, s: s, o: o, topics: t, wake: make(chan struct{}, 1)}, nil
}

// Wake makes Run poll the store at once. Call it after adding messages, for example after committing their transaction.
func (b *Outbox) Wake() {
	select {
	case b.wake <- struct{}{}:
	default:
	}
}

// Sent returns the total numbers of sent messages and of failed attempts.
func (b *Outbox) Sent() (messages, failures int64) { return b.sent.Load(), b.tries.Load() }

// Stats returns the size and age of the store's backlog.
func (b *Outbox) Stats(ctx context.Context) (Stats, error) { return b.s.Stats(ctx) }

// storeTimeout limits how long Send tries to store a message after the caller's context has ended, and how long Run tries to record results
// after the lease has expired.
const storeTimeout = 10 * time.Second

// Send sends a message now or, if that fails, stores it for later and reports kept. The message is stored without an attempt if earlier
// messages with the same OrderKey are waiting, or if its topic is known to be unreachable. An error means that the message was neither sent
// nor stored: it is invalid, or the outbox is full.
func (b *Outbox) Send(ctx context.Context, m *client.Message) (sent client.Sent, kept bool, err error) {
	if err := Prepare(m); err != nil {
		return client.Sent{}, false, err
	}
	wait := b.topics.hasOutage(m.Topic)
	if !wait && m.OrderKey != "" {
		if wait, err = b.s.Waiting(ctx, Lane(m)); err != nil {
			return client.Sent{}, false, fmt.Errorf("send to %s: look into the outbox for earlier messages: %w", m.Topic, err)
		}
	}
	var why error
	if !wait {
		if sent, why = b.p.Send(attempt(ctx), m); why == nil {
			b.topics.update(m.Topic, false, (*topicState).succeed)
		}
		if why == nil || isPermanent(why) {
			return sent, false, why
		}
		if absent(why) {
			b.topics.update(m.Topic, true, func(s *topicState) { s.outage = true })
		}
	}
	keep, cancel := context.WithTimeout(context.WithoutCancel(ctx), storeTimeout)
	defer cancel()
	if err := b.s.Add(keep, m); err != nil {
		return client.Sent{}, false, errors.Join(why, fmt.Errorf("keep message for %s: %w", m.Topic, err))
	}
	b.Wake()
	return client.Sent{ID: m.ID}, true, nil
}

// attempt is the context of a send. The outbox does the waiting, and a repeat has to reach the shard that knows the first copy.
func attempt(ctx context.Context) context.Context { return cluster.ByID(remoting.FailFast(ctx)) }

// isPermanent reports whether a message will never be taken, however often it is sent.
func isPermanent(err error) bool {
	if e, ok := errors.AsType[*client.ServerError](err); ok {
		return e.Name == "MESSAGE_ILLEGAL"
	}
	return errors.Is(err, client.ErrInvalid)
}

// absent reports whether an error says that the service is away, and not that something is wrong with one topic.
func absent(err error) bool {
	_, answered := errors.AsType[*client.ServerError](err)
	return !answered && !errors.Is(err, client.ErrNoTopic) && !errors.Is(err, client.ErrNoQueue)
}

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

// Outbox sends what a [Store] keeps. Its methods may be called by any goroutine.
type Outbox struct {
	p      *client.Producer
	s      Store
	o      options
	wake   chan struct{}
	topics *topics
	sent   atomic.Int64
	tries  atomic.Int64
}

// New makes an outbox. Nothing is sent before [Outbox.Run] runs. The producer may be used by others too.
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

// Wake has Run look into the store at once: something was put there, say by a transaction that was committed just now.
func (b *Outbox) Wake() {
	select {
	case b.wake <- struct{}{}:
	default:
	}
}

// Sent counts messages that have left, and attempts that failed, since the start.
func (b *Outbox) Sent() (messages, failures int64) { return b.sent.Load(), b.tries.Load() }

// Stats tells how much the store has, and since when.
func (b *Outbox) Stats(ctx context.Context) (Stats, error) { return b.s.Stats(ctx) }

// keeping bounds how long Send tries to keep a message whose caller's time is over, and how long Run tries to note what became of messages when the lease is.
const keeping = 10 * time.Second

// Send sends a message now, or keeps it for later when that fails: kept tells. It is kept at once when messages before it with the same OrderKey wait,
// and when its topic is known to be unreachable. An error says that it was neither sent nor kept: it is not valid, or the outbox is full, too.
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
		if why == nil || hopeless(why) {
			return sent, false, why
		}
		if absent(why) {
			b.topics.update(m.Topic, true, func(s *topicState) { s.outage = true })
		}
	}
	keep, cancel := context.WithTimeout(context.WithoutCancel(ctx), keeping)
	defer cancel()
	if err := b.s.Add(keep, m); err != nil {
		return client.Sent{}, false, errors.Join(why, fmt.Errorf("keep message for %s: %w", m.Topic, err))
	}
	b.Wake()
	return client.Sent{ID: m.ID}, true, nil
}

// attempt is the context of a send. The outbox does the waiting, and a repeat has to reach the shard that knows the first copy.
func attempt(ctx context.Context) context.Context { return cluster.ByID(remoting.FailFast(ctx)) }

// hopeless tells whether a message will never be taken, however often it is sent.
func hopeless(err error) bool {
	if e, ok := errors.AsType[*client.ServerError](err); ok {
		return e.Name == "MESSAGE_ILLEGAL"
	}
	return errors.Is(err, client.ErrInvalid)
}

// absent tells whether an error says that the service is away, and not that something is wrong with one topic.
func absent(err error) bool {
	_, answered := errors.AsType[*client.ServerError](err)
	return !answered && !errors.Is(err, client.ErrNoTopic) && !errors.Is(err, client.ErrNoQueue)
}

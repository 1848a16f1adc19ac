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
	p              *client.Producer
	s              Store
	o              options
	wake           chan struct{}
	topics         *topicHealthTracker
	sent           atomic.Int64 // number of messages sent from the store
	failedAttempts atomic.Int64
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
	t := &topicHealthTracker{forgetAfter: max(2*o.maxBackoff, 20*time.Second), states: map[string]*topicHealth{}}
	return &Outbox{p: p, s: s, o: o, topics: t, wake: make(chan struct{}, 1)}, nil
}

// Wake makes Run poll the store at once. Call it after adding messages, for example after committing their transaction.
func (b *Outbox) Wake() {
	select {
	case b.wake <- struct{}{}:
	default:
	}
}

// Sent returns the total numbers of sent messages and of failed send attempts.
func (b *Outbox) Sent() (messages, failures int64) { return b.sent.Load(), b.failedAttempts.Load() }

// Stats returns the size and age of the store's backlog.
func (b *Outbox) Stats(ctx context.Context) (Stats, error) { return b.s.Stats(ctx) }

// storeTimeout is how long Send tries to write a message to the store, even if the caller's context has ended. It is also the minimum time
// for which Run tries to write the results of sends to the store, even if its lease on the messages has expired.
const storeTimeout = 10 * time.Second

// Send tries to send a message now. If that fails, Send stores the message for [Outbox.Run] and returns kept = true. The message is stored
// without an attempt if earlier messages with the same OrderKey are still in the outbox, or if its topic is known to be unreachable. An
// error means that the message was neither sent nor stored: the message is invalid, the outbox is full, or the store has failed.
func (b *Outbox) Send(ctx context.Context, m *client.Message) (sent client.Sent, kept bool, err error) {
	if err := Prepare(m); err != nil {
		return client.Sent{}, false, err
	}
	wait := b.topics.hasOutage(m.Topic)
	if !wait && m.OrderKey != "" {
		if wait, err = b.s.Waiting(ctx, Lane(m)); err != nil {
			return client.Sent{}, false, fmt.Errorf("send to %s: search the outbox for earlier messages: %w", m.Topic, err)
		}
	}
	var sendErr error
	if !wait {
		if sent, sendErr = b.p.Send(failFastSendContext(ctx), m); sendErr == nil {
			b.topics.update(m.Topic, false, (*topicHealth).recordSuccess)
		}
		if sendErr == nil || isPermanentError(sendErr) {
			return sent, false, sendErr
		}
		if isServerOutage(sendErr) {
			b.topics.update(m.Topic, true, func(s *topicHealth) { s.outage = true })
		}
	}
	storeCtx, cancel := context.WithTimeout(context.WithoutCancel(ctx), storeTimeout)
	defer cancel()
	if err := b.s.Add(storeCtx, m); err != nil {
		return client.Sent{}, false, errors.Join(sendErr, fmt.Errorf("keep message for %s: %w", m.Topic, err))
	}
	b.Wake()
	return client.Sent{ID: m.ID}, true, nil
}

// failFastSendContext returns the context for one send, with two options for the producer. The send fails fast, because the outbox itself
// waits and retries. The shard is chosen by the message's ID, so that a resend reaches the shard that can detect the duplicate.
func failFastSendContext(ctx context.Context) context.Context {
	return cluster.ByID(remoting.FailFast(ctx))
}

// isPermanentError reports whether err means that no server will ever accept the message, so that a retry is useless.
func isPermanentError(err error) bool {
	if e, ok := errors.AsType[*client.ServerError](err); ok {
		return e.Name == "MESSAGE_ILLEGAL"
	}
	return errors.Is(err, client.ErrInvalid)
}

// isServerOutage reports whether err means that the servers are unreachable. An error response from a server, a missing topic and a missing
// queue are not outages.
func isServerOutage(err error) bool {
	_, answered := errors.AsType[*client.ServerError](err)
	return !answered && !errors.Is(err, client.ErrNoTopic) && !errors.Is(err, client.ErrNoQueue)
}

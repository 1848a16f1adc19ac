package queues

import (
	"cmp"
	"context"
	"errors"
	"sync"

	"github.com/metaqio/metaq/internal/gateway"
)

// maxInFlight bounds the copies of one publisher that have no result yet.
const maxInFlight = 4096

// trimInterval is after how many copies for a queue with a length a busy publisher has the surplus dropped.
const trimInterval = 1024

// ErrFull is the result of a message for a queue that has reached its length, and rejects further messages.
var ErrFull = errors.New("the queue has reached its maximum length")

// errNoCopy passes a message without copies through the gateway's publisher, so that its result comes in its turn.
var errNoCopy = errors.New("no copy")

// Publisher stores the messages of one sender in order. One goroutine at a time may call its methods.
type Publisher struct {
	router  router
	ctx     context.Context //nolint:containedctx // messages outlive the calls that publish them
	gateway *gateway.Publisher

	mu       sync.Mutex     // guards the following
	inFlight map[string]int // copies for queues with a length, by topic
	stored   int            // such copies so far
}

// NewPublisher creates a publisher, whose sends fail once ctx has ended.
func (c *Client) NewPublisher(ctx context.Context) *Publisher {
	return &Publisher{
		router: router{s: c.s, host: c.host, caller: c.caller}, ctx: ctx, inFlight: map[string]int{},
		gateway: c.s.opts.Gateway.Open(c.caller.Identity, nil).NewPublisher(ctx, maxInFlight),
	}
}

// Routed is a message whose destinations are known.
type Routed struct{ copies []*routedCopy }

// IsEmpty reports whether the message has no destination.
func (r Routed) IsEmpty() bool { return len(r.copies) == 0 }

// Route finds the destinations of a message, and stores nothing. The result refers to the message's body.
func (p *Publisher) Route(m *Message) (Routed, error) {
	copies, err := p.router.copies(m, true)
	return Routed{copies}, err
}

// Publish sends the copies of a message. It waits only while too many are in flight, or for the length of a queue that may reject them.
// done gets the first error once all copies have a result, in the order of the calls.
func (p *Publisher) Publish(r Routed, done func(error)) {
	if r.IsEmpty() {
		p.gateway.Publish(&gateway.Outgoing{Err: errNoCopy}, func() { done(nil) })
		return
	}
	var first error
	for i, c := range r.copies {
		q := c.to.queue
		limited := q != nil && q.Settings.MaxLength != nil
		if limited {
			c.Err = cmp.Or(c.Err, p.reserve(q))
		}
		p.gateway.Publish(&c.Outgoing, func() {
			first = cmp.Or(first, c.finish(p.router.s))
			if limited {
				p.finishLimited(q)
			}
			if i == len(r.copies)-1 {
				done(first)
			}
		})
	}
}

// Wait returns when all messages have their results.
func (p *Publisher) Wait() { p.gateway.Wait() }

// reserve counts a copy for a queue with a length, and fails if the queue rejects it. Other publishers may exceed the length by what they
// have in flight.
func (p *Publisher) reserve(q *Queue) (err error) {
	if q.Settings.RejectPublish {
		if err = p.checkRoom(q); errors.Is(err, ErrFull) { // the copies in flight may have counted twice, and messages may have expired
			p.Wait()
			err = cmp.Or(p.router.s.trim(p.ctx, q), p.checkRoom(q))
		}
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.inFlight[q.Topic]++
	return err
}

func (p *Publisher) checkRoom(q *Queue) error {
	p.mu.Lock()
	inFlight := p.inFlight[q.Topic]
	p.mu.Unlock()
	n, err := p.router.s.ready(p.ctx, q)
	if err == nil && n+int64(inFlight) >= *q.Settings.MaxLength {
		return ErrFull
	}
	return err
}

// finishLimited has a queue drop its surplus before the last message in flight is confirmed.
func (p *Publisher) finishLimited(q *Queue) {
	p.mu.Lock()
	p.stored++
	p.inFlight[q.Topic]--
	due := p.inFlight[q.Topic] == 0 || p.stored%trimInterval == 0
	if p.inFlight[q.Topic] == 0 {
		delete(p.inFlight, q.Topic)
	}
	p.mu.Unlock()
	if due && q.Settings.dropsHead() {
		_ = p.router.s.trim(p.ctx, q) // the queue's watcher tries again
	}
}

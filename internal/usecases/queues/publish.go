package queues

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"time"

	"github.com/metaqio/metaq/internal/base/period"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/gateway"
	"github.com/metaqio/metaq/message"
)

// maxInFlight bounds the copies of one publisher that have no result yet.
const maxInFlight = 4096

// trimInterval is after how many copies for a queue with a length a busy publisher has the surplus dropped.
const trimInterval = 1024

// spacePause is the time between two attempts to store a message on a full disk.
const spacePause = 500 * time.Millisecond

// ErrFull is the result of a message for a queue that has reached its length, and rejects further messages.
var ErrFull = errors.New("the queue has reached its maximum length")

// errNoCopy passes a message without copies through the gateway's publisher, so that its result comes in its turn.
var errNoCopy = errors.New("no copy")

// Publisher stores the messages of one sender in order. One goroutine at a time may call its methods.
type Publisher struct {
	client  *Client
	router  router
	ctx     context.Context //nolint:containedctx // messages outlive the calls that publish them
	session *gateway.Session
	gateway *gateway.Publisher

	onBlocked func(why error) (wait bool)
	blocked   sync.Mutex // held while a copy waits for disk space

	mu       sync.Mutex      // guards the following
	inFlight map[string]size // copies for queues with a length, by topic
	stored   int             // such copies so far
}

// NewPublisher creates a publisher, whose sends fail once ctx has ended.
func (c *Client) NewPublisher(ctx context.Context) *Publisher {
	session := c.s.opts.Gateway.Open(c.caller.Identity, nil)
	return &Publisher{
		client: c, router: router{s: c.s, host: c.host, caller: c.caller}, ctx: ctx, inFlight: map[string]size{},
		session: session, gateway: session.NewPublisher(ctx, maxInFlight),
	}
}

// WaitForSpace makes messages wait, instead of failing, while the disk has no space for them. report is called before each further attempt
// with the cause, and decides whether to wait. It is called with nil when the wait is over. Call WaitForSpace before the first Publish.
func (p *Publisher) WaitForSpace(report func(why error) (wait bool)) { p.onBlocked = report }

// Routed is a message whose destinations are known.
type Routed struct {
	copies []*routedCopy
	err    error // why this node cannot tell the destinations; it becomes the message's result
}

// IsEmpty reports whether the message has no destination.
func (r Routed) IsEmpty() bool { return len(r.copies) == 0 && r.err == nil }

// Route finds the destinations of a message, and stores nothing. The result refers to the message's body.
func (p *Publisher) Route(m *Message) (Routed, error) {
	if err := p.router.s.sealBlindKeys(p.ctx, m); err != nil {
		return Routed{err: err}, nil
	}
	stale := p.router.s.opts.AwaitCurrent(p.ctx)
	copies, err := p.router.copies(m, true)
	if !mayUse(len(copies) > 0, stale) {
		return Routed{err: stale}, nil
	}
	return Routed{copies: copies}, err
}

// Publish sends the copies of a message. It waits only while too many are in flight, while an earlier one waits for disk space, or for the
// length of a queue that may reject them. done gets the first error once all copies have a result, in the order of the calls.
func (p *Publisher) Publish(r Routed, done func(error)) {
	if len(r.copies) == 0 {
		p.gateway.Publish(&gateway.Outgoing{Err: errNoCopy}, func() { done(r.err) })
		return
	}
	p.blocked.Lock()
	p.blocked.Unlock() //nolint:staticcheck,gocritic // only the wait matters
	var first error
	for i, c := range r.copies {
		if c.isBounded() {
			c.Err = cmp.Or(c.Err, p.reserve(c))
		}
		p.gateway.Publish(&c.Outgoing, func() {
			if p.onBlocked != nil && refusal.LacksSpace(c.Err) {
				p.awaitSpace(c)
			}
			first = cmp.Or(first, c.finish(p.router.s))
			if c.isBounded() {
				p.finishBounded(c)
			}
			if i == len(r.copies)-1 {
				done(first)
			}
		})
	}
}

// awaitSpace repeats a copy until the disk takes it. It gives up when other requests need memory, which the waiting messages hold.
func (p *Publisher) awaitSpace(c *routedCopy) {
	p.blocked.Lock()
	defer p.blocked.Unlock()
	defer p.onBlocked(nil)
	again := []*gateway.Outgoing{&c.Outgoing}
	p.session.SendAll(p.ctx, again) // an earlier copy may have waited already
	for refusal.LacksSpace(c.Err) && p.onBlocked(c.Err) && !p.router.s.opts.Gateway.Memory().Scarce() && period.Sleep(p.ctx, spacePause) {
		p.session.SendAll(p.ctx, again)
	}
}

// Wait returns when all messages have their results.
func (p *Publisher) Wait() { p.gateway.Wait() }

func (c *routedCopy) isBounded() bool {
	return c.to.queue != nil && c.to.queue.Settings.hasLength() && !c.withheld
}

// reserve counts a copy for a queue with a length, and fails if the queue rejects it. Other publishers may exceed the length by what they
// have in flight.
func (p *Publisher) reserve(c *routedCopy) (err error) {
	q, s := c.to.queue, p.router.s
	if q.Settings.RejectPublish {
		if err = p.checkRoom(c); errors.Is(err, ErrFull) { // the copies in flight may have counted twice, and messages may have expired
			p.Wait()
			err = cmp.Or(s.trim(p.ctx, q), p.checkRoom(c))
		}
	}
	if q.Settings.KeepRejected && errors.Is(err, ErrFull) {
		rejected := &Delivery{Message: messageOf(q, &message.Record{Properties: c.request.Properties, Body: c.request.Body}), Queue: q}
		err = cmp.Or(s.publishDead(p.ctx, []discarded{{rejected, Surplus}})[0], err)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if err == nil {
		c.reserved = size{1, int64(len(c.request.Body))}
		p.inFlight[q.Topic] = p.inFlight[q.Topic].plus(c.reserved)
	}
	return err
}

func (p *Publisher) checkRoom(c *routedCopy) error {
	q := c.to.queue
	p.mu.Lock()
	inFlight := p.inFlight[q.Topic]
	p.mu.Unlock()
	stored, err := p.router.s.sizeOf(p.ctx, q)
	if err == nil && stored.plus(inFlight).plus(size{1, int64(len(c.request.Body))}).exceeds(&q.Settings) {
		return ErrFull
	}
	return err
}

// finishBounded has a queue drop its surplus before the last message in flight is confirmed.
func (p *Publisher) finishBounded(c *routedCopy) {
	q := c.to.queue
	p.mu.Lock()
	p.stored++
	left := p.inFlight[q.Topic].minus(c.reserved)
	due := left.messages == 0 || p.stored%trimInterval == 0
	p.inFlight[q.Topic] = left
	if left.messages == 0 {
		delete(p.inFlight, q.Topic)
	}
	p.mu.Unlock()
	if due && q.Settings.dropsHead() {
		_ = p.router.s.trim(p.ctx, q) // the queue's watcher tries again
	}
}

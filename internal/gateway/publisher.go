package gateway

import (
	"context"
	"errors"
	"sync"

	"github.com/metaqio/metaq/internal/base/panics"
)

// Publisher lets one connection have many sends in flight. It collects the messages that arrive while earlier ones are being stored, and
// passes them to [Session.SendAll] together. It is safe for concurrent use.
type Publisher struct {
	session *Session
	ctx     context.Context
	slots   chan struct{} // one for each message without a result
	tasks   panics.Tasks

	mu      sync.Mutex // guards the following
	pending []publication
	sending bool // a goroutine runs sendPending
}

type publication struct {
	*Outgoing
	done func()
}

var errPublisherPanicked = errors.New("the send has failed in the server, and may be stored: see the server's log")

// NewPublisher creates a publisher with at most so many messages in flight. Sends fail once ctx has ended.
func (s *Session) NewPublisher(ctx context.Context, maxInFlight int) *Publisher {
	return &Publisher{session: s, ctx: ctx, slots: make(chan struct{}, maxInFlight)}
}

// Publish queues a message, and waits only while too many are in flight. done is called when the message has its result, in the order of the
// calls of Publish. A failure also fails the messages with the same order key that are in flight.
func (p *Publisher) Publish(m *Outgoing, done func()) {
	p.slots <- struct{}{}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.pending = append(p.pending, publication{m, done})
	if !p.sending {
		p.sending = true
		p.tasks.Go(p.session.gateway.opts.Log, p.sendPending)
	}
}

// Wait returns when all messages have their results. No call of Publish may run meanwhile.
func (p *Publisher) Wait() { p.tasks.Wait() }

func (p *Publisher) sendPending() {
	for round := p.takePending(); len(round) > 0; round = p.takePending() {
		p.send(round)
		p.failFollowers(round)
		for _, m := range round {
			if panicked := panics.Catch(m.done); panicked != nil {
				panicked.Log(p.session.gateway.opts.Log)
			}
			<-p.slots
		}
	}
}

func (p *Publisher) takePending() []publication {
	p.mu.Lock()
	defer p.mu.Unlock()
	round := p.pending
	p.pending, p.sending = nil, len(round) > 0
	return round
}

func (p *Publisher) send(round []publication) {
	messages := make([]*Outgoing, 0, len(round))
	for _, m := range round {
		if m.Err == nil {
			messages = append(messages, m.Outgoing)
		}
	}
	if panicked := panics.Catch(func() { p.session.SendAll(p.ctx, messages) }); panicked != nil {
		panicked.Log(p.session.gateway.opts.Log)
		for _, m := range messages {
			m.Err = errPublisherPanicked
		}
	}
}

// failFollowers fails the pending messages whose order key has failed in a round.
func (p *Publisher) failFollowers(round []publication) {
	failed := failedKeys{}
	for _, m := range round {
		failed.add(m.Outgoing)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, m := range p.pending {
		failed.refuse(m.Outgoing)
	}
}

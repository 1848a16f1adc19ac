package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/metaqio/metaq/client/internal/cluster"
	"github.com/metaqio/metaq/client/internal/merge"
	"github.com/metaqio/metaq/internal/transport/protocol"
)

// sendSequencer preserves the order of the asynchronous requests to fixed queues of one topic at one broker.
//
// Normally it only numbers the requests, which are sent at once, because a connection preserves their order. It stalls when a request
// cannot use the connection of the earlier ones, or must be retried. All requests are then blocked, and one goroutine waits for the
// outstanding responses, delivers the oldest blocked request alone, and releases the others in order.
type sendSequencer struct {
	p *Producer

	sending sync.Mutex // held while a request is numbered and passed to its connection; guards the next two fields
	next    int64      // number of the next message
	retired bool       // the sequence was idle and has been removed from the producer's table

	mu           sync.Mutex    // guards the fields below
	idle         sync.Cond     // signaled when no request is in flight any more
	link         *cluster.Link // connection of the requests in flight
	inFlight     int
	blocked      []*blockedSend // sends that wait for drain, sorted by number
	expired      int            // how many of the blocked sends have expired
	stalled      bool           // the drain goroutine is running, and new sends must be blocked
	newlyBlocked bool           // a send was blocked after drain last began to release sends, so no more may be released
	topicExists  bool           // drain has delivered a message, so the topic exists
}

// blockedSend is a send that waits in a stalled sequence. If stopExpiry returns true, its caller owns the send; otherwise the send has
// already expired.
type blockedSend struct {
	send       *pendingSend
	number     int64
	sendAlone  bool
	expired    bool
	ctx        context.Context //nolint:containedctx // the send expires when this context ends
	cancel     context.CancelFunc
	stopExpiry func() bool
}

// sequencerTable is a producer's table of sequences, one for each pair of a topic and a broker.
type sequencerTable struct {
	mu       sync.RWMutex // guards by
	byTarget map[merge.Target]*sendSequencer
}

// maxSequencers is the table size at which a producer removes its idle sequences.
const maxSequencers = 1 << 14

// errSendBlocked is the cause of failure for a blocked send that is given up and has no error from an earlier attempt.
var errSendBlocked = fmt.Errorf("%w: the message has waited for a connection, or for earlier ones whose order it keeps", ErrUnavailable)

// lockSequencer returns the sequence of a topic at a broker, with its sending lock held.
func (p *Producer) lockSequencer(to merge.Target) *sendSequencer {
	for {
		p.sequencers.mu.RLock()
		s := p.sequencers.byTarget[to]
		p.sequencers.mu.RUnlock()
		if s == nil {
			s = p.addSequencer(to)
		}
		s.sending.Lock()
		if !s.retired {
			return s
		}
		s.sending.Unlock()
	}
}

func (p *Producer) addSequencer(to merge.Target) *sendSequencer {
	t := &p.sequencers
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.byTarget[to] != nil {
		return t.byTarget[to]
	}
	if len(t.byTarget) >= maxSequencers {
		maps.DeleteFunc(t.byTarget, func(_ merge.Target, s *sendSequencer) bool { return s.retireIfIdle() })
	}
	s := &sendSequencer{p: p}
	s.idle.L, t.byTarget[to] = &s.mu, s
	return s
}

// retireIfIdle marks the sequence as retired if it is idle, and reports whether it did.
func (s *sendSequencer) retireIfIdle() bool {
	if !s.sending.TryLock() {
		return false
	}
	defer s.sending.Unlock()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.retired = s.inFlight == 0 && !s.stalled
	return s.retired
}

// writeOrEnqueueSend writes the first attempt of a send to send.link, which may be nil if the send has a fixed queue. If it returns false, the send is
// blocked in its sequence, and answer is not called.
func (p *Producer) writeOrEnqueueSend(send *pendingSend, answer func(*protocol.Command, error)) bool {
	if send.requiredQueue == 0 {
		send.link.Go(p.signedRequest(send), answer)
		return true
	}
	s := p.lockSequencer(send.topicAndBroker())
	defer s.sending.Unlock()
	send.sequencer, send.number = s, s.next
	s.next += send.count // reserve a number for each message, in case the batch is split later
	switch {
	case s.tryBeginRequest(send, false):
		send.link.Go(p.signedRequest(send), answer)
		return true
	case send.merged != nil:
		for _, part := range p.splitMergedBatch(send) {
			s.enqueueBlockedSend(part)
		}
		p.returnSendToPool(send)
	default:
		s.enqueueBlockedSend(send)
	}
	return false
}

// tryBeginRequest reports whether a send can be written now without overtaking an earlier one, and if so counts it as in flight. released means that
// the send was blocked before.
func (s *sendSequencer) tryBeginRequest(send *pendingSend, wasBlocked bool) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.stalled && !wasBlocked, s.newlyBlocked, send.link == nil, s.inFlight > 0 && send.link != s.link:
		return false
	case send.createsTopic && !s.topicExists: // sends that wait for the creation of their topic may be stored in any order
		return false
	}
	s.link = send.link
	s.inFlight++
	return true
}

// endRequest records that a request is no longer in flight. A send that will be retried must be blocked again first. s may be nil.
func (s *sendSequencer) endRequest() {
	if s == nil {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.inFlight--; s.inFlight == 0 {
		s.link = nil
		s.idle.Signal()
	}
}

// enqueueBlockedSend queues a send until the earlier ones have been sent, or until its deadline.
func (s *sendSequencer) enqueueBlockedSend(send *pendingSend) {
	h := &blockedSend{send: send, number: send.number, sendAlone: send.sendAlone, ctx: send.ctx, cancel: func() {}}
	if _, ok := send.ctx.Deadline(); !ok {
		if send.deadline.IsZero() {
			send.deadline = time.Now().Add(s.p.o.sendLimit)
		}
		h.ctx, h.cancel = context.WithDeadline(send.ctx, send.deadline)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	h.stopExpiry = context.AfterFunc(h.ctx, func() { s.expireBlockedSend(h) })
	at, _ := slices.BinarySearchFunc(s.blocked, h.number, func(h *blockedSend, number int64) int { return cmp.Compare(h.number, number) })
	s.blocked, s.newlyBlocked = slices.Insert(s.blocked, at, h), true
	if !s.stalled {
		s.stalled = true
		go s.drainBlockedSends()
	}
}

// expireBlockedSend fails a blocked send whose context has ended. Expired entries are removed in bulk, once they are more than half of the list.
func (s *sendSequencer) expireBlockedSend(h *blockedSend) {
	s.mu.Lock()
	h.expired = true
	if s.expired++; 2*s.expired > len(s.blocked) {
		s.blocked, s.expired = slices.DeleteFunc(s.blocked, func(h *blockedSend) bool { return h.expired }), 0
	}
	s.mu.Unlock()
	s.failBlockedSend(h, h.ctx.Err())
}

// failBlockedSend fails a blocked send without another attempt.
func (s *sendSequencer) failBlockedSend(h *blockedSend, why error) {
	h.cancel()
	s.p.finishAsyncSend(h.send, Sent{}, s.p.recordFinalFailure(h.send, fmt.Errorf("%w: %w", why, cmp.Or(h.send.err, errSendBlocked))))
}

// drainBlockedSends delivers the oldest blocked send with retries and then releases the others, and repeats this until no send is blocked.
func (s *sendSequencer) drainBlockedSends() {
	p := s.p
	for failing, done := false, false; !done; done = s.writeBlockedSends() {
		switch h := s.takeOldestWhenIdle(); {
		case h == nil:
		case p.grace.Err() != nil, failing && p.isClosingAndSendOverdue(h.send):
			s.failBlockedSend(h, ErrClosed)
		default:
			sent, err := p.sendWithRetries(h.ctx, h.send, h.send.attempts)
			h.cancel()
			failing = err != nil
			s.mu.Lock()
			s.topicExists = s.topicExists || !failing
			s.mu.Unlock()
			p.finishAsyncSend(h.send, sent, err)
		}
	}
}

// takeOldestWhenIdle waits until nothing is in flight, then removes and returns the oldest blocked send, or nil if there is none.
func (s *sendSequencer) takeOldestWhenIdle() *blockedSend {
	s.mu.Lock()
	defer s.mu.Unlock()
	for s.inFlight > 0 {
		s.idle.Wait()
	}
	return s.takeOldestBlockedSend(true)
}

// takeOldestBlockedSend removes and returns the oldest blocked send. One that must be sent alone is returned only if alone is true. The caller holds mu.
func (s *sendSequencer) takeOldestBlockedSend(alone bool) *blockedSend {
	for len(s.blocked) > 0 && (alone || !s.blocked[0].sendAlone) {
		h := s.blocked[0]
		s.blocked[0], s.blocked = nil, s.blocked[1:]
		if h.stopExpiry() {
			return h
		}
	}
	return nil
}

// writeBlockedSends sends the blocked requests without waiting for responses, as far as that preserves their order. It reports whether the stall has
// ended.
func (s *sendSequencer) writeBlockedSends() (done bool) {
	s.sending.Lock()
	defer s.sending.Unlock()
	s.mu.Lock()
	s.newlyBlocked = false
	s.mu.Unlock()
	for {
		s.mu.Lock()
		h := s.takeOldestBlockedSend(false)
		if h == nil {
			done = len(s.blocked) == 0
			s.stalled, s.newlyBlocked = !done, !done
			s.mu.Unlock()
			return done
		}
		s.mu.Unlock()
		send := h.send
		send.link, send.attemptStart = nil, time.Now()
		if s.p.grace.Err() == nil && s.p.chooseQueue(h.ctx, send, send.attemptStart) == nil {
			send.link = send.to.SendConn()
		}
		h.cancel()
		if !s.tryBeginRequest(send, true) {
			s.enqueueBlockedSend(send)
			return false
		}
		send.link.Go(s.p.signedRequest(send), send.onResponse)
	}
}

// enqueueRetry queues a failed send for another attempt, and reports whether a retry is allowed.
func (s *sendSequencer) enqueueRetry(send *pendingSend, err error) bool {
	if !s.p.shouldAwaitServer(send.ctx, send, err) {
		send.attempts++
		send.sendAlone = errors.Is(err, ErrRefused) && cluster.Transient(err) // of several, the server might again take only some
	}
	if send.attempts > s.p.o.retries {
		return false
	}
	send.err = err
	s.enqueueBlockedSend(send)
	return true
}

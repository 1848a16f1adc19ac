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

// sendSequencer preserves the order of asynchronous sends that must use a specific queue, for example because of an OrderKey. A producer
// has one sequencer for each pair of a topic and a broker.
//
// Normally the sequencer only numbers the sends and writes them at once, because one connection preserves their order, and MetaQ refuses those
// behind a refused one (see protocol.FlagFollows). The sequencer stalls
// when a send must be retried, or cannot use the same connection as the sends in flight. New sends are then blocked: they wait in a list.
// One goroutine waits for the outstanding responses, completes the oldest blocked send alone, and then writes the others in order.
type sendSequencer struct {
	p     *Producer
	chain int32 // its number on the client's connections

	sending sync.Mutex // held while a send is numbered and written to its connection; guards next and retired
	next    int64      // sequence number for the next message
	retired bool       // the sequencer was idle and has been removed from the producer's sequencerTable

	mu           sync.Mutex    // guards the fields below
	idle         sync.Cond     // signaled when no request is in flight any more
	link         *cluster.Link // connection of the requests in flight
	inFlight     int
	blocked      []*blockedSend // sends that wait for drainBlockedSends, sorted by sequence number
	expired      int            // number of entries in blocked whose context has ended
	stalled      bool           // drainBlockedSends is running, so new sends must wait in blocked
	newlyBlocked bool           // a send was blocked since writeBlockedSends last began, so later sends must not be written
	topicExists  bool           // drainBlockedSends has sent a message successfully, so the topic exists
}

// blockedSend is a send that waits in a sendSequencer for a connection or for earlier sends. The send fails (expires) when ctx ends.
// stopExpiry prevents that; if it returns false, the send has already expired and must not be used.
type blockedSend struct {
	send       *pendingSend
	number     int64
	sendAlone  bool
	expired    bool
	ctx        context.Context //nolint:containedctx // the send expires when this context ends
	cancel     context.CancelFunc
	stopExpiry func() bool
}

// sequencerTable contains a producer's sendSequencers, one for each pair of a topic and a broker.
type sequencerTable struct {
	mu       sync.RWMutex // guards byTarget
	byTarget map[merge.Target]*sendSequencer
}

// sequencerCleanupThreshold is the number of sendSequencers at which a producer removes the idle ones.
const sequencerCleanupThreshold = 1 << 14

// errSendBlocked is the cause reported for a send that fails while it waits in a sendSequencer, unless an earlier attempt left an error.
var errSendBlocked = fmt.Errorf("%w: the message has waited for a connection, or for earlier ones whose order it keeps", ErrUnavailable)

// lockSequencer returns the sendSequencer for a topic and broker, and creates it if necessary. The caller must unlock the sequencer's mutex
// named sending.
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
	if len(t.byTarget) >= sequencerCleanupThreshold {
		maps.DeleteFunc(t.byTarget, func(_ merge.Target, s *sendSequencer) bool { return s.retireIfIdle() })
	}
	s := &sendSequencer{p: p, chain: int32(p.c.chains.Add(1)%protocol.MaxChain + 1)}
	s.idle.L, t.byTarget[to] = &s.mu, s
	return s
}

// retireIfIdle marks the sequencer as no longer usable if it has no blocked or in-flight sends, and reports whether it did. The caller then
// removes the sequencer from the producer's table.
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

// writeOrEnqueueSend writes the first request of an asynchronous send to the connection send.link, and returns true; answer then gets the
// response. A send that must use a specific queue may instead have to wait for a connection (send.link is nil) or for earlier sends. It is
// then queued in its sendSequencer, the result is false, and answer is never called.
func (p *Producer) writeOrEnqueueSend(send *pendingSend, answer func(*protocol.Command, error)) bool {
	if send.requiredQueue == 0 {
		send.link.Go(p.signedRequest(send), answer)
		return true
	}
	s := p.lockSequencer(send.topicAndBroker())
	defer s.sending.Unlock()
	send.sequencer, send.number = s, s.next
	s.next += send.count // reserve a sequence number for each message, in case a batch is split later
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

// tryBeginRequest reports whether a send can be written now without overtaking an earlier one, and if so counts it as in flight. wasBlocked
// is true for a send that has already waited in s.blocked.
func (s *sendSequencer) tryBeginRequest(send *pendingSend, wasBlocked bool) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.stalled && !wasBlocked, s.newlyBlocked, send.link == nil, s.inFlight > 0 && send.link != s.link:
		return false
	// A server may reorder requests that wait for the creation of their topic, so such sends go one at a time until the topic exists.
	case send.createsTopic && !s.topicExists:
		return false
	}
	s.link, send.chainFlags = send.link, s.chain<<protocol.ChainShift
	if s.inFlight > 0 {
		send.chainFlags |= protocol.FlagFollows
	}
	s.inFlight++
	return true
}

// endRequest records that a request is no longer in flight. If its send will be retried, the caller must first pass the send to
// enqueueBlockedSend, so that no later send overtakes it. s may be nil.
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

// enqueueBlockedSend makes a send wait until the earlier sends have been written, or until its deadline. It starts drainBlockedSends if
// that goroutine is not running.
func (s *sendSequencer) enqueueBlockedSend(send *pendingSend) {
	send.chainFlags = 0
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

// expireBlockedSend fails a waiting send whose context has ended. Expired entries are removed from s.blocked in bulk, once they make up
// more than half of the list.
func (s *sendSequencer) expireBlockedSend(h *blockedSend) {
	s.mu.Lock()
	h.expired = true
	if s.expired++; 2*s.expired > len(s.blocked) {
		s.blocked, s.expired = slices.DeleteFunc(s.blocked, func(h *blockedSend) bool { return h.expired }), 0
	}
	s.mu.Unlock()
	s.failBlockedSend(h, h.ctx.Err())
}

// failBlockedSend fails a send that was waiting in the sequencer, without another attempt.
func (s *sendSequencer) failBlockedSend(h *blockedSend, why error) {
	h.cancel()
	s.p.finishAsyncSend(h.send, Sent{}, s.p.recordFinalFailure(h.send, fmt.Errorf("%w: %w", why, cmp.Or(h.send.err, errSendBlocked))))
}

// drainBlockedSends sends everything that waits in the sequencer. It completes the oldest waiting send alone, with retries, and then writes
// the others in order. It repeats these two steps until no send is waiting.
func (s *sendSequencer) drainBlockedSends() {
	p := s.p
	for failing, done := false, false; !done; done = s.writeBlockedSends() {
		switch h := s.awaitResponsesAndTakeOldestSend(); {
		case h == nil:
		case p.grace.Err() != nil, failing && p.hasTimedOutDuringClose(h.send):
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

// awaitResponsesAndTakeOldestSend waits until no request is in flight. It then removes and returns the oldest waiting send, or nil if there
// is none.
func (s *sendSequencer) awaitResponsesAndTakeOldestSend() *blockedSend {
	s.mu.Lock()
	defer s.mu.Unlock()
	for s.inFlight > 0 {
		s.idle.Wait()
	}
	return s.takeOldestBlockedSend(true)
}

// takeOldestBlockedSend removes and returns the oldest waiting send that has not expired, or nil if there is none. It also returns nil if
// that send must be the only request in flight and the argument alone is false. The caller holds s.mu.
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

// writeBlockedSends writes the waiting sends in order, without waiting for responses, and stops at the first one that cannot be written
// safely. It returns true if no send is waiting any more.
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

// enqueueRetry queues a failed send for another attempt. It returns false, and queues nothing, if the send has used up its retries.
func (s *sendSequencer) enqueueRetry(send *pendingSend, err error) bool {
	if !s.p.shouldAwaitServer(send.ctx, send, err) {
		send.attempts++
		// After a temporary refusal, retry the send with no other request in flight. Otherwise the server might again refuse this send and
		// accept a later one.
		send.sendAlone = errors.Is(err, ErrRefused) && cluster.Transient(err)
	}
	if send.attempts > s.p.o.retries {
		return false
	}
	send.err = err
	s.enqueueBlockedSend(send)
	return true
}

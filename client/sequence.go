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

// sequence keeps the order of the asynchronous requests that go to fixed queues of one topic at one broker.
//
// While all is well it only numbers them, and they leave at once: a connection keeps their order. It stalls when a request cannot follow the
// earlier ones on their connection, or has to be repeated. Then it holds all requests, and one goroutine waits for the outstanding answers, delivers
// the oldest held one alone, and lets the others leave in their order.
type sequence struct {
	p *Producer

	sending sync.Mutex // held while a request is numbered and given to its connection; guards the following two
	next    int64
	retired bool // it is no longer in the producer's table

	mu       sync.Mutex    // guards the following
	quiet    sync.Cond     // underWay has become 0
	link     *cluster.Link // of the requests under way
	underWay int
	held     []*heldParcel // by number
	expired  int           // of held
	stalled  bool          // drain runs
	failed   bool          // a request has come back since drain took the oldest
	stored   bool          // drain has delivered a message, so the topic exists
}

// heldParcel is a parcel that waits in a sequence. It belongs to whoever gets true from keep; otherwise it has expired.
type heldParcel struct {
	pc      *parcel
	number  int64
	alone   bool
	expired bool
	ctx     context.Context //nolint:containedctx // ends the wait
	cancel  context.CancelFunc
	keep    func() bool
}

// sequences are those of a producer.
type sequences struct {
	mu sync.RWMutex // guards by
	by map[merge.Target]*sequence
}

// maxSequences is from how many on the idle ones are dropped.
const maxSequences = 1 << 14

var errHeld = fmt.Errorf("%w: the message has waited for a connection, or for earlier ones whose order it keeps", ErrUnavailable)

// sequenceOf returns the sequence of a topic at a broker, with its sending lock held.
func (p *Producer) sequenceOf(to merge.Target) *sequence {
	for {
		p.sequences.mu.RLock()
		s := p.sequences.by[to]
		p.sequences.mu.RUnlock()
		if s == nil {
			s = p.addSequence(to)
		}
		s.sending.Lock()
		if !s.retired {
			return s
		}
		s.sending.Unlock()
	}
}

func (p *Producer) addSequence(to merge.Target) *sequence {
	t := &p.sequences
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.by[to] != nil {
		return t.by[to]
	}
	if len(t.by) >= maxSequences {
		maps.DeleteFunc(t.by, func(_ merge.Target, s *sequence) bool { return s.retire() })
	}
	s := &sequence{p: p}
	s.quiet.L, t.by[to] = &s.mu, s
	return s
}

// retire ends a sequence if it is idle.
func (s *sequence) retire() bool {
	if !s.sending.TryLock() {
		return false
	}
	defer s.sending.Unlock()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.retired = s.underWay == 0 && !s.stalled
	return s.retired
}

// transmit gives the first attempt of a parcel to pc.link, which may be nil if the parcel has a fixed queue. If it returns false, the parcel's
// sequence holds it, and answer is not called.
func (p *Producer) transmit(pc *parcel, answer func(*protocol.Command, error)) bool {
	if pc.at == 0 {
		pc.link.Go(p.request(pc), answer)
		return true
	}
	s := p.sequenceOf(pc.target())
	defer s.sending.Unlock()
	pc.sequence, pc.number = s, s.next
	s.next += pc.count // each message of a batch has a number of its own if they are separated
	switch {
	case s.depart(pc, false):
		pc.link.Go(p.request(pc), answer)
		return true
	case pc.merged != nil:
		for _, part := range p.separate(pc) {
			s.hold(part)
		}
		p.reuse(pc)
	default:
		s.hold(pc)
	}
	return false
}

// depart counts a parcel as under way, if its connection keeps it behind all earlier ones. released says that it was held.
func (s *sequence) depart(pc *parcel, released bool) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.stalled && !released, s.failed, pc.link == nil, s.underWay > 0 && pc.link != s.link:
		return false
	case pc.makes && !s.stored: // a server stores in any order the sends that wait for their topic
		return false
	}
	s.link = pc.link
	s.underWay++
	return true
}

// answered ends what depart began, after a parcel that failed is held again. s may be nil.
func (s *sequence) answered() {
	if s == nil {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.underWay--; s.underWay == 0 {
		s.link = nil
		s.quiet.Signal()
	}
}

// hold keeps a parcel until it is its turn, or its time is over.
func (s *sequence) hold(pc *parcel) {
	h := &heldParcel{pc: pc, number: pc.number, alone: pc.alone, ctx: pc.ctx, cancel: func() {}}
	if _, ok := pc.ctx.Deadline(); !ok {
		if pc.until.IsZero() {
			pc.until = time.Now().Add(s.p.o.limit)
		}
		h.ctx, h.cancel = context.WithDeadline(pc.ctx, pc.until)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	h.keep = context.AfterFunc(h.ctx, func() { s.expire(h) })
	at, _ := slices.BinarySearchFunc(s.held, h.number, func(h *heldParcel, number int64) int { return cmp.Compare(h.number, number) })
	s.held, s.failed = slices.Insert(s.held, at, h), true
	if !s.stalled {
		s.stalled = true
		go s.drain()
	}
}

func (s *sequence) expire(h *heldParcel) {
	s.mu.Lock()
	h.expired = true
	if s.expired++; 2*s.expired > len(s.held) {
		s.held, s.expired = slices.DeleteFunc(s.held, func(h *heldParcel) bool { return h.expired }), 0
	}
	s.mu.Unlock()
	s.giveUp(h, h.ctx.Err())
}

// giveUp fails a held parcel without another attempt.
func (s *sequence) giveUp(h *heldParcel, why error) {
	h.cancel()
	s.p.finish(h.pc, Sent{}, s.p.fail(h.pc, fmt.Errorf("%w: %w", why, cmp.Or(h.pc.err, errHeld))))
}

// drain runs until nothing is held.
func (s *sequence) drain() {
	p := s.p
	for failing, done := false, false; !done; done = s.release() {
		switch h := s.oldest(); {
		case h == nil:
		case p.grace.Err() != nil, failing && p.overdue(h.pc):
			s.giveUp(h, ErrClosed)
		default:
			sent, err := p.deliver(h.ctx, h.pc, h.pc.tried)
			h.cancel()
			failing = err != nil
			s.mu.Lock()
			s.stored = s.stored || !failing
			s.mu.Unlock()
			p.finish(h.pc, sent, err)
		}
	}
}

// oldest waits until nothing is under way, and takes the oldest parcel; nil if there is none.
func (s *sequence) oldest() *heldParcel {
	s.mu.Lock()
	defer s.mu.Unlock()
	for s.underWay > 0 {
		s.quiet.Wait()
	}
	return s.take(true)
}

// take takes the oldest parcel; one that has to go alone only if that is asked for. mu is held.
func (s *sequence) take(alone bool) *heldParcel {
	for len(s.held) > 0 && (alone || !s.held[0].alone) {
		h := s.held[0]
		s.held[0], s.held = nil, s.held[1:]
		if h.keep() {
			return h
		}
	}
	return nil
}

// release lets the held parcels leave without waiting for answers, as far as that keeps their order. It tells whether the stall has ended.
func (s *sequence) release() (done bool) {
	s.sending.Lock()
	defer s.sending.Unlock()
	s.mu.Lock()
	s.failed = false
	s.mu.Unlock()
	for {
		s.mu.Lock()
		h := s.take(false)
		if h == nil {
			done = len(s.held) == 0
			s.stalled, s.failed = !done, !done
			s.mu.Unlock()
			return done
		}
		s.mu.Unlock()
		pc := h.pc
		pc.link, pc.began = nil, time.Now()
		if s.p.grace.Err() == nil && s.p.choose(h.ctx, pc, pc.began) == nil {
			pc.link = pc.to.SendConn()
		}
		h.cancel()
		if !s.depart(pc, true) {
			s.hold(pc)
			return false
		}
		pc.link.Go(s.p.request(pc), pc.answer)
	}
}

// repeat holds a parcel for another attempt, and tells whether it gets one.
func (s *sequence) repeat(pc *parcel, err error) bool {
	if !s.p.awaits(pc.ctx, pc, err) {
		pc.tried++
		pc.alone = errors.Is(err, ErrRefused) && cluster.Transient(err) // of several, the server might again take only some
	}
	if pc.tried > s.p.o.retries {
		return false
	}
	pc.err = err
	s.hold(pc)
	return true
}

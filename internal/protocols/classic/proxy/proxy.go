package proxy

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/protocols/classic/auth"
	"github.com/metaqio/metaq/internal/protocols/classic/codes"
	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/internal/transport/remoting"
	"github.com/metaqio/metaq/message"
)

// A proxy gives the requests of one client's connection to the leader: to the local broker, or over an upstream connection. It keeps each
// request until it is answered.
//
// When the leader changes, new requests wait until the old leader has answered all that it got. Refused requests and sends in doubt go to
// the new leader first, so the order is kept. If the old leader does not answer another request that may have changed something, or no
// leader settles the sends, the connection is closed: every client treats that as an unknown outcome.
//
// A proxy belongs to the driver of its session.
type proxy struct {
	w *Worker
	s *remoting.Session

	to             broker.Leader // the leader that gets the requests, or got them last
	local          *Link         // set if the leader is this node
	upstream       *upstream     // set if the leader is another node
	leaving        time.Time     // when the proxy stopped sending to the leader; zero while it sends
	leaderUnusable bool          // the leader has refused a request, or the upstream is broken
	retryAt        time.Time     // the leader is not tried again before this time

	copies  copies
	sent    unanswered
	queue   []*pending // still to be passed on
	count   uint64     // requests so far
	bytes   int        // size of the kept requests
	blocked bool       // too many bytes are kept, so the session is not read

	spooling int // sends that wait for the node's spool

	doubts
	beat   lastBeat
	signIn auth.SignIn
	timed  bool // a timer will call advance
	closed bool
}

// pending is a request that is not answered yet.
type pending struct {
	frame             []byte
	code, opaque      int32
	oneWay            bool
	direct            bool        // it was served as it came, and nobody refers to its frame
	inDoubt           bool        // it is a send that a leader may have stored
	mayBeStored       bool        // it is another request with messages, which a leader has received
	needsLeader       bool        // serveAlone has passed over it
	bound             searchBound // of its records
	notLeaderRefusals int
	number            uint64
	since             time.Time // when it entered the queue
	next              *pending  // in a pendingList
	slab              *slab     // in which it lies; may be nil
}

// mayBeRefused is false if a refusal would wrongly say that nothing was stored.
func (r *pending) mayBeRefused() bool { return !r.inDoubt && !r.mayBeStored }

func (r *pending) size() int { return cap(r.frame) + 128 }

const (
	// A connection is not read while it has more than maxKept bytes of requests, or more than minKept when the node's budget for them is
	// exhausted.
	maxKept, minKept = 32 << 20, 64 << 10
	// pipelineBytes of requests show that a client does not wait for each answer.
	pipelineBytes = 16 << 10
	// maxNotLeaderRetries is how often a request is forwarded again after a not-leader refusal.
	maxNotLeaderRetries = 8
	// recheckPeriod is the interval at which a proxy checks its waiting requests.
	recheckPeriod = 50 * time.Millisecond
)

var errFateUnknown = fmt.Errorf("%w: the leader was lost before it answered", remoting.ErrClosed)

var errReplaced = refusal.New(refusal.NotSubscribed, "the consumer's subscription not exist: the leader has changed, and the client has moved to another connection")

func (w *Worker) newProxy(s *remoting.Session) *proxy {
	p, n := &proxy{w: w, s: s}, w.node
	n.mu.Lock()
	defer n.mu.Unlock()
	n.proxies[p] = struct{}{}
	return p
}

// serve takes a request of the client.
func (p *proxy) serve(c *protocol.Command) {
	w := p.w
	switch {
	case p.full():
		p.blocked = true
		p.s.Block()
		return
	case codes.Has(c.Code, codes.Registers):
		p.direct().Serve(c)
		return
	case abandoned(p.s, c.Code, c.IsOneway()):
		p.fail(c, refusal.ErrAbandoned)
		return
	case codes.Has(c.Code, codes.EditsRoutes) && w.loop.Term() == 0:
		silent := *c
		silent.Flag |= protocol.FlagOneway
		p.direct().Serve(&silent)
	}
	if p.local == nil || !p.leaving.IsZero() || w.loop.Term() != p.to.Term {
		p.enqueue(p.keep(c, false))
		if p.leaving.IsZero() || !p.timed { // leaving looks at all that is unanswered: not for each request
			p.advance()
		} else {
			p.serveCutOff()
		}
		return
	}
	if !c.IsOneway() {
		r := p.keep(c, true)
		r.bound = p.bound()
		p.sent.add(r)
	}
	p.trackHeartbeat(c.Code, p.s.Frame())
	p.local.conn.Serve(c)
}

// abandoned reports whether a request must be dropped because its client no longer waits for the answer. A node that was frozen finds such
// requests in its socket buffers; meanwhile the client may have repeated them at another node, and made later changes that they would undo.
func abandoned(s *remoting.Session, code int32, oneWay bool) bool {
	return !oneWay && codes.Has(code, codes.NeedsClient) && s.PeerClosed()
}

func (p *proxy) full() bool {
	return p.bytes > minKept && (p.bytes > maxKept || p.s.Anonymous() || int64(p.w.kept) > p.w.node.memory.CapacityForCopies())
}

// keep copies the request that is being served.
func (p *proxy) keep(c *protocol.Command, direct bool) *pending {
	r := p.copies.make(p.s.Frame(), direct && p.bytes >= pipelineBytes && codes.Has(c.Code, codes.PlainSend))
	p.count++
	r.code, r.opaque, r.oneWay, r.number, r.direct = c.Code, c.Opaque, c.IsOneway(), p.count, direct
	p.account(r.size())
	return r
}

// account adds to the count of kept bytes; a negative number subtracts.
func (p *proxy) account(bytes int) {
	if p.closed {
		return
	}
	p.bytes += bytes
	p.w.kept += bytes
	if p.blocked && !p.full() {
		p.blocked = false
		p.s.Release()
	}
}

func (p *proxy) enqueue(r *pending) {
	r.since, r.direct = time.Now(), false
	p.queue = append(p.queue, r)
}

// Verdict is what an answer means to the proxy.
type Verdict struct {
	NotLeader bool               // a not-leader refusal: see [codes.IsNotLeader]
	stopping  bool               // another node has stopped before it knew the outcome
	Stored    []message.Position // of a send's messages
}

// answered takes an answer of the leader, and says whether it is for the client.
func (p *proxy) answered(opaque int32, v Verdict) (final bool) {
	switch r := p.sent.take(opaque); {
	case r == nil:
		return false
	case v.NotLeader && r.notLeaderRefusals < maxNotLeaderRetries:
		r.notLeaderRefusals++
		p.enqueue(r)
		p.markLeaderUnusable()
	case v.NotLeader && r.inDoubt, v.stopping && r.isSend():
		p.requeue(r)
		p.markLeaderUnusable()
	default:
		final = true
		if r.isSend() {
			p.stored(v.Stored)
		}
		p.account(-r.size())
		if r.direct {
			p.copies.free(r)
		}
	}
	if p.sent.empty() && !p.leaving.IsZero() {
		p.advanceSoon()
	}
	return final
}

// markLeaderUnusable marks the connection to the current leader as unusable.
func (p *proxy) markLeaderUnusable() {
	p.leaderUnusable = true
	if p.leaving.IsZero() {
		p.leaving = time.Now()
		p.advanceSoon()
	}
}

// advanceSoon schedules advance for the next pass of the event loop. Any goroutine may call it.
func (p *proxy) advanceSoon() { p.s.Run(p.advance) }

func (p *proxy) attached() bool { return p.local != nil || p.upstream != nil }

// advance follows a change of leader, and forwards or expires queued requests. REQUIRES: a pass that has not been submitted.
func (p *proxy) advance() {
	leader := p.w.node.opts.Leader()
	if leader.Here && leader.Term != p.w.loop.Term() { // it has changed since the pass began
		leader = broker.Leader{}
		p.advanceLater()
	}
	same := leader.ID == p.to.ID && leader.Term == p.to.Term
	switch {
	case !p.attached():
	case same && !p.leaderUnusable:
		p.leaving = time.Time{}
	default:
		p.leave(leader)
	}
	if p.closed {
		return
	}
	p.expire()
	if !p.attached() && !p.closed && leader.ID != 0 && (len(p.queue) > 0 || p.beat.isCurrent(p.w.node.b)) {
		if same && time.Now().Before(p.retryAt) {
			p.serveCutOff()
			p.advanceLater()
			return
		}
		p.approach(leader)
	}
	for len(p.queue) > 0 && p.leaving.IsZero() && (p.local != nil || p.upstream != nil && p.upstream.open) {
		p.pass(p.dequeue())
	}
	if p.attached() {
		p.asked, p.earlier = 0, nil
	}
	if len(p.queue) > 0 {
		p.serveCutOff()
	}
	if len(p.queue) > 0 || !p.leaving.IsZero() {
		p.advanceLater()
	}
}

func (p *proxy) dequeue() *pending {
	r := p.queue[0]
	p.queue[0], p.queue = nil, p.queue[1:]
	return r
}

// advanceLater schedules advance after a short delay.
func (p *proxy) advanceLater() {
	if !p.timed && !p.closed {
		p.timed = true
		time.AfterFunc(recheckPeriod, func() {
			p.s.Run(func() {
				p.timed = false
				p.advance()
			})
		})
	}
}

// attach begins to give requests to a leader, and first tells it who the client is.
func (p *proxy) attach(leader broker.Leader, in *inquiry) {
	p.to = leader
	beat, user := p.replay()
	if !leader.Here {
		p.upstream = p.dial(in, user)
		if beat != nil {
			p.upstream.send(beat.Append(nil), 0)
		}
		return
	}
	p.local = &Link{p: p}
	p.local.conn = p.w.handler.NewConn(p.s, p.local)
	caller := p.local.conn.Caller()
	caller.Relay = p.localRelay(p.local)
	if beat != nil {
		p.local.conn.ServeAs(cmp.Or(user, &caller.Identity), beat)
	}
}

// pass gives a request of the queue to the leader.
func (p *proxy) pass(r *pending) {
	if abandoned(p.s, r.code, r.oneWay) {
		p.refuse(r, refusal.ErrAbandoned)
		return
	}
	if p.beat.lostMember(r) {
		p.refuse(r, errReplaced)
		return
	}
	p.trackHeartbeat(r.code, r.frame)
	free := r.size()
	if !r.inDoubt {
		r.bound = p.bound()
	}
	if !r.oneWay {
		p.sent.add(r)
		free = 0
	}
	switch {
	case p.upstream != nil:
		p.upstream.send(r.frame, free)
	case r.inDoubt:
		sendAgain(p.s, p.local.conn, decoded(r.frame), p.earlier)
	default:
		p.local.conn.Serve(decoded(r.frame))
		p.account(-free)
	}
}

// decoded is the command in a frame that a session has served.
func decoded(frame []byte) *protocol.Command {
	c := new(protocol.Command)
	_ = c.Decode(frame) // it was decoded before
	return c
}

// leave detaches from the old leader as soon as no answer is worth waiting for.
func (p *proxy) leave(next broker.Leader) {
	if p.leaving.IsZero() {
		p.leaving = time.Now()
	}
	unsafe, sending := p.risks()
	var wait time.Duration
	switch n := p.w.node; {
	case p.upstream != nil && !p.upstream.open:
	case sending && n.settles.Load() <= p.to.Term: // nobody else can tell their fate
		wait, unsafe = n.leaderWait, true
	case unsafe, p.upstream != nil && next.ID == 0 && !p.leaderUnusable: // it may only have been silent for a moment
		wait = n.leaderWait
	case !p.sent.empty(): // messages that a pop has taken would be invisible
		wait = 4 * recheckPeriod
	}
	if time.Since(p.leaving) < wait {
		return
	}
	p.detach()
	if unsafe {
		p.giveUp(errFateUnknown)
		return
	}
	for r := range p.sent.all {
		r.mayBeStored = !r.isSend() && codes.Has(r.code, codes.StoresMessages)
		p.requeue(r)
	}
	p.sent = unanswered{}
	slices.SortFunc(p.queue, func(a, b *pending) int { return cmp.Compare(a.number, b.number) })
}

// risks reports whether the leader has unanswered requests that must not be served twice: sending for sends, and unsafe for all others.
func (p *proxy) risks() (unsafe, sending bool) {
	for r := range p.sent.all {
		if r.isSend() {
			sending = true
		} else if !codes.Has(r.code, codes.Repeatable) {
			return true, sending
		}
	}
	return false, sending
}

func (p *proxy) detach() {
	if p.local != nil {
		p.w.left = append(p.w.left, p.local.conn)
	}
	if p.upstream != nil {
		p.upstream.cancel()
		p.account(-p.upstream.owed)
	}
	p.local, p.upstream, p.leaving, p.leaderUnusable, p.retryAt = nil, nil, time.Time{}, false, time.Now().Add(recheckPeriod)
}

// expire refuses the requests that have waited for a leader in vain.
func (p *proxy) expire() {
	lost := false
	for len(p.queue) > 0 && time.Since(p.queue[0].since) >= p.w.node.leaderWait {
		if !p.queue[0].mayBeRefused() {
			p.giveUp(errFateUnknown)
			return
		}
		if r := p.dequeue(); !p.serveAlone(r) {
			p.refuse(r, refusal.ErrNoLeader)
			lost = lost || r.code == protocol.ReqGetRouteinfoByTopic
		}
	}
	if lost && p.sent.empty() && p.spooling == 0 { // official clients keep to a name server as long as its connection lasts
		p.giveUp(remoting.ErrClosed)
	}
}

// direct returns a new connection whose answers bypass the proxy.
func (p *proxy) direct() Conn { return p.w.handler.NewConn(p.s, nil) }

// fail refuses a request that no leader has received.
func (p *proxy) fail(c *protocol.Command, why error) {
	p.direct().Answer(c, codes.Failure(p.w.node.b, c, why))
}

func (p *proxy) refuse(r *pending, why error) {
	p.fail(decoded(r.frame), why)
	p.account(-r.size())
}

// giveUp refuses what no leader has got, and closes the connection.
func (p *proxy) giveUp(why error) {
	for len(p.queue) > 0 {
		if r := p.dequeue(); r.mayBeRefused() {
			p.refuse(r, refusal.ErrNoLeader)
		}
	}
	p.s.Close(why)
	p.close()
}

// close ends the proxy. What the client sent last, without waiting for an answer, still reaches the leader.
func (p *proxy) close() {
	if h := p.upstream; h != nil && p.leaving.IsZero() {
		for _, r := range p.queue {
			if r.oneWay || !codes.Has(r.code, codes.NeedsClient) {
				h.send(r.frame, 0)
			}
		}
		h.finish()
		p.upstream = nil
	}
	p.detach()
	p.account(-p.bytes)
	p.closed, p.queue = true, nil
	n := p.w.node
	n.mu.Lock()
	defer n.mu.Unlock()
	delete(n.proxies, p)
}

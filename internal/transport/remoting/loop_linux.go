//go:build !portable

package remoting

import (
	"errors"
	"fmt"
	"net"
	"runtime"
	"slices"
	"syscall"
	"time"

	"github.com/metaqio/metaq/internal/transport/eventloop"
)

// sessionSocket is what an event loop keeps with a session.
type sessionSocket struct {
	eventloop.Socket
	fd   int // until the loop adopts it
	slot uint32
}

// sweeps is the number of steps in which a loop looks once at the time limits of all its sessions; it does so four times
// in the shortest of them.
const sweeps = 8

// stallTime is the length of a pause of the process or a worker after which peers are read before their time limits are checked again.
const stallTime = 2 * time.Second

// maxTick is the longest time between two steps of a sweep.
const maxTick = 250 * time.Millisecond

// loop drives many connections from one goroutine. All of its fields belong to that, except the mailbox.
type loop struct {
	core
	poll *eventloop.Poll
	// A round serves each ready session once, in as many passes as that takes: the sessions with events, and those that were blocked.
	events      []eventloop.Event
	roundEvents int // how many events the round began with
	round       []*Session
	ready       []*Session // blocked ones for the next round

	slots []slot
	free  []uint32
	open  int // sessions in slots

	plain, records []byte // buffers of encrypted sessions: what is decrypted, and what is encrypted

	bytes    int // read in this pass
	swept    int // where the sweep is in slots
	nextTick int64
	tick     time.Duration
	nextLate int64
	looked   int64 // when the last pass looked at time limits
}

// slot is an entry of the loop's session table. Its reuse count is part of the token of the session's events, so that a late event never
// reaches a newer session.
type slot struct {
	s   *Session
	use uint32
}

func newLoop(srv *Server) (*loop, error) {
	poll, err := eventloop.NewPoll()
	if err != nil {
		return nil, err
	}
	o := &srv.opts
	if o.ShareThreads {
		if err := poll.ShareThread(); err != nil {
			return nil, errors.Join(err, poll.Close())
		}
	}
	l := &loop{poll: poll, nextLate: noTime}
	l.core.init(srv, l)
	l.core.replace = l.replace
	l.buf = make([]byte, o.ReadPerPass)
	l.box.keep, l.box.wake = keepLoopMail, poll.Wake
	shortest := min(o.IdleTimeout, o.PartialTime, o.MaxOutTime)
	l.tick = min(max(shortest/(4*sweeps), time.Millisecond), maxTick)
	l.worker = o.NewWorker(l)
	return l, nil
}

// run drives the loop until it is stopped and its last session is gone.
func (l *loop) run() {
	if !l.opts.ShareThreads {
		runtime.LockOSThread()
		defer runtime.UnlockOSThread()
	}
	for !l.stop || l.open > 0 {
		if len(l.events)+len(l.round) == 0 {
			l.wait()
		}
		l.begin()
		l.read()
		l.checkTimeouts()
		if !l.finish() {
			return
		}
	}
	l.close()
}

// replace starts another goroutine that continues the loop after store.
func (l *loop) replace() {
	l.srv.wg.Go(func() {
		if l.finishStored() {
			l.run()
		}
	})
}

// close ends the loop. Mail that comes later is refused by the mailbox; what came before is looked at once more.
func (l *loop) close() {
	l.box.close()
	l.begin()
	if l.finish() {
		_ = l.poll.Close() // nothing is left that could suffer
	}
}

// wait begins a round with what is ready, and waits for something only when there is nothing else to do.
func (l *loop) wait() {
	l.round, l.ready = l.ready, l.round
	events, err := l.poll.Ready()
	if err == nil && len(events) == 0 && len(l.round) == 0 && l.box.sleep() {
		events, err = l.poll.Wait(l.waitLimit())
		l.box.awake()
	}
	if err != nil {
		// The set and its buffer are ours alone: this is a mistake in the program, and no connection can be served.
		panic(fmt.Sprintf("wait for connections: %v", err))
	}
	l.events, l.roundEvents = events, len(events)
}

// waitLimit is how long the loop may wait: until the next step of the sweep, or for ever without sessions.
func (l *loop) waitLimit() time.Duration {
	if l.open == 0 {
		return -1
	}
	return max(time.Duration(min(l.nextTick, l.nextLate)-clock()), 0)
}

// read serves the sessions of the current round, until the pass is full.
func (l *loop) read() {
	wasLong := l.bytes >= catchUpShare
	l.bytes = 0
	n := 0
	for ; n < len(l.round) && !l.full(); n++ {
		s := l.round[n]
		s.next = false
		if !s.gone && l.resume(s) {
			s.Touched() // to be watched again
		}
	}
	l.round = slices.Delete(l.round, 0, n)
	maxBytes := l.opts.PassBytes
	if len(l.lagging) > 0 {
		if wasLong && l.readLagging() {
			l.bytes = 0 // they take their answers while the next pass serves the others
			return
		}
		maxBytes = min(maxBytes, max(l.roundEvents*catchUpShare, catchUpBytes/2))
	}
	for len(l.events) > 0 && !l.full() && l.bytes < maxBytes {
		l.react(&l.events[0])
		l.events = l.events[1:]
	}
}

// readLagging serves the lagging consumers without waiting for their turn in the round. It reports whether any has got an answer.
func (l *loop) readLagging() bool {
	before := l.answered
	for _, s := range l.lagging {
		if !s.gone && !l.full() {
			l.readOne(s, false)
		}
	}
	return l.answered > before
}

// full reports whether this pass has produced enough answers, which are then written before more sessions are served.
func (l *loop) full() bool { return l.answered >= l.opts.PassAnswers }

// react does what an event asks for.
func (l *loop) react(ev *eventloop.Event) {
	at := &l.slots[uint32(ev.Token)]
	s := at.s
	if s == nil || at.use != uint32(ev.Token>>32) {
		return
	}
	if ev.Write {
		s.Touched()
	}
	if ev.Read || ev.Broken {
		l.readOne(s, ev.Broken)
	}
}

// readOne reads s once and serves what came.
func (l *loop) readOne(s *Session, broken bool) {
	if !l.reading(s) {
		switch {
		case !broken:
		case s.blocked && !s.paused && !s.ended && len(s.later) <= maxLater/2: // only its unsent answers block it, and send drops them
			s.Touched()
		default:
			l.end(s, ErrBroken, true)
		}
		return
	}
	if s.tls != nil && !s.over {
		l.readTLS(s)
		return
	}
	b, kept := l.readBuffer(s)
	n, errno := s.sock.Read(b[kept:])
	switch {
	case errno == eventloop.Again:
		return
	case errno != 0:
		l.end(s, errnoReason(errno), true)
		return
	case s.over: // lingering: what comes is dropped
		if n == 0 {
			s.hard = true
			s.Touched()
		}
		return
	case n == 0:
		l.halfClosed(s)
		return
	}
	l.bytes += n
	l.pass.bytesIn += int64(n)
	s.activeAt = l.now
	l.feed(s, b[:kept+n])
}

// errnoReason converts an errno to the reason for ending a session.
func errnoReason(errno syscall.Errno) error {
	return fmt.Errorf("%w: %w", ErrBroken, errno)
}

// checkTimeouts ends the sessions whose time limit has passed.
func (l *loop) checkTimeouts() {
	if l.now >= l.nextLate {
		l.nextLate = l.checkLate()
	}
	stood := l.now-l.looked > int64(stallTime)
	l.looked = l.now
	if stood { // nobody was read for long, so nobody is idle yet
		l.nextTick = l.now + int64(sweeps*l.tick)
	}
	if l.now < l.nextTick {
		return
	}
	l.nextTick = l.now + int64(l.tick)
	for range (len(l.slots) + sweeps - 1) / sweeps {
		if l.swept >= len(l.slots) {
			l.swept = 0
		}
		if s := l.slots[l.swept].s; s != nil {
			l.check(s)
		}
		l.swept++
	}
}

// send implements endpoint.
func (l *loop) send(s *Session) {
	if s.hard {
		l.drop(s)
		return
	}
	l.countAnswers(s)
	if s.Pending() > 0 {
		var n, fileBytes int
		var errno syscall.Errno
		switch {
		case s.files != nil:
			n, fileBytes, errno = l.writeWithFiles(s)
		case s.tls == nil:
			n, errno = s.sock.Write(s.Out[s.outAt:])
		default:
			n, errno = l.writeTLS(s)
		}
		switch {
		case errno == eventloop.Again && n+fileBytes == 0:
		case errno != 0 && errno != eventloop.Again:
			if s.eof || s.ended || s.files != nil && errno != syscall.EPIPE && errno != syscall.ECONNRESET { // after a file's error, a frame stays unfinished
				l.end(s, errnoReason(errno), true)
				return
			}
			s.files.close() // what the peer sent before it went, such as last commits, is still to be read
			n, s.files = len(s.Out)-s.outAt, nil
		case s.files != nil && s.files.loading && n+fileBytes == 0:
		default:
			l.pass.bytesOut += int64(n + fileBytes)
			s.activeAt, s.sentAt = l.now, l.now
		}
		s.wrote(&l.core, n)
	} else if s.Out != nil {
		s.wrote(&l.core, 0)
	}
	l.after(s)
}

// after decides what s is to be watched for, and closes it when it is over.
func (l *loop) after(s *Session) {
	l.settled(s)
	pending := s.Pending()
	switch {
	case s.hard || s.gone:
		return
	case s.over && pending == 0 && s.eof:
		l.drop(s)
		return
	case s.over && pending == 0 && !s.linger:
		s.linger = true
		if s.tls != nil {
			l.notifyClose(s)
		}
		s.sock.CloseWrite()
		l.watch(s, lingerTime)
		l.nextLate = min(l.nextLate, s.endAt)
	case l.drained(s) && !s.next:
		s.next = true
		l.ready = append(l.ready, s) // resume makes it read again
	}
	if s.endAt != 0 {
		l.nextLate = min(l.nextLate, s.endAt)
	}
	if err := l.poll.Want(&s.sock.Socket, l.reading(s), pending > 0 && (s.files == nil || !s.files.loading)); err != nil {
		l.end(s, fmt.Errorf("%w: %w", ErrBroken, err), true)
	}
}

// drop closes the connection of s.
func (l *loop) drop(s *Session) {
	s.sock.Close()
	l.forget(s)
	l.leave(s)
}

// forget frees the slot of s.
func (l *loop) forget(s *Session) {
	at := &l.slots[s.sock.slot]
	at.s = nil
	at.use++
	l.free = append(l.free, s.sock.slot)
	l.open--
	s.gone = true
}

// adopt implements endpoint.
func (l *loop) adopt(s *Session) {
	if l.stop {
		eventloop.CloseDescriptor(s.sock.fd)
		l.leave(s)
		return
	}
	at := uint32(len(l.slots))
	if n := len(l.free); n > 0 {
		at = l.free[n-1]
		l.free = l.free[:n-1]
	} else {
		l.slots = append(l.slots, slot{})
	}
	token := uint64(at) | uint64(l.slots[at].use)<<32
	sock, err := l.poll.Add(s.sock.fd, token)
	if err != nil {
		l.warn(&l.srv.throttles.adopt, "closing connection: no loop can take it", s, err)
		eventloop.CloseDescriptor(s.sock.fd)
		l.free = append(l.free, at)
		l.leave(s)
		return
	}
	s.sock.Socket, s.sock.slot = sock, at
	s.activeAt = l.now
	l.slots[at].s = s
	l.open++
	l.expectSignIn(s)
	if s.tls != nil { // the handshake may have read requests along with its last message
		l.events = append(l.events, eventloop.Event{Token: token, Read: true})
	}
	if l.open == 1 {
		l.looked, l.nextTick = l.now, l.now+int64(l.tick)
	}
}

// handOver implements endpoint.
func (l *loop) handOver(s *Session, to protocolKind, prefix []byte) {
	conn, err := l.poll.Conn(&s.sock.Socket)
	l.forget(s)
	if err != nil {
		l.warn(&l.srv.throttles.adopt, "closing connection: cannot hand it over", s, err)
		l.leave(s)
		return
	}
	l.release(s)
	s.SignIn() // the other protocol has bounds of its own
	l.bufs.putOut(s.Out)
	s.Out = nil
	if t := s.tls; t != nil {
		t.transport.Conn, t.transport.detached = &replayConn{Conn: conn, closed: func() {}}, false // the wrapper always has a remote address
		conn = t.conn
	}
	l.srv.serveOther(to, conn, append([]byte(nil), prefix...), s)
}

// sessions implements endpoint.
func (l *loop) sessions(f func(s *Session)) {
	for _, at := range l.slots {
		if at.s != nil {
			f(at.s)
		}
	}
}

// detach makes a session of a connection whose descriptor can be had.
func (srv *Server) detach(conn net.Conn, ln *listener) (*Session, error) {
	s := newSession(conn, ln)
	fd, err := eventloop.Detach(conn)
	if err != nil {
		return nil, err
	}
	s.sock.fd = fd
	return s, nil
}

// abandon closes a session that no loop has adopted.
func (s *Session) abandon() { eventloop.CloseDescriptor(s.sock.fd) }

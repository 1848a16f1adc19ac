package remoting

import (
	"errors"
	"io"
	"net"
	"sync"
	"time"
)

// firstRead is the read buffer of a connection that sends little. It grows when a read fills it.
const firstRead = 4 << 10

// writeStep is how much is written under one time limit.
const writeStep = 64 << 10

// routine drives one connection. A goroutine reads it and makes a pass of what it read. Mail makes a pass too, in a
// goroutine that lives as long as there is mail; so nobody has to interrupt a read. Another one writes while there is
// something to write, so that a peer that does not read is still read. mu makes all of them one driver.
type routine struct {
	mu sync.Mutex
	core
	conn net.Conn
	s    *Session

	kick    chan struct{} // wakes the reading goroutine while it does not read
	small   int           // how many reads in a row used little of the buffer
	out     []byte        // given to the writer, which is not done with it
	busy    int           // memory of what it writes
	writing bool
	wrErr   error
	duty    duty // of the goroutine whose pass ends
}

// serveRoutine drives conn until it is closed. prefix was read from it before. secure is nil for plain text.
func (srv *Server) serveRoutine(conn net.Conn, prefix []byte, ln *listener, secure *tlsState) {
	r := &routine{conn: conn, kick: make(chan struct{}, 1)}
	r.core.init(srv, r)
	r.core.replace = r.replace
	r.bufs.single = true
	r.box.keep = keepSingleMail
	r.box.wake = func() { go r.mail() }
	r.worker = srv.opts.NewWorker(r)
	r.s = newSession(conn, ln)
	r.s.core, r.s.activeAt, r.s.tls = &r.core, r.now, secure
	r.buf = make([]byte, firstRead)
	if !srv.addRoutine(r) {
		conn.Close()
		ln.left(srv)
		return
	}
	r.run(prefix)
}

// run reads until the connection is closed.
func (r *routine) run(prefix []byte) {
	r.mu.Lock()
	r.begin()
	r.expectSignIn(r.s)
	if len(prefix) > 0 {
		r.pass.bytesIn += int64(len(prefix))
		r.feed(r.s, prefix)
	}
	if r.complete(begins) {
		r.goOn(begins)
	}
}

// duty is what a goroutine does after it has completed a pass.
type duty uint8

const (
	begins duty = iota // its first pass, then reads
	reads
	opens  // mail
	writes // nothing: the pass was the end of its work
	closes // the driver
)

// complete ends a pass. It returns false if the pass took so long that another goroutine has taken over the duty, and mu with it.
func (r *routine) complete(then duty) bool {
	r.duty = then
	return r.finish()
}

// goOn does what follows a pass. mu is held before and not after.
func (r *routine) goOn(then duty) {
	switch then {
	case begins:
		if !r.box.sleep() {
			go r.mail()
		}
		r.serve()
	case reads:
		r.serve()
	case opens:
		more := !r.s.gone && !r.box.sleep()
		r.changed()
		r.mu.Unlock()
		if more {
			r.mail()
		}
	case writes:
		r.mu.Unlock()
	case closes:
		r.mu.Unlock()
		r.srv.removeRoutine(r)
	}
}

// replace starts another goroutine that continues after store. The replaced goroutine has mu, and leaves it to the new one.
func (r *routine) replace() {
	then := r.duty
	next := func() {
		if r.finishStored() {
			r.goOn(then)
		}
	}
	if then == opens || then == writes {
		go next()
		return
	}
	r.srv.wg.Go(next)
}

// serve reads, and waits while it may not, until the connection is closed.
func (r *routine) serve() {
	for !r.s.gone {
		more := false
		if r.reading(r.s) {
			more = r.read()
		} else {
			more = r.idle()
		}
		if !more {
			return
		}
	}
	r.box.close()
	r.begin()
	if r.complete(closes) {
		r.goOn(closes)
	}
}

// read reads once and makes a pass of it. mu is held before and after, not while it waits. It is false when another goroutine goes on.
func (r *routine) read() bool {
	s := r.s
	b, kept := r.readBuffer(s)
	r.setReadDeadline()
	r.mu.Unlock()
	n, err := r.conn.Read(b[kept:])
	r.mu.Lock()
	if s.gone {
		return true
	}
	r.begin()
	if n > 0 {
		r.received(b[:kept+n], n)
	}
	switch {
	case err == nil || s.gone:
	case isTimeout(err):
	case s.over, s.hard:
		s.hard = true
		s.Touched()
	case errors.Is(err, io.EOF):
		r.halfClosed(s)
	default:
		r.end(s, errors.Join(ErrBroken, err), true)
	}
	r.check(s)
	return r.complete(reads)
}

// received serves what was read, and gives the read buffer the size that the peer seems to need.
func (r *routine) received(b []byte, n int) {
	s := r.s
	if s.over || r.stop {
		return // lingering, or sent after the stop: what comes is dropped
	}
	r.pass.bytesIn += int64(n)
	s.activeAt = r.now
	r.feed(s, b)
	switch {
	case s.in != nil:
	case n == len(r.buf) && n < r.opts.ReadPerPass:
		r.buf, r.small = make([]byte, min(4*n, r.opts.ReadPerPass)), 0
	case n > len(r.buf)/8 || len(r.buf) == firstRead:
		r.small = 0
	default:
		if r.small++; r.small == 16 {
			r.buf, r.small = make([]byte, firstRead), 0
		}
	}
}

// idle waits, without reading, until the session has changed or its time is over. mu is held before and after. It is false when another goroutine goes on.
func (r *routine) idle() bool {
	if !r.drained(r.s) {
		at, _ := r.due(r.s)
		if r.s.blocked && r.s.Pending() > 0 {
			at = min(at, clock()+int64(scarceOutTime)) // memory may have become scarce by then
		}
		r.mu.Unlock()
		timer := time.NewTimer(time.Duration(min(at, clock()+int64(time.Hour)) - clock()))
		select {
		case <-r.kick:
		case <-timer.C:
		}
		timer.Stop()
		r.mu.Lock()
	}
	if r.s.gone {
		return true
	}
	r.begin()
	r.check(r.s)
	if r.drained(r.s) && r.resume(r.s) {
		r.s.Touched() // it may have nothing more to do
	}
	return r.complete(reads)
}

// setReadDeadline lets a read end when the session has to be looked at.
func (r *routine) setReadDeadline() {
	at, _ := r.due(r.s)
	r.conn.SetReadDeadline(started.Add(time.Duration(at)))
}

// mail makes passes until there is no mail.
func (r *routine) mail() {
	r.mu.Lock()
	for !r.s.gone {
		r.begin()
		if !r.complete(opens) {
			return
		}
		if r.s.gone || r.box.sleep() {
			break
		}
	}
	r.changed()
	r.mu.Unlock()
}

// changed tells the reading goroutine that the session may have changed.
func (r *routine) changed() {
	select {
	case r.kick <- struct{}{}:
	default:
	}
}

// send implements endpoint.
func (r *routine) send(s *Session) {
	if s.hard {
		r.drop(s)
		return
	}
	r.countAnswers(s)
	if n := len(s.Out) - s.outAt; n > 0 && r.wrErr == nil {
		if s.queued == 0 {
			s.sentAt = r.now
		}
		s.queued += n
		if r.out == nil && s.outAt == 0 {
			r.out, s.Out, s.walked = s.Out, nil, 0 // the writer gives it back
		} else {
			r.out = append(r.out, s.Out[s.outAt:]...)
			s.wrote(&r.core, n)
		}
		s.kept = cap(r.out) + r.busy
		if !r.writing {
			r.writing = true
			go r.write()
		}
	} else if s.Out != nil && n == 0 {
		s.wrote(&r.core, 0)
	}
	r.after(s)
}

// after closes s when it is over.
func (r *routine) after(s *Session) {
	r.settled(s)
	switch {
	case s.hard || s.gone:
	case r.wrErr != nil:
		r.end(s, r.wrErr, true)
	case s.over && s.Pending() == 0 && s.eof:
		r.drop(s)
	case s.over && s.Pending() == 0 && !s.linger:
		s.linger = true
		r.watch(s, lingerTime)
		if half, ok := r.conn.(interface{ CloseWrite() error }); ok {
			_ = half.CloseWrite()
		}
	}
	if s.blocked || s.over {
		r.setReadDeadline() // of a read that may be under way
	}
	r.changed()
}

// drop closes the connection of s. The read or write that is under way ends with an error.
func (r *routine) drop(s *Session) {
	r.conn.Close()
	s.queued = 0
	r.leave(s)
	r.changed()
}

// write writes until there is nothing to write.
func (r *routine) write() {
	r.mu.Lock()
	for len(r.out) > 0 && r.wrErr == nil && !r.s.gone {
		b := r.out
		r.out, r.busy = nil, cap(b)
		for at := 0; at < len(b) && r.wrErr == nil; at += writeStep {
			r.step(b[at:min(len(b), at+writeStep)])
		}
		r.bufs.putOut(b)
	}
	r.out, r.writing, r.busy = nil, false, 0
	s := r.s
	s.kept = 0
	if !s.gone {
		r.account(s)
	}
	if s.gone || r.wrErr == nil && !s.blocked && !s.over && !s.eof && !r.stop && len(s.later) == 0 {
		r.mu.Unlock()
		return
	}
	r.begin()
	s.Touched()
	if r.complete(writes) {
		r.mu.Unlock()
	}
}

// step writes b without holding mu. There is no time limit: when the session's is over, the connection is closed, and
// that ends the write.
func (r *routine) step(b []byte) {
	r.mu.Unlock()
	n, err := r.conn.Write(b)
	r.mu.Lock()
	s := r.s
	if s.gone {
		r.wrErr = ErrClosed
		return
	}
	s.queued -= n
	unread := err != nil && !s.eof && !s.ended // what it sent before it went, such as last commits, is still to be read
	if unread {
		s.queued -= len(b) - n
	}
	r.now = clock()
	s.activeAt, s.sentAt = r.now, r.now
	r.srv.counters.bytesOut.Add(int64(n))
	if r.drained(r.s) {
		r.changed()
	}
	if err != nil && !unread {
		r.wrErr = errors.Join(ErrBroken, err)
	}
}

// adopt implements endpoint: the session was there from the beginning.
func (r *routine) adopt(*Session) {}

// handOver implements endpoint.
func (r *routine) handOver(s *Session, to protocolKind, prefix []byte) {
	r.release(s)
	s.SignIn() // the other protocol has bounds of its own
	s.gone = true
	r.conn.SetReadDeadline(time.Time{})
	r.srv.serveOther(to, r.conn, append([]byte(nil), prefix...), s)
}

// sessions implements endpoint.
func (r *routine) sessions(f func(s *Session)) {
	if !r.s.gone {
		f(r.s)
	}
}

func isTimeout(err error) bool {
	var ne net.Error
	return errors.As(err, &ne) && ne.Timeout()
}

//go:build !portable

package remoting

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"syscall"

	"github.com/metaqio/metaq/internal/transport/eventloop"
)

// encryptStep is how much plain text is encrypted for one write. It bounds the records that a session keeps while its socket is full.
const encryptStep = 128 << 10

// readTLS reads an encrypted session once, and serves all complete records. None stays in crypto/tls, because no event would report it.
func (l *loop) readTLS(s *Session) {
	records := l.buf
	if l.srv.pausing.Load() {
		records = records[:min(len(records), 2*maxInputWhilePaused)]
	}
	n, errno := s.sock.Read(records)
	if errno != 0 && errno != eventloop.Again {
		l.end(s, errnoReason(errno), true)
		return
	}
	plain, err := s.tls.decrypt(l.plain[:0], records[:n])
	l.plain = plain
	l.bytes += n
	l.pass.bytesIn += int64(len(plain))
	if len(plain) > 0 {
		s.activeAt = l.now
	}
	if unsent := s.tls.transport.out; len(unsent) > s.queued { // crypto/tls has answered a key update
		s.queued, s.kept = len(unsent), cap(unsent)
		s.Touched()
	}
	l.feedAll(s, plain)
	switch {
	case s.gone:
	case err != nil && !errors.Is(err, io.EOF):
		l.end(s, fmt.Errorf("%w: %w", ErrBroken, err), true)
	case err == nil && (n > 0 || errno != 0):
	case s.blocked: // the end counts after the requests before it, and no event would report it again
		s.sock.CloseRead()
	default:
		l.halfClosed(s)
	}
}

// feedAll serves bytes that are outside the read buffer, and keeps those that cannot be served now.
func (l *loop) feedAll(s *Session, b []byte) {
	for len(b) > 0 && !s.gone && !s.ended && !s.closing.Load() {
		if s.blocked || !s.known {
			if size := len(s.in) + len(b); size > cap(s.in) {
				if s.in == nil {
					s.sampledBytes, s.sampledAt = 0, l.now
				}
				l.grow(s, size)
			}
			l.feed(s, append(s.in, b...))
			return
		}
		buffer, kept := l.readBuffer(s)
		n := copy(buffer[kept:], b)
		l.feed(s, buffer[:kept+n])
		b = b[n:]
	}
}

// writeTLS writes what is pending until the socket is full, and returns how much of Out it has encrypted. Records that the socket has not taken stay
// pending. errno is Again only if nothing has moved.
func (l *loop) writeTLS(s *Session) (n int, errno syscall.Errno) {
	t, plain, moved := &s.tls.transport, s.Out[s.outAt:], false
	for len(t.out) > 0 || n < len(plain) {
		records, own := t.out, len(t.out) > 0
		if !own {
			step := plain[n:min(len(plain), n+encryptStep)]
			var err error
			if records, err = s.tls.encrypt(l.records[:0], step); err != nil {
				errno = syscall.EPIPE // an alert has ended the connection
				break
			}
			l.records, n = records, n+len(step)
		}
		var written int
		written, errno = s.sock.Write(records)
		moved = moved || written > 0 || !own
		t.out = nil
		if written == len(records) {
			continue
		}
		t.out = records[written:]
		if !own {
			t.out = slices.Clone(t.out)
		}
		break
	}
	switch {
	case errno == eventloop.Again && moved:
		errno = 0
	case errno != 0 && errno != eventloop.Again:
		t.out = nil
	}
	s.queued, s.kept = len(t.out), cap(t.out)
	return n, errno
}

// notifyClose tells the peer that no record follows, if the socket takes that at once. REQUIRES: nothing is pending.
func (l *loop) notifyClose(s *Session) {
	if t := &s.tls.transport; s.tls.conn.CloseWrite() == nil && len(t.out) > 0 {
		_, _ = s.sock.Write(t.out)
		t.out = nil
	}
}

package remoting

import (
	"encoding/binary"
	"fmt"
	"runtime/debug"
	"time"

	"github.com/metaqio/metaq/internal/transport/protocol"
)

// ownRead is how much of an unfinished frame is copied to the front of the shared buffer before each read. A longer
// beginning stays where it is, and the rest is read behind it: a frame that comes byte by byte would else be copied
// as often as it has bytes.
const ownRead = 8 << 10

// maxInputWhilePaused is how much of an unfinished frame a session may buffer while other sessions are paused. A larger request would
// have to wait too.
const maxInputWhilePaused = 32 << 10

// readBuffer returns the buffer for the next read of s, which fills b[kept:]. This is the driver's shared buffer, or the session's own
// buffer for a long unfinished frame. The latter grows as bytes arrive, never by the length that the frame declares.
func (c *core) readBuffer(s *Session) (b []byte, kept int) {
	kept = len(s.in)
	if kept < min(ownRead, len(c.buf)/2) {
		n := len(c.buf)
		if c.srv.pausing.Load() || c.opts.Memory != nil && c.opts.Memory.Scarce() { // a session that sends much must be paused before its data is in memory
			n = min(n, 2*maxInputWhilePaused)
		}
		if len(c.lagging) > 0 {
			n = min(n, catchUpBytes)
		}
		return c.buf[:n], copy(c.buf, s.in)
	}
	whole := int(binary.BigEndian.Uint32(s.in)) + 4
	if kept == cap(s.in) {
		c.grow(s, min(whole, 2*kept))
	}
	// Never beyond the frame: what follows is then in front of the shared buffer again.
	return s.in[:min(cap(s.in), whole)], kept
}

// grow gives s.in a capacity of at least n bytes.
func (c *core) grow(s *Session, n int) {
	old := s.in
	s.in = append(c.bufs.get(n), old...)
	if s.Anonymous() { // now, because the next read may never return
		c.countAnonymousInput(s)
	}
	c.partial(cap(s.in) - cap(old))
	c.bufs.put(old)
}

// partial counts bytes of buffers of unfinished frames.
func (c *core) partial(delta int) {
	c.srv.partial.Add(int64(delta))
}

// feed serves the frames at the front of b, which begins with s.in, and keeps the rest.
func (c *core) feed(s *Session, b []byte) {
	if !s.known {
		var classic bool
		if b, classic = c.recognise(s, b); !classic {
			return
		}
	}
	n := 0
	if !s.blocked && !s.eof {
		n = c.consume(s, b)
	}
	if s.ended || s.closing.Load() {
		c.release(s)
		return
	}
	c.keep(s, b[n:], n > 0)
}

// keep stores what is left of the bytes read. moved says that it is not the unfinished frame that was there before.
func (c *core) keep(s *Session, rest []byte, moved bool) {
	if len(rest) == 0 {
		c.release(s)
		return
	}
	if moved || s.in == nil {
		s.sampledBytes, s.sampledAt = 0, c.now
		c.releaseFrame(s)
	}
	switch {
	case s.in != nil && &rest[0] == &s.in[:1][0]:
		s.in = rest // it was read in place
	case cap(s.in) < len(rest):
		old := s.in
		s.in = append(c.bufs.get(len(rest)), rest...) // rest may be in old
		c.partial(cap(s.in) - cap(old))
		c.bufs.put(old)
	default:
		s.in = s.in[:copy(s.in[:cap(s.in)], rest)]
	}
	if s.Anonymous() {
		c.countAnonymousInput(s)
	}
	if len(rest) > maxInputWhilePaused && !s.paused && c.srv.pausing.Load() {
		c.pause(s, false)
	}
	if len(rest) > ownRead && !s.paused && s.large == nil && c.srv.partial.Load()-c.srv.reserved.Load() > c.opts.MaxPartial {
		c.warn(&c.srv.throttles.buffered, "closing connection: too many bytes of unfinished frames", s, ErrTooBuffered)
		c.end(s, ErrTooBuffered, false)
		c.release(s)
	}
	if len(s.in) > ownRead && c.opts.Memory != nil {
		c.reserveFrame(s)
	}
}

// release gives the buffer of s back when there is nothing in it.
func (c *core) release(s *Session) {
	if s.in == nil {
		return
	}
	c.releaseFrame(s)
	c.partial(-cap(s.in))
	c.bufs.put(s.in)
	s.in = nil
	if s.Anonymous() {
		c.countAnonymousInput(s)
	}
}

// block stops reading and serving s until resume.
func (c *core) block(s *Session) {
	s.blocked = true
	s.sentAt = c.now
}

// consume serves the whole frames at the front of b, and returns their length. It stops early when the session ends. It blocks the session
// when too much output is pending, or when the session has had its share of answers for this pass.
func (c *core) consume(s *Session, b []byte) (n int) {
	answerStart, before := 0, len(s.Out)
	defer func() {
		c.frame = nil
		if r := recover(); r != nil {
			s.Out = s.Out[:min(answerStart, len(s.Out))] // no half answer
			c.panicked(s, r)
		}
	}()
	s.Touched()
	limit := c.outLimit(s)
	for {
		size, err := protocol.FrameSize(b[n:], c.opts.MaxFrame)
		if err != nil {
			c.malformed(s, err)
			return n
		}
		if size == 0 || size > len(b)-n || s.ended || s.closing.Load() {
			return n
		}
		if len(s.Out)-before >= c.opts.PassAnswers || len(s.later) > maxLater {
			c.block(s)
			return n
		}
		frame := b[n : n+size : n+size]
		cmd, err := c.dec.Decode(frame)
		if err != nil {
			c.malformed(s, err)
			return n
		}
		n += size
		c.pass.framesIn++
		if cmd.IsResponse() {
			s.answered(frame, cmd)
			continue
		}
		answerStart = len(s.Out)
		s.seen, c.frame = true, frame
		c.worker.Serve(s, cmd)
		if s.paused { // the request is served again
			c.pass.framesIn--
			return n - size
		}
		if !cmd.IsOneway() {
			s.waiting++
		}
		c.answered += len(s.Out) - answerStart
		if s.Pending() > limit {
			c.block(s)
			return n
		}
	}
}

// resume serves what was left when s was blocked. It reports whether s may be read again.
func (c *core) resume(s *Session) bool {
	s.blocked = false
	if s.ended || s.in == nil {
		return true
	}
	s.sampledBytes, s.sampledAt = int32(len(s.in)), c.now // while it was blocked, nothing could arrive
	c.feed(s, s.in)
	return !s.blocked
}

// panicked ends s after a panic in the worker.
func (c *core) panicked(s *Session, r any) {
	c.opts.Log.Error("closing connection: serving it panicked", "listener", s.listener.name, "remote", s.remote,
		"panic", r, "stack", string(debug.Stack()))
	c.end(s, fmt.Errorf("%w: %v", ErrPanic, r), false)
}

// malformed ends s after a malformed frame.
func (c *core) malformed(s *Session, err error) {
	err = fmt.Errorf("%w: %w", ErrMalformed, err)
	c.warn(&c.srv.throttles.malformed, "closing connection: malformed frame", s, err)
	c.end(s, err, false)
}

// stalled reports whether the unfinished frame of s has grown too slowly since it was last looked at, and looks at it
// anew when that time is over.
func (c *core) stalled(s *Session) bool {
	if s.in == nil || s.blocked || c.now-s.sampledAt < int64(c.opts.PartialTime) {
		return false
	}
	least := int64(c.opts.MinRate) * int64(c.opts.PartialTime/time.Millisecond) / 1000
	if int64(len(s.in))-int64(s.sampledBytes) < max(least, 1) {
		return true
	}
	s.sampledBytes, s.sampledAt = int32(len(s.in)), c.now
	return false
}

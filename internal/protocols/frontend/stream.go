package frontend

import (
	"cmp"
	"errors"
	"time"

	"github.com/metaqio/metaq/internal/base/memory"
)

// forever stands for a read without a deadline.
const forever = 100 * 365 * 24 * time.Hour

// Stream replaces [Conn.ReadFrame] for a protocol whose frames do not begin with their length. The protocol parses what it reads, says how
// many bytes belong to the current frame, and bounds that frame itself. A Stream is for one goroutine.
type Stream struct {
	// IdleTime bounds the silence between two frames, unless it is 0. It begins as that of the listener.
	IdleTime time.Duration

	conn   *Conn
	copies int64

	// These describe the current frame.
	received, reserved int
	waited             time.Duration
	memory             *memory.Reservation // nil while the frame is too small for the budget to count it
}

// NewStream returns the input of a connection. copies is how often a frame is in memory at most.
func (c *Conn) NewStream(copies int) *Stream {
	return &Stream{IdleTime: c.listener.IdleTime(), conn: c, copies: int64(copies)}
}

// Read implements [io.Reader]. It fails once shutdown begins. Any error also cancels the context of [Conn.ContextUntilDisconnect].
func (s *Stream) Read(b []byte) (int, error) {
	kind, limit := idleTimeout, cmp.Or(s.IdleTime, forever)
	if s.received > 0 {
		kind, limit = readTimeout, transferTimeout(s.received)
	}
	s.conn.setReadTimeout(limit - s.waited)
	began := time.Now()
	n, err := s.conn.Read(b)
	if s.received > 0 {
		s.waited += time.Since(began)
	}
	if err != nil {
		s.conn.cancelWaits()
	}
	return n, s.conn.toTimeoutError(err, kind, limit)
}

// ExtendFrame adds bytes to the current frame, and waits for their memory. It reserves twice as much, so that a client cannot keep its
// memory from others by sending a little now and then.
func (s *Stream) ExtendFrame(bytes int) error {
	s.received += bytes
	if s.received <= s.reserved || s.copies*int64(s.received) <= memory.Free {
		return nil
	}
	c, more := s.conn, 2*s.received-s.reserved
	if s.memory == nil {
		s.memory = c.listener.Gateway.Memory().Begin(c.workCtx, c.identity.Addr.Addr(), c)
	}
	s.memory.Transferred()
	if err := s.memory.Take(c.waitCtx, s.copies*int64(more)); errors.Is(err, memory.ErrExhausted) {
		return BadRequest(err)
	} else if err != nil {
		return err
	}
	s.reserved += more
	s.memory.Transfer(more)
	return nil
}

// EndFrame returns the reservation of the current frame, which may be nil. The caller releases it, also when the connection ends.
func (s *Stream) EndFrame() *memory.Reservation {
	reservation := s.memory
	reservation.Transferred()
	reservation.Give(s.copies * int64(s.reserved-s.received))
	s.received, s.reserved, s.waited, s.memory = 0, 0, 0, nil
	return reservation
}

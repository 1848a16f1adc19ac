package remoting

import (
	"context"
	"encoding/binary"

	"github.com/metaqio/metaq/internal/base/memory"
)

const (
	// frameCopies is how often a frame is in memory: in the session's buffer, and in the log's batch or the buffer before it grew.
	frameCopies = 2
	// progressBytes is how much of a large frame has to arrive in the time that the budget allows while others wait.
	progressBytes = 256 << 10
)

// largeFrame is the memory of the frame at the front of a session's input.
type largeFrame struct {
	memory  memory.Reservation
	session *Session
	size    int
	granted bool
	due     int // the length of the input at which the peer has made progress
}

// Interrupt implements [memory.Peer].
func (f *largeFrame) Interrupt() { f.session.Close(ErrTooBuffered) }

// reserveFrame takes the memory for a large unfinished frame, and pauses the session until there is some. Adopted sessions do not wait: the client's
// server has counted their frames, and two servers could wait for each other. Anonymous sessions have tighter bounds of their own.
func (c *core) reserveFrame(s *Session) {
	f := s.large
	if f == nil {
		size := int(binary.BigEndian.Uint32(s.in)) + 4
		if size <= max(memory.Free, len(s.in)) || s.blocked || !s.known || s.adopted || s.Anonymous() {
			return
		}
		f = &largeFrame{session: s, size: size}
		s.large = f
		c.opts.Memory.BeginIn(context.Background(), &f.memory, s.remote.Addr(), f)
		if f.memory.Ask(frameCopies*int64(size), func() { s.Run(f.resume) }) {
			f.grant()
		}
	}
	switch {
	case !f.granted:
		s.Block()
	case s.blocked:
		f.due = 0
		f.memory.Transferred()
	case len(s.in) >= f.due:
		f.due = len(s.in) + progressBytes
		f.memory.Transfer(progressBytes)
	}
}

func (f *largeFrame) grant() {
	f.granted = true
	f.session.core.srv.reserved.Add(int64(f.size))
}

func (f *largeFrame) resume() {
	if f.session.large == f {
		f.grant()
		f.session.Release()
	}
}

// releaseFrame returns the memory of a large frame that was served or dropped.
func (c *core) releaseFrame(s *Session) {
	if f := s.large; f != nil {
		s.large = nil
		if f.granted {
			c.srv.reserved.Add(-int64(f.size))
		}
		f.memory.Release()
	}
}

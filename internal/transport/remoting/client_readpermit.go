package remoting

import (
	"context"
	"net"
	"time"

	"github.com/metaqio/metaq/internal/transport/protocol"
)

// Sizes of a client's read buffer. It grows while reads fill it, and as far as a frame needs, as its bytes come.
const (
	clientRead    = 8 << 10
	clientReadMax = 512 << 10

	minOwnBufferFrame = 32 << 10 // the frame size from which a frame gets its own buffer
	readAfterGiven    = 1 << 10  // the next frame is probably large too, and what is read of it here has to be copied
)

// maxReadGap is how long the read permit may stay free before the client's own goroutine takes it back. A request of the server waits at
// most twice as long.
const maxReadGap = 10 * time.Millisecond

// readPermit is the right to read the connection. It belongs to the client's own goroutine, or to a Call that found no goroutine reading.
// Such a Call reads its answer itself, which saves two goroutine switches. The Call leaves all other frames to the client's goroutine,
// because callbacks may need locks that its caller holds. Client.mu guards the fields.
type readPermit struct {
	own     chan struct{} // the client's goroutine may read
	taken   bool          // somebody reads, or is about to
	expects int           // callers of Expect who still wait
	lends   int           // how often it became free
	seen    int           // the value of lends at the last check
	watch   *time.Timer   // checks whether the permit has been free for too long
	watches bool          // the timer is running
}

// take gives the permit to the client's own goroutine, if it is free.
func (t *readPermit) take() {
	if !t.taken {
		t.taken = true
		t.own <- struct{}{}
	}
}

// lend lets the next Call read.
func (t *readPermit) lend() {
	t.taken = false
	t.lends++
	if !t.watches {
		t.watches = true
		t.watch.Reset(maxReadGap)
	}
}

// look takes the permit back if no Call has read since the last check.
func (t *readPermit) look() {
	t.watches = false
	switch {
	case t.taken: // the current reader will free the permit or pass it on
	case t.lends == t.seen:
		t.take()
	default:
		t.seen = t.lends
		t.watches = true
		t.watch.Reset(maxReadGap)
	}
}

// incoming is the input that has been read but not yet processed. It belongs to the goroutine with the read permit.
type incoming struct {
	buf      []byte
	kept     int
	most     int              // bytes of a frame
	allocate func(int) []byte // see ClientOptions.AnswerMemory
	shared   []byte           // the usual buffer, while buf is that of one frame
	given    bool             // the last read ended such a frame
	answers  protocol.Decoder
	called   bool  // the last answer was a Call's
	err      error // nothing more comes
}

// frame decodes the frame that begins at a byte; nil when it is not whole.
func (in *incoming) frame(at int) (frame []byte, cmd *protocol.Command, err error) {
	b := in.buf[at:in.kept]
	size, err := protocol.FrameSize(b, in.most)
	if err != nil || size == 0 || size > len(b) {
		return nil, nil, err
	}
	frame = b[:size:size]
	if cmd, err = in.answers.Decode(frame); err == nil {
		cmd.Given = nil
		if in.shared != nil {
			cmd.Given = in.buf
		}
	}
	return frame, cmd, err
}

// fill reads once. It is false when the time was over.
func (in *incoming) fill(conn net.Conn) bool {
	free := in.buf[in.kept:]
	if in.given {
		free, in.given = free[:readAfterGiven], false
	}
	n, err := conn.Read(free)
	in.kept += n
	if err != nil && isTimeout(err) {
		return false
	}
	in.err = err
	return true
}

// drop forgets the first bytes, and gives the buffer the size that is needed.
func (in *incoming) drop(used int) {
	buf, rest := in.buf, in.buf[used:in.kept]
	size := 0
	if in.allocate != nil {
		size, _ = protocol.FrameSize(rest, in.most) // frame reports the error
	}
	switch {
	case in.shared != nil && used == 0:
		return
	case in.shared != nil:
		buf, in.shared, in.given = in.shared, nil, true
	case size >= minOwnBufferFrame && size > len(rest):
		buf, in.shared = in.allocate(size), buf
	case len(rest) == len(buf), in.kept == len(buf) && len(buf) < clientReadMax:
		buf = make([]byte, 2*len(buf))
	case len(buf) > clientReadMax && used > 0 && len(rest) <= clientReadMax/2:
		buf = make([]byte, clientReadMax) // the long frame is through
	case used == 0:
		return // a long frame is not moved each time that some of it comes
	}
	in.buf, in.kept = buf, copy(buf, rest)
}

// readFor reads until ch has a result or ctx is over, if nobody else reads.
func (c *Client) readFor(ctx context.Context, ch chan callResult) {
	c.mu.Lock()
	free := !c.permit.taken
	c.permit.taken = true
	c.mu.Unlock()
	if !free {
		return
	}
	until, _ := ctx.Deadline()
	c.conn.SetReadDeadline(until)
	if outer := untimed(ctx); outer.Done() != nil {
		defer context.AfterFunc(outer, c.interrupt)()
	}
	ours := true
	for ours && len(ch) == 0 && c.in.err == nil && !c.ticked.Load() {
		ours = c.in.fill(c.conn) && c.takeAnswers()
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if ours && c.idle() {
		c.permit.lend()
		return
	}
	c.permit.own <- struct{}{}
}

// Expect makes the client read requests of the server as soon as they arrive, until done is called. Otherwise they may wait for twice
// maxReadGap.
func (c *Client) Expect() (done func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.permit.expects++
	c.permit.take()
	return func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.permit.expects--
	}
}

// idle reports whether nobody waits for something to be read. mu is held.
func (c *Client) idle() bool {
	return c.err == nil && c.in.err == nil && !c.ticked.Load() && c.calls.underWay() == 0 && c.permit.expects == 0
}

// takeAnswers gives answers to Calls that wait for them. It is false when something else has come.
func (c *Client) takeAnswers() bool {
	n := 0
	defer func() { c.in.drop(n) }()
	for {
		frame, cmd, err := c.in.frame(n)
		if frame == nil && err == nil {
			return true
		}
		if err != nil || !cmd.IsResponse() {
			return false
		}
		c.mu.Lock()
		p, ours := c.calls.takeCall(cmd.Opaque)
		c.mu.Unlock()
		if !ours {
			return false
		}
		n += len(frame)
		if p.ch != nil { // else it came too late
			p.answer(frame, cmd)
		}
	}
}

// interrupt ends a read that waits.
func (c *Client) interrupt() { c.conn.SetReadDeadline(time.Unix(1, 0)) }

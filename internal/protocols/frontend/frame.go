package frontend

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/metaqio/metaq/internal/base/buffers"
	"github.com/metaqio/metaq/internal/base/memory"
	"github.com/metaqio/metaq/internal/base/period"
	"github.com/metaqio/metaq/internal/transport/remoting"
)

const (
	// Reading or writing a frame may take baseTransferTimeout, plus one second for each minTransferBytesPerSecond bytes.
	baseTransferTimeout, minTransferBytesPerSecond = 30 * time.Second, 64 << 10
)

// Framing tells [Conn.ReadFrame] how to find the length of a protocol's frames.
type Framing struct {
	// HeadBytes is the number of bytes at the start of a frame that Measure needs.
	HeadBytes int
	// Measure returns the size of the frame that begins with head, or an error if the frame is too large for the protocol.
	Measure func(head []byte) (FrameSize, error)
	// Bursts says that clients send many small frames without waiting. The connection then has a larger buffer while a burst lasts.
	Bursts bool
}

// FrameSize is the length of a frame and the memory that its request needs, as computed from the frame's first bytes.
type FrameSize struct {
	Bytes  int   // length of the whole frame, including its head
	Memory int64 // bytes to reserve for the request, including its decoded form
	Pooled bool  // the request keeps no reference to the frame's bytes, so a pooled buffer can be used
}

// Frame is one undecoded request with its memory reservation. The caller of [Conn.ReadFrame] must call [Frame.Release].
type Frame struct {
	Bytes []byte
	// Memory is the request's memory reservation. The reservation is also a context.Context. Requests that change state use that context,
	// because neither a disconnect nor the start of shutdown cancels it.
	Memory *memory.Reservation

	conn    *Conn
	buffers buffers.Set
}

// ReleaseBuffer returns the buffer behind f.Bytes to the buffer pool, and sets f.Bytes to nil. It may be called before the request is
// answered.
func (f *Frame) ReleaseBuffer() {
	f.Bytes = nil
	f.buffers.Release()
}

// ContextUntilDisconnect returns the context for a request that blocks, such as a long poll. The context carries the request's memory
// reservation, and ends when [Conn.ContextUntilDisconnect] ends.
func (f *Frame) ContextUntilDisconnect() (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(f.Memory)
	release := context.AfterFunc(f.conn.waitCtx, cancel)
	return ctx, func() { release(); cancel() }
}

// Release frees the request's memory reservation, and counts the request as answered.
func (f *Frame) Release() {
	f.Memory.Release()
	f.conn.unanswered.Add(-1)
}

// ReadFrame waits for the next frame, reserves memory for it and reads it. Only one goroutine at a time may call ReadFrame. ReadFrame fails
// once shutdown begins. Any error also cancels the context of [Conn.ContextUntilDisconnect].
func (c *Conn) ReadFrame(framing Framing) (f Frame, err error) {
	defer func() {
		if err != nil {
			c.cancelWaits()
		}
	}()
	c.input.adapt(c, framing.Bursts)
	head, err := c.peekFrameHead(framing.HeadBytes)
	if err != nil {
		return f, c.toTimeoutError(err, idleTimeout, c.listener.IdleTime())
	}
	size, err := framing.Measure(head)
	switch {
	case err != nil:
		return f, BadRequest(err)
	case size.Bytes > MaxAnonymousRequestBytes+framing.HeadBytes && c.MustSignIn():
		return f, fmt.Errorf("%w; its request has %d bytes, the limit is %d", ErrNotSignedIn, size.Bytes, MaxAnonymousRequestBytes)
	}
	f = Frame{conn: c, Memory: c.listener.Gateway.Memory().Begin(c.workCtx, c.identity.Addr.Addr(), c)}
	c.unanswered.Add(1)
	if err := c.reserveMemoryAndRead(&f, size); err != nil {
		f.Release()
		return Frame{}, err
	}
	return f, nil
}

// peekFrameHead waits for the first bytes of the next frame, and returns them without consuming them. The idle timeout does not apply while
// a request is unanswered.
func (c *Conn) peekFrameHead(bytes int) ([]byte, error) {
	if c.input.Buffered() >= bytes && !c.mustStopReading() {
		return c.input.Peek(bytes)
	}
	for {
		c.setReadTimeout(c.listener.IdleTime())
		head, err := c.input.Peek(bytes)
		if !errors.Is(err, os.ErrDeadlineExceeded) || c.unanswered.Load() == 0 || c.mustStopReading() {
			return head, err
		}
	}
}

func (c *Conn) reserveMemoryAndRead(f *Frame, size FrameSize) error {
	switch err := f.Memory.Take(c.waitCtx, size.Memory); {
	case errors.Is(err, memory.ErrExhausted):
		return BadRequest(err)
	case err != nil:
		return err
	case size.Pooled:
		f.Bytes = f.buffers.Take(size.Bytes)
	default:
		f.Bytes = make([]byte, size.Bytes)
	}
	if c.input.Buffered() < size.Bytes {
		c.setReadTimeout(transferTimeout(size.Bytes))
		f.Memory.Transfer(size.Bytes)
		defer f.Memory.Transferred()
	}
	_, err := io.ReadFull(c.input.Reader, f.Bytes)
	return c.toTimeoutError(err, readTimeout, transferTimeout(size.Bytes))
}

// WriteFrame writes the parts of a frame, with a deadline that depends on their size. reservation is the memory reservation of the request
// that the frame answers, and may be nil. If other requests are waiting for memory and the client reads too slowly, the write is interrupted
// before the deadline.
func (c *Conn) WriteFrame(reservation *memory.Reservation, parts ...[]byte) error {
	size := 0
	for _, part := range parts {
		size += len(part)
	}
	c.SetWriteDeadline(time.Now().Add(transferTimeout(size)))
	if c.interrupted.Load() { // checked last, because SetWriteDeadline may have overwritten the deadline that Interrupt set
		return c.toTimeoutError(os.ErrDeadlineExceeded, writeTimeout, 0)
	}
	reservation.Transfer(size)
	defer reservation.Transferred()
	return c.toTimeoutError(c.write(parts), writeTimeout, transferTimeout(size))
}

// write keeps the frames of concurrent writers apart.
func (c *Conn) write(parts [][]byte) error {
	c.writing.Lock()
	defer c.writing.Unlock()
	return remoting.WriteParts(c.Conn, parts)
}

func transferTimeout(bytes int) time.Duration {
	return baseTransferTimeout + time.Duration(bytes/minTransferBytesPerSecond)*time.Second
}

// setReadTimeout sets the read deadline to d from now. After [Conn.Interrupt] or the start of shutdown, it sets an expired deadline
// instead, so that reads keep failing.
func (c *Conn) setReadTimeout(d time.Duration) {
	c.SetReadDeadline(time.Now().Add(d))
	if c.mustStopReading() {
		c.SetReadDeadline(time.Now())
	}
}

func (c *Conn) mustStopReading() bool { return c.interrupted.Load() || c.waitCtx.Err() != nil }

// ServeInOrder calls answer for one frame at a time, and releases each frame afterwards. The next frame is read meanwhile, so that a
// blocked request ends when the client disconnects. If answer returns a pause, ServeInOrder sleeps that long before it serves the next
// frame. ServeInOrder returns when the connection ends or the server stops.
func (c *Conn) ServeInOrder(stopping context.Context, framing Framing, answer func(*Frame) (pause time.Duration, _ error)) error {
	frames, done := make(chan Frame), make(chan struct{})
	defer close(done)
	var readErr error
	c.Go(func() error {
		defer close(frames)
		for {
			f, err := c.ReadFrame(framing)
			if err != nil { // returning err would abort the connection while the previous request may still be unanswered
				readErr = err
				return nil
			}
			select {
			case frames <- f:
			case <-done:
				f.Release()
				return nil
			}
		}
	})
	var current Frame
	serve := func() (time.Duration, error) {
		defer current.Release()
		return answer(&current)
	}
	for ok := false; ; {
		select {
		case <-stopping.Done():
			return nil
		case current, ok = <-frames:
		}
		if !ok {
			return readErr
		}
		pause, err := serve()
		if err != nil {
			return err
		}
		current = Frame{}
		if pause > 0 {
			period.Sleep(stopping, pause)
		}
	}
}

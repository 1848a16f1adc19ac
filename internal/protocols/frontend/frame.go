package frontend

import (
	"bufio"
	"context"
	"errors"
	"io"
	"os"
	"time"

	"github.com/metaqio/metaq/internal/base/buffers"
	"github.com/metaqio/metaq/internal/base/memory"
	"github.com/metaqio/metaq/internal/base/period"
)

const (
	readBufferBytes = 4 << 10
	// A frame has transferTime to be read or written, and a second more for each minRate bytes.
	transferTime, minRate = 30 * time.Second, 64 << 10
)

// Framing says how long the frames of a protocol are.
type Framing struct {
	// HeadBytes is how many bytes of a frame Measure needs.
	HeadBytes int
	// Measure refuses a frame that is too large for the protocol.
	Measure func(head []byte) (FrameSize, error)
}

// FrameSize is what the head of a frame says.
type FrameSize struct {
	Bytes  int   // with the head
	Memory int64 // that the request may need, also for what is decoded from the frame
	Pooled bool  // the request keeps no part of the frame, so its buffer can be used again
}

// Frame is a request as it was read. It must be released.
type Frame struct {
	Bytes []byte
	// Memory is also the context of a request that changes something. It outlasts the client's connection and the beginning of a stop.
	Memory *memory.Hold

	conn    *Conn
	buffers buffers.Set
}

// Recycle gives up Bytes before the request is answered.
func (f *Frame) Recycle() {
	f.Bytes = nil
	f.buffers.Release()
}

// Waiting returns the context of a request that waits for something. It has the request's memory, and ends with [Conn.Waits].
func (f *Frame) Waiting() (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(f.Memory)
	release := context.AfterFunc(f.conn.waits, cancel)
	return ctx, func() { release(); cancel() }
}

// Release ends the request.
func (f *Frame) Release() {
	f.Memory.Release()
	f.conn.unanswered.Add(-1)
}

// ReadFrame waits for the next frame and for its memory, and reads it. One goroutine at a time may call it.
// It fails when the server begins to stop. After an error, it ends the connection's waits.
func (c *Conn) ReadFrame(framing Framing) (f Frame, err error) {
	defer func() {
		if err != nil {
			c.endWaits()
		}
	}()
	head, err := c.awaitHead(framing.HeadBytes)
	if err != nil {
		return f, err
	}
	size, err := framing.Measure(head)
	switch {
	case err != nil:
		return f, BadRequest(err)
	case size.Bytes > MaxAnonymousBytes+framing.HeadBytes && c.MustSignIn():
		return f, ErrNotSignedIn
	}
	f = Frame{conn: c, Memory: c.listener.Gateway.Memory().Begin(c.work, c.identity.Addr.Addr(), c)}
	c.unanswered.Add(1)
	if err := c.fill(&f, size); err != nil {
		f.Release()
		return Frame{}, err
	}
	return f, nil
}

// awaitHead waits for the beginning of a frame. A connection with an unanswered request is not idle.
func (c *Conn) awaitHead(bytes int) ([]byte, error) {
	if c.input == nil {
		c.input = bufio.NewReaderSize(c, readBufferBytes)
	}
	for {
		c.limitRead(c.listener.IdleTime())
		head, err := c.input.Peek(bytes)
		if !errors.Is(err, os.ErrDeadlineExceeded) || c.unanswered.Load() == 0 || c.mustStopReading() {
			return head, err
		}
	}
}

func (c *Conn) fill(f *Frame, size FrameSize) error {
	switch err := f.Memory.Take(c.waits, size.Memory); {
	case errors.Is(err, memory.ErrExhausted):
		return BadRequest(err)
	case err != nil:
		return err
	case size.Pooled:
		f.Bytes = f.buffers.Take(size.Bytes)
	default:
		f.Bytes = make([]byte, size.Bytes)
	}
	c.limitRead(timeToTransfer(size.Bytes))
	f.Memory.Transfer(size.Bytes)
	defer f.Memory.Transferred()
	_, err := io.ReadFull(c.input, f.Bytes)
	return err
}

// WriteFrame writes a frame within the time limit. While others wait for the frame's memory, a client that does not read is interrupted sooner.
// of may be nil.
func (c *Conn) WriteFrame(of *memory.Hold, frame []byte) error {
	c.SetWriteDeadline(time.Now().Add(timeToTransfer(len(frame))))
	if c.interrupted.Load() { // the new deadline may have replaced that of Interrupt
		return os.ErrDeadlineExceeded
	}
	of.Transfer(len(frame))
	defer of.Transferred()
	_, err := c.Write(frame)
	return err
}

func timeToTransfer(bytes int) time.Duration {
	return transferTime + time.Duration(bytes/minRate)*time.Second
}

// limitRead sets the deadline of the next reads. It must not replace that of an interruption or a stop.
func (c *Conn) limitRead(d time.Duration) {
	c.SetReadDeadline(time.Now().Add(d))
	if c.mustStopReading() {
		c.SetReadDeadline(time.Now())
	}
}

func (c *Conn) mustStopReading() bool { return c.interrupted.Load() || c.waits.Err() != nil }

// ServeInOrder calls answer for one frame after the other, and releases the frame. It reads the next frame meanwhile, so that a wait ends when
// the client disconnects. It returns when the connection ends or the server stops. answer may ask for a pause before the next request.
func (c *Conn) ServeInOrder(stopping context.Context, framing Framing, answer func(*Frame) (pause time.Duration, _ error)) error {
	frames, over := make(chan Frame), make(chan struct{})
	defer close(over)
	var readErr error
	c.Go(func() error {
		defer close(frames)
		for {
			f, err := c.ReadFrame(framing)
			if err != nil { // the request before it still gets its answer
				readErr = err
				return nil
			}
			select {
			case frames <- f:
			case <-over:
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

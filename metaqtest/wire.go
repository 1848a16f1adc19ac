package metaqtest

import (
	"errors"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/metaqio/metaq/internal/transport/protocol"
)

// wire is a connection to a client. Requests and answers pass it one by one, so that they can go wrong.
type wire struct {
	net.Conn
	gate *gate

	in    frames // from the client; belongs to the reader, as do the next two
	ready []byte // for the server
	left  bool   // the client has left a group, and sent nothing one-way since

	foreign atomic.Bool // the client speaks another protocol; an answer of HTTP/2 begins like a classic frame

	mu   sync.Mutex // guards the following; held while something is sent
	cut  bool
	out  frames
	pass []byte           // of out, what is to be sent now
	held map[int32]*Fault // what is to go wrong with answers, by the opaques of their requests
}

// frames splits a stream into frames. From the first bytes that are not the classic protocol, it passes everything through unchanged.
type frames struct {
	buf []byte
	raw bool
}

// maxFrame is larger than any real frame, and smaller than the length that the first letters of other protocols would encode.
const maxFrame = 64 << 20

// next is the next frame, nil until all of it is there. It is valid for good.
func (f *frames) next() []byte {
	size := len(f.buf)
	if !f.raw {
		n, err := protocol.FrameSize(f.buf, maxFrame)
		f.raw = err != nil
		if err == nil && (n == 0 || n > len(f.buf)) {
			return nil
		}
		if err == nil {
			size = n
		}
	}
	if size == 0 {
		return nil
	}
	frame := f.buf[:size:size]
	f.buf = f.buf[size:]
	return frame
}

// Read implements net.Conn.
func (w *wire) Read(b []byte) (int, error) {
	for len(b) > 0 {
		if n := copy(b, w.ready); n > 0 {
			w.ready = w.ready[n:]
			return n, nil
		}
		if frame := w.in.next(); frame != nil {
			w.foreign.Store(w.in.raw)
			if w.in.raw || w.admit(frame) {
				w.ready = frame
			}
			continue
		}
		n, err := w.Conn.Read(b)
		w.in.buf = append(w.in.buf, b[:n]...)
		if n == 0 && w.left && errors.Is(err, io.EOF) {
			return 0, net.ErrClosed // not half closed: the server would keep its pulls for half a second, at the end of every test
		}
		if n == 0 && err != nil {
			return 0, err
		}
	}
	return 0, nil
}

// admit reports whether the server gets a request, and records the fault to apply to its response.
func (w *wire) admit(frame []byte) bool {
	var c protocol.Command
	if c.Decode(frame) != nil || c.IsResponse() {
		return true // what is wrong with it is the server's to say
	}
	w.left = (w.left || c.Code == protocol.ReqUnregisterClient) && !c.IsOneway()
	f := w.gate.faults.of(c.Code)
	if f == nil {
		return true
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	switch {
	case f.answers() && !c.IsOneway():
		w.answer(f, c.Reply(int32(f.Code), f.Remark).Append(nil))
	case !c.IsOneway():
		w.held[c.Opaque] = f
	}
	return !f.answers()
}

// answer sends, delays or drops a response, as f says. REQUIRES: mu is held.
func (w *wire) answer(f *Fault, frame []byte) {
	switch {
	case f.Reset:
		w.cut = true
		w.abort()
	case f.Lose:
	case f.Delay > 0:
		time.AfterFunc(f.Delay, func() {
			w.mu.Lock()
			defer w.mu.Unlock()
			_ = w.send(frame) // the client may have disconnected
		})
	default:
		_ = w.send(frame) // the server sees it when it reads
	}
}

// Write implements net.Conn.
func (w *wire) Write(b []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.out.buf, w.out.raw = append(w.out.buf, b...), w.out.raw || w.foreign.Load()
	w.pass = w.pass[:0]
	for frame := w.out.next(); frame != nil; frame = w.out.next() {
		if f := w.faultOf(frame); f != nil {
			w.answer(f, frame)
			continue
		}
		w.pass = append(w.pass, frame...)
	}
	if err := w.send(w.pass); err != nil {
		return 0, err
	}
	return len(b), nil
}

// faultOf returns the fault that applies to a response, or nil. REQUIRES: mu is held.
func (w *wire) faultOf(frame []byte) *Fault {
	var c protocol.Command
	if len(w.held) == 0 || w.out.raw || c.Decode(frame) != nil || !c.IsResponse() {
		return nil
	}
	f := w.held[c.Opaque]
	delete(w.held, c.Opaque)
	return f
}

// send sends to the client. REQUIRES: mu is held.
func (w *wire) send(b []byte) error {
	if w.cut {
		return net.ErrClosed
	}
	if len(b) == 0 {
		return nil
	}
	_, err := w.Conn.Write(b)
	return err
}

// reset ends the connection without a last word. Nothing is sent any more when it returns.
func (w *wire) reset() {
	w.abort() // first: it ends a write that is under way
	w.mu.Lock()
	w.cut = true
	w.mu.Unlock()
}

// abort closes the connection, and drops what was not sent yet.
func (w *wire) abort() {
	if tcp, ok := w.Conn.(*net.TCPConn); ok {
		_ = tcp.SetLinger(0) // it may be closed already
	}
	w.Conn.Close()
}

// Close implements net.Conn.
func (w *wire) Close() error {
	w.gate.mu.Lock()
	delete(w.gate.wires, w)
	w.gate.mu.Unlock()
	return w.Conn.Close()
}

// CloseWrite says that nothing more is sent.
func (w *wire) CloseWrite() error {
	if tcp, ok := w.Conn.(*net.TCPConn); ok {
		return tcp.CloseWrite()
	}
	return nil
}

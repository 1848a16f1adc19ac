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

// faultConn is the server's end of a client connection. It splits the traffic into frames, so that faults can be injected into single
// requests and responses.
type faultConn struct {
	net.Conn
	port *reservedPort

	in           frameSplitter // bytes from the client; this field and the next two are used only by Read
	unread       []byte        // the part of the current frame that the server has not read yet
	unregistered bool          // the client has unregistered from a group, and has sent no one-way request since

	// otherProtocol is set if the client does not speak the classic protocol. The responses alone cannot tell, because an HTTP/2 response
	// begins like a classic frame.
	otherProtocol atomic.Bool

	mu             sync.Mutex // guards the following; held while writing to the client
	wasReset       bool       // the connection was reset, so nothing more is written
	out            frameSplitter
	toSend         []byte           // the frames of out that the current Write sends unchanged
	responseFaults map[int32]*Fault // faults to apply to future responses, by request ID (opaque)
}

// frameSplitter splits a byte stream into classic frames. Once it meets bytes of another protocol, it passes everything through unchanged.
type frameSplitter struct {
	buf         []byte
	passThrough bool
}

// maxFrameBytes is the frame size limit that detects other protocols: their first bytes, read as a length, exceed it. No real frame does.
const maxFrameBytes = 64 << 20

// next removes and returns the next frame, or nil if that frame is incomplete. Later calls do not overwrite the returned bytes.
func (f *frameSplitter) next() []byte {
	size := len(f.buf)
	if !f.passThrough {
		n, err := protocol.FrameSize(f.buf, maxFrameBytes)
		f.passThrough = err != nil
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
func (fc *faultConn) Read(b []byte) (int, error) {
	for len(b) > 0 {
		if n := copy(b, fc.unread); n > 0 {
			fc.unread = fc.unread[n:]
			return n, nil
		}
		if frame := fc.in.next(); frame != nil {
			fc.otherProtocol.Store(fc.in.passThrough)
			if fc.in.passThrough || fc.applyRequestFault(frame) {
				fc.unread = frame
			}
			continue
		}
		n, err := fc.Conn.Read(b)
		fc.in.buf = append(fc.in.buf, b[:n]...)
		if n == 0 && fc.unregistered && errors.Is(err, io.EOF) {
			// Report a full close. After a half close, the server would keep the client's pending pulls for half a second, which would
			// delay the end of every test.
			return 0, net.ErrClosed
		}
		if n == 0 && err != nil {
			return 0, err
		}
	}
	return 0, nil
}

// applyRequestFault applies any matching fault to a request, and reports whether to pass the request to the server. A fault that affects only the
// response is saved for Write.
func (fc *faultConn) applyRequestFault(frame []byte) bool {
	var c protocol.Command
	if c.Decode(frame) != nil || c.IsResponse() {
		return true // the server handles malformed frames and responses itself
	}
	fc.unregistered = (fc.unregistered || c.Code == protocol.ReqUnregisterClient) && !c.IsOneway()
	f := fc.port.faults.match(c.Code)
	if f == nil {
		return true
	}
	fc.mu.Lock()
	defer fc.mu.Unlock()
	switch {
	case f.replacesResponse() && !c.IsOneway():
		fc.respondWithFault(f, c.Reply(int32(f.Code), f.Remark).Append(nil))
	case !c.IsOneway():
		fc.responseFaults[c.Opaque] = f
	}
	return !f.replacesResponse()
}

// respondWithFault sends, delays or drops a response, or resets the connection, as f specifies. REQUIRES: mu is held.
func (fc *faultConn) respondWithFault(f *Fault, frame []byte) {
	switch {
	case f.Reset:
		fc.wasReset = true
		fc.abort()
	case f.Lose:
	case f.Delay > 0:
		time.AfterFunc(f.Delay, func() {
			fc.mu.Lock()
			defer fc.mu.Unlock()
			_ = fc.send(frame) // the client may have disconnected
		})
	default:
		_ = fc.send(frame) // the server's next read reports a broken connection
	}
}

// Write implements net.Conn.
func (fc *faultConn) Write(b []byte) (int, error) {
	fc.mu.Lock()
	defer fc.mu.Unlock()
	fc.out.buf, fc.out.passThrough = append(fc.out.buf, b...), fc.out.passThrough || fc.otherProtocol.Load()
	fc.toSend = fc.toSend[:0]
	for frame := fc.out.next(); frame != nil; frame = fc.out.next() {
		if f := fc.takeResponseFault(frame); f != nil {
			fc.respondWithFault(f, frame)
			continue
		}
		fc.toSend = append(fc.toSend, frame...)
	}
	if err := fc.send(fc.toSend); err != nil {
		return 0, err
	}
	return len(b), nil
}

// takeResponseFault removes and returns the fault that was saved for a response, or nil. REQUIRES: mu is held.
func (fc *faultConn) takeResponseFault(frame []byte) *Fault {
	var c protocol.Command
	if len(fc.responseFaults) == 0 || fc.out.passThrough || c.Decode(frame) != nil || !c.IsResponse() {
		return nil
	}
	f := fc.responseFaults[c.Opaque]
	delete(fc.responseFaults, c.Opaque)
	return f
}

// send writes b to the client, unless the connection was reset. REQUIRES: mu is held.
func (fc *faultConn) send(b []byte) error {
	if fc.wasReset {
		return net.ErrClosed
	}
	if len(b) == 0 {
		return nil
	}
	_, err := fc.Conn.Write(b)
	return err
}

// reset aborts the connection with a TCP reset. After it returns, nothing more is sent to the client.
func (fc *faultConn) reset() {
	fc.abort() // before locking, to interrupt a blocked write that holds mu
	fc.mu.Lock()
	fc.wasReset = true
	fc.mu.Unlock()
}

// abort closes the socket and discards unsent data.
func (fc *faultConn) abort() {
	if tcp, ok := fc.Conn.(*net.TCPConn); ok {
		_ = tcp.SetLinger(0) // fails only if the socket is already closed
	}
	fc.Conn.Close()
}

// Close implements net.Conn.
func (fc *faultConn) Close() error {
	fc.port.mu.Lock()
	delete(fc.port.conns, fc)
	fc.port.mu.Unlock()
	return fc.Conn.Close()
}

// CloseWrite shuts down the sending side of the connection.
func (fc *faultConn) CloseWrite() error {
	if tcp, ok := fc.Conn.(*net.TCPConn); ok {
		return tcp.CloseWrite()
	}
	return nil
}

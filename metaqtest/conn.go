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

	in           frameSplitter // bytes received from the client; only Read uses this field and the next two
	unread       []byte        // the part of the current frame that the server has not read yet
	unregistered bool          // the client has sent UNREGISTER_CLIENT to leave a group, and no one-way request after that

	// otherProtocol is set if the client does not speak RocketMQ's classic (Remoting) protocol. It is detected from the requests, because
	// the first bytes of an HTTP/2 response could be mistaken for a classic frame.
	otherProtocol atomic.Bool

	mu             sync.Mutex // guards the following fields; held while writing to the client
	wasReset       bool       // the connection was reset, so nothing more is written
	out            frameSplitter
	toSend         []byte           // buffer for the response frames that the current Write forwards without a fault
	responseFaults map[int32]*Fault // faults to apply to future responses, by request ID (the header field "opaque")
}

// frameSplitter splits a byte stream into the frames of RocketMQ's classic (Remoting) protocol. Once it meets bytes of another protocol, it
// passes everything through unchanged.
type frameSplitter struct {
	buf         []byte
	passThrough bool
}

// maxFrameBytes is larger than any real frame of the classic protocol. It serves to detect other protocols, whose first bytes exceed this
// limit when they are read as a frame length.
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
			// The client has unregistered and closed the connection. Return net.ErrClosed instead of io.EOF: the server takes io.EOF for a
			// half close, and would keep the client's long polls open for half a second, which would delay the end of every test.
			return 0, net.ErrClosed
		}
		if n == 0 && err != nil {
			return 0, err
		}
	}
	return 0, nil
}

// applyRequestFault applies any matching injected fault to a request, and reports whether to pass the request to the server. A fault that
// affects only the response is saved until the server writes that response.
func (fc *faultConn) applyRequestFault(frame []byte) bool {
	var c protocol.Command
	if c.Decode(frame) != nil || c.IsResponse() {
		return true // inject no fault into a malformed frame or a response; pass it on to the server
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
			_ = fc.send(frame) // the error is ignored, because the client may have disconnected during the delay
		})
	default:
		_ = fc.send(frame) // the error is ignored, because the server notices a broken connection at its next read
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

// takeResponseFault removes and returns the injected fault that is to be applied to a response frame, or nil if there is none. REQUIRES: mu
// is held.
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
	fc.abort() // close the socket before locking mu, to interrupt a blocked write that holds mu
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

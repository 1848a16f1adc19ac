package stomp

import (
	"sync"

	"github.com/metaqio/metaq/internal/base/memory"
	"github.com/metaqio/metaq/internal/protocols/frontend"
	"github.com/metaqio/metaq/internal/protocols/stomp/frame"
)

// output writes the frames for a client. Once the client is connected, any goroutine may use it.
type output struct {
	conn      *frontend.Conn
	failed    func(error) // gets the error of a write
	version   frame.Version
	webSocket bool

	mu     sync.Mutex // guards closed, and is held during a write
	closed bool
}

// append encodes a frame, or a heart-beat for nil.
func (o *output) append(dst []byte, f *frame.Frame) []byte {
	start := len(dst)
	if f != nil {
		dst = f.Append(dst, o.version)
	}
	if f == nil || !o.webSocket { // RabbitMQ ends each frame with a line end, for clients that read lines
		dst = append(dst, '\n')
	}
	if o.webSocket {
		return wrapInMessage(dst, start)
	}
	return dst
}

func (o *output) send(f *frame.Frame) bool { return o.write(nil, o.append(nil, f), false) }

// close sends the last frame, unless that is nil.
func (o *output) close(last *frame.Frame) {
	var b []byte
	if last != nil {
		b = o.append(nil, last)
	}
	if o.webSocket {
		b = appendClose(b)
	}
	o.write(nil, b, true)
}

// write reports whether it has written all bytes. reservation covers them, and may be nil.
func (o *output) write(reservation *memory.Reservation, b []byte, isLast bool) bool {
	reservation.Transfer(len(b)) // the wait for another write is one for the client too
	defer reservation.Transferred()
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.closed {
		return false
	}
	err := o.conn.WriteFrame(reservation, b)
	o.closed = isLast || err != nil
	if err != nil {
		o.failed(err)
		o.conn.Interrupt()
	}
	return err == nil
}

package amqp

import (
	"context"
	"sync"

	"github.com/metaqio/metaq/internal/base/memory"
	"github.com/metaqio/metaq/internal/protocols/amqp/wire"
	"github.com/metaqio/metaq/internal/protocols/frontend"
)

const (
	// maxUnwritten is how many bytes of answers may wait before the connection is not read any more.
	maxUnwritten = 1 << 20
	// maxSpareBytes bounds a buffer that is used again.
	maxSpareBytes = 1 << 20
)

// spareBuffers has a *[]byte for each large buffer that is written. An idle connection keeps none.
var spareBuffers sync.Pool

// output collects the frames for a client, and writes them in one goroutine. Adding frames never blocks.
type output struct {
	conn  *frontend.Conn
	added chan struct{}
	ended chan struct{} // closed when run has returned

	mu      sync.Mutex // guards the following
	pending []byte
	answers int           // the bytes of pending that are no deliveries to consumers
	written chan struct{} // closed when pending is written; nil while nobody waits for that
	// The last frame of pending is a confirm of this channel, unless that is 0.
	confirmChannel uint16
	confirmStart   int
}

func newOutput(conn *frontend.Conn) *output {
	return &output{conn: conn, added: make(chan struct{}, 1), ended: make(chan struct{})}
}

// add appends frames. Consumers wait for their own deliveries, so those do not count towards maxUnwritten.
func (o *output) add(isDelivery bool, appendFrames func([]byte) []byte) {
	o.mu.Lock()
	defer o.mu.Unlock()
	before := len(o.pending)
	if isDelivery && cap(o.pending) <= wire.MinFrameMax {
		if spare, ok := spareBuffers.Get().(*[]byte); ok {
			o.pending = append((*spare)[:0], o.pending...)
		}
	}
	o.pending, o.confirmChannel = appendFrames(o.pending), 0
	if !isDelivery {
		o.answers += len(o.pending) - before
	}
	o.signal()
}

func (o *output) signal() {
	select {
	case o.added <- struct{}{}:
	default:
	}
}

func (o *output) method(channel uint16, m wire.Method) {
	o.add(false, func(b []byte) []byte { return appendMethod(b, channel, m) })
}

// appendMethod cannot fail, because all strings of the server's methods are short ones from a client, or are cut.
func appendMethod(b []byte, channel uint16, m wire.Method) []byte {
	b, _ = wire.AppendMethod(b, channel, m)
	return b
}

// confirm adds the confirm of a message, whose predecessors all have theirs. It replaces the previous confirm if that is the last frame.
func (o *output) confirm(channel uint16, tag uint64) {
	o.mu.Lock()
	defer o.mu.Unlock()
	ack, before := wire.BasicAck{DeliveryTag: tag, Multiple: o.confirmChannel == channel}, len(o.pending)
	if !ack.Multiple {
		o.confirmChannel, o.confirmStart = channel, before
	}
	o.pending = ack.Append(o.pending[:o.confirmStart], channel)
	o.answers += len(o.pending) - before
	o.signal()
}

// flush waits until all frames that were added are written, or cannot be any more.
func (o *output) flush(ctx context.Context) {
	o.mu.Lock()
	if o.written == nil {
		o.written = make(chan struct{})
	}
	written := o.written
	o.signal()
	o.mu.Unlock()
	select {
	case <-written:
	case <-o.ended:
	case <-ctx.Done():
	}
}

// awaitRoom waits while the client leaves too many answers unread.
func (o *output) awaitRoom(ctx context.Context) {
	o.mu.Lock()
	full := o.answers > maxUnwritten
	o.mu.Unlock()
	if full {
		o.flush(ctx)
	}
}

// run writes until stop is closed or a write fails. The bytes that are being written count towards budget.
func (o *output) run(stop <-chan struct{}, budget *memory.Budget) error {
	defer close(o.ended)
	for spare := []byte(nil); ; {
		select {
		case <-o.added:
		case <-stop:
			return nil
		}
		o.mu.Lock()
		frames, written := o.pending, o.written
		o.pending, o.written, o.answers, o.confirmChannel = spare[:0], nil, 0, 0
		o.mu.Unlock()
		if err := o.write(frames, budget); err != nil {
			return err
		}
		if spare = frames; cap(spare) > wire.MinFrameMax {
			if cap(spare) <= maxSpareBytes {
				spareBuffers.Put(new(spare))
			}
			spare = nil
		}
		if written != nil {
			close(written)
		}
	}
}

func (o *output) write(frames []byte, budget *memory.Budget) error {
	if len(frames) == 0 {
		return nil
	}
	reservation := budget.Begin(context.Background(), o.conn.Identity().Addr.Addr(), o.conn)
	defer reservation.Release()
	reservation.Add(int64(len(frames)))
	return o.conn.WriteFrame(reservation, frames)
}

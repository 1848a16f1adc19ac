package cluster

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"time"

	"github.com/metaqio/metaq/internal/base/compress"
	"github.com/metaqio/metaq/internal/base/period"
	"github.com/metaqio/metaq/internal/storage/raftlog"
)

const (
	// receiveWindow is how many bytes are read from a node before the shard has to have taken them.
	receiveWindow = 8 << 20
	receiveBatch  = 1 << 20 // how many are given to it at once
	bufferBytes   = 64 << 10

	redialPause = 50 * time.Millisecond
)

// route names a connection. Heartbeats have their own, so that they never wait behind frames.
type route struct {
	to         uint64
	purpose    string // default purposeRaft
	heartbeats bool
}

// Send queues a message for another replica, or drops it. It does not block.
func (r *Replica) Send(m raftlog.Message) { r.send(route{to: m.To(), heartbeats: m.IsHeartbeat()}, m) }

func (r *Replica) send(way route, m raftlog.Message) {
	r.mu.Lock()
	o, known := r.outboxes[way]
	if !known {
		o = &outbox{filled: make(chan struct{}, 1)}
		r.outboxes[way] = o
	}
	r.mu.Unlock()
	if !known {
		r.spawn(func() { r.deliver(way, o) })
	}
	o.put(m)
}

// deliver connects whenever there is something to send, until the replica is closed.
func (r *Replica) deliver(way route, o *outbox) {
	for {
		select {
		case <-r.life.Done():
			return
		case <-o.filled:
		}
		to, kind := way.to, cmp.Or(way.purpose, purposeRaft)
		far := kind == purposeRaft && !way.heartbeats && r.node.inOtherRegion(to)
		if o.far.Store(far); far {
			kind += compressed
		}
		c, err := r.node.Dial(r.life, to, r.purpose(kind))
		if err == nil {
			if far {
				c = compress.Writes(c) // it has no offerer, so no sender compresses
			}
			err = write(r.life, c, o, r.node.hearsSameProcess(to))
		}
		r.node.opts.Throttled.Debug("messages for a node are dropped", "node", to, "error", err)
		for o.take() != nil {
		}
		period.Sleep(r.life, redialPause)
	}
}

// write sends messages until the connection breaks or ctx ends, and closes it. heard is as in hearPulses.
func write(ctx context.Context, c net.Conn, o *outbox, heard func() bool) error {
	var listening sync.WaitGroup
	defer listening.Wait()
	ctx, end := context.WithCancelCause(ctx)
	defer end(nil)
	context.AfterFunc(ctx, func() { c.Close() })
	listening.Go(func() { end(hearPulses(c, o, heard)) })
	var e encoder
	offer := offerer(c)
	defer o.reclaim()
	for {
		if rest := o.reclaim(); len(rest) > 0 {
			if _, err := c.Write(rest); err != nil {
				return err
			}
		}
		for batch := o.take(); batch != nil; batch = o.take() {
			if err := e.write(c, batch...); err != nil {
				return err
			}
		}
		o.lend(offer)
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-o.filled:
		}
	}
}

// receive gives the messages of a stream to the shard.
func (r *Replica) receive(from uint64, c net.Conn) {
	r.consume(from, c, func(ctx context.Context, c net.Conn) error {
		return r.read(ctx, from, bufio.NewReaderSize(c, bufferBytes))
	})
}

// consume sends the pulses of a stream of messages while read runs, and closes the stream.
func (r *Replica) consume(from uint64, stream net.Conn, read func(context.Context, net.Conn) error) {
	c := &countedConn{Conn: stream}
	defer c.Close()
	ctx, end := context.WithCancel(r.life)
	defer end()
	r.spawn(func() {
		defer end()
		sendPulses(ctx, c, func() bool { return r.node.view.Load().peers[from].state != nil })
	})
	if err := read(ctx, c); errors.Is(err, raftlog.ErrMessage) {
		r.node.opts.Throttled.Warn("closing the connection of a node", "remote", c.RemoteAddr().String(), "error", err)
	}
}

// read reads no further while the shard is behind, so TCP holds the sender back.
func (r *Replica) read(ctx context.Context, from uint64, in *bufio.Reader) error {
	s, self := r.shard.Load(), r.node.Self().ID
	for d := new(decoder); ; {
		for window := receiveWindow; window > 0; {
			var together []raftlog.Message // what has arrived together is stored together
			for bytes := 0; len(together) == 0 || in.Buffered() > 0 && bytes < receiveBatch; {
				m, err := d.read(in)
				if err != nil {
					return err
				}
				if m.From() != from || m.To() != self {
					return fmt.Errorf("%w: node %d sent %s", raftlog.ErrMessage, from, &m)
				}
				together, bytes, window = append(together, m), bytes+weight(&m), window-weight(&m)
			}
			s.Receive(together...)
		}
		if err := s.AwaitReceived(ctx); err != nil {
			return err
		}
	}
}

package replication

import (
	"bufio"
	"context"
	"fmt"
	"net"
	"sync"
	"time"

	"github.com/metaqio/metaq/internal/base/period"
	"github.com/metaqio/metaq/internal/storage/raftlog"
	"github.com/metaqio/metaq/internal/storage/shard"
	"github.com/metaqio/metaq/internal/transport/eventloop"
	"github.com/metaqio/metaq/internal/transport/peertls"
)

const (
	// receiveWindow is how many bytes are read from a node before the shard has to have taken them.
	receiveWindow = 8 << 20
	receiveBatch  = 1 << 20 // how many are given to it at once
	bufferBytes   = 64 << 10

	redialPause = 50 * time.Millisecond
)

// Destination is how an [Outbox] reaches its node. The functions are called once for each connection.
type Destination struct {
	// Far reports whether the node is in another region, for which messages are collected longer.
	Far func() bool
	// Dial opens a stream. far is the result of Far.
	Dial func(ctx context.Context, far bool) (net.Conn, error)
	// Watch returns a function that reports whether the process that now runs as the node is still known to be reachable.
	Watch func() (heard func() bool)
	// Dropped is told why the connection has failed. The queued messages are dropped, and raft sends them again.
	Dropped func(error)
}

// Deliver connects whenever there is something to send, until ctx ends.
func (o *Outbox) Deliver(ctx context.Context, to Destination) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-o.filled:
		}
		far := to.Far()
		o.far.Store(far)
		c, err := to.Dial(ctx, far)
		if err == nil {
			err = write(ctx, c, o, to.Watch())
		}
		to.Dropped(err)
		for o.take() != nil {
		}
		period.Sleep(ctx, redialPause)
	}
}

// write sends messages until the connection breaks or ctx ends, and closes it. heard is as in hearPulses.
func write(ctx context.Context, c net.Conn, o *Outbox, heard func() bool) error {
	var listening sync.WaitGroup
	defer listening.Wait()
	ctx, end := context.WithCancelCause(ctx)
	defer end(nil)
	context.AfterFunc(ctx, func() { c.Close() })
	listening.Go(func() { end(hearPulses(c, o, heard)) })
	var e encoder
	offer := offerer(c)
	defer o.endDirectWrites()
	for {
		if rest := o.endDirectWrites(); len(rest) > 0 {
			if _, err := c.Write(rest); err != nil {
				return err
			}
		}
		for batch := o.take(); batch != nil; batch = o.take() {
			if err := e.write(c, batch...); err != nil {
				return err
			}
		}
		o.allowDirectWrites(offer)
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-o.filled:
		}
	}
}

// Source is a stream that the [Outbox] of another node has opened.
type Source struct {
	Node  uint64
	Conn  net.Conn
	Heard func() bool // reports whether that node's states arrive, in which case an idle stream needs no pulses
}

// ReceiveMessages gives the messages for the node self to a shard until the stream breaks, and closes the stream. The error of an invalid
// message is [raftlog.ErrMessage].
func (from Source) ReceiveMessages(ctx context.Context, s *shard.Shard, self uint64) error {
	return from.consume(ctx, func(ctx context.Context, c net.Conn) error {
		return readMessages(ctx, bufio.NewReaderSize(c, bufferBytes), s, from.Node, self)
	})
}

// consume sends the pulses of a stream of messages while read runs, and closes the stream.
func (from Source) consume(ctx context.Context, read func(context.Context, net.Conn) error) error {
	var pulsing sync.WaitGroup
	defer pulsing.Wait()
	c := &countedConn{Conn: from.Conn}
	defer c.Close()
	ctx, end := context.WithCancel(ctx)
	defer end()
	pulsing.Go(func() {
		defer end()
		sendPulses(ctx, c, from.Heard)
	})
	return read(ctx, c)
}

// readMessages stops reading while the shard is behind, so that TCP applies backpressure to the sender.
func readMessages(ctx context.Context, in *bufio.Reader, s *shard.Shard, from, self uint64) error {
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

// offerer is [eventloop.Offerer] for a stream that may be encrypted.
func offerer(c net.Conn) func([]byte) int {
	if encrypted, ok := c.(*peertls.Conn); ok {
		return encrypted.Offerer()
	}
	return eventloop.Offerer(c)
}

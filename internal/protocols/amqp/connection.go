package amqp

import (
	"context"
	"errors"
	"io"
	"sync/atomic"
	"time"

	"github.com/metaqio/metaq/internal/base/memory"
	"github.com/metaqio/metaq/internal/base/panics"
	"github.com/metaqio/metaq/internal/base/period"
	"github.com/metaqio/metaq/internal/protocols/amqp/wire"
	"github.com/metaqio/metaq/internal/protocols/frontend"
	"github.com/metaqio/metaq/internal/usecases/queues"
)

const (
	// closeTime is how long the server waits for the answer to its connection.close.
	closeTime = time.Second
	// cleanUpTime bounds the storing of what an ended connection has left.
	cleanUpTime = 30 * time.Second
	// frameCopies is how often a frame is in memory at most: read, decoded, and encoded for the log.
	frameCopies = 3
)

var (
	errClosedByClient = errors.New("the client has closed the connection")
	errNoHeartbeats   = errors.New("it has missed two heartbeats")
)

// connection is one client. Fields without a comment belong to the goroutine that reads.
type connection struct {
	*frontend.Conn
	server *Server
	out    *output
	// work is the context of changes. It outlasts the connection, so that messages and acknowledgements in flight are stored.
	work context.Context //nolint:containedctx // see above

	// These are set by the handshake.
	client          *queues.Client
	user            string
	hasKey          bool
	frameMax        uint32
	channelMax      int
	wantsCancel     bool
	wantsBlocked    bool
	changesPrefetch bool // Celery expects basic.qos to apply to running consumers

	decoder wire.Decoder
	// unfinished has the memory of the messages that are incomplete or uncommitted. As one request, those never wait for each other.
	unfinished *memory.Reservation
	batch      *memoryBatch // the latest
	blocked    blockedChannels
	channels   map[uint16]*channel
	frames     atomic.Uint64 // doubled count of the frames that were read; odd while the reader works on one
	closing    atomic.Bool   // the server has sent connection.close
}

func newConnection(s *Server, conn *frontend.Conn) *connection {
	return &connection{Conn: conn, server: s, out: newOutput(conn), frameMax: wire.MinFrameMax, channels: map[uint16]*channel{}}
}

func (c *connection) serve(stopping context.Context) error {
	var abort context.CancelFunc
	c.work, abort = context.WithCancel(context.Background())
	defer abort()
	log := c.server.opts.Listener.Log
	defer context.AfterFunc(stopping, func() { panics.AfterFunc(log, frontend.ShutdownTimeout, abort) })()
	c.Go(func() error { return c.out.run(c.work.Done(), c.server.opts.Listener.Gateway.Memory()) })
	defer c.out.flush(c.work)

	err := c.openAndRead(abort)
	refused, isRefusal := errors.AsType[*wire.Error](err)
	switch {
	case errors.Is(err, errClosedByClient):
		c.out.method(0, &wire.ConnectionCloseOK{})
		c.awaitDisconnect()
		return nil
	case isRefusal:
		c.refuse(refused)
		c.awaitCloseOK()
		return violationOf(refused)
	case stopping.Err() != nil && c.client != nil:
		c.refuse(wire.Errorf(wire.ConnectionForced, 0, "the server is stopping"))
	}
	return err
}

// violationOf returns the error by which the log and the metrics count a wrong frame, and nil for other refusals.
func violationOf(e *wire.Error) error {
	if e.Code >= wire.FrameError && e.Code <= wire.UnexpectedFrame {
		return frontend.BadRequest(e)
	}
	return nil
}

// openAndRead serves the connection until it has to end, and then gives up what the client holds.
func (c *connection) openAndRead(abort context.CancelFunc) error {
	held, err := c.open(c.ContextUntilDisconnect())
	if err != nil {
		return err
	}
	defer held.Release()
	c.unfinished = held.Memory
	defer func() {
		defer panics.AfterFunc(c.server.opts.Listener.Log, cleanUpTime, abort).Stop()
		for _, ch := range c.channels {
			ch.abandonTransaction()
			ch.stopConsumers()
		}
		for _, ch := range c.channels {
			ch.end()
		}
		c.client.Close(c.work)
	}()
	for {
		raw, f, err := c.readFrame()
		if err != nil {
			return err
		}
		c.frames.Add(1)
		err = c.handle(&raw, f)
		c.out.awaitRoom(c.ContextUntilDisconnect())
		c.frames.Add(1)
		if err != nil {
			return err
		}
	}
}

func (c *connection) readFrame() (frontend.Frame, wire.Frame, error) {
	var tooLarge error
	raw, err := c.ReadFrame(frontend.Framing{HeadBytes: wire.FrameHeadBytes, Bursts: true, Measure: func(head []byte) (size frontend.FrameSize, _ error) {
		size.Bytes, tooLarge = wire.MeasureFrame(head, c.frameMax)
		size.Memory = int64(size.Bytes)
		if wire.FrameType(head[0]) != wire.FrameBody { // the header has reserved the copies of a body, and its frames must not wait for that memory
			size.Memory *= frameCopies
		}
		return size, tooLarge
	}})
	if tooLarge != nil {
		err = tooLarge
	}
	if err != nil {
		return raw, wire.Frame{}, err
	}
	f, err := wire.ParseFrame(raw.Bytes)
	if err != nil {
		raw.Release()
	}
	return raw, f, err
}

// handle serves a frame, and releases it unless a message keeps it. An error ends the connection.
func (c *connection) handle(raw *frontend.Frame, f wire.Frame) error {
	ch := c.channels[f.Channel]
	if f.Type == wire.FrameHeader && ch != nil && ch.expectsHeader() {
		return ch.failOn(ch.readHeader(*raw, f.Payload), wire.IDBasicPublish)
	}
	defer raw.Release()
	switch {
	case f.Type == wire.FrameHeartbeat && f.Channel == 0:
		return nil
	case f.Type == wire.FrameHeartbeat || f.Type != wire.FrameMethod && f.Channel == 0:
		return refuse(wire.UnexpectedFrame, "a frame of type %d on channel %d", f.Type, f.Channel)
	case f.Type != wire.FrameMethod && ch == nil:
		return refuse(wire.ChannelError, "expected 'channel.open'")
	case f.Type != wire.FrameMethod:
		return ch.failOn(ch.readBody(f), wire.IDBasicPublish)
	}
	m, err := c.decoder.Method(f.Payload)
	switch {
	case err != nil:
		return err
	case c.closing.Load() && m.ID() != wire.IDConnectionClose && m.ID() != wire.IDConnectionCloseOK:
		return nil
	case f.Channel == 0:
		return c.handleOwn(m)
	case m.ID().Class() == wire.ClassConnection:
		return wire.Errorf(wire.CommandInvalid, m.ID(), "a method of the connection on channel %d", f.Channel)
	case ch == nil:
		return c.openChannel(f.Channel, m)
	}
	return ch.handle(m)
}

// handleOwn serves a method on channel 0.
func (c *connection) handleOwn(m wire.Method) error {
	switch id := m.ID(); {
	case id == wire.IDConnectionClose:
		return errClosedByClient
	case id == wire.IDConnectionCloseOK && c.closing.Load():
		return context.Canceled
	case id == wire.IDConnectionUpdateSecret:
		return c.updateSecret(id)
	case id.Class() == wire.ClassConnection:
		return wire.Errorf(wire.CommandInvalid, id, "unexpected %v on an open connection", id)
	}
	return wire.Errorf(wire.ChannelError, m.ID(), "unexpected %v on channel 0", m.ID())
}

func (c *connection) openChannel(number uint16, m wire.Method) error {
	switch {
	case m.ID() == wire.IDChannelCloseOK: // both sides have closed the channel at once
		return nil
	case m.ID() != wire.IDChannelOpen:
		return wire.Errorf(wire.ChannelError, m.ID(), "expected 'channel.open'")
	case len(c.channels) >= c.channelMax:
		return wire.Errorf(wire.NotAllowed, m.ID(), "number of channels opened (%d) has reached the negotiated channel_max (%d)", len(c.channels), c.channelMax)
	}
	c.channels[number] = newChannel(c, number)
	c.out.method(number, &wire.ChannelOpenOK{})
	return nil
}

// refuse sends connection.close, unless that was sent. Any goroutine may call it. The connection ends after closeTime at the latest.
func (c *connection) refuse(e *wire.Error) {
	if !c.closing.Swap(true) {
		c.out.method(0, &wire.ConnectionClose{Code: e.Code, Text: e.Text, Method: e.Method})
		panics.AfterFunc(c.server.opts.Listener.Log, closeTime, c.Interrupt)
	}
}

// awaitCloseOK reads on, because closing a socket with unread bytes may keep connection.close from the client.
func (c *connection) awaitCloseOK() {
	for {
		raw, f, err := c.readFrame()
		if _, isMalformed := errors.AsType[*wire.Error](err); isMalformed {
			c.awaitDisconnect()
		}
		if err != nil {
			return
		}
		m, _ := wire.ParseMethod(f.Payload)
		raw.Release()
		if _, ok := m.(*wire.ConnectionCloseOK); ok && f.Type == wire.FrameMethod {
			return
		}
	}
}

// awaitDisconnect discards what the client still sends, for closeTime at most.
func (c *connection) awaitDisconnect() {
	c.SetReadDeadline(time.Now().Add(closeTime))
	_, _ = io.Copy(io.Discard, c) // any error ends the wait
}

// keepAlive sends heartbeats, and ends the connection when the client has been silent for two intervals.
func (c *connection) keepAlive(ctx context.Context, interval time.Duration) error {
	const checks = 4 // in two intervals
	var last uint64
	for silent := 0; interval > 0 && period.Sleep(ctx, 2*interval/checks); {
		c.out.add(false, wire.AppendHeartbeat)
		now := c.frames.Load()
		silent++
		if now != last || now%2 == 1 { // while the server is busy, it does not read the client's heartbeats
			last, silent = now, 0
		}
		if silent > checks {
			return frontend.BadRequest(errNoHeartbeats)
		}
	}
	return nil
}

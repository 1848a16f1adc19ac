package stomp

import (
	"bufio"
	"container/list"
	"context"
	"errors"
	"io"
	"sync"
	"time"

	"github.com/metaqio/metaq/internal/base/memory"
	"github.com/metaqio/metaq/internal/base/panics"
	"github.com/metaqio/metaq/internal/protocols/frontend"
	"github.com/metaqio/metaq/internal/protocols/stomp/frame"
	"github.com/metaqio/metaq/internal/usecases/queues"
)

const (
	// closeTime is how long the client has to read the last frame.
	closeTime = time.Second
	// cleanUpTime bounds the storing of what an ended connection has left.
	cleanUpTime = 30 * time.Second
	// frameCopies is how often a frame is in memory at most: parsed, kept, and encoded for the log.
	frameCopies = 3
	readBytes   = 16 << 10
)

// headLimit also lets the headers of any message fit a frame of AMQP.
var headLimit = frame.Limit{Bytes: frontend.MaxAnonymousRequestBytes, Name: "a fixed limit"}

// errEnded is the cause of an end that the client has been told, and that the log need not show.
var errEnded = errors.New("the connection has ended")

// connection is one client. The fields before mu belong to the goroutine that reads, or do not change after CONNECT.
type connection struct {
	*frontend.Conn
	opts *Options
	// live ends with the connection. work is the context of changes. It lasts longer, so that messages and acknowledgements in flight are stored.
	live, work context.Context //nolint:containedctx // see above
	end        context.CancelCauseFunc
	out        output

	stream        *frontend.Stream
	input         *bufio.Reader
	parser        *frame.Parser
	actsForOthers bool // a browser or a proxy has made the connection

	client        *queues.Client // nil before CONNECT
	user, session string
	publisher     *queues.Publisher
	settled       []settlement // not stored yet
	transactions  transactions
	consumers     panics.Tasks

	mu            sync.Mutex // guards the following, and the unsettled deliveries of each subscription
	subscriptions map[subscriptionKey]*subscription
	unsettled     map[string]*list.Element // of *delivery, by message-id
	delivered     uint64
}

// request is a frame of the client. It is valid until the next one is read.
type request struct {
	*frame.Frame
	receipt receipt
	memory  *memory.Reservation // a handler that keeps it sets this to nil
}

func newConnection(o *Options, conn *frontend.Conn) *connection {
	c := &connection{
		Conn: conn, opts: o, stream: conn.NewStream(frameCopies), out: output{conn: conn, version: frame.V12},
		parser:        frame.NewParser(frame.Limits{Head: headLimit, Body: frame.Limit{Name: "the limit before CONNECT"}}),
		subscriptions: map[subscriptionKey]*subscription{}, unsettled: map[string]*list.Element{},
	}
	c.live, c.end = context.WithCancelCause(conn.ContextUntilDisconnect())
	c.input, c.out.failed = bufio.NewReaderSize(readFunc(c.readSocket), readBytes), c.end
	return c
}

type readFunc func([]byte) (int, error)

func (f readFunc) Read(b []byte) (int, error) { return f(b) }

// readSocket first stores the acknowledgements that the last read has brought. Those that arrive meanwhile share the next request.
func (c *connection) readSocket(b []byte) (int, error) {
	c.storeSettled()
	return c.stream.Read(b)
}

func (c *connection) serve(stopping context.Context) error {
	work, abort := context.WithCancel(context.Background())
	defer abort()
	c.work = work
	defer context.AfterFunc(c.live, func() { c.abortAfter(cleanUpTime, abort) })()
	defer context.AfterFunc(stopping, func() { c.abortAfter(frontend.ShutdownTimeout, abort) })()

	err := c.serveFrames()
	cause := context.Cause(c.live)
	switch {
	case stopping.Err() != nil && c.client != nil:
		c.fail(fatal("connection_forced", "the server is stopping"), nil)
		return nil
	case errors.Is(cause, errEnded):
		c.out.close(nil)
		c.SetReadDeadline(time.Now().Add(closeTime))
		_, _ = io.Copy(io.Discard, c.Conn) // closing a socket with unread bytes may keep the last frame from the client
		if errors.Is(err, frame.ErrMalformed) || errors.Is(err, frame.ErrTooLarge) || errors.Is(err, memory.ErrExhausted) {
			return frontend.BadRequest(err)
		}
		return nil
	case cause != nil && !errors.Is(cause, context.Canceled): // a write has failed
		return cause
	}
	return err
}

// abortAfter bounds the time that the connection's work may still take.
func (c *connection) abortAfter(d time.Duration, abort context.CancelFunc) {
	timer := panics.AfterFunc(c.opts.Listener.Log, d, abort)
	context.AfterFunc(c.work, func() { timer.Stop() })
}

// serveFrames returns when the connection has to end, and the client holds nothing any more.
func (c *connection) serveFrames() error {
	defer c.cleanUp()
	if err := c.acceptWebSocket(); err != nil {
		return err
	}
	for c.live.Err() == nil {
		f, err := c.readFrame()
		r := &request{Frame: f, memory: c.stream.EndFrame()}
		if err != nil {
			r.memory.Release()
			return err
		}
		c.serveFrame(r)
	}
	return nil
}

func (c *connection) readFrame() (*frame.Frame, error) {
	var data []byte // the first call has none, and lets the parser release the previous frame
	for {
		f, rest, err := c.parser.Parse(data)
		used := len(data) - len(rest)
		_, _ = c.input.Discard(used) // they are buffered
		if err == nil && f == nil && !c.parser.InFrame() {
			c.stream.EndFrame().Release() // only heart-beats have come
		} else if err == nil {
			err = c.stream.ExtendFrame(used)
		}
		if err != nil {
			c.awaitStored()
			c.fail(fatal("Bad frame", "%v", err), receiptFor(c.parser.Receipt()))
		}
		if err != nil || f != nil {
			return f, err
		}
		if _, err := c.input.Peek(1); err != nil {
			return nil, err
		}
		data, _ = c.input.Peek(c.input.Buffered())
	}
}

func (c *connection) serveFrame(r *request) {
	defer func() { r.memory.Release() }()
	r.receipt = receiptFor(r.Get("receipt"))
	if err := c.dispatch(r); err != nil {
		c.transactions.spoil(r)
		c.awaitStored() // the earlier frames get their receipts first
		c.fail(err, r.receipt)
	}
	if c.client != nil {
		c.parser.SetLimits(frame.Limits{Head: headLimit, Body: frame.Limit{Bytes: c.maxMessageBytes(), Name: "max-message-bytes"}})
	}
}

// beginRequest returns an empty reservation. The budget may interrupt the connection while that reservation waits for the client.
func (c *connection) beginRequest(ctx context.Context) *memory.Reservation {
	return c.opts.Listener.Gateway.Memory().Begin(ctx, c.Identity().Addr.Addr(), c.Conn)
}

func (c *connection) maxMessageBytes() int {
	return c.opts.Listener.Gateway.Catalog().Config().MaxMessageBytes
}

// dispatch serves a frame, and sends its receipt unless it fails.
func (c *connection) dispatch(r *request) error {
	switch isConnect := r.Command == frame.Connect || r.Command == frame.Stomp; {
	case isConnect && c.client == nil:
		return c.connect(r)
	case c.client == nil:
		return fatal("Illegal command", "You must log in using CONNECT first")
	case r.Command == frame.Send:
		return c.send(r)
	case r.Command == frame.Ack || r.Command == frame.Nack:
		return c.acknowledge(r)
	}
	c.awaitStored()
	switch r.Command {
	case frame.Subscribe:
		return c.subscribe(r)
	case frame.Unsubscribe:
		return c.unsubscribe(r)
	case frame.Begin, frame.Commit, frame.Abort:
		return c.transact(r)
	case frame.Disconnect:
		c.cleanUp()
		c.confirm(r.receipt)
		c.end(errEnded)
		return nil
	}
	return misspelt("Bad command", "Could not interpret command %.40q", r.Command)
}

// awaitStored waits for the connection's messages and acknowledgements.
func (c *connection) awaitStored() {
	if c.publisher != nil {
		c.publisher.Wait()
	}
	c.storeSettled()
}

func (c *connection) confirm(r receipt) {
	if r != nil {
		c.out.send(&frame.Frame{Command: frame.Receipt, Headers: r})
	}
}

// fail sends an ERROR, and ends the connection unless the problem keeps it open. Any goroutine may call it.
func (c *connection) fail(err error, r receipt) {
	p := problemOf(err)
	if p.keepsOpen {
		c.out.send(p.frame(r...))
		return
	}
	c.end(errEnded)
	panics.AfterFunc(c.opts.Listener.Log, closeTime, c.Interrupt)
	c.out.close(p.frame(r...))
}

// cleanUp stores what the connection has in flight, ends its subscriptions, and requeues its unsettled messages. It may be repeated.
func (c *connection) cleanUp() {
	if c.publisher == nil {
		return
	}
	c.awaitStored()
	c.publisher = nil
	c.transactions.memory.Release()
	c.mu.Lock()
	open := c.subscriptions
	c.subscriptions = nil
	c.mu.Unlock()
	for _, s := range open {
		s.stop()
	}
	c.consumers.Wait()
	c.requeueAll() // before the next single active consumer begins
	for _, s := range open {
		c.consumers.Go(c.opts.Listener.Log, s.close)
	}
	c.consumers.Wait()
	c.client.Close(c.work)
}

package stomp

import (
	"container/list"
	"context"
	"errors"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/metaqio/metaq/internal/base/memory"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/protocols/amqp/mapping"
	"github.com/metaqio/metaq/internal/protocols/stomp/frame"
	"github.com/metaqio/metaq/internal/usecases/queues"
)

const (
	// maxSubscriptions bounds those of a connection, each of which has a goroutine and a waiting request.
	maxSubscriptions = 10_000
	// maxKeyBytes bounds what a subscription keeps of its frame, and repeats in each message.
	maxKeyBytes = 1 << 10
	// writeBytes is after how many bytes of messages a subscription writes.
	writeBytes = 128 << 10
)

// ackMode is a value of the header ack.
type ackMode string

const (
	ackAuto       ackMode = "auto"
	ackCumulative ackMode = "client"
	ackIndividual ackMode = "client-individual"
)

// subscription delivers the messages of one queue.
type subscription struct {
	conn       *connection
	key        subscriptionKey
	source     destination
	queue      *queues.Queue
	mode       ackMode
	prefetch   int64 // 0: no limit
	priority   int64
	ackTimeout time.Duration // 0: that of the queue
	ownsQueue  bool          // nobody can name its queue again

	consumer *queues.Subscription
	ctx      context.Context //nolint:containedctx // it ends with the subscription or its queue
	stop     context.CancelFunc
	wake     chan struct{} // used may have fallen
	done     chan struct{}

	used atomic.Int64 // of the prefetch

	// The connection's lock guards these.
	unsettled list.List   // of *delivery, the oldest first
	timer     *time.Timer // runs while unsettled has any
}

func (c *connection) subscription(key subscriptionKey) *subscription {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.subscriptions[key]
}

// newSubscription returns a subscription that the connection has room for. The caller sets its queue, opens it and starts it.
func (c *connection) newSubscription(key subscriptionKey) (*subscription, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case len(key.String()) > maxKeyBytes:
		return nil, misspelt("Invalid id", "the id of a subscription has %d bytes, the limit is %d", len(key.String()), maxKeyBytes)
	case c.subscriptions[key] != nil:
		return nil, fatal("Duplicated subscription identifier", "A subscription identified by '%s' already exists.", key)
	case len(c.subscriptions) >= maxSubscriptions:
		return nil, refusal.New(refusal.InvalidParameter, "the connection has reached the limit of %d subscriptions", maxSubscriptions)
	}
	return &subscription{conn: c, key: key, mode: ackAuto, wake: make(chan struct{}, 1), done: make(chan struct{})}, nil
}

// open makes the subscription a consumer of its queue.
func (s *subscription) open() (err error) {
	ctx, stop := context.WithCancel(s.conn.live)
	s.stop = stop
	described := queues.Consumer{Tag: s.key.String(), Prefetch: int(s.prefetch), Priority: int32(s.priority)}
	if s.consumer, s.ctx, err = s.conn.client.Subscribe(ctx, s.queue, described); err != nil {
		stop()
	}
	return err
}

// remove takes a subscription from its connection. The one caller for whom it returns true closes the subscription.
func (s *subscription) remove() bool {
	c := s.conn
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.subscriptions[s.key] != s {
		return false
	}
	delete(c.subscriptions, s.key)
	return true
}

func (s *subscription) close() {
	s.stop()
	s.consumer.Close(s.conn.work)
	if s.ownsQueue {
		s.conn.client.Disown(s.conn.work, s.queue)
	}
}

func (s *subscription) start() {
	c := s.conn
	c.mu.Lock()
	defer c.mu.Unlock()
	c.subscriptions[s.key] = s
	c.consumers.Go(c.opts.Listener.Log, s.run)
}

func (s *subscription) run() {
	c := s.conn
	defer close(s.done)
	var err error
	for err == nil && s.ctx.Err() == nil {
		if limit := s.awaitCredit(); limit > 0 {
			err = s.deliverSome(limit)
		}
	}
	switch isDeleted := errors.Is(err, queues.ErrQueueDeleted) || errors.Is(context.Cause(s.ctx), queues.ErrQueueDeleted); {
	case isDeleted && s.remove():
		s.close()
		p := problem{title: "Server cancelled subscription", detail: "The queue '" + s.queue.Name + "' was deleted. No more messages will be delivered."}
		c.out.send(p.frame(header("subscription", s.key.String())))
	case !isDeleted && err != nil:
		c.fail(err, nil)
	}
}

// awaitCredit returns how many messages the subscription may get as soon as that is positive, or 0 when it has ended.
func (s *subscription) awaitCredit() int {
	for s.prefetch > 0 && s.used.Load() >= s.prefetch {
		select {
		case <-s.wake:
		case <-s.ctx.Done():
			return 0
		}
	}
	if s.prefetch == 0 || s.mode == ackAuto {
		return queues.MaxReceive
	}
	return int(s.prefetch - s.used.Load())
}

func (s *subscription) returnCredit() {
	s.used.Add(-1)
	select {
	case s.wake <- struct{}{}:
	default:
	}
}

// deliverSome leases messages and writes them. In the mode auto, a message is acknowledged when it is written.
func (s *subscription) deliverSome(limit int) error {
	c := s.conn
	reservation := c.beginRequest(s.ctx)
	defer reservation.Release()
	got, err := s.consumer.Receive(reservation, limit)
	if len(got) == 0 {
		return err
	}
	written, tried := 0, 0
	for written == tried && tried < len(got) && s.ctx.Err() == nil {
		var b []byte
		for ; tried < len(got) && len(b) < writeBytes; tried++ {
			b = c.out.append(b, s.frameOf(got[tried]))
		}
		if s.write(reservation, b) {
			written = tried
		}
	}
	reservation.Give(reservation.Bytes())
	err = c.client.Settle(c.work, queues.Release, got[tried:])
	if s.mode == ackAuto {
		err = errors.Join(err, c.client.Settle(c.work, queues.Acknowledge, got[:written]), c.client.Settle(c.work, queues.Requeue, got[written:tried]))
	}
	return err
}

func (s *subscription) write(reservation *memory.Reservation, b []byte) bool {
	reservation.Add(int64(len(b)))
	defer reservation.Give(int64(len(b)))
	return s.conn.out.write(reservation, b, false)
}

// frameOf returns the MESSAGE of a delivery, which is unsettled from then on.
func (s *subscription) frameOf(d *queues.Delivery) *frame.Frame {
	c, content := s.conn, mapping.ContentOf(d)
	d.Forget()
	c.mu.Lock()
	c.delivered++
	id := c.session + "@@" + strconv.FormatUint(c.delivered, 10)
	if s.mode != ackAuto {
		s.track(&delivery{d, id, s, time.Now()})
	}
	c.mu.Unlock()
	const usualHeaders = 12
	headers := make([]frame.Header, 0, usualHeaders)
	if s.key.destination == "" {
		headers = append(headers, header("subscription", s.key.id))
	}
	headers = append(headers, header("destination", formatDestination(content.Exchange, content.RoutingKey)), header("message-id", id),
		header("redelivered", strconv.FormatBool(d.Attempts > 0)))
	if s.mode != ackAuto && c.out.version == frame.V12 {
		headers = append(headers, header("ack", id))
	}
	return &frame.Frame{Command: frame.Message, Headers: appendHeaders(headers, content.Properties), Body: content.Body}
}

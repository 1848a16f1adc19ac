package amqp

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"math"
	"sync/atomic"
	"time"

	"github.com/metaqio/metaq/internal/base/memory"
	"github.com/metaqio/metaq/internal/protocols/amqp/mapping"
	"github.com/metaqio/metaq/internal/protocols/amqp/wire"
	"github.com/metaqio/metaq/internal/usecases/queues"
)

// maxConsumers bounds the consumers of a channel, each of which has a goroutine and a waiting request.
const maxConsumers = 10_000

// credit limits the unsettled deliveries. The channel's lock guards it.
type credit struct{ limit, used int }

func (c *credit) left() int {
	if c.limit == 0 {
		return queues.MaxReceive
	}
	return max(c.limit-c.used, 0)
}

// consumer delivers the messages of one subscription.
type consumer struct {
	channel      *channel
	queue        *queues.Queue
	tag          string
	noAck        bool
	ackTimeout   time.Duration // 0: that of the queue
	subscription *queues.Subscription
	stop         context.CancelFunc
	wake         chan struct{} // its credit may have grown
	done         chan struct{}
	wasCancelled atomic.Bool // by the client, which may still settle its messages

	credit credit // guarded by the channel's lock
}

func (ch *channel) qos(m *wire.BasicQos) error {
	if m.PrefetchSize != 0 {
		return refuse(wire.NotImplemented, "prefetch_size!=0 (%d)", m.PrefetchSize)
	}
	ch.mu.Lock()
	limit := int(m.PrefetchCount)
	if m.Global {
		ch.shared.limit = limit
	} else {
		ch.prefetch, ch.shared.limit = limit, 0 // as in RabbitMQ
	}
	ch.conn.out.method(ch.number, &wire.BasicQosOK{})
	for _, c := range ch.consumers {
		if !m.Global && ch.conn.changesPrefetch {
			c.credit.limit = limit
		}
		c.signal()
	}
	ch.mu.Unlock()
	return nil
}

func (c *consumer) signal() {
	select {
	case c.wake <- struct{}{}:
	default:
	}
}

func (ch *channel) returnCredit(deliveries []*unsettled) {
	ch.mu.Lock()
	defer ch.mu.Unlock()
	for _, u := range deliveries {
		if c := u.consumer; c != nil {
			c.credit.used--
			ch.shared.used--
			c.signal()
		}
	}
	if ch.shared.limit > 0 {
		for _, c := range ch.consumers {
			c.signal()
		}
	}
}

func (ch *channel) consume(m *wire.BasicConsume) error {
	a := mapping.Arguments{Table: m.Arguments}
	priority, timeout := cmp.Or(a.Number("x-priority", math.MinInt32, math.MaxInt32), new(int64)), a.Number("x-consumer-timeout", 1, math.MaxInt32)
	if a.Err != nil {
		return a.Err
	}
	q, err := ch.queueToConsume(m)
	if err != nil {
		return err
	}
	c := &consumer{channel: ch, queue: q, tag: m.ConsumerTag, noAck: m.NoAck, wake: make(chan struct{}, 1), done: make(chan struct{})}
	if c.tag == "" {
		c.tag = reservedPrefix + "ctag-" + rand.Text()
	}
	if timeout != nil {
		c.ackTimeout = time.Duration(*timeout) * time.Millisecond
	}
	ch.mu.Lock()
	taken, existing := ch.consumers[c.tag] != nil, len(ch.consumers)
	described := queues.Consumer{Tag: c.tag, Prefetch: ch.prefetch, Priority: int32(*priority), Sole: m.Exclusive}
	ch.mu.Unlock()
	if taken {
		return refuse(wire.NotAllowed, "attempt to reuse consumer tag '%s'", c.tag)
	} else if existing >= maxConsumers {
		return refuse(wire.NotAllowed, "the channel has reached the limit of %d consumers", maxConsumers)
	}
	ctx, stop := context.WithCancel(ch.conn.ContextUntilDisconnect())
	if c.subscription, ctx, err = ch.conn.client.Subscribe(ctx, q, described); err != nil {
		stop()
		return err
	}
	ch.mu.Lock()
	ch.consumers[c.tag], c.stop, c.credit.limit = c, stop, ch.prefetch
	ch.mu.Unlock()
	if m.Queue == directReplyTo {
		ch.replies = c
	}
	err = ch.reply(m.NoWait, &wire.BasicConsumeOK{ConsumerTag: c.tag})
	ch.tasks.Go(ch.conn.server.opts.Listener.Log, func() { c.run(ctx) })
	return err
}

func (ch *channel) queueToConsume(m *wire.BasicConsume) (*queues.Queue, error) {
	if m.Queue == directReplyTo {
		return ch.declareReplyQueue(m)
	}
	return ch.queue(m.Queue)
}

func (ch *channel) cancel(m *wire.BasicCancel) error {
	ch.mu.Lock()
	c := ch.consumers[m.ConsumerTag]
	delete(ch.consumers, m.ConsumerTag)
	ch.mu.Unlock()
	if c != nil {
		c.wasCancelled.Store(true)
		c.stop()
		<-c.done
	}
	return ch.reply(m.NoWait, &wire.BasicCancelOK{ConsumerTag: m.ConsumerTag})
}

// stopConsumers ends all deliveries, and does not wait for the consumers' goroutines.
func (ch *channel) stopConsumers() {
	ch.mu.Lock()
	defer ch.mu.Unlock()
	for _, c := range ch.consumers {
		c.stop()
	}
	clear(ch.consumers)
}

func (c *consumer) run(ctx context.Context) {
	ch := c.channel
	defer close(c.done)
	defer c.stop()
	defer c.subscription.Close(ch.conn.work)
	var err error
	for err == nil && ctx.Err() == nil {
		if limit := c.awaitCredit(ctx); limit > 0 {
			err = c.deliverSome(ctx, limit)
		}
	}
	if errors.Is(err, queues.ErrQueueDeleted) || errors.Is(context.Cause(ctx), queues.ErrQueueDeleted) {
		c.announceEnd()
		return
	} else if err != nil {
		ch.failLater(err, wire.IDBasicConsume)
	}
	if c.queue.Settings.SingleActive && !c.wasCancelled.Load() { // its messages must be in their places before the next consumer begins
		ch.requeueNow(func(u *unsettled) bool { return u.consumer == c })
	}
}

// announceEnd tells the client that the server has cancelled the consumer, unless the client has.
func (c *consumer) announceEnd() {
	ch := c.channel
	ch.deleting.Lock()
	defer ch.deleting.Unlock()
	ch.mu.Lock()
	defer ch.mu.Unlock()
	if ch.consumers[c.tag] != c {
		return
	}
	delete(ch.consumers, c.tag)
	if !ch.closed && ch.conn.wantsCancel {
		ch.conn.out.method(ch.number, &wire.BasicCancel{ConsumerTag: c.tag, NoWait: true})
	}
}

// allowance is how many messages the consumer may get now. REQUIRES: the channel's lock.
func (c *consumer) allowance() int {
	switch ch := c.channel; {
	case ch.closed || ch.consumers[c.tag] != c || ch.shared.left() == 0:
		return 0
	case c.noAck:
		return queues.MaxReceive
	default:
		return min(c.credit.left(), ch.shared.left())
	}
}

// awaitCredit returns the allowance as soon as it is positive, or 0 when ctx has ended.
func (c *consumer) awaitCredit(ctx context.Context) int {
	for {
		c.channel.mu.Lock()
		n := c.allowance()
		c.channel.mu.Unlock()
		if n > 0 {
			return n
		}
		select {
		case <-c.wake:
		case <-c.subscription.Pause():
		case <-ctx.Done():
			return 0
		}
	}
}

// deliverSome leases messages and writes them. Other consumers may have used the shared credit meanwhile, so some may go back.
func (c *consumer) deliverSome(ctx context.Context, limit int) error {
	conn := c.channel.conn
	reservation := conn.beginRequest(ctx)
	defer reservation.Release()
	got, err := c.subscription.Receive(reservation, limit)
	if len(got) == 0 {
		return err
	}
	n := 0
	for n < len(got) && c.deliver(got[n]) {
		n++
	}
	reservation.Give(reservation.Bytes()) // the output counts them from here on
	err = conn.client.Settle(conn.work, queues.Release, got[n:])
	conn.out.flush(conn.work)
	if c.noAck {
		err = errors.Join(err, conn.client.Settle(conn.work, conn.outcomeOfWrite(), got[:n]))
	}
	return err
}

func (c *connection) beginRequest(ctx context.Context) *memory.Reservation {
	return c.server.opts.Listener.Gateway.Memory().Begin(ctx, c.Identity().Addr.Addr(), nil)
}

// outcomeOfWrite is the outcome of flushed messages that the client does not acknowledge.
func (c *connection) outcomeOfWrite() queues.Outcome {
	select {
	case <-c.out.ended:
		return queues.Requeue
	default:
		return queues.Acknowledge
	}
}

// deliver sends a message, unless the consumer has no allowance.
func (c *consumer) deliver(d *queues.Delivery) bool {
	ch, m := c.channel, mapping.ContentOf(d)
	ch.mu.Lock()
	defer ch.mu.Unlock()
	if c.allowance() == 0 {
		return false
	}
	if !c.noAck {
		c.credit.used++
		ch.shared.used++
	}
	method := wire.BasicDeliver{ConsumerTag: c.tag, DeliveryTag: ch.track(d, c, c.noAck), Redelivered: d.Attempts > 0, Exchange: m.Exchange, RoutingKey: m.RoutingKey}
	ch.conn.out.add(true, func(b []byte) []byte {
		b, _ = method.Append(b, ch.number) // its strings are short
		return wire.AppendContent(b, ch.number, m.Properties, m.Body, ch.conn.frameMax)
	})
	return true
}

// track returns the tag of a new delivery. REQUIRES: mu.
func (ch *channel) track(d *queues.Delivery, c *consumer, noAck bool) uint64 {
	ch.lastTag++
	d.Forget()
	if !noAck {
		u := &unsettled{d, ch.lastTag, c, time.Now()}
		ch.byTag[ch.lastTag] = ch.unsettled.PushBack(u)
		ch.watchTimeout(u)
	}
	return ch.lastTag
}

func (ch *channel) get(m *wire.BasicGet) error {
	conn := ch.conn
	q, err := ch.queue(m.Queue)
	if err != nil {
		return err
	}
	reservation := conn.beginRequest(conn.work)
	defer reservation.Release()
	d, rest, err := conn.client.Get(reservation, q)
	if err != nil {
		return err
	} else if d == nil {
		return ch.reply(false, &wire.BasicGetEmpty{})
	}
	c := mapping.ContentOf(d)
	ch.mu.Lock()
	noAck := m.NoAck && !ch.closed // a closed channel requeues it
	ok := &wire.BasicGetOK{DeliveryTag: ch.track(d, nil, noAck), Redelivered: d.Attempts > 0, Exchange: c.Exchange, RoutingKey: c.RoutingKey, MessageCount: count(rest)}
	if !ch.closed {
		conn.out.add(false, func(b []byte) []byte {
			return wire.AppendContent(appendMethod(b, ch.number, ok), ch.number, c.Properties, c.Body, conn.frameMax)
		})
	}
	ch.mu.Unlock()
	if noAck {
		ch.store(settlement{queues.Acknowledge, []*unsettled{{Delivery: d}}})
	}
	return nil
}

package client

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/metaqio/metaq/client/internal/cluster"
	"github.com/metaqio/metaq/client/internal/inflight"
	"github.com/metaqio/metaq/client/internal/linger"
	"github.com/metaqio/metaq/client/internal/merge"
	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/internal/transport/remoting"
	"github.com/metaqio/metaq/message"
)

// Producer sends messages. It is safe for concurrent use, and one producer is enough for all topics.
type Producer struct {
	c                 *Client
	o                 producerOptions
	group             string // producer group, with the namespace prefix
	gate              *inflight.Gate
	picker            *cluster.Picker
	linger            *linger.Collector[*pendingSend] // nil without option Linger
	merger            *merge.Merger[mergedBatchEntry]
	warnedLargeTopics sync.Map  // set of topics for which the warning about large messages has been logged
	sendPool          sync.Pool // pool of *pendingSend; halves the allocations of an asynchronous send
	stats             producerStats

	appendBodySizeLimit int // body size in bytes from which tryAppendToPendingBatch rejects a message
	sequencers          sequencerTable

	runningTransactions runningTransactionCounts
	usedOneWay          atomic.Bool           // SendOneWay was used, so Flush and Close must confirm that the brokers read those messages
	unreportedErr       atomic.Pointer[error] // first error of a send without a callback since the last Flush
	closeOnce           sync.Once
	grace               context.Context //nolint:containedctx // canceled when Shutdown stops waiting
	abort               context.CancelFunc
}

// Producer creates a producer. A client can have one producer for each group name.
func (c *Client) Producer(opts ...ProducerOption) (*Producer, error) {
	p, err := c.newProducer(opts...)
	if err != nil {
		return nil, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case c.closed:
		return nil, fmt.Errorf("client: %w", ErrClosed)
	case c.producers[p.group] != nil:
		p.abort()
		return nil, invalidErrorf("ProducerGroup: this client has a producer %s already", p.o.group)
	}
	c.producers[p.group] = p
	c.links.GroupsChanged()
	return p, nil
}

// newProducer creates a producer without registering it with the client, so heartbeats do not announce it.
func (c *Client) newProducer(opts ...ProducerOption) (*Producer, error) {
	p := &Producer{c: c, o: newProducerOptions(opts)}
	if err := errors.Join(p.o.errs...); err != nil {
		return nil, err
	}
	if err := message.ValidGroup(p.o.group); err != nil {
		return nil, invalidErrorf("ProducerGroup: %w", err)
	}
	p.group = c.o.ns.Wrap(p.o.group)
	p.gate = inflight.New(p.o.maxBytes, p.o.maxMessages, p.o.failWhenFull, fmt.Errorf("producer: %w", ErrClosed))
	p.merger, p.appendBodySizeLimit = merge.New(p.sendMergedBatch), p.batchAppendBodySizeLimit()
	p.sequencers.byTarget = map[merge.Target]*sendSequencer{}
	p.grace, p.abort = context.WithCancel(c.grace)
	p.picker = cluster.NewPicker(p.o.fastest)
	if p.o.linger > 0 {
		p.linger = linger.New(p.o.linger, p.o.batchBytes, p.sendLingerBatch)
	}
	return p, nil
}

// Close waits for pending sends, callbacks and local transactions, and closes the producer. Callbacks and local transactions must therefore
// not call it. Later sends fail with [ErrClosed].
func (p *Producer) Close() { p.closeOnce.Do(p.close) }

func (p *Producer) close() {
	if p.linger != nil {
		p.linger.Close()
	}
	p.gate.Close()
	p.abort()
	p.c.mu.Lock()
	if p.c.producers[p.group] == p {
		delete(p.c.producers, p.group)
		p.c.closedStats.addProducer(p)
	}
	p.c.mu.Unlock()
	// Unregister, so that brokers send transaction checks to other producers of the group. A broker's response to this request also proves
	// that the broker has read the earlier messages from SendOneWay.
	if p.o.check != nil || p.usedOneWay.Load() {
		p.c.routes.Unregister(&protocol.UnregisterClientRequest{ClientID: p.c.id, ProducerGroup: p.group})
	}
	p.c.links.GroupsChanged()
}

// withSendTimeout returns ctx if it has a deadline, and otherwise a context that ends after the SendLimit.
func (p *Producer) withSendTimeout(ctx context.Context) (context.Context, context.CancelFunc) {
	if _, ok := ctx.Deadline(); ok {
		return ctx, func() {}
	}
	return remoting.Within(ctx, p.o.sendLimit)
}

// Send sends a message and waits until the server has stored it. If the error matches [ErrUncertain], the message may have been stored
// anyway.
func (p *Producer) Send(ctx context.Context, m *Message) (Sent, error) {
	ctx, cancel := p.withSendTimeout(ctx)
	defer cancel()
	if p.shouldLinger(m) {
		return p.sendInLingerBatch(ctx, m)
	}
	send, err := p.prepareAndReserveInFlightQuota(ctx, m, prepareOptions{})
	if err != nil {
		return Sent{}, err
	}
	defer p.endSyncSend(send)
	return p.sendWithRetries(ctx, send, 0)
}

// shouldLinger reports whether the option Linger applies to m, so that m must wait to be batched with other messages.
func (p *Producer) shouldLinger(m *Message) bool {
	return p.linger != nil && m != nil && !m.isDelayed()
}

// sendInLingerBatch implements Send with the option Linger: it adds the message to a batch and waits for the result.
func (p *Producer) sendInLingerBatch(ctx context.Context, m *Message) (Sent, error) {
	type outcome struct {
		sent Sent
		err  error
	}
	send, err := p.prepareAndReserveInFlightQuota(ctx, m, prepareOptions{batched: true, copyMessage: true})
	if err != nil {
		return Sent{}, err
	}
	done := make(chan outcome, 1)
	send.notify = func(s Sent, err error) { done <- outcome{s, err} }
	p.addToLingerBatch(ctx, send)
	select {
	case o := <-done:
		return o.sent, o.err
	case <-ctx.Done():
		return Sent{}, fmt.Errorf("send to %s: %w: %w", m.Topic, ErrUncertain, ctx.Err())
	}
}

// SendAsync sends a message and calls done exactly once with the result. It blocks, as long as ctx allows, only while the [MaxInFlight]
// limit is reached or the route of a new topic is fetched. m and its body may be reused as soon as SendAsync returns.
//
// MetaQ stores the messages of one [Message.OrderKey] in the order of the calls, even across reconnects and leader changes. A message is
// overtaken only if the server refuses it and accepts a later one that was already in flight. The failure of one message does not make
// later messages fail.
//
// done may send messages and may block. Callbacks normally run one at a time, but if one is slow, others run concurrently with it, so
// shared state needs a lock. If done is nil, a failure is logged, and returned by the next [Producer.Flush].
func (p *Producer) SendAsync(ctx context.Context, m *Message, done func(Sent, error)) {
	if done == nil {
		done = p.defaultSendCallback
	}
	if p.tryAppendToPendingBatch(ctx, m, done) {
		return
	}
	send, err := p.prepareAndReserveInFlightQuota(ctx, m, prepareOptions{batched: p.shouldLinger(m), copyMessage: true})
	if err != nil {
		done(Sent{}, err)
		return
	}
	send.done = done
	if p.shouldLinger(m) {
		p.addToLingerBatch(ctx, send)
		return
	}
	p.startAsyncSend(ctx, send)
}

// defaultSendCallback is the callback for a SendAsync call without one. It logs each failure, and saves the first for Flush to return.
func (p *Producer) defaultSendCallback(_ Sent, err error) {
	if err != nil {
		p.unreportedErr.CompareAndSwap(nil, new(err))
		p.c.o.log.Warn("a message without a callback was given up", "error", err)
	}
}

// SendOneWay sends a message without waiting for a response. An error means that the message cannot have arrived.
func (p *Producer) SendOneWay(ctx context.Context, m *Message) (err error) {
	ctx, cancel := p.withSendTimeout(ctx)
	defer cancel()
	send, err := p.prepareAndReserveInFlightQuota(ctx, m, prepareOptions{})
	if err != nil {
		return err
	}
	defer func() {
		send.err = err
		p.endSyncSend(send)
	}()
	if err := p.chooseQueue(ctx, send, time.Now()); err != nil {
		return err
	}
	k, err := send.to.SendLink(ctx)
	if err != nil {
		send.to.RecordFailure(time.Now())
		return err
	}
	p.usedOneWay.Store(true)
	p.merger.Flush()
	return cluster.Unanswered(k.Oneway(p.signedRequest(send)))
}

// SendBatch sends messages in one request, and the server stores all or none. The messages must have the same topic and OrderKey, and no
// delay. Where [Message.Keys] choose the queue, they must choose the same one.
func (p *Producer) SendBatch(ctx context.Context, ms []*Message) ([]Sent, error) {
	ctx, cancel := p.withSendTimeout(ctx)
	defer cancel()
	if len(ms) == 0 {
		return nil, nil
	}
	if len(ms) > message.MaxBatch {
		return nil, tooLargeErrorf("%d messages are more than the %d that a batch may have", len(ms), message.MaxBatch)
	}
	for i, m := range ms {
		if m == nil || m.isDelayed() || m.Topic != ms[0].Topic || m.OrderKey != ms[0].OrderKey {
			return nil, invalidErrorf("message %d of the batch: it is nil, delayed, or has another topic or OrderKey than the first", i)
		}
	}
	if err := p.checkOneQueue(ctx, ms); err != nil {
		return nil, err
	}
	sends := make([]*pendingSend, 0, len(ms))
	for i, m := range ms {
		send, err := p.prepareSend(ctx, m, prepareOptions{batched: true})
		if err != nil {
			reportResultToObservers(sends, err)
			return nil, fmt.Errorf("message %d of the batch: %w", i, err)
		}
		sends = append(sends, send)
	}
	return p.sendBatchWithRetries(ctx, p.newBatchSend(sends))
}

// sendBatchWithRetries sends a batch, waits for the response, and returns the result of each message.
func (p *Producer) sendBatchWithRetries(ctx context.Context, batch *pendingSend) ([]Sent, error) {
	err := p.reserveInFlightQuota(ctx, batch)
	if err == nil {
		defer p.endSyncSend(batch)
		_, err = p.sendWithRetries(ctx, batch, 0)
	}
	if err != nil {
		reportResultToObservers(batch.parts, err)
		return nil, err
	}
	batch.setPerMessageResults()
	all := make([]Sent, len(batch.parts))
	for i, send := range batch.parts {
		all[i] = send.sent
		send.notifyObserversOfResult()
		p.returnSendToPool(send)
	}
	return all, nil
}

// reportResultToObservers reports err to the observers as the result of each send in parts. A nil err means success.
func reportResultToObservers(parts []*pendingSend, err error) {
	for _, send := range parts {
		send.err = err
		send.notifyObserversOfResult()
	}
}

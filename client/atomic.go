package client

import (
	"context"
	"errors"
	"fmt"

	"github.com/metaqio/metaq/internal/transport/protocol"
)

// AckAndSend acknowledges the received messages ds and sends the new messages ms in one atomic operation, with the settings of the producer
// p. Even if a message is received several times, the new messages sent for it are stored only once. Servers other than MetaQ fail with
// errors.ErrUnsupported.
//
// The received messages must come from one broker, which also stores the new messages; an OrderKey chooses among that broker's queues.
// A topic that is ordered or compacted, or has a partitioner of Kafka, refuses a key whose queue is on another broker.
// After [ErrExpired], nothing was sent. After [ErrUncertain], either everything succeeded or ds will be redelivered, so the caller need not
// do anything.
func (r *Receiver) AckAndSend(ctx context.Context, p *Producer, ds []*Delivery, ms ...*Message) (err error) {
	if err := r.checkAckAndSendArgs(p, ds); err != nil {
		return err
	}
	if !p.gate.Visit() {
		return fmt.Errorf("producer: %w", ErrClosed)
	}
	defer p.gate.Depart()
	var messages []protocol.XAMessage
	var sends []*pendingSend
	defer func() { reportResultToObservers(sends, err) }() // err is read on return, and is nil after a success
	for i, m := range ms {
		send, err := p.prepareSend(ctx, m, prepareOptions{})
		if err != nil {
			return fmt.Errorf("message %d: %w", i, err)
		}
		send.sent.ID, sends = send.id, append(sends, send)
		messages = append(messages, protocol.XAMessage{
			Topic: []byte(send.topic), Queue: -1, SysFlag: send.sysFlag, Flag: m.Flag, Born: send.born, Properties: send.props, Body: send.body,
		})
	}
	uncertain, err := r.pop.Commit(ctx, leasesOf(ds), p.group, messages)
	if uncertain {
		err = fmt.Errorf("%w: %w", ErrUncertain, err)
	}
	if err != nil {
		return fmt.Errorf("acknowledge %d messages and send %d: %w", len(ds), len(ms), err)
	}
	p.stats.sent.Add(int64(len(ms)))
	return nil
}

// checkAckAndSendArgs validates the arguments of AckAndSend.
func (r *Receiver) checkAckAndSendArgs(p *Producer, ds []*Delivery) error {
	if err := r.checkOpenAndOwnsDeliveries(ds); err != nil {
		return err
	}
	if len(ds) == 0 || p == nil || p.c != r.m.c {
		return invalidErrorf("AckAndSend needs a received message, and a producer of the same client")
	}
	for _, d := range ds {
		if d.Broker != ds[0].Broker {
			return invalidErrorf("AckAndSend: the messages are of %s and of %s, and a transaction has one broker", ds[0].Broker, d.Broker)
		}
	}
	return nil
}

// Transform receives messages until ctx ends, calls f with each, and sends f's results exactly once: see [Receiver.AckAndSend]. f may be
// called again for a message whose results were not stored. If f fails, or the server refuses the results, the message is redelivered as
// after [Receiver.Fail]. Call Transform from several goroutines for more throughput. Transform returns the error of [Receiver.Receive], or
// errors.ErrUnsupported.
func (r *Receiver) Transform(ctx context.Context, p *Producer, f func(context.Context, *Delivery) ([]*Message, error)) error {
	for {
		ds, err := r.Receive(ctx, 1)
		if err != nil {
			return err
		}
		ms, err := f(ctx, ds[0])
		if err == nil {
			if err = r.AckAndSend(ctx, p, ds, ms...); errors.Is(err, errors.ErrUnsupported) {
				return err
			}
		}
		if err == nil || errors.Is(err, ErrExpired) {
			continue
		}
		r.m.c.o.log.Warn("a message is not transformed, and comes again", "message", ds[0].ID(), "attempt", ds[0].Attempt, "error", err)
		if r.Fail(ctx, ds[0], err) != nil { // if Fail fails, the message is still redelivered when its lease expires
			r.pop.End(ds[0].lease, err)
		}
	}
}

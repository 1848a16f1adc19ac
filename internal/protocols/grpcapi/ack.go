package grpcapi

import (
	"context"

	v2 "github.com/apache/rocketmq-clients/golang/v5/protocol/v2"

	"github.com/metaqio/metaq/internal/broker/delivery/popping"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/gateway"
)

// maxAckEntries bounds one call.
const maxAckEntries = 1024

// receipt reads a receipt handle.
func (c call) receipt(sub subscription, handle string) (popping.Receipt, error) {
	r, err := popping.ParseReceipt(sub.group, sub.topic, handle)
	if err == nil && !c.server.gateway.HasShard(string(r.Broker)) {
		err = refusal.New(refusal.BadReceipt, "the receipt is from shard %.100q, which this cluster does not have", r.Broker)
	}
	return r, err
}

// AckMessage acknowledges messages, and answers with an entry for each. A repeat succeeds.
func (s *Server) AckMessage(ctx context.Context, r *v2.AckMessageRequest) (*v2.AckMessageResponse, error) {
	c, err := s.begin(ctx)
	var sub subscription
	if err == nil {
		sub, err = c.subscription(r.GetGroup(), r.GetTopic())
	}
	if n := len(r.GetEntries()); err == nil && (n == 0 || n > maxAckEntries) {
		err = refuse(v2.Code_BAD_REQUEST, "the request has %d entries: send 1 to %d", n, maxAckEntries)
	}
	if err != nil {
		return &v2.AckMessageResponse{Status: c.status(err)}, nil
	}
	entries := c.ack(ctx, sub, r.GetEntries())
	return &v2.AckMessageResponse{Status: commonStatus(entries), Entries: entries}, nil
}

func (c call) ack(ctx context.Context, sub subscription, asked []*v2.AckMessageEntry) []*v2.AckMessageResultEntry {
	entries := make([]*v2.AckMessageResultEntry, len(asked))
	receipts, valid := make([]popping.Receipt, 0, len(asked)), make([]*v2.AckMessageResultEntry, 0, len(asked))
	for i, e := range asked {
		receipt, err := c.receipt(sub, e.GetReceiptHandle())
		entries[i] = &v2.AckMessageResultEntry{MessageId: e.GetMessageId(), ReceiptHandle: e.GetReceiptHandle(), Status: c.status(err)}
		if err == nil {
			receipts, valid = append(receipts, receipt), append(valid, entries[i])
		}
	}
	if all := c.session.Ack(ctx, receipts...); all != nil {
		for i, e := range valid {
			err := all
			if len(valid) > 1 && refusal.Of(all).Reason == refusal.BadReceipt { // a repeat of each tells which have counted
				err = c.session.Ack(ctx, receipts[i])
			}
			e.Status = c.status(err)
		}
	}
	return entries
}

// ChangeInvisibleDuration schedules a message for redelivery after the given duration from now. The earlier receipt handle stays valid.
func (s *Server) ChangeInvisibleDuration(ctx context.Context, r *v2.ChangeInvisibleDurationRequest) (*v2.ChangeInvisibleDurationResponse, error) {
	c, err := s.begin(ctx)
	var receipt popping.Receipt
	if err == nil {
		receipt, err = c.changeInvisible(ctx, r)
	}
	if err != nil { // the Java client takes the handle also from a failure
		return &v2.ChangeInvisibleDurationResponse{Status: c.status(err), ReceiptHandle: r.GetReceiptHandle()}, nil
	}
	return &v2.ChangeInvisibleDurationResponse{Status: statusOK, ReceiptHandle: receipt.Text()}, nil
}

func (c call) changeInvisible(ctx context.Context, r *v2.ChangeInvisibleDurationRequest) (receipt popping.Receipt, err error) {
	sub, err := c.subscription(r.GetGroup(), r.GetTopic())
	if err != nil {
		return receipt, err
	}
	d := r.GetInvisibleDuration().AsDuration()
	if d < 0 || d > maxInvisibleTime {
		return receipt, refuse(v2.Code_ILLEGAL_INVISIBLE_TIME, "the invisible duration is %v: 0 to %v are possible", d, maxInvisibleTime)
	}
	if receipt, err = c.receipt(sub, r.GetReceiptHandle()); err != nil {
		return receipt, err
	}
	if r.GetSuspend() {
		return c.session.Postpone(ctx, receipt, d)
	}
	return c.session.Fail(ctx, gateway.Renewal{Receipt: receipt, Invisible: d, MessageID: r.GetMessageId()})
}

// ForwardMessageToDeadLetterQueue moves a message to the dead-letter queue. Clients repeat the call until it succeeds, so the call also
// succeeds for a settled or expired handle.
func (s *Server) ForwardMessageToDeadLetterQueue(ctx context.Context, r *v2.ForwardMessageToDeadLetterQueueRequest) (*v2.ForwardMessageToDeadLetterQueueResponse, error) {
	c, err := s.begin(ctx)
	if err == nil {
		err = c.deadLetter(ctx, r)
	}
	return &v2.ForwardMessageToDeadLetterQueueResponse{Status: c.status(err)}, nil
}

func (c call) deadLetter(ctx context.Context, r *v2.ForwardMessageToDeadLetterQueueRequest) error {
	sub, err := c.subscription(r.GetGroup(), r.GetTopic())
	if err != nil {
		return err
	}
	receipt, err := c.receipt(sub, r.GetReceiptHandle())
	if err != nil {
		return err
	}
	return c.session.DeadLetter(ctx, receipt)
}

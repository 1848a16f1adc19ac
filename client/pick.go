package client

import (
	"context"
	"fmt"
	"time"

	"github.com/metaqio/metaq/client/internal/cluster"
	"github.com/metaqio/metaq/internal/base/orderkey"
)

// chooseQueue selects the queue for the next attempt of a send, and stores it in send.to.
func (p *Producer) chooseQueue(ctx context.Context, send *pendingSend, now time.Time) error {
	r, err := p.c.routes.Get(ctx, send.topic)
	if err != nil {
		return err
	}
	if len(r.Write) == 0 {
		return fmt.Errorf("%w: %s cannot be written to, or its brokers are away", ErrNoQueue, send.m.Topic)
	}
	send.createsTopic = r.Template
	if send.requiredQueue == 0 {
		send.requiredQueue = p.pinnedQueueOneBasedIndex(send.m, r, cluster.IsByID(ctx))
	}
	if send.requiredQueue > 0 {
		send.to = r.Write[(send.requiredQueue-1)%len(r.Write)]
	} else {
		send.to = p.picker.Pick(r, send.to.Broker, now.UnixNano())
	}
	return nil
}

// pinnedQueueOneBasedIndex returns the 1-based index in r.Write of the queue to which m must go, or 0 if m may go to any queue. The queue
// is chosen by the custom Picker, else by the OrderKey, else by the message ID if byID is true.
func (p *Producer) pinnedQueueOneBasedIndex(m *Message, r *cluster.Route, byID bool) int {
	switch {
	case p.o.pick != nil:
		at := p.o.pick(m, toPublicQueues(m.Topic, r.Write))
		return 1 + max(at, 0)%len(r.Write)
	case m.OrderKey != "":
		return 1 + orderkey.Queue([]byte(m.OrderKey), len(r.Write))
	case byID && m.ID != "":
		return 1 + orderkey.Queue([]byte(m.ID), len(r.Write))
	}
	return 0
}

package client

import (
	"context"
	"fmt"
	"strings"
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
// is chosen by the custom Picker, else by the OrderKey or the Keys, else by the message ID if byID is true.
func (p *Producer) pinnedQueueOneBasedIndex(m *Message, r *cluster.Route, byID bool) int {
	switch {
	case p.o.pick != nil:
		at := p.o.pick(m, toPublicQueues(m.Topic, r.Write))
		return 1 + max(at, 0)%len(r.Write)
	case m.OrderKey != "":
		return 1 + r.IndexOf(m.OrderKey)
	case len(m.Keys) > 0 && r.Layout.ByKeys:
		return 1 + r.IndexOf(strings.Join(m.Keys, " "))
	case byID && m.ID != "":
		return 1 + orderkey.Queue([]byte(m.ID), len(r.Write))
	}
	return 0
}

// mayHaveKey reports whether a key chooses the queue of m, or may turn out to once the topic's route is known.
func (p *Producer) mayHaveKey(topic string, m *Message) bool {
	if m.OrderKey != "" || len(m.Keys) == 0 {
		return m.OrderKey != ""
	}
	r := p.c.routes.Known(topic)
	return r == nil || r.Layout.ByKeys
}

// checkOneQueue refuses a batch whose Keys belong to different queues, or whose first message would not lead it to their queue.
func (p *Producer) checkOneQueue(ctx context.Context, ms []*Message) error {
	if p.o.pick != nil || ms[0].OrderKey != "" {
		return nil
	}
	r, err := p.c.routes.Get(ctx, p.c.o.ns.Wrap(ms[0].Topic))
	if err != nil || !r.Layout.ByKeys || len(r.Write) < 2 {
		return nil //nolint:nilerr // the send looks for the route again, with its retries
	}
	first := p.pinnedQueueOneBasedIndex(ms[0], r, false)
	for i, m := range ms {
		if own := p.pinnedQueueOneBasedIndex(m, r, false); own != 0 && own != first {
			return invalidErrorf("message %d of the batch: in topic %s its Keys choose another queue than the first message gets; use SendAsync", i, m.Topic)
		}
	}
	return nil
}

package client

import (
	"context"
	"fmt"
	"strconv"
	"sync"
	"time"

	"github.com/metaqio/metaq/client/internal/cluster"
	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/message"
)

// pendingReplies contains a channel for each Request call that waits for a reply, by correlation ID.
type pendingReplies struct {
	mu              sync.Mutex
	byCorrelationID map[string]chan *Delivery
}

// register returns a new channel that will receive the reply with the given correlation ID.
func (r *pendingReplies) register(id string) chan *Delivery {
	ch := make(chan *Delivery, 1)
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.byCorrelationID == nil {
		r.byCorrelationID = map[string]chan *Delivery{}
	}
	r.byCorrelationID[id] = ch
	return ch
}

// remove unregisters a correlation ID. It returns the reply channel for that ID, or nil if no call waits for the reply.
func (r *pendingReplies) remove(id string) chan *Delivery {
	r.mu.Lock()
	defer r.mu.Unlock()
	ch := r.byCorrelationID[id]
	delete(r.byCorrelationID, id)
	return ch
}

// Request sends a message and waits for its consumer's reply. Errors: [ErrNoReply] if the message was stored but no reply came in time, and
// the errors of [Producer.Send].
func (p *Producer) Request(ctx context.Context, m *Message) (*Delivery, error) {
	ctx, cancel := p.withSendTimeout(ctx)
	defer cancel()
	send, err := p.prepareSend(ctx, m, prepareOptions{})
	if err != nil {
		return nil, err
	}
	deadline, _ := ctx.Deadline()
	send.needsHeartbeat = true
	correlation := send.id
	if m.ID != "" { // a message ID that the caller chose may not be unique, so it cannot be the correlation ID
		correlation = message.NewUniqueKey()
	}
	send.props = message.AppendProperty(send.props, message.PropertyCorrelationID, correlation)
	send.props = message.AppendProperty(send.props, message.PropertyReplyToClient, p.c.id)
	send.props = message.AppendProperty(send.props, message.PropertyTTL, strconv.FormatInt(max(time.Until(deadline).Milliseconds(), 1), 10))
	if err := p.reserveInFlightQuota(ctx, send); err != nil {
		return nil, err
	}
	reply := p.c.replies.register(correlation)
	defer p.c.replies.remove(correlation)
	defer p.endRequestReplyOrTransaction(send)
	if _, err := p.sendAndReleaseInFlightQuota(ctx, send); err != nil {
		return nil, err
	}
	defer send.link.Expect()() // the broker will push the reply on this connection, as a server-to-client request
	select {
	case <-p.grace.Done():
		return nil, fmt.Errorf("request %s to %s: %w: %w", send.id, m.Topic, ErrNoReply, ErrClosed)
	case d := <-reply:
		return d, d.restoreBody(ctx, p.c)
	case <-ctx.Done():
		return nil, fmt.Errorf("request %s to %s: %w: %w", send.id, m.Topic, ErrNoReply, ctx.Err())
	}
}

// Reply answers a message that was sent with [Producer.Request], or as a request by another RocketMQ client. The topic of m is ignored.
func (p *Producer) Reply(ctx context.Context, request *Delivery, m *Message) (err error) {
	ctx, cancel := p.withSendTimeout(ctx)
	defer cancel()
	if request == nil || m == nil {
		return invalidErrorf("Reply: the request or the message is nil")
	}
	name, to := request.Property(message.PropertyCluster), request.Property(message.PropertyReplyToClient)
	if name == "" || to == "" {
		return invalidErrorf("Reply: message %s is no request", request.ID())
	}
	reply := *m
	reply.Topic = message.ReplyTopic(name)
	send, err := p.prepareSend(ctx, &reply, prepareOptions{})
	if err != nil {
		return err
	}
	send.code, send.topic = protocol.ReqSendReplyMessageV2, reply.Topic
	for _, name := range [...]string{message.PropertyCorrelationID, message.PropertyReplyToClient, message.PropertyTTL} {
		send.props = message.AppendProperty(send.props, name, request.Property(name))
	}
	send.props = message.AppendProperty(send.props, message.PropertyMessageType, "reply")
	if err := p.reserveInFlightQuota(ctx, send); err != nil {
		return err
	}
	defer func() {
		send.err = err
		p.endSyncSend(send)
	}()
	b := p.c.routes.Broker(request.Broker) // the requester is connected to the broker that stored the request
	if b == nil {
		return fmt.Errorf("reply to %s: %w: broker %s is not there", request.ID(), ErrNoQueue, request.Broker)
	}
	send.to = cluster.QueueLocation{Broker: b, ID: 0}
	for { // retrying is safe, because the requester ignores a duplicate reply
		err = b.Repeat(ctx, send.attemptReply)
		// Retry a system error just after a leader change: it may only mean that the requester has not connected to the new leader yet.
		if !cluster.Answered(err, protocol.RespSystemError) || !b.JustMoved(ctx) {
			break
		}
	}
	if err != nil && send.maybeStored {
		return fmt.Errorf("reply to %s: %w: %w", request.ID(), ErrUncertain, err)
	}
	return err
}

// attemptReply makes one attempt to send a reply message on the connection k.
func (send *pendingSend) attemptReply(ctx context.Context, k *cluster.Link) error {
	answer, err := k.Call(ctx, send.p.signedRequest(send))
	if err == nil && answer.Code != protocol.RespSuccess {
		return newServerError(protocol.ReqSendReplyMessageV2, k.Addr, answer)
	}
	send.maybeStored = send.maybeStored || err != nil
	return cluster.Unanswered(err)
}

// handleReply passes a reply, relayed by a server, to the waiting Request call.
func (c *Client) handleReply(cmd *protocol.Command) *protocol.Command {
	var h protocol.PushReplyMessageRequest
	if err := h.Decode(&cmd.Ext); err != nil {
		return cmd.Reply(protocol.RespSystemError, err.Error())
	}
	d := &Delivery{
		Queue: Queue{Topic: h.Topic, ID: int(h.QueueId)}, Body: append([]byte(nil), cmd.Body...), Attempt: 1, Flag: h.Flag,
		props: []byte(h.Properties), sysFlag: h.SysFlag, born: h.BornTimestamp, stored: h.StoreTimestamp,
	}
	if ch := c.replies.remove(d.Property(message.PropertyCorrelationID)); ch != nil {
		ch <- d
	} else {
		c.o.log.Debug("a reply came that nobody waits for", "message", d.ID())
	}
	return cmd.Reply(protocol.RespSuccess, "")
}

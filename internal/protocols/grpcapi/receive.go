package grpcapi

import (
	"cmp"
	"context"
	"strings"
	"time"

	v2 "github.com/apache/rocketmq-clients/golang/v5/protocol/v2"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/metaqio/metaq/internal/base/period"
	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/delivery/popping"
	"github.com/metaqio/metaq/internal/broker/state/clients"
)

const (
	maxPollTime = 20 * time.Second
	// answerTime is kept free before the deadline of a long poll: half of the clients' usual request timeout.
	answerTime       = 1500 * time.Millisecond
	maxInvisibleTime = 12 * time.Hour
	// largeBodyBytes is where a message may exceed the 4 MiB that the Node.js, C# and Rust clients can read.
	largeBodyBytes = 4<<20 - 64<<10
	// errorPause delays an error for the push consumers that would ask again at once.
	errorPause        = 500 * time.Millisecond
	maxAttemptIDBytes = 128
)

var errNoMessage = refuse(v2.Code_MESSAGE_NOT_FOUND, "no new message")

// ReceiveMessage streams a status, the messages, and the time of delivery.
func (s *Server) ReceiveMessage(r *v2.ReceiveMessageRequest, stream v2.MessagingService_ReceiveMessageServer) error {
	w := &answerWriter{stream: stream, memory: s.beginReservation(stream.Context())}
	defer w.memory.Release()
	ctx, cancel := s.untilStop(w.memory)
	defer cancel()
	c, err := s.begin(ctx)
	var deliveries []broker.Delivery
	if err == nil {
		deliveries, err = c.receive(ctx, r)
	}
	switch language := header(ctx, headerLanguage); {
	case len(deliveries) > 0:
	case err == nil || s.stopping.Err() != nil:
		err = errNoMessage
	case r.GetAutoRenew() && (language == languageGo || language == languageRust):
		period.Sleep(ctx, errorPause)
	}
	large, err := writeAnswer(w, c.status(err), r.GetMessageQueue().GetTopic(), deliveries)
	if err != nil && len(deliveries) > 0 {
		c.giveBack(ctx, deliveries, large)
	}
	return err
}

// writeAnswer streams the answer to a receive. large is the index of the first large message that it has written, or -1.
func writeAnswer(w *answerWriter, status *v2.Status, topic *v2.Resource, deliveries []broker.Delivery) (large int, err error) {
	large = -1
	if err := w.send(&v2.ReceiveMessageResponse{Content: &v2.ReceiveMessageResponse_Status{Status: status}}); err != nil {
		return large, err
	}
	for i := range deliveries {
		d := &deliveries[i]
		err := w.sendMessage(topic, &d.Record, func(m *v2.Message) any {
			if large < 0 && len(m.GetBody()) > largeBodyBytes {
				large = i
			}
			m.SystemProperties.ReceiptHandle, m.SystemProperties.DeliveryAttempt = new(d.Receipt.Text()), attemptOf(d.Attempts)
			if d.Receipt.Lite != "" { // a classic producer names only the light queue
				m.SystemProperties.LiteTopic = &d.Receipt.Lite
			}
			return &v2.ReceiveMessageResponse{Content: &v2.ReceiveMessageResponse_Message{Message: m}}
		})
		if err != nil {
			return large, err
		}
	}
	err = w.send(&v2.ReceiveMessageResponse{Content: &v2.ReceiveMessageResponse_DeliveryTimestamp{DeliveryTimestamp: timestamppb.Now()}})
	return large, cmp.Or(err, w.memory.Err())
}

// giveBack has the messages of a failed response redelivered at once, because clients discard such a response as a whole. A large message
// may be the cause, so that message is charged an attempt and ends as a dead letter. After an error the messages are redelivered when their
// leases end.
func (c call) giveBack(ctx context.Context, deliveries []broker.Delivery, large int) {
	var receipts []popping.Receipt
	for i := range deliveries {
		if i != large {
			receipts = append(receipts, deliveries[i].Receipt)
		}
	}
	_ = c.session.Release(ctx, receipts...)
	if large >= 0 {
		c.session.Abandon(ctx, deliveries[large].Receipt)
	}
}

func (c call) receive(ctx context.Context, r *v2.ReceiveMessageRequest) ([]broker.Delivery, error) {
	sub, err := c.subscription(r.GetGroup(), r.GetMessageQueue().GetTopic())
	if err != nil {
		return nil, err
	}
	request, err := popRequest(ctx, sub, r)
	if err != nil {
		return nil, err
	}
	if err := c.ensureTopic(ctx, sub); err != nil {
		return nil, err
	}
	group, _ := c.server.catalog.Group(sub.group)
	topic, _ := c.server.catalog.Topic(sub.topic)
	request.ByMessageGroup, request.Member = group.Orderly || clients.OrdersTopic(&group, &topic), c.memberID()
	if isLite, err := c.receivesLite(ctx, sub); err != nil {
		return nil, err
	} else if isLite {
		request.Subscriber = c.memberID()
	}
	// A push consumer has a receive for each shard. A simple consumer names the queues round-robin, and would wait at an empty queue while
	// others have messages.
	shard := r.GetMessageQueue().GetBroker().GetName()
	if !r.GetAutoRenew() || !c.server.gateway.HasShard(shard) {
		shard = ""
	}
	got, err := c.session.Receive(ctx, shard, request)
	if err != nil {
		return nil, err
	}
	return got.Messages, got.Limit(sub.group, c.server.catalog.Config())
}

// ensureTopic creates the topic of a consumer that has started before its producers, if that is allowed.
func (c call) ensureTopic(ctx context.Context, sub subscription) error {
	if _, exists := c.server.catalog.Topic(sub.topic); exists || strings.HasPrefix(sub.topic, "%") {
		return nil
	}
	if err := c.admitConsumer(sub); err != nil {
		return err
	}
	_, err := c.session.Route(ctx, sub.topic)
	return err
}

func popRequest(ctx context.Context, sub subscription, r *v2.ReceiveMessageRequest) (p *popping.Request, err error) {
	p = &popping.Request{
		Group: []byte(sub.group), Topic: []byte(sub.topic), QueueID: anyQueue, Max: batchSize(r.GetBatchSize()), FromEnd: true,
		Renew: r.GetAutoRenew(), Attempt: []byte(r.GetAttemptId()),
	}
	if len(p.Attempt) > maxAttemptIDBytes {
		return nil, refuse(v2.Code_BAD_REQUEST, "the attempt ID has %d bytes, the limit is %d", len(p.Attempt), maxAttemptIDBytes)
	}
	if p.Wait, err = pollTime(ctx, r.GetLongPollingTimeout()); err != nil {
		return nil, err
	}
	if !r.GetAutoRenew() {
		invisible := r.GetInvisibleDuration().AsDuration()
		if p.Invisible = invisible.Milliseconds(); p.Invisible <= 0 || invisible > maxInvisibleTime {
			return nil, refuse(v2.Code_ILLEGAL_INVISIBLE_TIME, "the invisible duration is %v: 1ms to %v are possible", invisible, maxInvisibleTime)
		}
	}
	kind, text, err := expression(r.GetFilterExpression())
	p.ExpressionType, p.Expression = []byte(kind), []byte(text)
	return p, err
}

func batchSize(asked int32) int32 { return min(max(asked, 1), popping.MaxPop) }

// pollTime returns how long a call may wait for messages, so that its answer arrives before the client gives up.
func pollTime(ctx context.Context, asked *durationpb.Duration) (time.Duration, error) {
	wait := maxPollTime
	if asked != nil {
		wait = min(wait, asked.AsDuration())
	}
	if wait < 0 {
		return 0, refuse(v2.Code_ILLEGAL_POLLING_TIME, "the long polling timeout is %v: it is 0 or more", wait)
	}
	if deadline, ok := ctx.Deadline(); ok {
		left := max(time.Until(deadline), 0)
		wait = min(wait, left-min(answerTime, left/2))
	}
	return wait, nil
}

// expression translates a filter. The broker parses it.
func expression(f *v2.FilterExpression) (kind, text string, err error) {
	text = strings.TrimSpace(f.GetExpression())
	switch f.GetType() {
	case v2.FilterType_TAG, v2.FilterType_FILTER_TYPE_UNSPECIFIED:
		if text == "" {
			text = "*"
		}
		return "TAG", text, nil
	case v2.FilterType_SQL:
		if text != "" {
			return "SQL92", text, nil
		}
	}
	return "", "", refuse(v2.Code_ILLEGAL_FILTER_EXPRESSION, "the filter has type %v and expression %.100q: use TAG, or SQL with a condition", f.GetType(), text)
}

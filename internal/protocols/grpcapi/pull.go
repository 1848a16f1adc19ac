package grpcapi

import (
	"context"

	v2 "github.com/apache/rocketmq-clients/golang/v5/protocol/v2"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/delivery/pulling"
	"github.com/metaqio/metaq/internal/gateway"
	"github.com/metaqio/metaq/message"
)

// queue is a queue that a request names.
type queue struct {
	subscription
	gateway.Queue
}

// namedQueue checks a queue against its topic. The group of the result is empty.
func (c call) namedQueue(q *v2.MessageQueue) (named queue, err error) {
	if named.topic, err = c.topic(q.GetTopic()); err != nil {
		return named, err
	}
	if named.Shard, named.ID = q.GetBroker().GetName(), q.GetId(); named.ID < 0 {
		return named, refuse(v2.Code_BAD_REQUEST, "the queue ID is %d: name one queue of the route", named.ID)
	}
	return named, nil
}

func (c call) queueOfGroup(group *v2.Resource, q *v2.MessageQueue) (named queue, err error) {
	if named, err = c.namedQueue(q); err == nil {
		named.group, err = c.group(group)
	}
	return named, err
}

func checkOffset(offset int64) error {
	if offset < 0 {
		return refuse(v2.Code_ILLEGAL_OFFSET, "the offset is %d: it is 0 or more", offset)
	}
	return nil
}

// PullMessage streams a status, the messages of a queue from an offset, and the offset at which to go on. It commits nothing.
func (s *Server) PullMessage(r *v2.PullMessageRequest, stream v2.MessagingService_PullMessageServer) error {
	w := &answerWriter{stream: stream, memory: s.beginReservation(stream.Context())}
	defer w.memory.Release()
	ctx, cancel := s.untilStop(w.memory)
	defer cancel()
	c, err := s.begin(ctx)
	next := r.GetOffset()
	var records []message.Record
	if err == nil {
		records, next, err = c.pull(ctx, r)
	}
	err = w.send(&v2.PullMessageResponse{Content: &v2.PullMessageResponse_Status{Status: c.status(err)}})
	for i := 0; i < len(records) && err == nil; i++ {
		err = w.sendMessage(r.GetMessageQueue().GetTopic(), &records[i], func(m *v2.Message) any {
			return &v2.PullMessageResponse{Content: &v2.PullMessageResponse_Message{Message: m}}
		})
	}
	if err != nil {
		return err
	}
	return w.send(&v2.PullMessageResponse{Content: &v2.PullMessageResponse_NextOffset{NextOffset: next}})
}

func (c call) pull(ctx context.Context, r *v2.PullMessageRequest) (records []message.Record, next int64, err error) {
	q, request, err := c.pullRequest(ctx, r)
	if err != nil {
		return nil, r.GetOffset(), err
	}
	got, records, err := c.session.Pull(ctx, q.Shard, request)
	switch {
	case err != nil:
		return nil, r.GetOffset(), err
	case len(records) > 0:
	case got.Asked < got.Min || got.Asked > got.Max:
		err = refuse(v2.Code_ILLEGAL_OFFSET, "the offset is %d, and the queue has %d to %d: go on at the next offset", got.Asked, got.Min, got.Max)
	default:
		err = errNoMessage
	}
	return records, int64(got.Next), err
}

func (c call) pullRequest(ctx context.Context, r *v2.PullMessageRequest) (q queue, p *pulling.Request, err error) {
	if q, err = c.queueOfGroup(r.GetGroup(), r.GetMessageQueue()); err != nil {
		return q, nil, err
	}
	kind, text, err := expression(r.GetFilterExpression())
	if err != nil {
		return q, nil, err
	}
	p = &pulling.Request{
		Group: []byte(q.group), Topic: []byte(q.topic), QueueID: q.ID, Offset: message.QueueOffset(r.GetOffset()), Max: batchSize(r.GetBatchSize()), Commit: -1,
		HasExpression: true, ExpressionType: []byte(kind), Expression: []byte(text),
	}
	if p.Suspend, err = pollTime(ctx, r.GetLongPollingTimeout()); err != nil {
		return q, nil, err
	}
	return q, p, checkOffset(r.GetOffset())
}

// UpdateOffset stores how far a group has consumed a queue.
func (s *Server) UpdateOffset(ctx context.Context, r *v2.UpdateOffsetRequest) (*v2.UpdateOffsetResponse, error) {
	c, err := s.begin(ctx)
	if err == nil {
		err = c.updateOffset(ctx, r)
	}
	return &v2.UpdateOffsetResponse{Status: c.status(err)}, nil
}

func (c call) updateOffset(ctx context.Context, r *v2.UpdateOffsetRequest) error {
	q, err := c.queueOfGroup(r.GetGroup(), r.GetMessageQueue())
	if err != nil {
		return err
	}
	if err := checkOffset(r.GetOffset()); err != nil {
		return err
	}
	outcome, err := c.session.Commit(ctx, q.Shard, &pulling.CommitRequest{Group: []byte(q.group), Topic: []byte(q.topic), QueueID: q.ID, Offset: message.QueueOffset(r.GetOffset())})
	if err == nil && (outcome == pulling.CommitLate || outcome == pulling.CommitUnknown) {
		err = refuse(v2.Code_PRECONDITION_FAILED, "the offset was not stored: another member has the queue, or the group's offsets were reset. Read the offset with GetOffset")
	}
	return err
}

// GetOffset tells how far a group has consumed a queue.
func (s *Server) GetOffset(ctx context.Context, r *v2.GetOffsetRequest) (*v2.GetOffsetResponse, error) {
	c, err := s.begin(ctx)
	var q queue
	var offset message.QueueOffset
	if err == nil {
		q, err = c.queueOfGroup(r.GetGroup(), r.GetMessageQueue())
	}
	if err == nil {
		offset, err = c.session.Offset(ctx, q.Shard, &broker.OffsetRequest{Group: []byte(q.group), Topic: []byte(q.topic), QueueID: q.ID})
	}
	return &v2.GetOffsetResponse{Status: c.status(err), Offset: int64(offset)}, nil
}

// QueryOffset finds the first offset of a queue, its end, or the first message stored at or after a time.
func (s *Server) QueryOffset(ctx context.Context, r *v2.QueryOffsetRequest) (*v2.QueryOffsetResponse, error) {
	c, err := s.begin(ctx)
	var offset message.QueueOffset
	if err == nil {
		offset, err = c.queryOffset(ctx, r)
	}
	return &v2.QueryOffsetResponse{Status: c.status(err), Offset: int64(offset)}, nil
}

func (c call) queryOffset(ctx context.Context, r *v2.QueryOffsetRequest) (message.QueueOffset, error) {
	q, err := c.namedQueue(r.GetMessageQueue())
	if err != nil {
		return 0, err
	}
	seek := gateway.Seek{Topic: q.topic, Queue: q.ID}
	switch policy := r.GetQueryOffsetPolicy(); {
	case policy == v2.QueryOffsetPolicy_BEGINNING:
	case policy == v2.QueryOffsetPolicy_END:
		seek.End = true
	case policy == v2.QueryOffsetPolicy_TIMESTAMP && r.GetTimestamp().IsValid():
		seek.Time = max(r.GetTimestamp().AsTime().UnixMilli(), 1)
	default:
		return 0, refuse(v2.Code_BAD_REQUEST, "the policy is %v: use BEGINNING, END, or TIMESTAMP with a valid timestamp", policy)
	}
	return c.session.Seek(ctx, q.Shard, seek)
}

package admin

import (
	"context"
	"errors"
	"strconv"
	"time"

	"github.com/metaqio/metaq/internal/transport/protocol"
)

// Records contains the undecoded messages that [Client.PullRecords] has read from a queue, and the queue's offset range.
type Records struct {
	Bytes    []byte // concatenated records, for [message.Record.Parse]
	Next     int64  // offset for the next pull
	Min, Max int64  // offsets of the oldest message and of the next message to be stored
	Moved    bool   // true if the requested offset is outside the queue, or if the group's offset was reset to Next
	Aborted  int64  // how many offsets before Next were skipped because their Kafka transaction was aborted
}

// Bits of the header field sysFlag of a pull request.
const (
	pullFlagLongPoll        = 2
	pullFlagHasSubscription = 4
)

// PullRecords is like Pull, but pulls as the given group, without a filter and without decoding. It commits nothing.
func (c *Client) PullRecords(ctx context.Context, group string, q Queue, offset int64, n int, wait time.Duration) (Records, error) {
	return c.pull(ctx, group, q, offset, n, protocol.SubscribeAll, wait)
}

func (c *Client) pull(ctx context.Context, group string, q Queue, offset int64, n int, tags string, wait time.Duration) (Records, error) {
	addr, err := c.queueAddr(ctx, q)
	if err != nil {
		return Records{}, err
	}
	h := &protocol.PullMessageRequest{
		ConsumerGroup: []byte(group), Topic: []byte(q.Topic), QueueId: q.ID, QueueOffset: offset, MaxMsgNums: int32(n),
		SysFlag: pullFlagHasSubscription, SuspendTimeoutMillis: wait.Milliseconds(), Subscription: []byte(tags),
		ExpressionType: []byte(protocol.ExpressionTag), Bname: []byte(q.Broker), Lo: true,
	}
	if wait > 0 {
		h.SysFlag |= pullFlagLongPoll
	}
	answer, err := c.callWithTimeout(ctx, wait+c.o.Timeout, addr, protocol.ReqPullMessage, h, nil,
		protocol.RespPullNotFound, protocol.RespPullRetryImmediately, protocol.RespPullOffsetMoved)
	if err != nil {
		return Records{}, err
	}
	var result protocol.PullMessageResponse
	if err := result.Decode(&answer.Ext); err != nil {
		return Records{}, err
	}
	r := Records{Next: result.NextBeginOffset, Min: result.MinOffset, Max: result.MaxOffset, Moved: answer.Code == protocol.RespPullOffsetMoved}
	r.Aborted, _ = strconv.ParseInt(answer.Ext.Text(protocol.FieldAborted), 10, 64) // usually absent
	if answer.Code == protocol.RespSuccess {
		r.Bytes = answer.Body
	}
	return r, nil
}

// Commit stores the offset of the next message that a group is to consume in a queue.
func (c *Client) Commit(ctx context.Context, group string, q Queue, offset int64) error {
	addr, err := c.queueAddr(ctx, q)
	if err != nil {
		return err
	}
	_, err = c.call(ctx, addr, protocol.ReqUpdateConsumerOffset, &protocol.UpdateConsumerOffsetRequest{
		ConsumerGroup: []byte(group), Topic: []byte(q.Topic), QueueId: q.ID, HasQueueId: true, CommitOffset: offset, HasCommitOffset: true,
		Bname: []byte(q.Broker), Lo: true,
	}, nil)
	return err
}

// Heartbeat tells the brokers of a route that this client pulls the topic as a member of a group. Brokers forget a member after two minutes
// without a heartbeat.
func (c *Client) Heartbeat(ctx context.Context, r Route, group, clientID string) error {
	body := protocol.AppendJSON(nil, &protocol.HeartbeatData{
		ClientID: clientID, ProducerDataSet: []protocol.ProducerData{},
		ConsumerDataSet: []protocol.ConsumerData{{
			GroupName: c.ns.Wrap(group), ConsumeType: protocol.ConsumeActively, MessageModel: protocol.Clustering, ConsumeFromWhere: protocol.FromFirstOffset,
			SubscriptionDataSet: []protocol.SubscriptionData{{
				Topic: c.ns.Wrap(r.Topic), SubString: protocol.SubscribeAll, ExpressionType: protocol.ExpressionTag, CodeSet: []int32{}, TagsSet: []string{},
			}},
		}},
	})
	var errs []error
	for _, b := range r.Brokers {
		_, err := c.call(ctx, b.Addr, protocol.ReqHeartBeat, noHeader{}, body)
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}

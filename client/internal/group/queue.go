package group

import (
	"context"
	"fmt"
	"strconv"
	"time"

	"github.com/metaqio/metaq/client/internal/cluster"
	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/message"
)

// Queue is a queue at its broker.
type Queue struct {
	Broker *cluster.Broker
	Key    protocol.MessageQueue // the servers' name for the queue, including the namespace
	Name   Name                  // the application's name for the queue
}

// Name has the fields of the public type Queue.
type Name struct {
	Topic  string
	Broker string
	ID     int
}

// String is topic/broker/id.
func (n Name) String() string { return n.Topic + "/" + n.Broker + "/" + strconv.Itoa(n.ID) }

// Queue returns a queue of a topic, which is named as the servers know it.
func (m *Member) Queue(b *cluster.Broker, topic string, id int32) Queue {
	return Queue{b, protocol.MessageQueue{Topic: topic, BrokerName: b.Name, QueueId: id}, Name{m.Namespace.Unwrap(topic), b.Name, int(id)}}
}

// Retries reports whether the queue belongs to a retry topic.
func (q Queue) Retries() bool { return message.IsRetryTopic(q.Key.Topic) }

// Earliest asks the broker for the offset of the queue's oldest message.
func (q Queue) Earliest(ctx context.Context) (int64, error) {
	return q.Offset(ctx, protocol.ReqGetMinOffset, &protocol.GetMinOffsetRequest{
		Topic: []byte(q.Key.Topic), QueueId: q.Key.QueueId, Bname: []byte(q.Broker.Name), Lo: true,
	})
}

// End asks for the end of the queue.
func (q Queue) End(ctx context.Context) (int64, error) {
	return q.Offset(ctx, protocol.ReqGetMaxOffset, &protocol.GetMaxOffsetRequest{
		Topic: []byte(q.Key.Topic), QueueId: q.Key.QueueId, Committed: true, Bname: []byte(q.Broker.Name), Lo: true,
	})
}

// At asks for the first message that was stored at a time or later.
func (q Queue) At(ctx context.Context, t time.Time) (int64, error) {
	return q.Offset(ctx, protocol.ReqSearchOffsetByTimestamp, &protocol.SearchOffsetRequest{
		Topic: []byte(q.Key.Topic), QueueId: q.Key.QueueId, Timestamp: t.UnixMilli(), Bname: []byte(q.Broker.Name), Lo: true,
	})
}

// Offset sends a request whose response is an offset. All such responses use the same field.
func (q Queue) Offset(ctx context.Context, code int32, h cluster.Header) (int64, error) {
	ctx, cancel := context.WithTimeout(ctx, q.Broker.RequestTimeout())
	defer cancel()
	answer, err := q.Broker.Ask(ctx, code, h)
	if err != nil {
		return 0, err
	}
	var r protocol.GetMaxOffsetResponse
	if err := r.Decode(&answer.Ext); err != nil {
		return 0, fmt.Errorf("read answer of %s: %w", q.Broker.Name, err)
	}
	return r.Offset, nil
}

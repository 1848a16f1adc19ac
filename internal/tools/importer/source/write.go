package source

import (
	"context"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/metaqio/metaq/internal/base/period"
	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/message"
)

const (
	producerGroup = "metaq-export"
	// A busy broker is asked again after busyPause, up to busyAttempts times.
	busyPause, busyAttempts = 200 * time.Millisecond, 300
)

// CreateTopics creates topics that the broker does not have.
func (b *Broker) CreateTopics(ctx context.Context, topics []protocol.TopicConfig) error {
	return each(ctx, topics, func(ctx context.Context, t protocol.TopicConfig) error {
		var attributes []string
		for name, value := range t.Attributes {
			attributes = append(attributes, "+"+name+"="+value)
		}
		slices.Sort(attributes)
		return b.putTopic(ctx, &t, strings.Join(attributes, ","))
	})
}

// putTopic creates or changes a topic. attributes are changes, such as "+a=1,-b".
func (b *Broker) putTopic(ctx context.Context, t *protocol.TopicConfig, attributes string) error {
	_, err := b.c.call(ctx, b.Address, protocol.ReqUpdateAndCreateTopic, &protocol.CreateTopicRequest{
		Topic: t.TopicName, DefaultTopic: message.TopicAutoCreate, ReadQueueNums: t.ReadQueueNums, WriteQueueNums: t.WriteQueueNums, Perm: t.Perm,
		TopicFilterType: t.TopicFilterType, TopicSysFlag: t.TopicSysFlag, Order: t.Order, Attributes: attributes, Lo: true,
	}, nil)
	return err
}

// CreateGroups creates groups that the broker does not have.
func (b *Broker) CreateGroups(ctx context.Context, groups []protocol.SubscriptionGroupConfig) error {
	return each(ctx, groups, func(ctx context.Context, g protocol.SubscriptionGroupConfig) error {
		changes := map[string]string{}
		for name, value := range g.Attributes {
			changes["+"+name] = value
		}
		g.Attributes = changes
		_, err := b.c.call(ctx, b.Address, protocol.ReqUpdateAndCreateSubscriptiongroup, nil, protocol.AppendJSON(nil, &g))
		return err
	})
}

// Forbid forbids a group to read a topic.
func (b *Broker) Forbid(ctx context.Context, s Subscription) error {
	_, err := b.c.call(ctx, b.Address, protocol.ReqUpdateAndGetGroupForbidden, &protocol.GroupForbiddenRequest{Group: s.Group, Topic: s.Topic, HasReadable: true}, nil)
	return err
}

// SetPop has a group's push consumers pop a topic. share is the number of further members that share a queue.
func (b *Broker) SetPop(ctx context.Context, s Subscription, share int32) error {
	mode := protocol.SetMessageRequestMode{ConsumerGroup: s.Group, Topic: s.Topic, Mode: protocol.ModePop, PopShareQueueNum: share}
	_, err := b.c.call(ctx, b.Address, protocol.ReqSetMessageRequestMode, nil, protocol.AppendJSON(nil, &mode))
	return err
}

// Commit stores a group's offset in a queue.
func (b *Broker) Commit(ctx context.Context, group string, q Queue, offset int64) error {
	_, err := b.c.call(ctx, b.Address, protocol.ReqUpdateConsumerOffset, &protocol.UpdateConsumerOffsetRequest{
		ConsumerGroup: []byte(group), Topic: []byte(q.Topic), QueueId: q.ID, HasQueueId: true, CommitOffset: offset, HasCommitOffset: true,
		Bname: []byte(b.Name), Lo: true,
	}, nil)
	return err
}

// Send stores a record's body, properties, flags, born time and count of retries in a queue, and returns its offset. The offset of a
// delayed message is meaningless.
func (b *Broker) Send(ctx context.Context, q Queue, r *message.Record) (offset int64, err error) {
	request := &protocol.SendMessageRequest{
		ProducerGroup: []byte(producerGroup), Topic: []byte(q.Topic), DefaultTopic: []byte(message.TopicAutoCreate), DefaultTopicQueueNums: 1,
		QueueId: q.ID, SysFlag: r.SysFlag, BornTimestamp: r.BornTime, Flag: r.Flag, Properties: &protocol.Field{Value: r.Properties},
		ReconsumeTimes: r.ReconsumeTimes, Bname: []byte(b.Name),
		MaxReconsumeTimes: math.MaxInt32, HasMaxReconsumeTimes: true, // else a late retry would become a dead letter
	}
	answer, err := b.c.call(ctx, b.Address, protocol.ReqSendMessage, request, r.Body)
	for attempt := 1; refusedWith(err, protocol.RespSystemBusy) && attempt < busyAttempts && period.Sleep(ctx, busyPause); attempt++ {
		answer, err = b.c.call(ctx, b.Address, protocol.ReqSendMessage, request, r.Body)
	}
	if err != nil {
		return 0, err
	}
	var response protocol.SendMessageResponse
	err = response.Decode(&answer.Ext)
	return response.QueueOffset, err
}

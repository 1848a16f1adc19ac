package administration

import (
	"context"
	"slices"
	"strings"

	"github.com/metaqio/metaq/internal/broker/admin"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/state/clients"
	"github.com/metaqio/metaq/internal/transport/protocol"
)

// GET_TOPIC_STATS_INFO (202): bounds of each queue, and when its newest message was stored.
func topicStats(ctx context.Context, r *request) *protocol.Command {
	var h protocol.GetTopicStatsInfoRequest
	if err := h.Decode(&r.Ext); err != nil {
		return r.fail(err)
	}
	queues, err := r.admin().TopicStats(ctx, h.Topic)
	if err != nil {
		return r.fail(err)
	}
	body := protocol.TopicStatsTable{TopicPutTps: r.b.Meters.PutRate(h.Topic), OffsetTable: map[protocol.MessageQueue]protocol.TopicOffset{}}
	for _, q := range queues {
		body.OffsetTable[r.queue(h.Topic, q.Queue)] = protocol.TopicOffset{MinOffset: int64(q.Min), MaxOffset: int64(q.Max), LastUpdateTimestamp: q.LastStored}
	}
	return r.json(protocol.AppendJSON(nil, &body))
}

func (r *request) queue(topic string, id int32) protocol.MessageQueue {
	return protocol.MessageQueue{BrokerName: r.b.Config().Name, QueueId: id, Topic: topic}
}

// GET_CONSUME_STATS (208): how far a group is in each queue of its topics.
func consumeStats(ctx context.Context, r *request) *protocol.Command {
	var h protocol.GetConsumeStatsRequest
	if err := h.Decode(&r.Ext); err != nil {
		return r.fail(err)
	}
	var topics []string
	if h.TopicList != "" {
		topics = strings.Split(h.TopicList, ";")
	}
	for _, topic := range topics { // the guard has checked only the field topic
		if err := r.b.Admit(r.caller, admission.View, admission.Consumption(h.ConsumerGroup, topic)); err != nil {
			return r.fail(err)
		}
	}
	if h.Topic != "" {
		topics = append(topics, h.Topic)
	}
	progress, err := r.admin().Progress(ctx, h.ConsumerGroup, topics)
	if err != nil {
		return r.fail(err)
	}
	var counted []string // progress names a topic once for each queue
	for _, p := range progress {
		counted = append(counted, p.Topic)
	}
	slices.Sort(counted)
	body := r.consumeStats(progress, r.b.Meters.GetRate(h.ConsumerGroup, slices.Compact(counted)))
	return r.json(protocol.AppendJSON(nil, &body))
}

// maxListedLite bounds the lite topics that are listed among the subscriptions of a group.
const maxListedLite = 2000

// GET_CONSUMER_CONNECTION_LIST (203): the members of a group, 206 when nobody is connected.
func consumerConnections(_ context.Context, r *request) *protocol.Command {
	var h protocol.GetConsumerConnectionListRequest
	if err := h.Decode(&r.Ext); err != nil {
		return r.fail(err)
	}
	members := r.b.Clients.Members(h.ConsumerGroup)
	if len(members) == 0 {
		return r.Reply(protocol.RespConsumerNotOnline, "the consumer group["+h.ConsumerGroup+"] not online")
	}
	body := protocol.ConsumerConnection{SubscriptionTable: map[string]protocol.SubscriptionData{}}
	for _, m := range slices.CompactFunc(members, func(a, b clients.Member) bool { return a.Client.IsSameProcess(b.Client) }) {
		body.ConnectionSet = append(body.ConnectionSet, connection(m.Client))
		body.ConsumeFromWhere = protocol.ConsumeFromWhere(m.Consumer.From)
		body.ConsumeType = protocol.ConsumeType(m.Consumer.Type)
		body.MessageModel = protocol.MessageModel(m.Consumer.Model)
		for _, s := range m.Consumer.Subscriptions {
			body.SubscriptionTable[s.Topic] = subscriptionData(&s)
		}
	}
	lite := r.b.LiteQueues(h.ConsumerGroup)
	for _, name := range lite[:min(len(lite), maxListedLite)] {
		body.SubscriptionTable[name] = subscriptionData(&clients.Subscription{Topic: name, Type: "TAG", Expression: "*"})
	}
	for _, c := range r.b.Clients.Conflicts(h.ConsumerGroup) {
		body.Conflicts = append(body.Conflicts, c.Text)
	}
	return r.json(protocol.AppendJSON(nil, &body))
}

func connection(c *clients.Client) protocol.Connection {
	return protocol.Connection{ClientAddr: c.Peer.Addr().String(), ClientId: c.ID, Language: c.Language, Version: c.ShownVersion(), Origin: originOf(c)}
}

func originOf(c *clients.Client) protocol.Origin {
	if c.Protocol() == admission.Classic {
		return protocol.Origin{}
	}
	return protocol.Origin{Protocol: c.Protocol(), Release: c.Release}
}

func subscriptionData(s *clients.Subscription) protocol.SubscriptionData {
	d, err := protocol.ParseSubscription(s.Topic, s.Expression, s.Type, s.Version)
	if err != nil { // an expression that the client should not have sent
		return protocol.SubscriptionData{Topic: s.Topic, SubString: s.Expression, ExpressionType: s.Type, SubVersion: s.Version, TagsSet: []string{}, CodeSet: []int32{}}
	}
	return *d
}

// GET_PRODUCER_CONNECTION_LIST (204)
func producerConnections(_ context.Context, r *request) *protocol.Command {
	var h protocol.GetProducerConnectionListRequest
	if err := h.Decode(&r.Ext); err != nil {
		return r.fail(err)
	}
	clients := r.b.Clients.Producers(h.ProducerGroup)
	if len(clients) == 0 {
		return r.Reply(protocol.RespSystemError, "the producer group["+h.ProducerGroup+"] not exist")
	}
	var body protocol.ProducerConnection
	for _, c := range clients {
		body.ConnectionSet = append(body.ConnectionSet, connection(c))
	}
	return r.json(protocol.AppendJSON(nil, &body))
}

// QUERY_TOPIC_CONSUME_BY_WHO (300): groups that subscribe the topic or have offsets in it.
func topicConsumers(_ context.Context, r *request) *protocol.Command {
	var h protocol.QueryTopicConsumeByWhoRequest
	if err := h.Decode(&r.Ext); err != nil {
		return r.fail(err)
	}
	return r.json(protocol.AppendJSON(nil, &protocol.GroupList{GroupList: nonNil(r.admin().GroupsOf(h.Topic))}))
}

// QUERY_TOPICS_BY_CONSUMER (343): topics in which a group has offsets.
func groupTopics(_ context.Context, r *request) *protocol.Command {
	var h protocol.QueryTopicsByConsumerRequest
	if err := h.Decode(&r.Ext); err != nil {
		return r.fail(err)
	}
	body := protocol.TopicList{BrokerAddr: r.storeHost(r.s).String(), TopicList: nonNil(r.admin().TopicsOf(h.Group))}
	return r.json(protocol.AppendJSON(nil, &body))
}

func nonNil(s []string) []string {
	if s == nil {
		return []string{}
	}
	return slices.Clone(s)
}

// GET_ALL_CONSUMER_OFFSET (43)
func allOffsets(_ context.Context, r *request) *protocol.Command {
	body := protocol.ConsumerOffsets{OffsetTable: map[string]map[int32]int64{}}
	for _, o := range r.admin().Offsets() {
		key := o.Topic + "@" + o.Group
		if body.OffsetTable[key] == nil {
			body.OffsetTable[key] = map[int32]int64{}
		}
		body.OffsetTable[key][o.Queue] = int64(o.Offset)
	}
	return r.json(protocol.AppendJSON(nil, &body))
}

// INVOKE_BROKER_TO_RESET_OFFSET (222): sets offsets and makes the group's next pulls follow; works without members online.
func resetOffset(ctx context.Context, r *request) *protocol.Command {
	var h protocol.ResetOffsetRequest
	if err := h.Decode(&r.Ext); err != nil {
		return r.fail(err)
	}
	if when, _ := r.Ext.Get("timestamp"); len(when) == 0 && (h.Offset < 0 || h.QueueId < 0) { // 0 would deliver everything again
		return r.fail(&protocol.FieldError{Field: "timestamp", Why: "is missing"})
	}
	items, err := r.admin().ResetGroup(ctx, &admin.ResetRequest{
		Group: h.Group, Topic: h.Topic, QueueID: h.QueueId, Offset: h.Offset, Timestamp: h.Timestamp, Force: h.IsForce,
	})
	if err != nil {
		return r.fail(err)
	}
	body := protocol.ResetOffsetBody{OffsetTable: map[protocol.MessageQueue]int64{}}
	for _, it := range items {
		body.OffsetTable[r.queue(h.Topic, it.Queue)] = int64(it.Offset)
	}
	if r.Language == protocol.LanguageCPP {
		return r.json(protocol.AppendJSON(nil, body.ForC()))
	}
	return r.json(protocol.AppendJSON(nil, &body))
}

package administration

import (
	"context"
	"slices"
	"strings"

	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/delivery/popping"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/transport/protocol"
)

// QUERY_ASSIGNMENT (400): the queues of a member of a group. Without a list it keeps what it has.
func queryAssignment(_ context.Context, r *request) *protocol.Command {
	var body protocol.QueryAssignmentRequest
	if err := protocol.ParseJSON(r.Body, &body); err != nil {
		return r.fail(err)
	}
	queues, pops, known, err := r.b.Assign(r.caller, &popping.AssignRequest{
		Group: body.ConsumerGroup, Topic: body.Topic, Client: body.ClientId, Strategy: body.StrategyName,
		Broadcast: body.MessageModel == protocol.Broadcasting, Queues: r.queuesOf(body.Topic),
	})
	if err != nil {
		return r.fail(err)
	}
	var a protocol.QueryAssignmentResponse
	if known {
		a.MessageQueueAssignments = make([]protocol.MessageQueueAssignment, 0, len(queues))
	}
	mode := protocol.ModePull
	if pops {
		mode = protocol.ModePop
	}
	for _, q := range queues {
		a.MessageQueueAssignments = append(a.MessageQueueAssignments, protocol.MessageQueueAssignment{
			MessageQueue: protocol.MessageQueue{Topic: body.Topic, BrokerName: q.Broker, QueueId: q.ID}, Mode: mode,
		})
	}
	return r.json(protocol.AppendJSON(nil, &a))
}

// queuesOf lists the queues of a topic on all brokers that the name server knows, in the order in which clients sort them.
func (r *request) queuesOf(topic string) (list []popping.QueueOf) {
	all, own := r.routeOf(topic), []string{r.b.Config().Name}
	if shards := r.b.Config().Shards; shards != nil {
		own = shards()
	}
	if t, ok := r.b.CatalogTopic(topic); ok && (all == nil || r.opts.Control != nil) { // only the control shard's leader keeps their routes up to date
		all = slices.DeleteFunc(all, func(q protocol.QueueData) bool { return slices.Contains(own, q.BrokerName) })
		for name, config := range t.Configs(own) {
			perm := config.Perm & r.b.Config().SettingsOf(name).Permission
			all = append(all, protocol.QueueData{BrokerName: name, ReadQueueNums: config.ReadQueues, Perm: perm})
		}
	}
	slices.SortFunc(all, func(a, b protocol.QueueData) int { return strings.Compare(a.BrokerName, b.BrokerName) })
	for _, q := range all {
		for i := int32(0); q.Perm&4 != 0 && i < q.ReadQueueNums; i++ {
			list = append(list, popping.QueueOf{Broker: q.BrokerName, ID: i})
		}
	}
	return list
}

// routeOf is what this node's name server has of a topic; nil if nothing.
func (r *request) routeOf(topic string) []protocol.QueueData {
	if ns := r.names; ns != nil {
		ask := protocol.Command{Code: protocol.ReqGetRouteinfoByTopic, Language: r.Language, Version: r.Version}
		ask.Ext.Set("topic", topic)
		var route protocol.TopicRouteData
		if a := ns.Serve(r.s, &ask); a != nil && a.Code == protocol.RespSuccess && protocol.ParseJSON(a.Body, &route) == nil {
			return route.QueueDatas
		}
	}
	return nil
}

// SET_MESSAGE_REQUEST_MODE (401): whether the members of a group that ask (400) pull a topic or pop it.
func setRequestMode(ctx context.Context, r *request) *protocol.Command {
	body := protocol.SetMessageRequestMode{Mode: protocol.ModePull}
	if err := protocol.ParseJSON(r.Body, &body); err != nil {
		return r.fail(err)
	}
	if err := r.b.Admit(r.caller, admission.Change, admission.Resource{Kind: admission.Group, Name: []byte(body.ConsumerGroup), Topic: []byte(body.Topic)}); err != nil {
		return r.fail(err)
	}
	if body.Mode != protocol.ModePop && body.Mode != protocol.ModePull {
		return r.fail(refusal.New(refusal.InvalidParameter, "the mode must be PULL or POP"))
	}
	m := entry.PopMode{Group: body.ConsumerGroup, Topic: body.Topic, Pop: body.Mode == protocol.ModePop, Share: body.PopShareQueueNum}
	if err := r.admin().SetPopMode(ctx, &m); err != nil {
		return r.fail(err)
	}
	return r.ok()
}

// GET_ALL_MESSAGE_REQUEST_MODE (402): everything that was set by 401.
func allRequestModes(_ context.Context, r *request) *protocol.Command {
	all := map[string]map[string]protocol.SetMessageRequestMode{}
	for _, m := range r.admin().PopModes() {
		if all[m.Topic] == nil {
			all[m.Topic] = map[string]protocol.SetMessageRequestMode{}
		}
		mode := protocol.ModePull
		if m.Pop {
			mode = protocol.ModePop
		}
		all[m.Topic][m.Group] = protocol.SetMessageRequestMode{ConsumerGroup: m.Group, Topic: m.Topic, Mode: mode, PopShareQueueNum: m.Share}
	}
	return r.json(protocol.AppendJSON(nil, &protocol.MessageRequestModes{MessageRequestModeMap: all}))
}

package protocol

import "strings"

// Ext fields that MetaQ sends to its own Go client. Other clients ignore them.
const (
	// FieldReplicated, in the answer with a route or with all brokers, names those that move to another address within seconds when their node fails,
	// with commas between them.
	FieldReplicated = "metaqReplicated"
	// FieldSpooled, in the answer to a send, says that the message waits on one node for a leader.
	FieldSpooled = "metaqSpooled"
	// FieldCutOff, in the answer with a route, says that its node reaches no leader: another one may know a better route.
	FieldCutOff = "metaqCutOff"
	// FieldKeyLayout, in the answer with a route, says how the topic's keys map to its queues, unless that is the default: see orderkey.Layout.
	FieldKeyLayout = "metaqKeyLayout"
	// FieldDetail tells refusals apart that have one code.
	FieldDetail = "metaqDetail"
	// FieldRetryAfter, in a refusal by a rate limit, is the milliseconds after which the request would pass.
	FieldRetryAfter = "metaqRetryAfter"
	// FieldShard, in a request that changes topics, groups or settings, names the shard that it is for, or AllShards. Without it, the request is for
	// the shard that gets it.
	FieldShard = "metaqShard"
	// AllShards is the value of FieldShard for the whole cluster.
	AllShards = "*"
	// FieldRemark repeats the remark of a success that concerns other shards than the one that was asked.
	FieldRemark = "metaqNote"
	// FieldOrdered, in GET_TOPIC_CONFIG, asks whether the server stores the sends of a connection in their order. If so, the answer has it too.
	FieldOrdered = "metaqOrdered"
	// FieldIDs, in a request for the configuration of topics or groups, asks for the members of the body that only MetaQ has, such as the IDs.
	FieldIDs = "metaqIds"
	// RemarkNoLeader begins the remark of a node that cannot serve, and has changed nothing. Another one may.
	RemarkNoLeader = "this node reaches no leader"
)

// Values of FieldDetail.
const (
	DetailNoLeader   = "no-leader"    // nothing was changed, and another node may serve
	DetailStopping   = "stopping"     // the request may have been carried out
	DetailRecalled   = "recalled"     // by an earlier request
	DetailOutOfOrder = "out-of-order" // nothing was stored; see FlagFollows
)

// Detail is FieldDetail of an answer, or "". Older servers and RocketMQ's have only their remark to go by.
func (c *Command) Detail() string {
	switch detail, ok := c.Ext.Get(FieldDetail); {
	case ok || c.Code != RespServiceNotAvailable:
		return string(detail)
	case strings.HasPrefix(c.Remark, RemarkNoLeader):
		return DetailNoLeader
	case strings.Contains(c.Remark, "shutting down"):
		return DetailStopping
	}
	return ""
}

// Replicated lists the brokers in FieldReplicated of an answer.
func (c *Command) Replicated() []string {
	if names, _ := c.Ext.Get(FieldReplicated); len(names) > 0 {
		return strings.Split(string(names), ",")
	}
	return nil
}

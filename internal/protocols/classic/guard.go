package classic

import (
	"context"

	"github.com/metaqio/metaq/internal/broker/audit"
	"github.com/metaqio/metaq/internal/transport/protocol"
)

// clientCodes are the requests that producers and consumers make. All others are administration, which is restricted once there are users.
var clientCodes = []int32{
	protocol.ReqSendMessage, protocol.ReqSendMessageV2, protocol.ReqSendBatchMessage, protocol.ReqSendReplyMessage, protocol.ReqSendReplyMessageV2,
	protocol.ReqEndTransaction, protocol.ReqRecallMessage,

	protocol.ReqPullMessage, protocol.ReqLitePullMessage, protocol.ReqConsumerSendMsgBack, protocol.ReqViewMessageById, protocol.ReqQueryMessage,
	protocol.ReqPopMessage, protocol.ReqAckMessage, protocol.ReqBatchAckMessage, protocol.ReqChangeMessageInvisibletime, protocol.ReqNotification,
	protocol.ReqPeekMessage, protocol.ReqPollingInfo, protocol.ReqQueryAssignment,

	protocol.ReqQueryConsumerOffset, protocol.ReqUpdateConsumerOffset, protocol.ReqGetMaxOffset, protocol.ReqGetMinOffset,
	protocol.ReqSearchOffsetByTimestamp, protocol.ReqGetEarliestMsgStoretime, protocol.ReqGetTopicStatsInfo,

	protocol.ReqHeartBeat, protocol.ReqUnregisterClient, protocol.ReqGetConsumerListByGroup, protocol.ReqCheckClientConfig,
	protocol.ReqLockBatchMq, protocol.ReqUnlockBatchMq, protocol.ReqGetTopicConfig, protocol.ReqGetSubscriptiongroupConfig, protocol.ReqGetBrokerConfig,

	protocol.ReqGetRouteinfoByTopic, protocol.ReqGetBrokerClusterInfo, protocol.ReqGetKvConfig,
}

// openToClients marks their handlers.
func openToClients(t map[int32]handler) {
	for _, code := range clientCodes {
		if h, ok := t[code]; ok {
			h.open = true
			t[code] = h
		}
	}
}

// changeNames has the name server make a change, and audits it. Settings are audited where they are put into force.
func changeNames(ctx context.Context, r *request) *protocol.Command {
	ns, trail := r.d.opts.NameServer, r.d.b.Audit
	change := audit.Change{Kind: "route", Name: extText(r.Command, "brokerName")}
	switch r.Code {
	case protocol.ReqPutKvConfig, protocol.ReqDeleteKvConfig:
		get := *r.Command
		get.Code = protocol.ReqGetKvConfig
		_, done := trail.Watch(ctx, r.caller, "kv", extText(&get, "namespace")+"/"+extText(&get, "key"), func() any {
			if a := ns.Serve(r.s, &get); a != nil && a.Code == protocol.RespSuccess {
				return extText(a, "value")
			}
			return nil
		})
		defer done()
	case protocol.ReqDeleteTopicInNamesrv:
		change.Action, change.Name = "delete", extText(r.Command, "topic")
	case protocol.ReqWipeWritePermOfBroker:
		change.Action = "forbid writing"
	case protocol.ReqAddWritePermOfBroker:
		change.Action = "allow writing"
	}
	a := ns.Serve(r.s, r.Command)
	if change.Action != "" && a != nil && a.Code == protocol.RespSuccess && r.d.b.Leader().Here {
		trail.Note(ctx, r.caller, change)
	}
	return a
}

func extText(c *protocol.Command, key string) string {
	value, _ := c.Ext.Get(key)
	return string(value)
}

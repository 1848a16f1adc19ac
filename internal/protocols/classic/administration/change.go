package administration

import (
	"context"

	"github.com/metaqio/metaq/internal/broker/admin"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/message"
)

// CLONE_GROUP_OFFSET (314): gives a group the offsets of another; 17 and 26 when topic or source are not there.
func cloneOffsets(ctx context.Context, r *request) *protocol.Command {
	var h protocol.CloneGroupOffsetRequest
	if err := h.Decode(&r.Ext); err != nil {
		return r.fail(err)
	}
	_, err := r.admin().CloneOffsets(ctx, &admin.CloneRequest{From: h.SrcGroup, To: h.DestGroup, Topic: h.Topic, Offline: h.Offline})
	if err != nil {
		return r.fail(err)
	}
	return r.ok()
}

// UPDATE_AND_GET_GROUP_FORBIDDEN (353): says whether a group may read a topic, after changing it if asked to.
func groupForbidden(ctx context.Context, r *request) *protocol.Command {
	var h protocol.GroupForbiddenRequest
	if err := h.Decode(&r.Ext); err != nil {
		return r.fail(err)
	}
	if h.HasReadable {
		if err := r.admin().ForbidTopic(ctx, h.Group, h.Topic, !h.Readable); err != nil {
			return r.fail(err)
		}
	}
	g, _ := r.b.Group(h.Group)
	return r.json(protocol.AppendJSON(nil, &protocol.GroupForbidden{Group: h.Group, Topic: h.Topic, Readable: !g.Forbids([]byte(h.Topic))}))
}

// CLEAN_EXPIRED_CONSUMEQUEUE (306): queues forget what retention has taken. They do that by themselves, too.
func cleanQueues(_ context.Context, r *request) *protocol.Command {
	r.admin().TrimQueues()
	return r.ok()
}

// CLEAN_UNUSED_TOPIC (316): a topic's queues go with the topic, so there is nothing left to be cleaned, ever.
func cleanTopics(_ context.Context, r *request) *protocol.Command { return r.ok() }

// DELETE_EXPIRED_COMMITLOG (329): applies retention now.
func dropExpired(ctx context.Context, r *request) *protocol.Command {
	if _, err := r.admin().DropExpired(ctx); err != nil {
		return r.fail(err)
	}
	return r.ok()
}

// inapplicable maps the requests for RocketMQ features that have no equivalent in MetaQ to the reason for refusing them.
var inapplicable = map[int32]string{
	protocol.ReqUpdateAndCreateStaticTopic:  "static topics are not supported: their queues lie on several brokers, and here a topic's queues move with their shard",
	protocol.ReqSetCommitlogReadMode:        "the log is not read through a map that could be advised",
	protocol.ReqSwitchTimerEngine:           "there is one engine for timers, which needs no switch",
	protocol.ReqCheckRocksdbCqWriteProgress: "there is one index of queues, which is compared with the log by metaq log verify",
	protocol.ReqExportRocksdbConfigToJson:   "topics, groups and offsets are exported by exportMetadata, or metaq topic and group with --output json",
	protocol.ReqPopRollback:                 "receipts of popped messages are kept in one way, there is no other one to return to",
	protocol.ReqResetMasterFlushOffset:      "replicas agree by themselves up to where the log is stored",
	protocol.ReqAddBroker:                   "this is no container of brokers: start another server",
	protocol.ReqRemoveBroker:                "this is no container of brokers: stop the server",
}

// refuseInapplicable refuses a request that is listed in inapplicable.
func refuseInapplicable(_ context.Context, r *request) *protocol.Command {
	return r.fail(&refusal.Error{Reason: refusal.Unsupported, Text: r.Name() + " is not supported: " + inapplicable[r.Code]})
}

// RESUME_CHECK_HALF_MESSAGE (323): a message that was given up is a half message again, and its producer is asked
func resumeTransaction(ctx context.Context, r *request) *protocol.Command {
	var h protocol.ResumeCheckHalfMessageRequest
	err := h.Decode(&r.Ext)
	if err == nil {
		var at message.Position
		if at, err = r.admin().Locate(ctx, message.TopicTransactionStale, h.MsgId); err != nil {
			return r.fail(err)
		}
		err = r.admin().ResumeTransaction(ctx, at)
	}
	if err != nil {
		return r.fail(err)
	}
	return r.ok()
}

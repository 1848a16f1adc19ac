package classic

import (
	"context"
	"fmt"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/delivery/replies"
	"github.com/metaqio/metaq/internal/broker/delivery/sending"
	"github.com/metaqio/metaq/internal/broker/state/clients"
	"github.com/metaqio/metaq/internal/transport/protocol"
)

// SEND_REPLY_MESSAGE (324), SEND_REPLY_MESSAGE_V2 (325): the answer to a request, for the client that REPLY_TO_CLIENT names
//
// * checked like a send; then given to that client (326), for which the answer waits, and stored
// * the client is not there, does not want it or is silent for ten seconds: 1, and stored all the same
// * success: where the reply is stored, or msgId 0 and queueOffset 0 if it is not
// * every answer, errors too, carries MSG_REGION and TRACE_ON

// replyMessage serves SEND_REPLY_MESSAGE and SEND_REPLY_MESSAGE_V2.
func replyMessage(w *worker, conn *conn, c *protocol.Command) error {
	var r replies.Request
	if w.decodeSend(&r.Request, conn, c) {
		r.UnitMode = w.send.UnitMode
		w.loop.SendReply(conn.who, &r, conn.reply(c, tagSend|tagReply))
	}
	return nil
}

// replied answers a reply that was given.
func (c *conn) replied(to broker.Reply, sent *sending.Sent) {
	conf := c.w.d.b.Config()
	h := protocol.SendMessageResponse{
		MsgId: []byte("0"), QueueId: sent.Queue, QueueOffset: int64(sent.Offset), MsgRegion: []byte(conf.Region), TraceOn: fmt.Append(nil, conf.TraceOn),
	}
	if len(sent.Positions) > 0 {
		h.MsgId = appendMessageIDs(nil, sent, c.hostHex)
	}
	a := response(to, protocol.RespSuccess, "")
	h.Encode(&a.Ext)
	c.write(to, a)
}

// PushReply implements broker.Peer: PUSH_REPLY_MESSAGE_TO_CLIENT (326).
func (p peer) PushReply(ctx context.Context, r *clients.PushedReply) error {
	c := &protocol.Command{Code: protocol.ReqPushReplyMessageToClient, Version: protocol.ServerVersion, Body: r.Body}
	(&protocol.PushReplyMessageRequest{
		ProducerGroup: string(r.Producer), Topic: string(r.Topic), DefaultTopic: string(r.DefaultTopic), DefaultTopicQueueNums: r.DefaultQueues,
		QueueId: r.QueueID, SysFlag: r.SysFlag, BornTimestamp: r.BornTime, Flag: r.Flag, Properties: string(r.Properties),
		ReconsumeTimes: r.ReconsumeTimes, HasReconsumeTimes: true, UnitMode: r.UnitMode, HasUnitMode: true,
		BornHost: r.BornHost.String(), StoreHost: r.StoreHost.String(), StoreTimestamp: r.StoreTime,
	}).Encode(&c.Ext)
	a, err := p.s.Request(ctx, c)
	if err != nil {
		return err
	}
	if a.Code != protocol.RespSuccess {
		return fmt.Errorf("it answered code %d: %s", a.Code, a.Remark)
	}
	return nil
}

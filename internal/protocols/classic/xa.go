package classic

import (
	"context"
	"errors"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/delivery/branches"
	"github.com/metaqio/metaq/internal/broker/delivery/sending"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/protocols/classic/codes"
	"github.com/metaqio/metaq/internal/protocols/classic/popreceipt"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/message"
)

// XA_PREPARE to XA_FORGET (30005 to 30009): see docs/reference/xa.md.
func xa(w *worker, conn *conn, c *protocol.Command) error {
	request, by := c.Clone(), conn.who
	w.loop.GoBranch(conn.reply(c, 0), func(ctx context.Context, to broker.Reply) error {
		conn.write(to, answerXA(ctx, w.d.b, by, request))
		return nil
	})
	return nil
}

func answerXA(ctx context.Context, b *broker.Broker, by *broker.Caller, c *protocol.Command) *protocol.Command {
	body, err := serveXA(ctx, b.Branches, by, c)
	if err == nil {
		a := c.Reply(protocol.RespSuccess, "")
		a.Body = body
		return a
	}
	a := codes.Failure(b, c, err)
	if e, ok := errors.AsType[*branches.Error](err); ok {
		a.Ext.SetInt(protocol.FieldXACode, int64(e.Code))
	}
	return a
}

func serveXA(ctx context.Context, s *branches.Service, by *broker.Caller, c *protocol.Command) ([]byte, error) {
	xid := c.Ext.Text(protocol.FieldXID)
	switch {
	case c.Code == protocol.ReqXaRecover:
		xids, err := s.Recover(ctx, by)
		return protocol.AppendStandardJSON(nil, map[string][]string{"xids": xids}), err
	case c.Code == protocol.ReqXaForget:
		return nil, s.Forget(ctx, by, xid)
	case c.Code == protocol.ReqXaRollback:
		return nil, s.End(ctx, by, xid, entry.Rollback)
	case c.Code == protocol.ReqXaCommit && c.Ext.Text(protocol.FieldOnePhase) != "true":
		return nil, s.End(ctx, by, xid, entry.Commit)
	}
	work, err := workOf(c, xid)
	switch {
	case errors.Is(err, protocol.ErrXAItems):
		return nil, branches.Refuse(branches.RolledBackOther, refusal.MessageIllegal, "%v", err)
	case err != nil:
		return nil, branches.Refuse(branches.Invalid, refusal.InvalidParameter, "%v", err)
	case c.Code == protocol.ReqXaPrepare:
		return nil, s.Prepare(ctx, by, work)
	}
	return nil, s.CommitOnePhase(ctx, by, work)
}

func workOf(c *protocol.Command, xid string) (*branches.Work, error) {
	body, err := protocol.ParseXAWork(c.Body)
	if err != nil {
		return nil, err
	}
	work := &branches.Work{XID: xid}
	producer, _ := c.Ext.Get(protocol.FieldProducer)
	for _, m := range body.Messages {
		work.Messages = append(work.Messages, &sending.Request{
			Topic: m.Topic, Producer: producer, DefaultTopic: []byte(message.TopicAutoCreate), QueueID: m.Queue, SysFlag: m.SysFlag, Flag: m.Flag,
			BornTime: m.Born, MaxReconsume: -1, Properties: m.Properties, Body: m.Body,
		})
	}
	for _, item := range body.Receipts {
		t, err := popreceipt.Parse(item.Group, item.Topic, item.Text)
		if err != nil {
			return nil, err
		}
		work.Receipts = append(work.Receipts, t)
	}
	return work, nil
}

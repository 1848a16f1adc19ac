package classic

import (
	"context"
	"errors"

	"github.com/metaqio/metaq/internal/broker/branches"
	"github.com/metaqio/metaq/internal/broker/refusal"
	"github.com/metaqio/metaq/internal/broker/sending"
	"github.com/metaqio/metaq/internal/protocols/classic/popreceipt"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/message"
)

// XA_PREPARE to XA_FORGET (30005 to 30009): see docs/transactions.md.
func xa(w *worker, conn *conn, c *protocol.Command) error {
	w.loop.GoBranch(conn.reply(c, 0), conn.task(c, func(ctx context.Context, r *request) *protocol.Command {
		body, err := serveXA(ctx, r)
		if err == nil {
			return r.json(body)
		}
		a := r.fail(err)
		if e, ok := errors.AsType[*branches.Error](err); ok {
			a.Ext.SetInt(protocol.FieldXACode, int64(e.Code))
		}
		return a
	}))
	return nil
}

func serveXA(ctx context.Context, r *request) ([]byte, error) {
	s, xid := r.d.b.Branches, r.Ext.Text(protocol.FieldXID)
	switch {
	case r.Code == protocol.ReqXaRecover:
		xids, err := s.Recover(ctx, r.caller)
		return protocol.AppendStandardJSON(nil, map[string][]string{"xids": xids}), err
	case r.Code == protocol.ReqXaForget:
		return nil, s.Forget(ctx, r.caller, xid)
	case r.Code == protocol.ReqXaRollback:
		return nil, s.End(ctx, r.caller, xid, entry.Rollback)
	case r.Code == protocol.ReqXaCommit && r.Ext.Text(protocol.FieldOnePhase) != "true":
		return nil, s.End(ctx, r.caller, xid, entry.Commit)
	}
	work, err := workOf(r.Command, xid)
	switch {
	case errors.Is(err, protocol.ErrXAItems):
		return nil, branches.Refuse(branches.RolledBackOther, refusal.MessageIllegal, "%v", err)
	case err != nil:
		return nil, branches.Refuse(branches.Invalid, refusal.InvalidParameter, "%v", err)
	case r.Code == protocol.ReqXaPrepare:
		return nil, s.Prepare(ctx, r.caller, work)
	}
	return nil, s.CommitOnePhase(ctx, r.caller, work)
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

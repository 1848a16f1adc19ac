package classic

import (
	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/delivery/sending"
	"github.com/metaqio/metaq/internal/protocols/classic/auth"
	"github.com/metaqio/metaq/internal/protocols/classic/codes"
	"github.com/metaqio/metaq/internal/protocols/classic/proxy"
	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/internal/transport/remoting"
)

// The methods through which package proxy uses the handlers. proxy.Handler and proxy.Conn document them.

// NewConn implements proxy.Handler.
func (w *worker) NewConn(s *remoting.Session, link *proxy.Link) proxy.Conn {
	c := w.newConn(s)
	c.link = link
	return c
}

// Caller implements proxy.Conn.
func (c *conn) Caller() *broker.Caller { return &c.caller }

// Serve implements proxy.Conn.
func (c *conn) Serve(cmd *protocol.Command) { c.w.dispatch(c, cmd) }

// ServeAs implements proxy.Conn.
func (c *conn) ServeAs(id *broker.Identity, cmd *protocol.Command) {
	c.actAs(id)
	c.w.handle(c, cmd)
}

// SendAgain implements proxy.Conn.
func (c *conn) SendAgain(cmd *protocol.Command, earlier *sending.Earlier) error {
	var r sending.Request
	err := c.w.identify(c, cmd)
	if err == nil && c.w.decodeSend(&r, c, cmd) {
		c.w.loop.SendAgain(c.who, &r, earlier, c.reply(cmd, sendTag(&r)))
	}
	return err
}

// ServeRoute implements proxy.Conn.
func (c *conn) ServeRoute(cmd *protocol.Command) {
	err := c.w.identify(c, cmd)
	if err == nil {
		err = c.w.guard.Admit(c.who, cmd, codes.RuleOf(cmd.Code))
	}
	if err != nil {
		c.refuse(cmd, err)
	} else if a := c.w.nameServerAnswer(c, cmd); a != nil {
		a.Ext.SetBool(protocol.FieldCutOff, true)
		c.Answer(cmd, a)
	}
}

// DecodeSend implements proxy.Conn.
func (c *conn) DecodeSend(r *sending.Request, cmd *protocol.Command, token auth.TokenCache) *broker.Caller {
	c.token = token
	if err := c.w.identify(c, cmd); err != nil {
		c.refuse(cmd, err)
		return nil
	}
	if !c.w.decodeSend(r, c, cmd) {
		return nil
	}
	return c.who
}

// AnswerSpooled implements proxy.Conn.
func (c *conn) AnswerSpooled(cmd *protocol.Command, sent *sending.Sent, err error) {
	to := c.reply(cmd, tagSend)
	if err != nil {
		c.Refused(to, c.w.d.b.SendRefusal(err))
	} else {
		c.write(to, spooledAnswer(to, sent, c.w.d.b.Config()))
	}
}

// spooledAnswer has the code that clients take for "stored, but not replicated".
func spooledAnswer(to broker.Reply, sent *sending.Sent, conf *broker.Config) *protocol.Command {
	a := response(to, protocol.RespSlaveNotAvailable, "stored on one node, and not yet replicated")
	a.Ext.Set("MSG_REGION", conf.Region)
	a.Ext.SetBool("TRACE_ON", conf.TraceOn)
	a.Ext.Set("msgId", "")
	a.Ext.SetInt("queueId", int64(sent.Queue))
	a.Ext.SetInt("queueOffset", int64(sent.Offset))
	if len(sent.Key) > 0 {
		a.Ext.SetBytes("transactionId", sent.Key)
	}
	a.Ext.SetBool(protocol.FieldSpooled, true)
	return a
}

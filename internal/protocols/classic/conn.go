package classic

import (
	"context"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/refusal"
	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/internal/transport/remoting"
)

// conn is what the door keeps with a connection. It implements broker.Conn.
type conn struct {
	*remoting.Session
	w       *worker
	caller  broker.Caller
	who     *broker.Caller // caller, with the credentials of the request at hand
	token   cachedToken
	signIn  signIn // on a single node; else the proxy has it
	hostHex []byte // the address part of offset message ids
	// fingerprint is that of the last heartbeat that told all subscriptions.
	fingerprint int32
	proxy       *proxy // gets the answers first; nil on a single node
}

// conn finds that of a session.
func (w *worker) conn(s *remoting.Session) *conn {
	if c, ok := s.Attachment.(*conn); ok {
		return c
	}
	c := w.newConn(s)
	s.Attachment = c
	return c
}

func (w *worker) newConn(s *remoting.Session) *conn {
	c := &conn{Session: s, w: w, caller: broker.Caller{Identity: identityOf(s), Host: w.d.opts.StoreHost(s), Peer: peer{s}}}
	c.who, c.hostHex = &c.caller, appendHostHex(nil, c.caller.Host)
	return c
}

// Bits of broker.Reply.Tag: what an answer has to know of its request.
const (
	tagBinary    = 1 << iota // its header was not JSON
	tagSend                  // refusals carry MSG_REGION and TRACE_ON
	tagReply                 // SEND_REPLY_MESSAGE
	tagNotice                // NOTIFICATION
	tagPeek                  // PEEK_MESSAGE
	tagOrder                 // the receipt is of a pop in order
	tagOwnClient             // it is from MetaQ's Go client
	tagOffsets               // each member of the batch has named its queue
)

// reply says where the answer of a request goes.
func (c *conn) reply(cmd *protocol.Command, tag uint16) broker.Reply {
	if cmd.Encoding == protocol.Binary {
		tag |= tagBinary
	}
	if cmd.Language == protocol.LanguageGo && cmd.Version == protocol.ServerVersion {
		tag |= tagOwnClient
	}
	return broker.Reply{Conn: c, ID: cmd.Opaque, Tag: tag, OneWay: cmd.IsOneway()}
}

func encodingOf(to broker.Reply) protocol.Encoding {
	if to.Tag&tagBinary != 0 {
		return protocol.Binary
	}
	return protocol.JSON
}

// response begins an answer that is not written by hand.
func response(to broker.Reply, code int32, remark string) *protocol.Command {
	request := protocol.Command{Opaque: to.ID, Encoding: encodingOf(to)}
	return request.Reply(code, remark)
}

// buffer is what an answer is appended to; put sends it.
func (c *conn) buffer(to broker.Reply) []byte {
	if to.Detached {
		return nil
	}
	c.Touched()
	return c.Out
}

func (c *conn) put(to broker.Reply, buffer []byte) {
	switch {
	case c.proxy != nil:
		c.proxy.put(c, to, buffer, verdict{})
	case to.Detached:
		c.Post(buffer)
	default:
		c.Out = buffer
	}
}

// write sends an answer, if there is one and it is wanted.
func (c *conn) write(to broker.Reply, a *protocol.Command) {
	switch {
	case a == nil || to.OneWay:
	case c.proxy != nil:
		c.proxy.put(c, to, a.Append(c.buffer(to)), verdict{bounce: bounces(a)})
	default:
		c.put(to, a.Append(c.buffer(to)))
	}
}

// answer is write for a request that is served at once.
func (c *conn) answer(cmd, a *protocol.Command) { c.write(c.reply(cmd, 0), a) }

// answerAfter is answer when the broker has done the rest of the request.
func (c *conn) answerAfter(rest broker.Rest, cmd, a *protocol.Command) {
	if rest == nil {
		c.answer(cmd, a)
		return
	}
	c.w.loop.Go(c.reply(cmd, 0), func(ctx context.Context, to broker.Reply) error {
		err := rest(ctx)
		if err == nil {
			c.write(to, a)
		}
		return err
	})
}

// refuse answers a request that has not reached the broker.
func (c *conn) refuse(cmd *protocol.Command, err error) {
	c.answer(cmd, refusalOf(cmd, outcome(c.w.d.b.Refusal, err)))
}

// Refused implements broker.Conn.
func (c *conn) Refused(to broker.Reply, why *refusal.Error) {
	a := refusalOf(&protocol.Command{Opaque: to.ID, Encoding: encodingOf(to)}, why)
	if conf := c.w.d.b.Config(); to.Tag&tagSend != 0 {
		a.Ext.Set("MSG_REGION", conf.Region)
		a.Ext.SetBool("TRACE_ON", conf.TraceOn)
		if why.Reason == refusal.Busy && to.Tag&tagOwnClient == 0 {
			a.Code = protocol.RespServiceNotAvailable // the only code that all official clients retry; MetaQ's reports it as ErrUnavailable
		}
	}
	c.write(to, a)
}

// Done implements broker.Conn.
func (c *conn) Done(to broker.Reply) { c.put(to, appendOK(c.buffer(to), to.ID, encodingOf(to))) }

// HalfClosed implements broker.Flow.
func (c *conn) HalfClosed() bool {
	return c.Session.HalfClosed() || c.proxy != nil && c.proxy.local != c
}

// Room implements broker.Flow.
func (c *conn) Room(bytes int) bool {
	c.Touched()
	return c.Session.Room(bytes)
}

// task serves a copy of a request away from the pass.
func (c *conn) task(cmd *protocol.Command, serve func(context.Context, *request) *protocol.Command) broker.Task {
	r := &request{Command: cmd.Clone(), d: c.w.d, s: c.Session, caller: c.who}
	return func(ctx context.Context, to broker.Reply) error {
		c.write(to, serve(ctx, r))
		return nil
	}
}

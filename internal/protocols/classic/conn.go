package classic

import (
	"context"
	"sync/atomic"

	"github.com/metaqio/metaq/internal/base/overflow"
	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/protocols/classic/auth"
	"github.com/metaqio/metaq/internal/protocols/classic/codes"
	"github.com/metaqio/metaq/internal/protocols/classic/proxy"
	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/internal/transport/remoting"
)

// conn is the server's state for one connection. It implements broker.Conn and proxy.Conn.
type conn struct {
	*remoting.Session
	w       *worker
	caller  broker.Caller
	who     *broker.Caller // caller, with the credentials of the current request
	token   auth.TokenCache
	signIn  auth.SignIn // on a single node; else the proxy has it
	hostHex []byte      // the address part of offset message ids
	// fingerprint is that of the last heartbeat that told all subscriptions.
	fingerprint     int32
	largeProperties atomic.Bool    // a request has had protocol.FlagLargeProperties
	brokenChains    map[int32]bool // those of which a send was refused; see protocol.FlagFollows
	link            *proxy.Link    // gets the answers first; nil if they go straight to the session
}

// conn returns the connection state of a session.
func (w *worker) conn(s *remoting.Session) *conn {
	if c, ok := s.Attachment.(*conn); ok {
		return c
	}
	c := w.newConn(s)
	s.Attachment = c
	return c
}

func (w *worker) newConn(s *remoting.Session) *conn {
	c := &conn{Session: s, w: w, caller: broker.Caller{Identity: auth.IdentityOf(s), Host: w.d.opts.StoreHost(s)}}
	c.caller.Peer = peer{s, &c.largeProperties}
	c.who, c.hostHex = &c.caller, appendHostHex(nil, c.caller.Host)
	return c
}

// identify sets conn.who from the credentials of a request. Admission judges the identity later; only an invalid token is refused here.
func (w *worker) identify(conn *conn, c *protocol.Command) error {
	id, err := w.guard.Authenticate(&conn.caller.Identity, &conn.token, c)
	conn.actAs(&id)
	if id.Failure == admission.WrongKey && id.Claimed == "" && w.proxies != nil && w.guard.Screens() && !w.loop.Admission().Policy.Secured {
		return errNoUsersYet
	}
	return err
}

// errNoUsersYet has clients try again, because a key may be valid although a new shard has not copied the users.
var errNoUsersYet = refusal.New(refusal.Unavailable, "this shard knows no users yet: try again, or make the first user with `metaq access init`")

// actAs sets the identity of the current request.
func (c *conn) actAs(id *broker.Identity) {
	switch *id {
	case c.who.Identity:
	case c.caller.Identity:
		c.who = &c.caller
	default:
		c.who = c.caller.As(*id)
	}
}

// Disconnect makes the broker forget the connection.
func (c *conn) Disconnect() {
	c.w.loop.Forget(c)
	c.w.d.b.Disconnect(&c.caller)
}

// Bits of broker.Reply.Tag: what an answer has to know of its request.
const (
	tagBinary          = 1 << iota // its header was not JSON
	tagSend                        // refusals carry MSG_REGION and TRACE_ON
	tagReply                       // SEND_REPLY_MESSAGE
	tagNotice                      // NOTIFICATION
	tagPeek                        // PEEK_MESSAGE
	tagOrder                       // the receipt is of a pop in order
	tagOwnClient                   // it is from MetaQ's Go client
	tagOffsets                     // each member of the batch has named its queue
	tagPacked                      // the client reads packed records
	tagLargeProperties             // see [protocol.FlagLargeProperties]
)

// reply says where the answer of a request goes.
func (c *conn) reply(cmd *protocol.Command, tag uint16) broker.Reply {
	if cmd.Encoding == protocol.Binary {
		tag |= tagBinary
	}
	if cmd.Language == protocol.LanguageGo && cmd.Version == protocol.ServerVersion {
		tag |= tagOwnClient
	}
	if cmd.Flag&protocol.FlagLargeProperties != 0 {
		tag |= tagLargeProperties
		if !c.largeProperties.Load() {
			c.largeProperties.Store(true)
		}
	}
	return broker.Reply{Conn: c, ID: cmd.Opaque, Tag: tag, OneWay: cmd.IsOneway()}
}

// readable converts the records from index start on to a form that the client can read.
func readable(to broker.Reply, records []byte, start int) []byte {
	if to.Tag&tagLargeProperties != 0 {
		return records
	}
	return overflow.Strip(records, start)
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

// buffer returns the slice to append an answer to; put then sends the answer.
func (c *conn) buffer(to broker.Reply) []byte {
	if to.Detached {
		return nil
	}
	c.Touched()
	return c.Out
}

func (c *conn) put(to broker.Reply, buffer []byte) {
	switch {
	case c.link != nil:
		c.link.Put(to, buffer, proxy.Verdict{})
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
	case c.link != nil:
		c.link.Put(to, a.Append(c.buffer(to)), proxy.Verdict{NotLeader: codes.IsNotLeader(a)})
	default:
		c.put(to, a.Append(c.buffer(to)))
	}
}

// Answer is write for a request that is served at once.
func (c *conn) Answer(cmd, a *protocol.Command) { c.write(c.reply(cmd, 0), a) }

// answerAfter is Answer when the broker has done the rest of the request.
func (c *conn) answerAfter(rest broker.Rest, cmd, a *protocol.Command) {
	if rest == nil {
		c.Answer(cmd, a)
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
	c.Answer(cmd, codes.Failure(c.w.d.b, cmd, err))
}

// Refused implements broker.Conn.
func (c *conn) Refused(to broker.Reply, why *refusal.Error) {
	a := codes.Refusal(&protocol.Command{Opaque: to.ID, Encoding: encodingOf(to)}, why)
	conf := c.w.d.b.Config()
	if to.Tag&tagSend != 0 {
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
	return c.Session.HalfClosed() || c.link != nil && c.link.Closed()
}

// HasCapacity implements broker.Flow.
func (c *conn) HasCapacity(bytes int) bool {
	c.Touched()
	return c.Session.ReserveOutput(bytes)
}

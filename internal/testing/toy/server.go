package toy

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"time"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/state/clients"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/gateway"
	"github.com/metaqio/metaq/internal/protocols/frontend"
)

// Protocol is the toy's row for the table of protocols.
var Protocol = frontend.Protocol{
	Name: "toy", Traits: admission.Traits{Title: "toy"}, PortHelp: "Port of the toy protocol.", IdleTime: time.Hour,
	Open: func(l *frontend.Listener) frontend.Server { return server{l} },
}

const maxInFlight = 1024 // requests of a connection

type server struct{ *frontend.Listener }

// Run implements [frontend.Server].
func (s server) Run(ctx context.Context) error {
	s.Serve(ctx, func(conn *frontend.Conn) error {
		c := &connection{Conn: conn, gateway: s.Gateway, identity: conn.Identity(), slots: make(chan struct{}, maxInFlight), notices: make(chan Answer, 128)}
		return c.serve()
	})
	return nil
}

// connection serves each request in a goroutine of its own.
type connection struct {
	*frontend.Conn
	gateway  *gateway.Gateway
	identity broker.Identity
	slots    chan struct{} // one for each request that is being served
	notices  chan Answer

	// These are set by the first request after the sign-in.
	session   *gateway.Session
	publisher *gateway.Publisher
	credit    *gateway.Credit
}

func (c *connection) serve() error {
	defer c.finish()
	c.Go(c.writeNotices)
	for {
		f, err := c.ReadFrame(frontend.Framing{HeadBytes: headBytes, Measure: measure})
		if err != nil {
			return err
		}
		r := new(Request)
		if err := json.Unmarshal(f.Bytes[headBytes:], r); err != nil {
			f.Release()
			c.Abort(frontend.BadRequest(err)) // the next read fails, and ends the waits
			continue
		}
		c.slots <- struct{}{}
		c.start(&f, r)
	}
}

// finish waits for the requests, and closes the session.
func (c *connection) finish() {
	for range maxInFlight {
		c.slots <- struct{}{}
	}
	if c.session != nil {
		c.session.Close()
	}
}

// start begins a request. It waits only for those that later ones depend on.
func (c *connection) start(f *frontend.Frame, r *Request) {
	release := func() {
		f.Release()
		<-c.slots
	}
	reply := func(a Answer) error {
		frame := Encode(a)
		f.Memory.Add(int64(len(frame)))
		return c.WriteFrame(f.Memory, frame)
	}
	finish := func(a Answer, refused error) {
		defer release()
		if refused != nil {
			a.Refused = refusal.Of(refused)
		}
		if err := reply(a); err != nil {
			c.Abort(err)
		}
	}
	if r.Op == "SignIn" {
		finish(Answer{ID: r.ID}, c.signIn(r))
		return
	}
	if c.session == nil {
		c.session = c.gateway.Open(c.identity, c)
		c.publisher, c.credit = c.session.NewPublisher(context.Background(), maxInFlight), gateway.NewCredit(0)
	}
	switch r.Op {
	case "Publish":
		m := &gateway.Outgoing{To: gateway.Queue{Shard: r.Shard, ID: r.Send.QueueID}, Request: r.Send}
		c.publisher.Publish(m, func() { finish(Answer{ID: r.ID, Sent: m.Sent}, m.Err) })
	case "Credit":
		c.credit.Add(r.Credit)
		finish(Answer{ID: r.ID}, nil)
	default:
		c.Go(func() error {
			defer release()
			ctx, cancel := f.ContextUntilDisconnect()
			defer cancel()
			return reply(c.answer(ctx, f, r))
		})
	}
}

func (c *connection) signIn(r *Request) error {
	c.identity = c.SignInWithSecret(r.User, r.Secret)
	return c.gateway.Catalog().Admit(&broker.Caller{Identity: c.identity}, admission.Connect, admission.Client.Any())
}

func (c *connection) answer(ctx context.Context, f *frontend.Frame, r *Request) Answer {
	if r.Receive != nil || r.Pull != nil {
		var cancel context.CancelFunc
		ctx, cancel = f.Memory.UntilNeeded(ctx)
		defer cancel()
	}
	if r.Op != "Subscribe" {
		return handle(ctx, c.session, r)
	}
	err := c.session.Join(ctx, gateway.Member{ID: r.Client, Group: string(r.Receive.Group), Topics: []string{string(r.Receive.Topic)}, Leases: true})
	if err == nil {
		err = c.session.Push(ctx, *r.Receive, c.credit, func(d *broker.Delivery) error { return c.WriteFrame(f.Memory, Encode(Answer{Pushed: d})) })
	}
	return Answer{ID: r.ID, Refused: refusal.Of(err)}
}

// OffsetsReset implements [gateway.Peer]. The toy's clients learn of a reset with their next pull.
func (*connection) OffsetsReset(*clients.ClientReset) {}

// ConsumersChanged implements [gateway.MembersWatcher].
func (c *connection) ConsumersChanged(group string) { c.notify(Answer{Changed: group}) }

// CheckTransaction implements [gateway.TransactionChecker].
func (c *connection) CheckTransaction(check *clients.TransactionCheck) {
	own := *check
	own.Record = bytes.Clone(check.Record)
	c.notify(Answer{Check: &own})
}

// notify never blocks the broker: a client that does not read loses its connection.
func (c *connection) notify(a Answer) {
	select {
	case c.notices <- a:
	default:
		c.Abort(frontend.BadRequest(errors.New("the client does not read its notices")))
	}
}

func (c *connection) writeNotices() error {
	for {
		select {
		case a := <-c.notices:
			if err := c.WriteFrame(nil, Encode(a)); err != nil {
				return err
			}
		case <-c.ContextUntilDisconnect().Done():
			return nil
		}
	}
}

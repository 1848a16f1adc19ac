package amqp

import (
	"cmp"
	"context"
	"errors"
	"strings"
	"time"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/protocols/amqp/wire"
	"github.com/metaqio/metaq/internal/protocols/frontend"
	"github.com/metaqio/metaq/internal/usecases/queues"
)

// What the server proposes, as RabbitMQ does.
const (
	maxChannels      = 2047
	heartbeatSeconds = 60
)

// rabbitVersion is the version of RabbitMQ whose behaviour the server has. Clients decide by it.
const rabbitVersion = "4.2.0"

var capabilities = []string{
	"publisher_confirms", "exchange_exchange_bindings", "basic.nack", "consumer_cancel_notify", "authentication_failure_close", "per_consumer_qos",
	"connection.blocked", "consumer_priorities", "direct_reply_to",
}

var errOtherProtocol = errors.New("it does not begin with the header of AMQP 0-9-1")

// table encodes fields that are known to be valid.
func table(fields ...wire.Field) wire.Table {
	t, _ := wire.NewTable(fields...)
	return t
}

func text(name, value string) wire.Field {
	return wire.Field{Name: name, Value: wire.StringValue(value)}
}

func (s *Server) start() *wire.ConnectionStart {
	var offered []wire.Field
	for _, name := range capabilities {
		offered = append(offered, wire.Field{Name: name, Value: wire.BoolValue(true)})
	}
	return &wire.ConnectionStart{VersionMinor: 9, Mechanisms: "PLAIN AMQPLAIN EXTERNAL ANONYMOUS", Locales: "en_US", ServerProperties: table(
		wire.Field{Name: "capabilities", Value: wire.TableValue(table(offered...))},
		text("product", "MetaQ"), text("version", rabbitVersion), text("metaq_version", s.opts.Version), text("platform", "Go"),
		text("cluster_name", s.opts.Listener.Gateway.Catalog().Config().Cluster),
	)}
}

// open runs the handshake. The returned frame stays unreleased while the connection lives, which turns the idle timeout off.
func (c *connection) open(ctx context.Context) (frontend.Frame, error) {
	if err := c.readProtocolHeader(); err != nil {
		return frontend.Frame{}, err
	}
	c.out.method(0, c.server.start())
	started, err := expect[*wire.ConnectionStartOK](c)
	if err != nil {
		return frontend.Frame{}, err
	}
	id, err := c.signIn(started)
	if err != nil {
		return frontend.Frame{}, err
	}
	c.hasKey = id.Key != ""
	c.learnAbout(started.ClientProperties)
	c.out.method(0, &wire.ConnectionTune{ChannelMax: maxChannels, FrameMax: wire.DefaultFrameMax, Heartbeat: heartbeatSeconds})
	tuned, err := expect[*wire.ConnectionTuneOK](c)
	if err == nil {
		err = c.tune(tuned)
	}
	if err != nil {
		return frontend.Frame{}, err
	}
	opened, held, err := expectAndHold[*wire.ConnectionOpen](c)
	if err != nil {
		return frontend.Frame{}, err
	}
	c.client = c.server.opts.Queues.Connect(id, cmp.Or(opened.VirtualHost, queues.DefaultHost))
	c.Go(func() error { return c.keepAlive(ctx, time.Duration(tuned.Heartbeat)*time.Second) })
	c.out.method(0, &wire.ConnectionOpenOK{})
	return held, nil
}

func (c *connection) readProtocolHeader() error {
	const size = len(wire.ProtocolHeader)
	f, err := c.ReadFrame(frontend.Framing{HeadBytes: size, Measure: func([]byte) (frontend.FrameSize, error) { return frontend.FrameSize{Bytes: size}, nil }})
	if err != nil {
		return err
	}
	defer f.Release()
	if !wire.IsProtocolHeader(f.Bytes) {
		c.out.add(false, func(b []byte) []byte { return append(b, wire.ProtocolHeader...) })
		return frontend.BadRequest(errOtherProtocol)
	}
	return nil
}

func expect[M wire.Method](c *connection) (M, error) {
	m, f, err := expectAndHold[M](c)
	if err == nil {
		f.Release()
	}
	return m, err
}

// expectAndHold reads the next method of the handshake. The caller releases its frame.
func expectAndHold[M wire.Method](c *connection) (want M, _ frontend.Frame, _ error) {
	for {
		raw, f, err := c.readFrame()
		if err != nil {
			return want, raw, err
		}
		var m wire.Method
		if f.Type == wire.FrameMethod && f.Channel == 0 {
			m, err = wire.ParseMethod(f.Payload)
		}
		if got, ok := m.(M); ok {
			raw.Memory.Give(raw.Memory.Bytes())
			return got, raw, nil
		}
		raw.Release()
		if _, ok := m.(*wire.ConnectionClose); ok {
			return want, raw, errClosedByClient
		}
		if f.Type != wire.FrameHeartbeat {
			return want, raw, cmp.Or(err, refuse(wire.CommandInvalid, "expected %v", want.ID()))
		}
	}
}

// signIn checks the client's credentials. Unless authentication is required, an unknown user stays as an anonymous client.
func (c *connection) signIn(m *wire.ConnectionStartOK) (broker.Identity, error) {
	id, catalog := c.Identity(), c.server.opts.Listener.Gateway.Catalog()
	var secret string
	switch m.Mechanism {
	case "PLAIN":
		_, rest, _ := strings.Cut(m.Response, "\x00")
		c.user, secret, _ = strings.Cut(rest, "\x00")
	case "AMQPLAIN":
		fields, _ := wire.ParseTable([]byte(m.Response)) // a wrong table has no credentials
		c.user, _ = fields.Get("LOGIN").Text()
		secret, _ = fields.Get("PASSWORD").Text()
	case "EXTERNAL":
		c.user = id.User
	case "ANONYMOUS":
		c.user = frontend.Guest
	default:
		return id, wire.Errorf(wire.CommandInvalid, m.ID(), "unknown authentication mechanism '%s'", m.Mechanism)
	}
	if m.Mechanism != "EXTERNAL" {
		id = c.SignInUnlessGuest(c.user, secret)
	}
	if err := catalog.Admit(&broker.Caller{Identity: id}, admission.Connect, admission.Client.Any()); err != nil {
		return id, wire.Errorf(wire.AccessRefused, 0, "Login was refused using authentication mechanism %s: %v", m.Mechanism, err)
	}
	return id, nil
}

// updateSecret succeeds only where secrets mean nothing, because the leases and publishers of a connection cannot change their key.
func (c *connection) updateSecret(method wire.MethodID) error {
	if c.hasKey {
		return wire.Errorf(wire.NotAllowed, method, "a connection keeps the key with which it has signed in: connect again")
	}
	c.out.method(0, &wire.ConnectionUpdateSecretOK{})
	return nil
}

func (c *connection) learnAbout(client wire.Table) {
	offered, _ := client.Get("capabilities").Table()
	c.wantsCancel, _ = offered.Get("consumer_cancel_notify").Bool()
	c.wantsBlocked, _ = offered.Get("connection.blocked").Bool()
	product, _ := client.Get("product").Text()
	c.changesPrefetch = product == "py-amqp"
}

func (c *connection) tune(m *wire.ConnectionTuneOK) error {
	frameMax, channelMax := cmp.Or(m.FrameMax, wire.DefaultFrameMax), cmp.Or(m.ChannelMax, maxChannels)
	switch {
	case frameMax < minFrameMax || frameMax > wire.DefaultFrameMax:
		return wire.Errorf(wire.NotAllowed, m.ID(), "frame_max is %d, and %d to %d are possible", frameMax, minFrameMax, wire.DefaultFrameMax)
	case channelMax > maxChannels:
		return wire.Errorf(wire.NotAllowed, m.ID(), "channel_max is %d, the limit is %d", channelMax, maxChannels)
	}
	c.frameMax, c.channelMax = frameMax, int(channelMax)
	return nil
}

// minFrameMax is the specification's, which amqplib asks for before its version 0.10.7.
const minFrameMax = 4096

package amqptest

import (
	"bufio"
	"cmp"
	"fmt"
	"io"
	"net"
	"slices"
	"time"

	"github.com/metaqio/metaq/internal/protocols/amqp/wire"
)

// timeout bounds each read and write, so that a test fails instead of hanging.
const timeout = time.Minute

// Options say how a connection is opened. The zero value signs in as guest, in the virtual host /, without heartbeats.
type Options struct {
	User, Secret, Host, Product string
	Heartbeat                   uint16
	Mechanism                   string // instead of PLAIN
}

// Message is a method from the server, with its content if it has one.
type Message struct {
	Channel    uint16
	Method     wire.Method
	Properties wire.Properties
	Body       []byte
}

// Conn is a connection for one goroutine. A close by the server is answered, and returned as a *wire.Error.
type Conn struct {
	net.Conn
	input   *bufio.Reader
	skipped []Message // what has come while another message was awaited
}

// Dial connects, opens the connection, and opens channel 1.
func Dial(address string, o Options) (*Conn, error) {
	raw, err := net.DialTimeout("tcp", address, timeout)
	if err != nil {
		return nil, err
	}
	c := NewConn(raw)
	if err := c.Open(o); err != nil {
		raw.Close()
		return nil, err
	}
	return c, nil
}

// NewConn wraps a connection, and sends nothing.
func NewConn(raw net.Conn) *Conn { return &Conn{Conn: raw, input: bufio.NewReader(raw)} }

// Open runs the handshake, and opens channel 1.
func (c *Conn) Open(o Options) error {
	capabilities, _ := wire.NewTable(wire.Field{Name: "consumer_cancel_notify", Value: wire.BoolValue(true)},
		wire.Field{Name: "connection.blocked", Value: wire.BoolValue(true)})
	properties, _ := wire.NewTable(
		wire.Field{Name: "capabilities", Value: wire.TableValue(capabilities)}, wire.Field{Name: "product", Value: wire.StringValue(o.Product)})
	if err := c.SendBytes([]byte(wire.ProtocolHeader)); err != nil {
		return err
	}
	if _, _, err := Await[*wire.ConnectionStart](c, 0); err != nil {
		return err
	}
	credentials := "\x00" + cmp.Or(o.User, "guest") + "\x00" + cmp.Or(o.Secret, "guest")
	tune, err := Call[*wire.ConnectionTune](c, 0, &wire.ConnectionStartOK{ClientProperties: properties, Mechanism: cmp.Or(o.Mechanism, "PLAIN"), Response: credentials})
	if err == nil {
		err = c.Send(0, &wire.ConnectionTuneOK{ChannelMax: tune.ChannelMax, FrameMax: tune.FrameMax, Heartbeat: o.Heartbeat})
	}
	if err == nil {
		_, err = Call[*wire.ConnectionOpenOK](c, 0, &wire.ConnectionOpen{VirtualHost: cmp.Or(o.Host, "/")})
	}
	if err == nil {
		_, err = Call[*wire.ChannelOpenOK](c, 1, &wire.ChannelOpen{})
	}
	return err
}

// SendBytes writes anything.
func (c *Conn) SendBytes(b []byte) error {
	c.SetWriteDeadline(time.Now().Add(timeout))
	_, err := c.Write(b)
	return err
}

// Send writes a method.
func (c *Conn) Send(channel uint16, m wire.Method) error {
	b, err := wire.AppendMethod(nil, channel, m)
	if err != nil {
		return err
	}
	return c.SendBytes(b)
}

// Publish writes a message.
func (c *Conn) Publish(channel uint16, m *wire.BasicPublish, p wire.Properties, body []byte) error {
	b, err := m.Append(nil, channel)
	if err != nil {
		return err
	}
	return c.SendBytes(wire.AppendContent(b, channel, p, body, wire.DefaultFrameMax))
}

// Call sends a method, and waits for an answer of a type.
func Call[R wire.Method](c *Conn, channel uint16, m wire.Method) (answer R, err error) {
	if err = c.Send(channel, m); err == nil {
		answer, _, err = Await[R](c, channel)
	}
	return answer, err
}

// Await returns the next method of a type on a channel.
func Await[R wire.Method](c *Conn, channel uint16) (R, Message, error) {
	var want R
	m, err := c.Next(channel, want.ID())
	got, _ := m.Method.(R)
	return got, m, err
}

// Next returns the next method on a channel that has one of some IDs. Other methods stay for later calls.
func (c *Conn) Next(channel uint16, ids ...wire.MethodID) (Message, error) {
	wanted := func(m Message) bool {
		id := m.Method.ID()
		return id == wire.IDConnectionClose || m.Channel == channel && (id == wire.IDChannelClose || slices.Contains(ids, id))
	}
	i := slices.IndexFunc(c.skipped, wanted)
	for i < 0 {
		m, err := c.Receive()
		if err != nil {
			return Message{}, err
		}
		c.skipped = append(c.skipped, m)
		if wanted(m) {
			i = len(c.skipped) - 1
		}
	}
	m := c.skipped[i]
	c.skipped = slices.Delete(c.skipped, i, i+1)
	switch closed := m.Method.(type) {
	case *wire.ConnectionClose:
		_ = c.Send(0, &wire.ConnectionCloseOK{}) // the server may be gone
		return m, &wire.Error{Code: closed.Code, Text: closed.Text, Method: closed.Method}
	case *wire.ChannelClose:
		_ = c.Send(channel, &wire.ChannelCloseOK{}) // likewise
		return m, &wire.Error{Code: closed.Code, Text: closed.Text, Method: closed.Method}
	}
	return m, nil
}

// Skipped returns the methods that have come, and that no call has asked for.
func (c *Conn) Skipped() []Message { return c.skipped }

// Receive reads the next method of any channel. It ignores those that were skipped, and does not answer a close.
func (c *Conn) Receive() (m Message, _ error) {
	f, err := c.readFrame(wire.FrameMethod)
	if err != nil {
		return m, err
	}
	m.Channel = f.Channel
	if m.Method, err = wire.ParseMethod(f.Payload); err != nil || !m.Method.ID().HasContent() {
		return m, err
	}
	if f, err = c.readFrame(wire.FrameHeader); err != nil {
		return m, err
	}
	header, err := wire.ParseContentHeader(f.Payload)
	for m.Properties = header.Properties; err == nil && uint64(len(m.Body)) < header.BodySize; m.Body = append(m.Body, f.Payload...) {
		f, err = c.readFrame(wire.FrameBody)
	}
	return m, err
}

// readFrame skips heartbeats.
func (c *Conn) readFrame(want wire.FrameType) (f wire.Frame, _ error) {
	c.SetReadDeadline(time.Now().Add(timeout))
	for f.Type = wire.FrameHeartbeat; f.Type == wire.FrameHeartbeat; {
		head, err := c.input.Peek(wire.FrameHeadBytes)
		if err != nil {
			return f, err
		}
		size, err := wire.MeasureFrame(head, 0)
		if err != nil {
			return f, err
		}
		b := make([]byte, size)
		if _, err = io.ReadFull(c.input, b); err == nil {
			f, err = wire.ParseFrame(b)
		}
		if err != nil {
			return f, err
		}
	}
	if f.Type != want {
		return f, fmt.Errorf("the server has sent a frame of type %d instead of %d", f.Type, want)
	}
	return f, nil
}

package stomptest

import (
	"bytes"
	"fmt"
	"math"
	"net"
	"slices"
	"strconv"
	"time"

	"github.com/metaqio/metaq/internal/protocols/stomp/frame"
)

const patience = 2 * time.Minute

// Refusal is an ERROR of the server.
type Refusal struct{ *frame.Frame }

func (r Refusal) Error() string {
	title, _ := r.Get("message")
	return title + ": " + string(r.Body)
}

// Conn is a connection. It is for one goroutine.
type Conn struct {
	net.Conn
	version  frame.Version
	parser   *frame.Parser
	unparsed []byte
	skipped  []*frame.Frame
	receipts int
}

// NewConn sends nothing yet.
func NewConn(raw net.Conn) *Conn {
	unlimited := frame.Limit{Bytes: math.MaxInt32}
	return &Conn{Conn: raw, version: frame.V12, parser: frame.NewParser(frame.Limits{Head: unlimited, Body: unlimited})}
}

// Connect asks for version 1.2, unless the headers name another, and returns CONNECTED.
func (c *Conn) Connect(headers ...string) (*frame.Frame, error) {
	if err := c.Send(frame.Connect, "", append(slices.Clip(headers), "accept-version", string(frame.V12))...); err != nil {
		return nil, err
	}
	f, err := c.Next(frame.Connected)
	if err == nil {
		version, _ := f.Get("version")
		c.version = frame.Version(version)
		c.parser.SetVersion(c.version)
	}
	return f, err
}

// Send writes a frame.
func (c *Conn) Send(command, body string, headers ...string) error {
	f := frame.Frame{Command: command, Body: []byte(body)}
	for pair := range slices.Chunk(headers, 2) {
		f.Headers = append(f.Headers, frame.Header{Name: pair[0], Value: pair[1]})
	}
	c.SetWriteDeadline(time.Now().Add(patience))
	_, err := c.Write(f.Append(nil, c.version))
	return err
}

// Call writes a frame, and waits for its receipt.
func (c *Conn) Call(command, body string, headers ...string) error {
	c.receipts++
	want := strconv.Itoa(c.receipts)
	if err := c.Send(command, body, append(slices.Clip(headers), "receipt", want)...); err != nil {
		return err
	}
	f, err := c.Next(frame.Receipt)
	if err != nil {
		return err
	}
	if got, _ := f.Get("receipt-id"); got != want {
		return fmt.Errorf("the receipt is %q, not %q", got, want)
	}
	return nil
}

// Next returns the next frame with a command, and keeps others for later calls. An ERROR is returned as a [Refusal].
func (c *Conn) Next(command string) (*frame.Frame, error) {
	if i := slices.IndexFunc(c.skipped, func(f *frame.Frame) bool { return f.Command == command }); i >= 0 {
		f := c.skipped[i]
		c.skipped = slices.Delete(c.skipped, i, i+1)
		return f, nil
	}
	for {
		switch f, err := c.read(); {
		case err != nil:
			return nil, err
		case f.Command == frame.Error:
			return nil, Refusal{f}
		case f.Command == command:
			return f, nil
		default:
			c.skipped = append(c.skipped, f)
		}
	}
}

func (c *Conn) read() (*frame.Frame, error) {
	c.SetReadDeadline(time.Now().Add(patience))
	for {
		f, rest, err := c.parser.Parse(c.unparsed)
		c.unparsed = rest
		if err != nil {
			return nil, err
		}
		if f != nil {
			return &frame.Frame{Command: f.Command, Headers: slices.Clone(f.Headers), Body: bytes.Clone(f.Body)}, nil
		}
		b := make([]byte, 16<<10)
		n, err := c.Read(b)
		if n == 0 && err != nil {
			return nil, err
		}
		c.unparsed = b[:n]
	}
}

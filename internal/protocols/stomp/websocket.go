package stomp

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"unicode/utf8"

	"github.com/gobwas/ws"
	"github.com/gobwas/ws/wsutil"

	"github.com/metaqio/metaq/internal/protocols/frontend"
)

const (
	webSocketPath = "/ws"
	// HTTPPrefix begins the request for a WebSocket.
	HTTPPrefix = http.MethodGet + " " + webSocketPath
)

// subprotocols are accepted, but CONNECT decides the version.
var subprotocols = []string{"v12.stomp", "v11.stomp", "v10.stomp"}

// acceptWebSocket answers the request of a client that begins with HTTP's GET. No command of STOMP begins with that letter.
func (c *connection) acceptWebSocket() error {
	if first, err := c.input.Peek(1); err != nil || first[0] != HTTPPrefix[0] {
		return err
	}
	var host, origin string
	upgrader := ws.Upgrader{
		Protocol: func(name []byte) bool { return slices.Contains(subprotocols, string(name)) },
		OnRequest: func(uri []byte) error {
			if path, _, _ := bytes.Cut(uri, []byte("?")); string(path) != webSocketPath {
				return reject(http.StatusNotFound, "this port serves STOMP, and WebSocket at "+webSocketPath)
			}
			return nil
		},
		OnHost: func(value []byte) error { host = string(value); return nil },
		OnHeader: func(name, value []byte) error {
			if string(name) == "Origin" {
				origin = string(value)
			}
			c.actsForOthers = c.actsForOthers || slices.Contains([]string{"Origin", "Forwarded", "X-Forwarded-For", "X-Real-Ip"}, string(name))
			return nil
		},
		OnBeforeUpgrade: func() (ws.HandshakeHeader, error) {
			if origin != "" && !mayConnect(c.opts.Site(), origin, host) {
				return nil, reject(http.StatusForbidden, fmt.Sprintf("a page from %.100q may not connect: add its host to the setting http-hosts", origin))
			}
			return nil, nil
		},
	}
	limited := &io.LimitedReader{R: c.input, N: frontend.MaxAnonymousRequestBytes}
	_, err := upgrader.Upgrade(struct {
		io.Reader
		io.Writer
	}{limited, &c.out})
	switch {
	case err != nil && limited.N == 0:
		return frontend.BadRequest(fmt.Errorf("its HTTP request has more than %d bytes", frontend.MaxAnonymousRequestBytes))
	case err != nil && c.live.Err() == nil:
		return frontend.BadRequest(err)
	case err != nil:
		return err
	}
	c.out.webSocket = true
	c.input = bufio.NewReader(newMessages(c.input, &c.out))
	return nil
}

func reject(status int, reason string) error {
	return ws.RejectConnectionError(ws.RejectionStatus(status), ws.RejectionReason(reason))
}

// mayConnect reports whether a page is the server's own, or comes from a listed host.
func mayConnect(site frontend.Site, origin, host string) bool {
	page, err := url.Parse(origin)
	return err == nil && site.Lists(page.Hostname()) || site.OwnsHost(host) && site.OwnsOrigin(origin, host)
}

// Write sends bytes that the library has encoded.
func (o *output) Write(b []byte) (int, error) {
	if !o.write(nil, b, false) {
		return 0, io.ErrClosedPipe
	}
	return len(b), nil
}

// messages reads the messages of a WebSocket as one stream, since clients split and join the frames of STOMP at will.
type messages struct {
	out       *output
	reader    wsutil.Reader
	inMessage bool
}

func newMessages(socket io.Reader, out *output) *messages {
	m := &messages{out: out, reader: wsutil.Reader{Source: socket, State: ws.StateServerSide}}
	m.reader.OnIntermediate = m.control
	return m
}

func (m *messages) Read(b []byte) (n int, err error) {
	for n == 0 && err == nil {
		if m.inMessage {
			if n, err = m.reader.Read(b); errors.Is(err, io.EOF) {
				m.inMessage, err = false, nil
			}
			continue
		}
		var h ws.Header
		if h, err = m.reader.NextFrame(); err == nil && h.OpCode.IsControl() {
			err = m.control(h, &m.reader)
		}
		m.inMessage = err == nil && !h.OpCode.IsControl()
	}
	if _, isViolation := errors.AsType[ws.ProtocolError](err); isViolation {
		err = frontend.BadRequest(err)
	}
	return n, err
}

// control answers a ping or the client's close. The library has checked that the payload is short.
func (m *messages) control(h ws.Header, payload io.Reader) error {
	b, err := io.ReadAll(payload)
	switch {
	case err != nil:
		return err
	case h.OpCode == ws.OpClose:
		m.out.close(nil)
		return io.ErrClosedPipe
	case h.OpCode == ws.OpPing:
		_, err = m.out.Write(ws.MustCompileFrame(ws.NewPongFrame(b)))
	}
	return err
}

// wrapInMessage makes b[start:] one message. It is text if it can be, because browsers close a connection for text that is not UTF-8.
func wrapInMessage(b []byte, start int) []byte {
	h := ws.Header{Fin: true, OpCode: ws.OpBinary, Length: int64(len(b) - start)}
	if utf8.Valid(b[start:]) {
		h.OpCode = ws.OpText
	}
	var head bytes.Buffer
	_ = ws.WriteHeader(&head, h) // a buffer takes everything
	return slices.Insert(b, start, head.Bytes()...)
}

func appendClose(b []byte) []byte { return append(b, ws.CompiledCloseNormalClosure...) }

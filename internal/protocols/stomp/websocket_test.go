package stomp_test

import (
	"crypto/tls"
	"errors"
	"io"
	"net"
	"net/http"
	"net/url"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/gobwas/ws"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/testing/stomptest"
	"github.com/metaqio/metaq/internal/testing/testcluster"
	"github.com/metaqio/metaq/internal/testing/testenv"
)

// socket is a WebSocket whose frames the test sees.
type socket struct {
	net.Conn
	t *testing.T
}

func upgrade(t *testing.T, raw net.Conn, address, origin string) (socket, error) {
	u, err := url.Parse(address)
	require.NoError(t, err)
	d := ws.Dialer{Protocols: []string{"mqtt", "v12.stomp", "v11.stomp"}}
	if origin != "" {
		d.Header = ws.HandshakeHeaderHTTP(http.Header{"Origin": {origin}})
	}
	_, handshake, err := d.Upgrade(raw, u)
	if err == nil {
		require.Equal(t, "v12.stomp", handshake.Protocol)
	}
	return socket{raw, t}, err
}

func (s socket) write(op ws.OpCode, isLast bool, payload string) {
	require.NoError(s.t, ws.WriteFrame(s, ws.MaskFrame(ws.NewFrame(op, isLast, []byte(payload)))))
}

func (s socket) expect(op ws.OpCode, prefix, suffix string) {
	s.t.Helper()
	f, err := readFrame(s)
	require.NoError(s.t, err)
	text := string(f.Payload)
	require.Equal(s.t, op, f.Header.OpCode, "%.200q", text)
	require.True(s.t, f.Header.Fin && strings.HasPrefix(text, prefix) && strings.HasSuffix(text, suffix), "%.200q", text)
}

func (r *rig) dialSocket(t *testing.T) socket {
	s, err := upgrade(t, r.open(t, 0), "ws://localhost/ws", "")
	require.NoError(t, err)
	s.write(ws.OpText, true, "CONNECT\naccept-version:1.2\n\n\x00")
	s.expect(ws.OpText, "CONNECTED\n", "\x00")
	return s
}

func TestWebSocket(t *testing.T) {
	r := newRig(t, 1, nil)
	s, large := r.dialSocket(t), strings.Repeat("é", 200_000)
	s.write(ws.OpText, false, "SUBSCRIBE\nid:1\ndestin")
	s.write(ws.OpPing, true, "inside")
	s.write(ws.OpContinuation, true, "ation:/queue/q\n\n\x00\nSEND\ndestination:/queue/q\n\n")
	s.write(ws.OpText, true, "")
	s.write(ws.OpPong, true, "")
	s.write(ws.OpBinary, true, large+"\x00")
	s.expect(ws.OpPong, "inside", "")
	s.expect(ws.OpText, "MESSAGE\n", "\n\n"+large+"\x00")
	r.dial(t).send("/queue/q", "\xff")
	s.expect(ws.OpBinary, "MESSAGE\n", "\n\n\xff\x00")
	s.write(ws.OpPing, true, "between")
	s.expect(ws.OpPong, "between", "")
	s.write(ws.OpText, true, "DISCONNECT\nreceipt:1\n\n\x00")
	s.expect(ws.OpText, "RECEIPT\n", "\x00")
	s.expect(ws.OpClose, "", "")

	s = r.dialSocket(t)
	s.write(ws.OpClose, true, "")
	s.expect(ws.OpClose, "", "")

	s = r.dialSocket(t) // a length alone reserves nothing
	require.NoError(t, ws.WriteHeader(s, ws.Header{Fin: true, OpCode: ws.OpText, Masked: true, Length: 1 << 60}))
	_, err := io.WriteString(s, "SEND\ncontent-length:999999999\n\n")
	require.NoError(t, err)
	s.expect(ws.OpText, "ERROR\n", "(max-message-bytes)\n\x00")
	s.expect(ws.OpClose, "", "")

	for _, h := range []ws.Header{{Fin: true, OpCode: ws.OpText}, {Fin: true, OpCode: ws.OpPing, Masked: true, Length: 1 << 40}} {
		s = r.dialSocket(t)
		require.NoError(t, ws.WriteHeader(s, h))
		_, err = readFrame(s)
		require.ErrorIs(t, err, io.EOF)
	}
}

func TestACertificateSignsInAProgramButNoPage(t *testing.T) {
	certificate, authority := filepath.Join(t.TempDir(), "server.pem"), filepath.Join(t.TempDir(), "authority.pem")
	config := testenv.ClientAuthority(t, authority)(testenv.ServerCertificate(t, certificate, time.Hour), "root", time.Hour)
	config.ServerName = "127.0.0.1"
	r := newRig(t, 1, map[string]string{
		"require-authentication": "true", "initial-user": `{"username":"root","password":"the secret of the user"}`,
		"tls-cert-file": certificate, "tls-key-file": certificate, "tls-client-ca-file": authority, "tls-mode": "enforcing",
	})
	encrypted := func() net.Conn { return tls.Client(r.open(t, 0), config) }
	testcluster.Until(t, func() error {
		_, err := stomptest.NewConn(encrypted()).Connect()
		return err
	})
	for _, row := range []struct{ origin, headers, answer string }{
		{"", "", "CONNECTED\n"},
		{"https://localhost", "", "ERROR\n"},
		{"https://localhost", "login:root\npasscode:the secret of the user\n", "CONNECTED\n"},
	} {
		s, err := upgrade(t, encrypted(), "wss://localhost/ws", row.origin)
		require.NoError(t, err)
		s.write(ws.OpText, true, "CONNECT\n"+row.headers+"\n\x00")
		s.expect(ws.OpText, row.answer, "\x00")
	}
	_, err := upgrade(t, r.open(t, 0), "ws://localhost/ws", "")
	require.Error(t, err)
}

func TestARequestForAWebSocketMayArriveInPieces(t *testing.T) {
	c := newRig(t, 1, nil).open(t, 0)
	for _, b := range []byte("GET /ws HTTP/1.1\r\nHost: localhost\r\n\r\n") {
		c.write(string(b))
	}
	answer, err := io.ReadAll(c)
	require.NoError(t, err)
	require.Contains(t, string(answer), ws.ErrHandshakeBadUpgrade.Error())
}

func TestOnlyOwnPagesMayConnect(t *testing.T) {
	r := newRig(t, 1, map[string]string{"http-hosts": "shop.example"})
	for _, row := range []struct {
		address, origin string
		status          int
	}{
		{"ws://mq.example/ws?client=1", "", 0},
		{"ws://mq.example/ws", "https://shop.example:8443", 0},
		{"ws://mq.example/ws", "http://localhost:3000", http.StatusForbidden},
		{"ws://localhost:61613/ws", "http://[::1]:3000", http.StatusForbidden},
		{"ws://192.0.2.1:61613/ws", "http://192.0.2.1", http.StatusForbidden},
		{"ws://192.0.2.1:61613/ws", "http://192.0.2.1:61613", 0},
		{"ws://192.0.2.1:61613/ws", "http://192.0.2.2", http.StatusForbidden},
		{"ws://localhost/ws", "https://shop.example.other.example", http.StatusForbidden},
		{"ws://other.example/ws", "http://other.example", http.StatusForbidden},
		{"ws://localhost/ws", "null", http.StatusForbidden},
		{"ws://localhost/ws/info", "", http.StatusNotFound},
	} {
		_, err := upgrade(t, r.open(t, 0), row.address, row.origin) // the address is only the request's; the socket is the server's
		status, isRefusal := errors.AsType[ws.StatusError](err)
		require.True(t, err == nil || isRefusal, "%v", err)
		require.Equal(t, row.status, int(status), row)
	}
}

// readFrame reads a frame of the server, which masks none.
func readFrame(r io.Reader) (f ws.Frame, err error) {
	if f.Header, err = ws.ReadHeader(r); err == nil {
		f.Payload = make([]byte, f.Header.Length)
		_, err = io.ReadFull(r, f.Payload)
	}
	return f, err
}

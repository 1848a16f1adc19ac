package remoting

import (
	"context"
	"encoding/binary"
	"io"
	"net"
	"time"

	"github.com/metaqio/metaq/internal/transport/protocol"
)

// maxRefusedHeader bounds the header of a request that is only read to be refused.
const maxRefusedHeader = 128 << 10

// PlainTextRefusal tells a client without TLS what to do.
const PlainTextRefusal = "this server accepts only TLS (tls-mode is enforcing)"

// refusePlain answers the first request of a connection that lacks the required TLS, and closes the connection.
func (srv *Server) refusePlain(c *replayConn) {
	defer func() { _ = c.Close() }()
	defer context.AfterFunc(srv.running, func() { _ = c.Close() })()
	srv.warn(&srv.throttles.notServed, "closing connection: it does not use TLS, and tls-mode is enforcing", "remote", c.RemoteAddr().String())
	c.SetDeadline(time.Now().Add(lingerTime))
	request, err := readHeader(c)
	if err != nil {
		return
	}
	if !request.IsOneway() {
		remark := PlainTextRefusal + ": switch it on in the client, in Java with -Dtls.enable=true, for the metaq command with --tls"
		_, _ = c.Write(request.Reply(protocol.RespNoPermission, remark).Append(nil)) // the connection ends either way
	}
	_ = c.CloseWrite()
	_, _ = io.Copy(io.Discard, c) // a reset could destroy the answer
}

// readHeader reads a request without its body.
func readHeader(c net.Conn) (*protocol.Command, error) {
	frame := make([]byte, 8)
	if _, err := io.ReadFull(c, frame); err != nil {
		return nil, err
	}
	size := int64(binary.BigEndian.Uint32(frame[4:]) & 0xffffff)
	header, err := io.ReadAll(io.LimitReader(c, min(size, maxRefusedHeader)))
	if err != nil {
		return nil, err
	}
	binary.BigEndian.PutUint32(frame, uint32(4+len(header)))
	request := new(protocol.Command)
	return request, request.Decode(append(frame, header...))
}

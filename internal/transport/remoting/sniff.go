package remoting

import (
	"bytes"
	"errors"
	"fmt"
)

// protocolKind is what the first bytes of a connection say.
type protocolKind uint8

const (
	kindUnknown protocolKind = iota // more bytes are needed
	kindClassic
	kindTLS
	kindHTTP
	kindHTTP2
	kindPeer
	kindProxyHeader
	kindOther
	kindDedicated // see Options.Dedicated
)

func (k protocolKind) String() string {
	return [...]string{"unknown", "classic", "TLS", "HTTP/1", "HTTP/2", "cluster (this server runs without --join)",
		"a second header of the PROXY protocol, or one inside TLS", "unknown protocol", "that of its port"}[k]
}

// tlsHandshake is the type of the first record of a TLS connection.
const tlsHandshake = 0x16

// PeerPreface begins the connections between the nodes of a cluster.
const PeerPreface = "METAQ-PEER\n"

var (
	http2Preface = []byte("PRI * HTTP/2.0\r\n")
	proxyHeaders = [][]byte{[]byte("PROXY "), []byte("\r\n\r\n\x00\r\nQUIT\n")} // how versions 1 and 2 begin
	httpMethods  = [][]byte{
		[]byte("GET "), []byte("POST "), []byte("PUT "), []byte("HEAD "), []byte("DELETE "), []byte("OPTIONS "),
		[]byte("PATCH "), []byte("CONNECT "), []byte("TRACE "),
	}
)

// sniff tells the protocol of a connection by its first bytes. A frame of the classic protocol begins with the high byte
// of its length, which is far below every letter; what begins with anything else is left to the frame's own checks, so
// that it is counted and logged as malformed.
func sniff(b []byte) protocolKind {
	if len(b) == 0 {
		return kindUnknown
	}
	for _, header := range proxyHeaders {
		if n := min(len(b), len(header)); bytes.Equal(b[:n], header[:n]) {
			if n == len(header) {
				return kindProxyHeader
			}
			return kindUnknown
		}
	}
	switch {
	case b[0] == tlsHandshake:
		return kindTLS
	case b[0] < 'A' || b[0] > 'Z':
		return kindClassic
	}
	if n := min(len(b), len(http2Preface)); bytes.Equal(b[:n], http2Preface[:n]) {
		if n == len(http2Preface) {
			return kindHTTP2
		}
		return kindUnknown
	}
	if n := min(len(b), len(PeerPreface)); string(b[:n]) == PeerPreface[:n] {
		if n == len(PeerPreface) {
			return kindPeer
		}
		return kindUnknown
	}
	for _, m := range httpMethods {
		if n := min(len(b), len(m)); bytes.Equal(b[:n], m[:n]) {
			if n == len(m) {
				return kindHTTP
			}
			return kindUnknown
		}
	}
	return kindOther
}

// claim changes the kind of a connection that begins with b, if that connection is or may be for d.
func (d Dedicated) claim(kind protocolKind, b []byte) protocolKind {
	n := min(len(b), len(d.HTTPPrefix))
	switch {
	case d.Serve != nil && (kind == kindClassic || kind == kindOther):
		return kindDedicated
	case kind != kindHTTP || n == 0 || string(b[:n]) != d.HTTPPrefix[:n]:
		return kind
	case n < len(d.HTTPPrefix):
		return kindUnknown
	}
	return kindDedicated
}

// recognise looks at the first bytes of s and reports whether they are of the classic protocol. If they are not, the
// connection goes elsewhere; if it is too early to tell, b is kept. rest is b without a header of the PROXY protocol.
func (c *core) recognise(s *Session, b []byte) (rest []byte, classic bool) {
	kind := sniff(b)
	if s.listener != nil {
		kind = c.srv.opts.Dedicated[s.listener.name].claim(kind, b)
	}
	switch {
	case kind == kindDedicated:
		c.io.handOver(s, kindDedicated, b)
	case kind == kindClassic && (!c.srv.opts.RequireTLS || s.tls != nil || s.adopted):
		s.known = true
		return b, true
	case kind == kindUnknown:
		c.keep(s, b, false)
	case kind == kindProxyHeader && c.srv.opts.ReadProxyHeader != nil && !s.proxied && s.tls == nil && !s.adopted:
		return c.readProxyHeader(s, b)
	case kind == kindClassic || c.srv.serves(kind, s.tls != nil):
		c.io.handOver(s, kind, b)
	default:
		c.refuseProtocol(&c.srv.throttles.notServed, s, errors.New(kind.String()))
	}
	return nil, false
}

// readProxyHeader gives the session the client's address, and recognises what follows the header.
func (c *core) readProxyHeader(s *Session, b []byte) (rest []byte, classic bool) {
	client, size, err := c.srv.opts.ReadProxyHeader(s.remote, b)
	switch {
	case err != nil && b[0] == 'P':
		c.refuseProtocol(&c.srv.throttles.proxyText, s, err)
	case err != nil:
		c.refuseProtocol(&c.srv.throttles.proxyBinary, s, err)
	case size == 0:
		c.keep(s, b, false)
	default:
		s.remote, s.proxied = client, true
		return c.recognise(s, b[size:])
	}
	return nil, false
}

func (c *core) refuseProtocol(log *throttle, s *Session, cause error) {
	err := fmt.Errorf("%w: %w", ErrNotServed, cause)
	c.warn(log, "closing connection: its protocol is not served here", s, err)
	c.end(s, err, false)
	c.release(s)
}

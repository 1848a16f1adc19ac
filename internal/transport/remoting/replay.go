package remoting

import (
	"net"
	"net/netip"
	"sync"
)

// replayConn is a connection of which the beginning was read before. It gives that once more.
type replayConn struct {
	net.Conn
	prefix []byte         // not read again yet
	client netip.AddrPort // from a header of the PROXY protocol, or else not valid
	once   sync.Once
	closed func()
}

// Read reads the prefix first.
func (c *replayConn) Read(b []byte) (int, error) {
	if len(c.prefix) > 0 {
		n := copy(b, c.prefix)
		c.prefix = c.prefix[n:]
		return n, nil
	}
	return c.Conn.Read(b)
}

// RemoteAddr is never nil. A socket that the peer has reset before it left its event loop has no address.
func (c *replayConn) RemoteAddr() net.Addr {
	if c.client.IsValid() {
		return net.TCPAddrFromAddrPort(c.client)
	}
	if a := c.Conn.RemoteAddr(); a != nil {
		return a
	}
	return new(net.TCPAddr)
}

// Close closes the connection, and takes it off the count of open ones.
func (c *replayConn) Close() error {
	c.once.Do(c.closed)
	return c.Conn.Close()
}

// CloseWrite closes our side of the connection, if it has sides.
func (c *replayConn) CloseWrite() error {
	if half, ok := c.Conn.(interface{ CloseWrite() error }); ok {
		return half.CloseWrite()
	}
	return nil
}

// WriteParts writes several slices to a connection that a server has handed over; to a plain one with one system call. It consumes parts.
func WriteParts(c net.Conn, parts net.Buffers) error {
	for wrapper, ok := c.(*replayConn); ok; wrapper, ok = c.(*replayConn) {
		c = wrapper.Conn
	}
	_, err := parts.WriteTo(c)
	return err
}

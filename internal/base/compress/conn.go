package compress

import (
	"io"
	"net"
)

// conn is a connection that is compressed in one direction. It hides the file descriptor, so that no write can bypass the compression.
type conn struct {
	net.Conn
	r io.Reader
	w io.Writer
}

// Writes wraps a connection so that everything written to it is compressed.
func Writes(c net.Conn) net.Conn { return &conn{c, c, &BlockWriter{To: c}} }

// Reads wraps a connection so that reads decompress what the peer has written through [Writes].
func Reads(c net.Conn) net.Conn { return &conn{c, &BlockReader{From: c}, c} }

// Read implements net.Conn.
func (c *conn) Read(b []byte) (int, error) { return c.r.Read(b) }

// Write implements net.Conn.
func (c *conn) Write(b []byte) (int, error) { return c.w.Write(b) }

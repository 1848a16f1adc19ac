package compress

import (
	"io"
	"net"
)

// conn is a connection with one direction in blocks. It hides the descriptor, so nobody writes past the compression.
type conn struct {
	net.Conn
	r io.Reader
	w io.Writer
}

// Writes compresses what is written to a connection.
func Writes(c net.Conn) net.Conn { return &conn{c, c, &BlockWriter{To: c}} }

// Reads is for the other end of such a connection.
func Reads(c net.Conn) net.Conn { return &conn{c, &BlockReader{From: c}, c} }

// Read implements net.Conn.
func (c *conn) Read(b []byte) (int, error) { return c.r.Read(b) }

// Write implements net.Conn.
func (c *conn) Write(b []byte) (int, error) { return c.w.Write(b) }

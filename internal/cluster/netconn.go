package cluster

import (
	"io"
	"net"

	"github.com/metaqio/metaq/internal/base/compress"
)

// filteredConn is a stream with one direction compressed. It has no descriptor, so only its own goroutine writes to it, and never a sender.
type filteredConn struct {
	net.Conn
	r io.Reader
	w io.Writer
}

func compressing(c net.Conn) net.Conn { return &filteredConn{c, c, &compress.BlockWriter{To: c}} }

func decompressing(c net.Conn) net.Conn { return &filteredConn{c, &compress.BlockReader{From: c}, c} }

// Read implements net.Conn.
func (c *filteredConn) Read(b []byte) (int, error) { return c.r.Read(b) }

// Write implements net.Conn.
func (c *filteredConn) Write(b []byte) (int, error) { return c.w.Write(b) }

// NetConn returns the wrapped connection, whose socket tells whether the other node has closed the stream.
func (s *stream) NetConn() net.Conn { return s.Conn }

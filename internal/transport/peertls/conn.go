package peertls

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"sync"
	"syscall"

	"github.com/metaqio/metaq/internal/transport/eventloop"
)

// writeStep is how much plain text is encrypted for one system call.
const writeStep = 128 << 10

// recordBuffers keep TLS records until they are written. An idle connection has none.
var recordBuffers = sync.Pool{New: func() any { return new([]byte) }}

// Conn is an encrypted connection. Unlike a tls.Conn it reads and writes several records at a time, and Close never waits. It sends no closing alert,
// because the protocols above it delimit their messages.
type Conn struct {
	net.Conn  // the connection below, for addresses, deadlines and Close
	tls       *tls.Conn
	transport transport

	writing   sync.Mutex // guards the following
	encrypted int        // so many bytes at the start of the next Write were offered, and are in unsent
	unsent    []byte
}

// Client runs a client's handshake with any configuration, within the deadline of raw. It does not close raw after an error.
func Client(raw net.Conn, config *tls.Config) (*Conn, error) {
	return handshake(raw, config, tls.Client)
}

func handshake(raw net.Conn, config *tls.Config, side func(net.Conn, *tls.Config) *tls.Conn) (*Conn, error) {
	c := &Conn{Conn: raw, transport: transport{Conn: raw}}
	c.tls = side(&c.transport, config)
	if err := c.tls.Handshake(); err != nil {
		return nil, fmt.Errorf("TLS handshake: %w", err)
	}
	c.transport.collecting = true
	return c, nil
}

// transport is the connection as crypto/tls sees it.
type transport struct {
	net.Conn
	buffered   bool // Read does not use the connection; it belongs to the reader
	collecting bool // the handshake is over: Write appends to records

	mu      sync.Mutex // guards records: the reader adds alerts
	records *[]byte
}

// Read implements net.Conn.
func (t *transport) Read(b []byte) (int, error) {
	if t.buffered {
		return 0, syscall.EAGAIN // a temporary error, after which crypto/tls continues with the same record
	}
	return t.Conn.Read(b)
}

// Write implements net.Conn.
func (t *transport) Write(b []byte) (int, error) {
	if !t.collecting {
		return t.Conn.Write(b)
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.records == nil {
		t.records = recordBuffers.Get().(*[]byte)
		*t.records = (*t.records)[:0]
	}
	*t.records = append(*t.records, b...)
	return len(b), nil
}

// encrypt returns the records for b, which is not empty. The caller puts them back into recordBuffers. REQUIRES: c.writing.
func (c *Conn) encrypt(b []byte) (*[]byte, error) {
	if _, err := c.tls.Write(b); err != nil {
		return nil, err
	}
	t := &c.transport
	t.mu.Lock()
	defer t.mu.Unlock()
	records := t.records
	t.records = nil
	return records, nil
}

// Read waits for one record, and adds those that have arrived with it. One goroutine reads at a time.
func (c *Conn) Read(b []byte) (int, error) {
	n, err := c.tls.Read(b)
	c.transport.buffered = true
	for more := n; more > 0 && n < len(b); n += more {
		more, _ = c.tls.Read(b[n:]) // crypto/tls repeats a lasting error in the next call
	}
	c.transport.buffered = false
	if n > 0 {
		return n, nil
	}
	return 0, err
}

// Write implements net.Conn. After an error the connection is unusable.
func (c *Conn) Write(b []byte) (n int, err error) {
	c.writing.Lock()
	defer c.writing.Unlock()
	if c.encrypted > 0 {
		if _, err := c.Conn.Write(c.unsent); err != nil {
			return 0, err
		}
		n, c.encrypted, c.unsent = c.encrypted, 0, nil
	}
	for n < len(b) {
		step := b[n:min(len(b), n+writeStep)]
		records, err := c.encrypt(step)
		if err != nil {
			return n, err
		}
		_, err = c.Conn.Write(*records)
		recordBuffers.Put(records)
		if err != nil {
			return n, err
		}
		n += len(step)
	}
	return n, nil
}

// Offerer is [eventloop.Offerer] for c: a non-blocking write. The function takes all bytes or none. After none, the next Write must begin
// with the same bytes, because they may be encrypted and partly sent.
func (c *Conn) Offerer() func([]byte) int {
	offer := eventloop.Offerer(c.Conn)
	if offer == nil {
		return nil
	}
	return func(b []byte) int {
		c.writing.Lock()
		defer c.writing.Unlock()
		if len(b) == 0 || c.encrypted > 0 {
			return 0
		}
		records, err := c.encrypt(b)
		if err != nil {
			return 0 // Write gets the same error
		}
		defer recordBuffers.Put(records)
		if n := offer(*records); n < len(*records) {
			c.encrypted, c.unsent = len(b), append([]byte(nil), (*records)[n:]...)
			return 0
		}
		return len(b)
	}
}

// CloseWrite closes our side of the connection.
func (c *Conn) CloseWrite() error {
	if half, ok := c.Conn.(interface{ CloseWrite() error }); ok {
		return half.CloseWrite()
	}
	return errors.ErrUnsupported
}

// NetConn returns the connection below, whose socket tells whether the peer has closed it.
func (c *Conn) NetConn() net.Conn { return c.Conn }

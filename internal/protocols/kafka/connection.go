package kafka

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/metaqio/metaq/internal/base/buffers"
	"github.com/metaqio/metaq/internal/base/memory"
	"github.com/metaqio/metaq/internal/base/period"
	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/protocols/kafka/batch"
	"github.com/metaqio/metaq/internal/transport/remoting"
)

const (
	maxProduceBytes   = 100 << 20 // Kafka's socket.request.max.bytes
	maxRequestBytes   = 8 << 20   // of any other request
	maxAnonymousBytes = 64 << 10  // of a request before the sign-in, where that is required
	// decodedFactor is how much larger than its frame a request may become: an element of one byte can be a struct of a hundred.
	decodedFactor = 100

	readBufferBytes = 4 << 10
	idleTime        = 10 * time.Minute // Kafka's connections.max.idle.ms
	signInTime      = 20 * time.Second
	// A frame has transferTime to be read or written, and a second more for each minRate bytes.
	transferTime, minRate = 30 * time.Second, 64 << 10
)

var errNotSignedIn = errors.New("it has not signed in with SASL, and require-authentication is on")

// connection is a client's connection.
type connection struct {
	net.Conn
	server  *Server
	reached netip.Addr      // of this node
	work    context.Context // of requests that change something: it outlasts the client and the begin of a stop
	waits   context.Context // of requests that wait for something

	anonymous   atomic.Bool // it has to sign in, and has not
	interrupted atomic.Bool
	busy        atomic.Int32 // requests that are read and not answered

	// The following belong to the request that is being served.
	plain    broker.Identity // without SASL
	signIn   signIn
	software string                           // as ApiVersions has named it
	failed   map[partitionKey]batch.Numbering // see produce.go
}

// frame is a request as it was read, with its memory.
type frame struct {
	bytes   []byte
	memory  *memory.Hold
	buffers buffers.Set // of bytes, unless something of the request may be kept
}

func addrPort(a net.Addr) netip.AddrPort {
	if tcp, ok := a.(*net.TCPAddr); ok && tcp.AddrPort().IsValid() {
		return netip.AddrPortFrom(tcp.AddrPort().Addr().Unmap(), tcp.AddrPort().Port())
	}
	return netip.AddrPortFrom(netip.IPv4Unspecified(), 0) // admission would take the zero value for the server itself
}

// serve runs until the connection ends. It reads no further request once stopping ends, and gives up when work does.
func (s *Server) serve(stopping, work context.Context, raw net.Conn) {
	defer raw.Close()
	if s.opts.RequireTLS && !remoting.Encrypted(raw) {
		s.opts.Log.Warn("closing a Kafka connection: it is not encrypted, and tls-mode is enforcing", "remote", raw.RemoteAddr().String())
		return
	}
	s.counts.connections.Add(1)
	defer s.counts.connections.Add(-1)
	waits, endWaits := context.WithCancel(stopping)
	name, problem := remoting.CertifiedName(remoting.WithConn(context.Background(), raw))
	c := &connection{Conn: raw, server: s, reached: addrPort(raw.LocalAddr()).Addr(), work: work, waits: waits}
	c.plain = admission.ConnectionIdentity(admission.Kafka, addrPort(raw.RemoteAddr()), name, problem)
	defer c.expectSignIn()()
	defer context.AfterFunc(work, c.Interrupt)()

	frames, over := make(chan frame), make(chan struct{})
	var reading sync.WaitGroup
	reading.Go(func() {
		defer close(frames)
		defer endWaits()
		c.warn(c.read(frames, over))
	})
	c.warn(c.answerAll(stopping, frames))
	close(over)
	endWaits()
	c.Interrupt()
	reading.Wait()
}

// Interrupt implements [memory.Peer]. Unlike Close it never waits for a write of TLS.
func (c *connection) Interrupt() {
	c.interrupted.Store(true)
	c.SetDeadline(time.Now())
}

// limit sets a deadline, unless the connection was interrupted.
func (c *connection) limit(set func(time.Time) error, d time.Duration) {
	_ = set(time.Now().Add(d))
	if c.interrupted.Load() { // it fails only for a closed connection
		_ = set(time.Now())
	}
}

// badRequestError is the cause for which a connection is closed without an answer, as Kafka does.
type badRequestError struct{ error }

func (c *connection) warn(err error) {
	if _, bad := errors.AsType[badRequestError](err); bad {
		c.server.opts.Log.Warn("closing a Kafka connection", "remote", c.RemoteAddr().String(), "error", err)
	}
}

// expectSignIn bounds the connection while it lacks required credentials.
func (c *connection) expectSignIn() (end func()) {
	s := c.server
	if !s.catalog.RequiresAuthentication() || s.catalog.Authenticated(&c.plain) {
		return func() {}
	}
	c.anonymous.Store(true)
	s.anonymous.Add(c.Conn)
	timer := time.AfterFunc(signInTime, func() {
		if c.anonymous.Load() && s.catalog.RequiresAuthentication() {
			c.warn(badRequestError{errNotSignedIn})
			c.Interrupt()
		}
	})
	return func() {
		timer.Stop()
		s.anonymous.Remove(c.Conn)
	}
}

// read passes frames on until the connection ends, or over is closed.
func (c *connection) read(frames chan<- frame, over <-chan struct{}) error {
	for in := bufio.NewReaderSize(c, readBufferBytes); ; {
		c.limit(c.SetReadDeadline, idleTime)
		head, err := in.Peek(6) // the size, and the request's key
		if timeout, ok := errors.AsType[net.Error](err); ok && timeout.Timeout() && c.busy.Load() > 0 && !c.interrupted.Load() {
			continue // a rebalance may take longer
		} else if err != nil {
			return err
		}
		f, err := c.readFrame(in, int64(binary.BigEndian.Uint32(head)), kmsg.Key(binary.BigEndian.Uint16(head[4:])))
		if err != nil {
			return err
		}
		c.busy.Add(1)
		select {
		case frames <- f:
		case <-over:
			f.memory.Release()
			return nil
		}
	}
}

func (c *connection) readFrame(in *bufio.Reader, size int64, key kmsg.Key) (frame, error) {
	limit, need := int64(maxRequestBytes), decodedFactor*size
	if key == kmsg.Produce {
		limit, need = max(maxProduceBytes, 2*int64(c.server.catalog.Config().MaxMessageBytes)), size
	}
	if size > limit {
		return frame{}, badRequestError{fmt.Errorf("a request of the kind %s has %d bytes, the limit is %d", key.Name(), size, limit)}
	}
	if size > maxAnonymousBytes && c.anonymous.Load() && c.server.catalog.RequiresAuthentication() {
		return frame{}, badRequestError{errNotSignedIn}
	}
	f := frame{memory: c.server.opts.Gateway.Memory().Begin(c.work, addrPort(c.RemoteAddr()).Addr(), c)}
	err := f.memory.Take(c.waits, need)
	if err == nil {
		c.limit(c.SetReadDeadline, transferTime+time.Duration(size/minRate)*time.Second)
		if key == kmsg.Produce {
			f.bytes = f.buffers.Take(int(4 + size))
		} else {
			f.bytes = make([]byte, 4+size)
		}
		f.memory.Transfer(len(f.bytes))
		_, err = io.ReadFull(in, f.bytes)
		f.memory.Transferred()
	}
	if err != nil {
		f.memory.Release()
	}
	if errors.Is(err, memory.ErrExhausted) {
		err = badRequestError{err}
	}
	return f, err
}

func (c *connection) answerAll(stopping context.Context, frames <-chan frame) error {
	for {
		select {
		case <-stopping.Done():
			return nil
		case f, ok := <-frames:
			if !ok {
				return nil
			}
			pause, err := c.answer(f)
			c.busy.Add(-1)
			if err != nil {
				return err
			}
			if pause > 0 { // a client that ignores the throttle time gains nothing
				period.Sleep(stopping, pause)
			}
		}
	}
}

// answer serves one request. It returns for how long the connection has to pause.
func (c *connection) answer(f frame) (pause time.Duration, err error) {
	defer f.memory.Release()
	defer func() {
		if cause := recover(); cause != nil {
			c.server.opts.Log.Error("a Kafka request has panicked", "cause", cause, "stack", string(debug.Stack()))
			err = io.ErrUnexpectedEOF
		}
	}()
	call := c.newCall(f.memory)
	out, err := call.serve(f.bytes[4:])
	f.buffers.Release()
	defer call.buffers.Release()
	if len(out) == 0 {
		return call.throttle, err
	}
	c.limit(c.SetWriteDeadline, transferTime+time.Duration(len(out)/minRate)*time.Second)
	f.memory.Transfer(len(out))
	defer f.memory.Transferred()
	_, failed := c.Write(out)
	if err == nil {
		err = failed
	}
	return call.throttle, err
}

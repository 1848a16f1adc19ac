package client_test

import (
	"context"
	"encoding/binary"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/metaqio/metaq/client"
	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/metaqtest"
)

// roundTrip is the virtual time of a request.
const roundTrip = time.Millisecond

// virtual connects clients in a bubble of synctest to real servers. The bubble's clock stands still while a server works on a request, so a long poll
// has to end without the test's help.
type virtual struct {
	srv    *metaqtest.Server
	lose   atomic.Int32 // the answer to the next request with this code is dropped
	calls  chan func()
	done   chan struct{}
	relays sync.WaitGroup
}

func inVirtualTime(t *testing.T, srv *metaqtest.Server, test func(*testing.T, *virtual)) {
	v := &virtual{srv: srv, calls: make(chan func()), done: make(chan struct{})}
	defer close(v.calls)
	go func() {
		defer close(v.done)
		for call := range v.calls {
			call()
			v.done <- struct{}{}
		}
	}()
	synctest.Test(t, func(t *testing.T) {
		t.Cleanup(v.relays.Wait)
		test(t, v)
	})
}

// outside calls methods of a server, which must not get the channels and timers of the bubble.
func (v *virtual) outside(call func()) {
	v.calls <- call
	<-v.done
}

// pass moves the clocks of the clients and of the server together.
func (v *virtual) pass(d time.Duration) {
	const step = 100 * time.Millisecond
	for range d / step {
		<-time.After(step)
		v.outside(func() { v.srv.Advance(step) })
	}
	synctest.Wait()
}

func (v *virtual) connect(t *testing.T, opts ...client.Option) *client.Client {
	return quiet(t, v.srv.Addr(), append(opts, client.WithDialer(v.dial))...)
}

func (v *virtual) dial(_ context.Context, network, addr string) (net.Conn, error) {
	server, err := net.Dial(network, addr)
	if err != nil {
		return nil, err
	}
	near, far := net.Pipe()
	requests := make(chan *protocol.Command, 1<<10) // a write must not wait for the clock: the writer holds a mutex
	v.relays.Go(func() {
		defer close(requests)
		for request, err := readCommand(far); err == nil; request, err = readCommand(far) {
			requests <- request
		}
	})
	v.relays.Go(func() {
		defer far.Close()
		defer server.Close()
		for request := range requests {
			if v.relay(request, server, far) != nil {
				return
			}
		}
	})
	return near, nil
}

// relay sends a request to the server, and passes the answer on. It drops requests of the server.
func (v *virtual) relay(request *protocol.Command, server, caller net.Conn) error {
	<-time.After(roundTrip)
	if _, err := server.Write(request.Append(nil)); err != nil || request.IsOneway() {
		return err
	}
	answer, err := readCommand(server)
	for err == nil && !answer.IsResponse() {
		answer, err = readCommand(server)
	}
	if err == nil && !v.lose.CompareAndSwap(request.Code, 0) {
		_, err = caller.Write(answer.Append(nil))
	}
	return err
}

func readCommand(r io.Reader) (*protocol.Command, error) {
	frame := make([]byte, 4)
	if _, err := io.ReadFull(r, frame); err != nil {
		return nil, err
	}
	frame = append(frame, make([]byte, binary.BigEndian.Uint32(frame))...)
	if _, err := io.ReadFull(r, frame[4:]); err != nil {
		return nil, err
	}
	cmd := new(protocol.Command)
	return cmd, cmd.Decode(frame)
}

package conformance_test

import (
	"bytes"
	"context"
	"encoding/json"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/delivery/popping"
	"github.com/metaqio/metaq/internal/broker/delivery/pulling"
	"github.com/metaqio/metaq/internal/broker/delivery/retries"
	"github.com/metaqio/metaq/internal/broker/delivery/sending"
	"github.com/metaqio/metaq/internal/broker/delivery/timers"
	"github.com/metaqio/metaq/internal/broker/delivery/transactions"
	"github.com/metaqio/metaq/internal/broker/state/clients"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/gateway"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/testing/conformance"
	"github.com/metaqio/metaq/message"
)

// A whole door for a cluster, and its client: JSON objects over loopback, a goroutine for each request.
func TestToyDoor(t *testing.T) {
	t.Parallel()
	conformance.RunOnGateway(t, func(t *testing.T, g *gateway.Gateway) (func(conformance.Peer) conformance.Client, func()) {
		ln, err := net.Listen("tcp", "127.0.0.1:0")
		require.NoError(t, err)
		ctx, cancel := context.WithCancel(context.Background())
		var serving sync.WaitGroup
		serving.Go(func() {
			for conn, err := ln.Accept(); err == nil; conn, err = ln.Accept() {
				serving.Go(func() { serve(ctx, g, conn) })
			}
		})
		return func(p conformance.Peer) conformance.Client { return dial(t, ln.Addr(), p) }, func() { ln.Close(); cancel(); serving.Wait() }
	})
}

type ending struct {
	transactions.EndRequest
	Decision byte // as a number: its text cannot be read back
}

type request struct {
	ID        int64
	Op        string
	Send      *sending.Request
	Recall    *timers.RecallRequest
	End       *ending
	Pull      *pulling.Request
	Commit    *pulling.CommitRequest
	Offset    *broker.OffsetRequest
	SendBack  *retries.Request
	Receive   *popping.Request
	Heartbeat *clients.Heartbeat
	Receipts  []popping.Receipt
	For       time.Duration
	Queues    []clients.QueueID

	Client, Producers, Group string
}

type answer struct {
	ID       int64 // 0: the broker speaks first, with Changed or Check
	Changed  string
	Check    *clients.TransactionCheck
	Refused  *refusal.Error
	Sent     sending.Sent
	Key      string
	Pulled   pulling.Result
	Records  []message.Record
	Outcome  pulling.Committed
	Offset   message.QueueOffset
	Received broker.Received
	Receipt  popping.Receipt
	Partners []string
	Held     []clients.QueueID
}

// write sends an object with one Write, so that those of other goroutines do not cut into it.
func write(conn net.Conn, v any) error { return json.NewEncoder(conn).Encode(v) }

// session is the server's end of a connection.
type session struct {
	clients.Peer // the toy has neither replies nor administration
	conn         net.Conn
	out          chan answer
}

func (s session) Addr() netip.AddrPort          { return s.conn.RemoteAddr().(*net.TCPAddr).AddrPort() }
func (s session) ConsumersChanged(group string) { s.push(answer{Changed: group}) }
func (s session) CheckTransaction(c *clients.TransactionCheck) {
	own := *c
	own.Record = bytes.Clone(c.Record)
	s.push(answer{Check: &own})
}

// push never blocks the broker: a client that does not read loses its connection.
func (s session) push(a answer) {
	select {
	case s.out <- a:
	default:
		s.conn.Close()
	}
}

func serve(ctx context.Context, g *gateway.Gateway, conn net.Conn) {
	ctx, cancel := context.WithCancel(ctx)
	context.AfterFunc(ctx, func() { conn.Close() })
	s, in := session{conn: conn, out: make(chan answer, 128)}, json.NewDecoder(conn)
	client := g.Open(broker.Identity{Protocol: "toy", Addr: s.Addr()}, s)
	var running sync.WaitGroup
	running.Go(func() {
		for ctx.Err() == nil {
			select {
			case a := <-s.out:
				write(conn, a)
			case <-ctx.Done():
			}
		}
	})
	for r := new(request); in.Decode(r) == nil; r = new(request) {
		running.Go(func() { write(conn, handle(ctx, client, r)) })
	}
	cancel()
	running.Wait()
	client.Close()
}

func handle(ctx context.Context, s *gateway.Session, r *request) answer {
	a := answer{ID: r.ID}
	var err error
	switch r.Op {
	case "Send":
		a.Sent, err = s.Send(ctx, conformance.Shard, r.Send)
	case "Recall":
		a.Key, err = s.Recall(ctx, r.Recall)
	case "End":
		r.End.EndRequest.Decision = entry.Decision(r.End.Decision)
		err = s.End(ctx, conformance.Shard, &r.End.EndRequest)
	case "Pull":
		a.Pulled, a.Records, err = s.Pull(ctx, conformance.Shard, r.Pull)
	case "Commit":
		a.Outcome, err = s.Commit(ctx, conformance.Shard, r.Commit)
	case "Offset":
		a.Offset, err = s.Offset(ctx, conformance.Shard, r.Offset)
	case "SendBack":
		err = s.SendBack(ctx, conformance.Shard, r.SendBack)
	case "Receive":
		a.Received, err = s.ReceiveFrom(ctx, conformance.Shard, r.Receive)
	case "Ack":
		err = s.Ack(ctx, r.Receipts...)
	case "ChangeInvisible":
		a.Receipt, err = s.ChangeInvisible(ctx, r.Receipts[0], r.For)
	case "Heartbeat":
		err = s.Heartbeat(ctx, r.Heartbeat)
	case "Unregister":
		err = s.Unregister(ctx, r.Client, r.Producers, r.Group)
	case "Lock":
		a.Held, err = s.Lock(ctx, conformance.Shard, r.Group, r.Client, r.Queues)
	case "Partners":
		a.Partners, err = s.Partners(ctx, r.Group)
	case "Unlock":
		err = s.Unlock(ctx, conformance.Shard, r.Group, r.Client, r.Queues)
	}
	if err != nil {
		a.Refused = refusal.Of(err)
	}
	return a
}

// toy is the client's end.
type toy struct {
	conn    net.Conn
	last    atomic.Int64
	pending sync.Map // chan *answer by ID
	closed  chan struct{}
}

func dial(t *testing.T, addr net.Addr, p conformance.Peer) *toy {
	conn, err := net.Dial("tcp", addr.String())
	require.NoError(t, err)
	c, in := &toy{conn: conn, closed: make(chan struct{})}, json.NewDecoder(conn)
	go func() {
		defer close(c.closed)
		for a := new(answer); in.Decode(a) == nil; a = new(answer) {
			if to, ok := c.pending.LoadAndDelete(a.ID); ok {
				to.(chan *answer) <- a
			} else if a.Check != nil {
				p.CheckTransaction(a.Check)
			} else {
				p.ConsumersChanged(a.Changed)
			}
		}
	}()
	return c
}

func (c *toy) Addr() netip.AddrPort { return c.conn.LocalAddr().(*net.TCPAddr).AddrPort() }
func (c *toy) Disconnect()          { c.conn.Close(); <-c.closed }

func (c *toy) ask(ctx context.Context, r request) (answer, error) {
	r.ID = c.last.Add(1)
	to := make(chan *answer, 1)
	c.pending.Store(r.ID, to)
	if err := write(c.conn, r); err != nil {
		return answer{}, err
	}
	select {
	case a := <-to:
		if a.Refused != nil {
			return answer{}, a.Refused
		}
		return *a, nil
	case <-c.closed:
		return answer{}, net.ErrClosed
	case <-ctx.Done():
		return answer{}, ctx.Err()
	}
}

func errorOf(_ answer, err error) error { return err }

func (c *toy) Send(ctx context.Context, r *sending.Request) (sending.Sent, error) {
	a, err := c.ask(ctx, request{Op: "Send", Send: r})
	return a.Sent, err
}

func (c *toy) Recall(ctx context.Context, r *timers.RecallRequest) (string, error) {
	a, err := c.ask(ctx, request{Op: "Recall", Recall: r})
	return a.Key, err
}

func (c *toy) End(ctx context.Context, r *transactions.EndRequest) error {
	return errorOf(c.ask(ctx, request{Op: "End", End: &ending{*r, byte(r.Decision)}}))
}

func (c *toy) Pull(ctx context.Context, r *pulling.Request) (pulling.Result, []message.Record, error) {
	a, err := c.ask(ctx, request{Op: "Pull", Pull: r})
	return a.Pulled, a.Records, err
}

func (c *toy) Commit(ctx context.Context, r *pulling.CommitRequest) (pulling.Committed, error) {
	a, err := c.ask(ctx, request{Op: "Commit", Commit: r})
	return a.Outcome, err
}

func (c *toy) Offset(ctx context.Context, r *broker.OffsetRequest) (message.QueueOffset, error) {
	a, err := c.ask(ctx, request{Op: "Offset", Offset: r})
	return a.Offset, err
}

func (c *toy) SendBack(ctx context.Context, r *retries.Request) error {
	return errorOf(c.ask(ctx, request{Op: "SendBack", SendBack: r}))
}

func (c *toy) Receive(ctx context.Context, r *popping.Request) (broker.Received, error) {
	a, err := c.ask(ctx, request{Op: "Receive", Receive: r})
	return a.Received, err
}

func (c *toy) Ack(ctx context.Context, receipts ...popping.Receipt) error {
	return errorOf(c.ask(ctx, request{Op: "Ack", Receipts: receipts}))
}

func (c *toy) ChangeInvisible(ctx context.Context, r popping.Receipt, d time.Duration) (popping.Receipt, error) {
	a, err := c.ask(ctx, request{Op: "ChangeInvisible", Receipts: []popping.Receipt{r}, For: d})
	return a.Receipt, err
}

func (c *toy) Heartbeat(ctx context.Context, r *clients.Heartbeat) error {
	return errorOf(c.ask(ctx, request{Op: "Heartbeat", Heartbeat: r}))
}

func (c *toy) Unregister(ctx context.Context, id, producers, group string) error {
	return errorOf(c.ask(ctx, request{Op: "Unregister", Client: id, Producers: producers, Group: group}))
}

func (c *toy) Lock(ctx context.Context, group, id string, queues []clients.QueueID) ([]clients.QueueID, error) {
	a, err := c.ask(ctx, request{Op: "Lock", Group: group, Client: id, Queues: queues})
	return a.Held, err
}

func (c *toy) Unlock(ctx context.Context, group, id string, queues []clients.QueueID) error {
	return errorOf(c.ask(ctx, request{Op: "Unlock", Group: group, Client: id, Queues: queues}))
}

func (c *toy) Partners(ctx context.Context, group string) ([]string, error) {
	a, err := c.ask(ctx, request{Op: "Partners", Group: group})
	return a.Partners, err
}

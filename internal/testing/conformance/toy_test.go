package conformance_test

import (
	"bufio"
	"context"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/delivery/popping"
	"github.com/metaqio/metaq/internal/broker/delivery/pulling"
	"github.com/metaqio/metaq/internal/broker/delivery/retries"
	"github.com/metaqio/metaq/internal/broker/delivery/sending"
	"github.com/metaqio/metaq/internal/broker/delivery/timers"
	"github.com/metaqio/metaq/internal/broker/delivery/transactions"
	"github.com/metaqio/metaq/internal/broker/state/clients"
	"github.com/metaqio/metaq/internal/gateway"
	"github.com/metaqio/metaq/internal/protocols/frontend"
	"github.com/metaqio/metaq/internal/testing/conformance"
	"github.com/metaqio/metaq/internal/testing/toy"
	"github.com/metaqio/metaq/message"
)

func init() { admission.DeclareProtocol(toy.Protocol.Name, toy.Protocol.Traits) }

func TestToyProtocol(t *testing.T) {
	t.Parallel()
	conformance.RunOnGateway(t, serveToy)
}

// These scenarios use sessions directly. They also run where TestToyProtocol is left out.
func TestPublishersAndCredit(t *testing.T) {
	t.Parallel()
	conformance.RunThroughFollower(t, serveToy, "PublishedMessagesAreStoredOnceAndInOrder", "AFailedMessageStopsOnlyItsOrderKey", "PushesFollowTheCredit")
}

func serveToy(t *testing.T, g *gateway.Gateway) (func(conformance.Peer) conformance.Client, func()) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	ctx, cancel := context.WithCancel(context.Background())
	conns := frontend.NewListener(toy.Protocol, frontend.Options{Gateway: g})
	var serving sync.WaitGroup
	serving.Go(func() { toy.Protocol.Open(conns).Run(ctx) })
	serving.Go(func() {
		for conn, err := ln.Accept(); err == nil; conn, err = ln.Accept() {
			conns.Put(conn)
		}
	})
	return func(p conformance.Peer) conformance.Client { return dial(t, ln.Addr(), p) }, func() { ln.Close(); cancel(); serving.Wait() }
}

// toyClient is the client's end.
type toyClient struct {
	conn    net.Conn
	last    atomic.Int64
	pending sync.Map // chan *toy.Answer by ID
	closed  chan struct{}
}

func dial(t *testing.T, addr net.Addr, p conformance.Peer) *toyClient {
	conn, err := net.Dial("tcp", addr.String())
	require.NoError(t, err)
	c, in := &toyClient{conn: conn, closed: make(chan struct{})}, bufio.NewReader(conn)
	go func() {
		defer close(c.closed)
		for a, err := toy.ReadAnswer(in); err == nil; a, err = toy.ReadAnswer(in) {
			if to, ok := c.pending.LoadAndDelete(a.ID); ok {
				to.(chan *toy.Answer) <- a
			} else if a.Check != nil {
				p.CheckTransaction(a.Check)
			} else {
				p.ConsumersChanged(a.Changed)
			}
		}
	}()
	return c
}

func (c *toyClient) Addr() netip.AddrPort { return c.conn.LocalAddr().(*net.TCPAddr).AddrPort() }
func (c *toyClient) Disconnect()          { c.conn.Close(); <-c.closed }

func (c *toyClient) ask(ctx context.Context, r toy.Request) (toy.Answer, error) {
	r.ID, r.Shard = c.last.Add(1), conformance.Shard
	to := make(chan *toy.Answer, 1)
	c.pending.Store(r.ID, to)
	if _, err := c.conn.Write(toy.Encode(r)); err != nil {
		return toy.Answer{}, err
	}
	select {
	case a := <-to:
		if a.Refused != nil {
			return toy.Answer{}, a.Refused
		}
		return *a, nil
	case <-c.closed:
		return toy.Answer{}, net.ErrClosed
	case <-ctx.Done():
		return toy.Answer{}, ctx.Err()
	}
}

func errorOf(_ toy.Answer, err error) error { return err }

func (c *toyClient) Send(ctx context.Context, r *sending.Request) (sending.Sent, error) {
	a, err := c.ask(ctx, toy.Request{Op: "Send", Send: r})
	return a.Sent, err
}

func (c *toyClient) Recall(ctx context.Context, r *timers.RecallRequest) (string, error) {
	a, err := c.ask(ctx, toy.Request{Op: "Recall", Recall: r})
	return a.Key, err
}

func (c *toyClient) End(ctx context.Context, r *transactions.EndRequest) error {
	return errorOf(c.ask(ctx, toy.Request{Op: "End", End: &toy.Ending{EndRequest: *r, Decision: byte(r.Decision)}}))
}

func (c *toyClient) Pull(ctx context.Context, r *pulling.Request) (pulling.Result, []message.Record, error) {
	a, err := c.ask(ctx, toy.Request{Op: "Pull", Pull: r})
	return a.Pulled, a.Records, err
}

func (c *toyClient) Commit(ctx context.Context, r *pulling.CommitRequest) (pulling.Committed, error) {
	a, err := c.ask(ctx, toy.Request{Op: "Commit", Commit: r})
	return a.Outcome, err
}

func (c *toyClient) Offset(ctx context.Context, r *broker.OffsetRequest) (message.QueueOffset, error) {
	a, err := c.ask(ctx, toy.Request{Op: "Offset", Offset: r})
	return a.Offset, err
}

func (c *toyClient) SendBack(ctx context.Context, r *retries.Request) error {
	return errorOf(c.ask(ctx, toy.Request{Op: "SendBack", SendBack: r}))
}

func (c *toyClient) Receive(ctx context.Context, r *popping.Request) (broker.Received, error) {
	a, err := c.ask(ctx, toy.Request{Op: "Receive", Receive: r})
	return a.Received, err
}

func (c *toyClient) Ack(ctx context.Context, receipts ...popping.Receipt) error {
	return errorOf(c.ask(ctx, toy.Request{Op: "Ack", Receipts: receipts}))
}

func (c *toyClient) ChangeInvisible(ctx context.Context, r popping.Receipt, d time.Duration) (popping.Receipt, error) {
	a, err := c.ask(ctx, toy.Request{Op: "ChangeInvisible", Receipts: []popping.Receipt{r}, For: d})
	return a.Receipt, err
}

func (c *toyClient) Heartbeat(ctx context.Context, r *clients.Heartbeat) error {
	return errorOf(c.ask(ctx, toy.Request{Op: "Heartbeat", Heartbeat: r}))
}

func (c *toyClient) Unregister(ctx context.Context, id, producers, group string) error {
	return errorOf(c.ask(ctx, toy.Request{Op: "Unregister", Client: id, Producers: producers, Group: group}))
}

func (c *toyClient) Lock(ctx context.Context, group, id string, queues []clients.QueueID) ([]clients.QueueID, error) {
	a, err := c.ask(ctx, toy.Request{Op: "Lock", Group: group, Client: id, Queues: queues})
	return a.Held, err
}

func (c *toyClient) Unlock(ctx context.Context, group, id string, queues []clients.QueueID) error {
	return errorOf(c.ask(ctx, toy.Request{Op: "Unlock", Group: group, Client: id, Queues: queues}))
}

func (c *toyClient) Partners(ctx context.Context, group string) ([]string, error) {
	a, err := c.ask(ctx, toy.Request{Op: "Partners", Group: group})
	return a.Partners, err
}

package conformance

import (
	"context"
	"net/netip"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/delivery/popping"
	"github.com/metaqio/metaq/internal/broker/delivery/pulling"
	"github.com/metaqio/metaq/internal/broker/delivery/retries"
	"github.com/metaqio/metaq/internal/broker/delivery/sending"
	"github.com/metaqio/metaq/internal/broker/delivery/timers"
	"github.com/metaqio/metaq/internal/broker/delivery/transactions"
	"github.com/metaqio/metaq/internal/broker/state/clients"
	"github.com/metaqio/metaq/message"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func TestBlockingAPI(t *testing.T) {
	t.Parallel()
	Run(t, direct)
}

// direct uses no protocol server: its clients call the broker.
func direct(_ *testing.T, b *broker.Broker) (dial func(Peer) Client, stop func()) {
	port := uint16(0)
	return func(p Peer) Client {
		port++
		addr := netip.AddrPortFrom(netip.MustParseAddr("127.0.0.1"), port)
		return caller{b, &broker.Caller{Identity: broker.Identity{Protocol: admission.Classic, Addr: addr}, Host: StoreHost, Peer: peer{to: p, addr: addr}}}
	}, func() {}
}

type peer struct {
	clients.Peer // no scenario uses the rest
	to           Peer
	addr         netip.AddrPort
}

func (p peer) ConsumersChanged(group string)                { p.to.ConsumersChanged(group) }
func (p peer) CheckTransaction(c *clients.TransactionCheck) { p.to.CheckTransaction(c) }
func (p peer) Addr() netip.AddrPort                         { return p.addr }

type caller struct {
	b   *broker.Broker
	who *broker.Caller
}

func (c caller) Addr() netip.AddrPort { return c.who.Addr }
func (c caller) Disconnect()          { c.b.Disconnect(c.who) }

func (c caller) Partners(ctx context.Context, group string) ([]string, error) {
	return c.b.Partners(ctx, c.who, group)
}

func (c caller) Unlock(ctx context.Context, group, id string, queues []clients.QueueID) error {
	return c.b.Unlock(ctx, c.who, group, id, queues)
}

func (c caller) Send(ctx context.Context, r *sending.Request) (sending.Sent, error) {
	return c.b.Send(ctx, c.who, r)
}

func (c caller) Recall(ctx context.Context, r *timers.RecallRequest) (string, error) {
	return c.b.Recall(ctx, c.who, r)
}

func (c caller) End(ctx context.Context, r *transactions.EndRequest) error {
	return c.b.End(ctx, c.who, r)
}

func (c caller) Pull(ctx context.Context, r *pulling.Request) (pulling.Result, []message.Record, error) {
	return c.b.Pull(ctx, c.who, r)
}

func (c caller) Commit(ctx context.Context, r *pulling.CommitRequest) (pulling.Committed, error) {
	return c.b.Commit(ctx, c.who, r)
}

func (c caller) Offset(ctx context.Context, r *broker.OffsetRequest) (message.QueueOffset, error) {
	return c.b.Offset(ctx, c.who, r)
}

func (c caller) SendBack(ctx context.Context, r *retries.Request) error {
	return c.b.SendBack(ctx, c.who, r)
}

func (c caller) Receive(ctx context.Context, r *popping.Request) (broker.Received, error) {
	return c.b.Receive(ctx, c.who, r)
}

func (c caller) Ack(ctx context.Context, receipts ...popping.Receipt) error {
	return c.b.Ack(ctx, c.who, receipts...)
}

func (c caller) ChangeInvisible(ctx context.Context, r popping.Receipt, d time.Duration) (popping.Receipt, error) {
	return c.b.ChangeInvisible(ctx, c.who, r, d)
}

func (c caller) Heartbeat(ctx context.Context, r *clients.Heartbeat) error {
	return c.b.Heartbeat(ctx, c.who, r)
}

func (c caller) Unregister(ctx context.Context, id, producers, group string) error {
	return c.b.Unregister(ctx, c.who, id, producers, group)
}

func (c caller) Lock(ctx context.Context, group, id string, queues []clients.QueueID) ([]clients.QueueID, error) {
	return c.b.Lock(ctx, c.who, group, id, queues)
}

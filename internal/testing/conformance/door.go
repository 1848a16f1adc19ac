package conformance

import (
	"context"
	"errors"
	"net/netip"
	"reflect"
	"slices"
	"strings"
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
	"github.com/metaqio/metaq/internal/storage/shard"
	"github.com/metaqio/metaq/message"
)

// StoreHost is the address that the broker has to tell its clients. Nobody connects to it.
var StoreHost = netip.MustParseAddrPort("192.0.2.7:10911")

// Door serves a broker until stop is called, which ends all that the door has started. dial makes a new connection.
type Door func(t *testing.T, b *broker.Broker) (dial func(Peer) Client, stop func())

// Peer is told what the broker says first. Its methods do not block.
type Peer interface {
	ConsumersChanged(group string)
	CheckTransaction(c *clients.TransactionCheck)
}

// Client is one connection to a door. Its methods mean what those of [broker.Broker] do, and are called concurrently.
//
// A refusal is a [refusal.Error]. Where a protocol has one code for several reasons, it is an error with the same text and a method
// StandsFor(refusal.Reason) bool.
type Client interface {
	Send(context.Context, *sending.Request) (sending.Sent, error)
	Recall(context.Context, *timers.RecallRequest) (key string, err error)
	End(context.Context, *transactions.EndRequest) error

	Pull(context.Context, *pulling.Request) (pulling.Result, []message.Record, error)
	Commit(context.Context, *pulling.CommitRequest) (pulling.Committed, error)
	Offset(context.Context, *broker.OffsetRequest) (message.QueueOffset, error)
	SendBack(context.Context, *retries.Request) error

	Receive(context.Context, *popping.Request) (broker.Received, error)
	Ack(context.Context, ...popping.Receipt) error
	ChangeInvisible(context.Context, popping.Receipt, time.Duration) (popping.Receipt, error)

	Heartbeat(context.Context, *clients.Heartbeat) error
	Unregister(ctx context.Context, id, producerGroup, consumerGroup string) error
	Partners(ctx context.Context, group string) ([]string, error)
	Lock(ctx context.Context, group, id string, queues []clients.QueueID) ([]clients.QueueID, error)
	Unlock(ctx context.Context, group, id string, queues []clients.QueueID) error

	// Addr is the client's address, as the broker sees it.
	Addr() netip.AddrPort
	// Disconnect breaks the connection, and with it the calls that are under way. It is called once, after their context has ended.
	Disconnect()
}

// suite has the scenarios as its methods.
type suite struct {
	door       Door
	gateway    GatewayDoor // in place of door
	oneShard   bool        // the gateway has no other shards
	replicated bool
	durability shard.Durability // unless a scenario needs one
}

// Run runs each scenario as a parallel subtest, with a broker of its own behind the door. A door that has only some operations names
// the scenarios that apply by their beginnings, without "Test".
func Run(t *testing.T, door Door, only ...string) {
	runScenarios(t, suite{door: door, durability: shard.Async}, only)
}

// RunReplicated is [Run] on a shard with three replicas. The door serves the leader.
func RunReplicated(t *testing.T, door Door, durability shard.Durability, only ...string) {
	runScenarios(t, replicatedSuite{suite{door: door, replicated: true, durability: durability}}, only)
}

// replicatedSuite adds the scenarios that need other replicas.
type replicatedSuite struct{ suite }

// runScenarios runs the exported methods of a suite.
func runScenarios(t *testing.T, s any, only []string) {
	scenarios := reflect.ValueOf(s)
	unused := slices.Clone(only)
	for i := range scenarios.NumMethod() {
		name := scenarios.Type().Method(i).Name
		begins := func(prefix string) bool { return strings.HasPrefix(name, "Test"+prefix) }
		unused = slices.DeleteFunc(unused, begins)
		if len(only) > 0 && !slices.ContainsFunc(only, begins) {
			continue
		}
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			scenarios.Method(i).Interface().(func(*testing.T))(t)
		})
	}
	require.Empty(t, unused, "no such scenarios")
}

// refusedFor says whether an error stands for a reason.
func refusedFor(err error, reason refusal.Reason) bool {
	var coded interface{ StandsFor(refusal.Reason) bool }
	if errors.As(err, &coded) {
		return coded.StandsFor(reason)
	}
	e, ok := errors.AsType[*refusal.Error](err)
	return ok && e.Reason == reason
}

// requireRefused checks the reason of an error, and parts of its text.
func requireRefused(t *testing.T, err error, reason refusal.Reason, parts ...string) {
	t.Helper()
	require.True(t, refusedFor(err, reason), "want %v, got %#v", reason, err)
	for _, part := range parts {
		require.ErrorContains(t, err, part)
	}
}

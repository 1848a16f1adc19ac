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

// StartServer starts the protocol server under test on a broker. dial opens a new connection, and stop ends all that the server has started.
type StartServer func(t *testing.T, b *broker.Broker) (dial func(Peer) Client, stop func())

// Peer receives the requests that the broker sends to a client. Its methods do not block.
type Peer interface {
	ConsumersChanged(group string)
	CheckTransaction(c *clients.TransactionCheck)
}

// Client is one connection to the server under test. Its methods mirror those of [broker.Broker], and are called concurrently.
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
	startServer StartServer
	gateway     StartGatewayServer // used instead of startServer
	oneShard    bool               // the gateway has no other shards
	replicated  bool
	durability  shard.Durability // unless a scenario needs one
}

// Run runs each scenario as a parallel subtest, with its own broker and protocol server. For a protocol that supports only some operations,
// only lists the name prefixes of the scenarios to run, without "Test".
func Run(t *testing.T, startServer StartServer, only ...string) {
	runScenarios(t, suite{startServer: startServer, durability: shard.Async}, only)
}

// RunReplicated is [Run] on a shard with three replicas. The protocol server runs on the leader.
func RunReplicated(t *testing.T, startServer StartServer, durability shard.Durability, only ...string) {
	runScenarios(t, replicatedSuite{suite{startServer: startServer, replicated: true, durability: durability}}, only)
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

// refusedFor reports whether an error stands for a reason.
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

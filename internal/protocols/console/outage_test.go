package console_test

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/client"
	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/observe/sample"
	"github.com/metaqio/metaq/internal/gateway"
	"github.com/metaqio/metaq/internal/leader"
	"github.com/metaqio/metaq/internal/protocols/console"
	"github.com/metaqio/metaq/internal/protocols/console/ui"
	"github.com/metaqio/metaq/internal/protocols/httpapi"
	"github.com/metaqio/metaq/internal/storage/shard"
	"github.com/metaqio/metaq/internal/usecases/access"
	"github.com/metaqio/metaq/internal/usecases/alarm"
	"github.com/metaqio/metaq/internal/usecases/approval"
	"github.com/metaqio/metaq/internal/usecases/archival"
	"github.com/metaqio/metaq/internal/usecases/browse"
	"github.com/metaqio/metaq/internal/usecases/deadletters"
	"github.com/metaqio/metaq/internal/usecases/deferred"
	"github.com/metaqio/metaq/internal/usecases/history"
	"github.com/metaqio/metaq/internal/usecases/imports"
	"github.com/metaqio/metaq/internal/usecases/kafkatxn"
	"github.com/metaqio/metaq/internal/usecases/limiting"
	"github.com/metaqio/metaq/internal/usecases/manage"
	"github.com/metaqio/metaq/internal/usecases/messaging"
	"github.com/metaqio/metaq/internal/usecases/problem"
	"github.com/metaqio/metaq/internal/usecases/queues"
	"github.com/metaqio/metaq/internal/usecases/routing"
	"github.com/metaqio/metaq/internal/usecases/routing/forwarder"
	"github.com/metaqio/metaq/internal/usecases/routing/graph"
	"github.com/metaqio/metaq/internal/usecases/topology"
	"github.com/metaqio/metaq/message"
)

// startWithout serves a cluster of broker-a and broker-b, one of which has no leader. Its topics and groups are made before that.
func startWithout(t *testing.T, down string) *browser {
	b, _, err := broker.Open(broker.Options{
		Shard:  shard.Options{FS: vfs.NewMem(), Dir: "shard", RingBytes: 4 << 20, SegmentBytes: 4 << 20, SlowSync: time.Hour, Durability: shard.Async},
		Config: broker.Defaults(),
	})
	require.NoError(t, err)
	var running sync.WaitGroup
	running.Go(func() { b.Run(t.Context()) })
	alone, operator := manage.New(leader.New(leader.Options{Control: b}), manage.Options{}), &broker.Caller{Identity: broker.Identity{Protocol: admission.Server, Role: broker.Administrator}}
	router := leader.New(leader.Options{Control: b, Cluster: &leader.Cluster{
		Shards: func() []string { return []string{"broker-a", "broker-b"} },
		Leader: func(name string) broker.Leader { return map[bool]broker.Leader{true: b.Leader()}[name != down] },
		Borrow: func(string) (*broker.Broker, func()) { return b, func() {} },
	}})
	m := manage.New(router, manage.Options{})
	messages := browse.New(router, m)
	transactions := kafkatxn.New(router, kafkatxn.Options{Histories: func() map[string]int64 { return nil }})
	running.Go(func() { transactions.Run(t.Context()) })
	var api *httpapi.API
	gate := gateway.New(gateway.Options{Router: router})
	o := console.Options{
		Identify: func(r *http.Request) (*broker.Caller, error) { return api.Caller(r) },
		Manage:   m, Browse: messages, DeadLetters: deadletters.New(router, m, messages),
		Archival: archival.New(router, m, archival.Options{}), Deferred: deferred.New(m, transactions),
		Imports: imports.New(router, m, imports.Options{}), Topology: topology.New(router, m, topology.Options{}),
		Messaging: messaging.New(gate, m, messages),
		Approval:  approval.New(approval.Options{Broker: b}), Alarms: alarm.New(alarm.Options{Broker: b}),
		Limits: &limiting.Service{Catalog: b, Manage: m}, Samples: new(sample.Feed), History: new(history.History), Now: time.Now, Log: slog.New(slog.DiscardHandler),
		Settings: func() []console.Setting { return nil },
	}
	bindings := graph.NewReplica(b, func(string) (access.User, bool) { return access.User{}, false })
	o.Routing = routing.New(routing.Options{
		Router: router, Manage: m, Browse: messages, Graph: bindings, Forwarder: forwarder.New(router, bindings, forwarder.Options{}), Samples: o.Samples,
	})
	o.Queues = queues.New(queues.Options{Router: router, Gateway: gate, Manage: m, Routing: o.Routing, Graph: bindings, Log: o.Log})
	api = httpapi.New(httpapi.Options{
		Router: router, Manage: m, Console: console.New(o),
		Archival: o.Archival, Browse: o.Browse, DeadLetters: o.DeadLetters, Deferred: o.Deferred, Imports: o.Imports, Topology: o.Topology,
	})
	server := httptest.NewServer(api)
	t.Cleanup(func() {
		server.Close()
		running.Wait()
		require.NoError(t, b.Close())
	})
	_, err = alone.CreateGroup(t.Context(), operator, "billing", manage.GroupChange{})
	require.NoError(t, err)
	for _, topic := range []string{"orders", message.DLQTopic("billing")} {
		_, err = alone.CreateTopic(t.Context(), operator, topic, manage.TopicChange{})
		require.NoError(t, err)
	}
	return (&browser{TB: t, addr: server.Listener.Addr().String()}).another()
}

func TestPagesNameAShardThatIsDown(t *testing.T) {
	t.Parallel()
	b := startWithout(t, "broker-b")
	for _, address := range []string{
		"dead-letters", "dead-letters/billing", "dead-letters/billing/resend", "delayed", "transactions", "clients", "clients/consumer?group=billing",
		"changes", "topics/orders", "topics/orders/delete", "groups/billing", "groups/billing/delete", "groups/billing/reset", "messages?topic=orders",
	} {
		text := b.get(address).text()
		require.Contains(t, text, "These shards did not answer: broker-b", address)
		require.NotRegexp(t, "There are no dead|No message waits|No half message|No client is", text, address)
	}
	require.Regexp(t, "History.*did not answer: broker-b", b.get("topics/orders").text())
	require.Regexp(t, "broker-b.*Next step", b.get(fmt.Sprintf("search?q=7F00000100002A9F%016X", 1<<30)).text())
}

func TestWithoutALeaderAPageSaysWhy(t *testing.T) {
	t.Parallel()
	b := startWithout(t, "broker-a")
	for _, a := range []answer{b.get("topics"), b.post("topics-new", "name", "x")} {
		require.Equal(t, http.StatusServiceUnavailable, a.status)
		require.Equal(t, ui.Policy, a.header.Get("Content-Security-Policy"))
		require.Regexp(t, "broker-a: no leader.*Next step.*metaq cluster status", a.text())
	}
	require.Equal(t, http.StatusOK, b.get("assets/console.css").status)
	require.Contains(t, b.get("preferences?language=zh-Hans").text(), "重试")
	require.Equal(t, problem.MediaType, b.do(http.MethodGet, "/api/v1/topics", "", "").header.Get("Content-Type"))
}

// frozenConn stays open, and sends nothing once it is frozen.
type frozenConn struct {
	net.Conn
	frozen *atomic.Bool
}

func (c frozenConn) Write(p []byte) (int, error) {
	if c.frozen.Load() {
		return io.Discard.Write(p)
	}
	return c.Conn.Write(p)
}

func TestMemberThatNeverAnswersStillHasAPage(t *testing.T) {
	t.Parallel()
	b := start(t)
	b.act("topics-new", "name", "orders")
	var frozen atomic.Bool
	c := b.client(client.WithTimeout(time.Minute), client.WithDialer(func(ctx context.Context, network, addr string) (net.Conn, error) {
		conn, err := new(net.Dialer).DialContext(ctx, network, addr)
		return frozenConn{conn, &frozen}, err
	}))
	b.consume(c, "billing", "orders", "", func(*client.Delivery) error { return nil })
	frozen.Store(true)
	defer b.server.DropConnections() // or the client would wait for answers when it closes
	defer frozen.Store(false)
	a := b.get(b.get("groups/billing").links("clients/consumer")[0])
	require.Equal(t, http.StatusOK, a.status)
	require.Regexp(t, "No answer.*Next step", a.text())
}

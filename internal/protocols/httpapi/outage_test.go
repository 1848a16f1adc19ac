package httpapi

import (
	"context"
	"net"
	"net/http/httptest"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/leader"
)

func TestAShardWithoutALeaderIsNamedAndAvoided(t *testing.T) {
	t.Parallel()
	r := start(t)
	r.fill(2)
	r.do("POST /groups", `{"name":"G"}`)
	o := optionsOn(t, leader.Options{Control: r.b, Cluster: &leader.Cluster{
		Shards: func() []string { return []string{"broker-a", "broker-b"} },
		Leader: func(name string) broker.Leader { return map[string]broker.Leader{"broker-a": r.b.Leader()}[name] },
		Borrow: func(string) (*broker.Broker, func()) { return r.b, func() {} },
	}}, 1)
	r = &rig{t: t, b: r.b, server: httptest.NewServer(New(o))}
	defer r.server.Close()
	for _, target := range []string{"/topics", "/topics/T", "/topics/T/messages", "/groups", "/groups/G", "/dead-letters", "/timers", "/clients", "/shards"} {
		require.Contains(t, r.do("GET "+target, ""), `"missing":["broker-b"]`, target)
	}
	r.refused("503 unavailable", "POST /groups/G/reset", `{"topic":"T","to":"latest"}`)
	r.refused("503 unavailable", "GET /dead-letters/G/export", "")
	r.refused("503 not-leading", "POST /topics/T/messages?order_key=h", "x")
	for range 10 {
		r.do("POST /topics/T/messages", "x")
	}
	require.Len(t, r.receive("max=32"), 12, "the reset has changed nothing")
}

// The leader of broker-b dies during the first attempt of each call, and this node takes its place.
func TestReadsAreRepeatedAtTheNextLeader(t *testing.T) {
	t.Parallel()
	r := start(t)
	r.fill(2)
	r.do("POST /groups", `{"name":"G"}`)
	var died atomic.Bool
	var dying sync.WaitGroup
	defer dying.Wait()
	o := optionsOn(t, leader.Options{Control: r.b, Cluster: &leader.Cluster{
		Shards: func() []string { return []string{"broker-a", "broker-b"} },
		Leader: func(name string) broker.Leader {
			if name == "broker-a" || died.Swap(false) {
				return r.b.Leader()
			}
			return broker.Leader{ID: 99}
		},
		Borrow: func(string) (*broker.Broker, func()) { return r.b, func() {} },
		Dial: func(context.Context, uint64) (net.Conn, error) {
			ours, theirs := net.Pipe()
			dying.Go(func() {
				theirs.Read(make([]byte, 1))
				died.Store(true)
				theirs.Close()
			})
			return ours, nil
		},
	}}, 1)
	defer o.Router.Close()
	r = &rig{t: t, b: r.b, server: httptest.NewServer(New(o))}
	defer r.server.Close()
	for _, target := range []string{
		"/topics", "/topics/T", "/topics/T/messages", "/topics/T/messages?key=k", "/topics/T/search?text=x", "/messages?key=k", "/groups", "/groups/G",
		"/dead-letters", "/timers", "/transactions", "/kafka-transactions", "/branches", "/clients", "/shards",
	} {
		require.NotContains(t, r.do("GET "+target, ""), `"missing"`, target)
	}
	r.refused("503 unavailable", "POST /transactions/broker-b/0/resume", "")
}

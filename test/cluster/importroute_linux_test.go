//go:build apache

package cluster_test

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/internal/transport/protocol"
)

// Producers map order keys to the queues of a route, so a key keeps its order only while the route keeps its queues.

// pinQueues does what the manual advises. Without that, Apache's name server drops the queues of a leader that is killed.
func (m *move) pinQueues() {
	if !m.kills {
		return
	}
	pin := func(code int32, body string, fields ...string) {
		answer, err := m.source.call(9876, code, body, fields...)
		require.NoError(m.t, err)
		require.Zero(m.t, answer.Code, "%s", answer.Remark)
	}
	pin(protocol.ReqPutKvConfig, "", "namespace", "ORDER_TOPIC_CONFIG", "key", "ordered", "value", brokerA+":2;"+brokerB+":2")
	pin(protocol.ReqUpdateNamesrvConfig, "orderMessageEnable=true")
}

// watchRoute asks for the route far more often than a client does. end requires that it has always had all queues.
func (m *move) watchRoute() (end func()) {
	if !m.planned {
		return func() {}
	}
	a, err := admin.Connect(m.t.Context(), apacheNames, admin.Options{Timeout: limit / 2})
	require.NoError(m.t, err)
	ctx, cancel := context.WithCancel(m.t.Context())
	var watching sync.WaitGroup
	var gaps []string
	watching.Go(func() {
		defer a.Close()
		for tick, last := time.Tick(5*time.Millisecond), ""; ctx.Err() == nil; <-tick {
			r, err := a.Route(m.t.Context(), "ordered")
			if now := fmt.Sprint(r.Brokers, err); now != last {
				last = now
				if len(r.WriteQueues()) != 4 {
					gaps = append(gaps, clock(time.Now().UnixMilli())+" "+now)
				}
			}
		}
	})
	m.t.Cleanup(watching.Wait)
	return func() {
		cancel()
		watching.Wait()
		require.Empty(m.t, gaps, "routes that lack queues")
	}
}

// changeLeaders restarts the leader of one shard, and then has each node lead all. The restart comes first: a producer whose route has only the
// stopped node gets errors until its next poll, with any name server.
func (m *move) changeLeaders(c *clients) {
	if !m.planned {
		return
	}
	restarted := m.leaderOf(brokerB)
	require.NotSame(m.t, m.leaderOf(brokerA), restarted)
	restarted.stop()
	restarted.start(append([]string{m.nodes.join()}, nodeSettings...)...)
	m.nodes.awaitWhole()
	for _, n := range m.nodes {
		n.lead()
		c.awaitSends(steadyKinds...)
	}
	m.note("a leader was restarted, and each node has led")
}

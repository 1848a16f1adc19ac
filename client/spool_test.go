package client_test

import (
	"bytes"
	"context"
	"fmt"
	"net"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/client"
	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/metaqtest"
)

// spooling is a burster that has merged sends, and whose node has then lost the two others and spools.
type spooling struct {
	*burster
	node string

	onWrite atomic.Pointer[func(addr string, b []byte) (passes bool)]
	onRead  atomic.Pointer[func()] // is called before the client gets what was read
}

type spoolingConn struct {
	net.Conn
	s    *spooling
	addr string // that the client has asked for
}

func (c spoolingConn) Write(b []byte) (int, error) {
	if f := c.s.onWrite.Load(); f != nil && !(*f)(c.addr, b) {
		return len(b), nil
	}
	return c.Conn.Write(b)
}

func (c spoolingConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if f := c.s.onRead.Load(); f != nil {
		(*f)()
	}
	return n, err
}

func startSpooling(t *testing.T, opts ...client.Option) *spooling {
	nodes := metaqtest.StartCluster(t, metaqtest.Setting("shards", "1"))
	nodes.CreateTopic("T", 2, "consistency=available")
	leader := nodes.Leader("")
	others := slices.DeleteFunc(nodes.Nodes(), func(n *metaqtest.Node) bool { return n == leader })
	s := &spooling{node: others[0].Addr()}
	s.burster = newBursterThrough(t, s.node, func(ctx context.Context, network, addr string) (net.Conn, error) {
		conn, err := dialOnly(s.node)(ctx, network, addr)
		return spoolingConn{conn, s, addr}, err
	}, opts, client.Retries(100))
	s.unordered = true
	s.untilMerged()
	others[1].Kill()
	leader.Kill()

	const body = "the node is cut off"
	var moved atomic.Bool
	s.onWrite.Store(new(func(addr string, b []byte) bool {
		if bytes.Contains(b, []byte(body)) {
			moved.Store(addr == s.node)
		}
		return true
	}))
	for ctx := within(t); !moved.Load(); { // until the route names the node itself, so that the client keeps its connection from now on
		require.True(t, must(s.Send(ctx, toT(body))).Spooled)
	}
	return s
}

func TestMergedSendsAreSpooledOneByOne(t *testing.T) {
	s := startSpooling(t)
	untilBatch, batched := context.WithCancel(within(t))
	defer batched()
	batches, before := s.batches.Load(), s.count
	s.onWrite.Store(new(func(string, []byte) bool {
		if s.batches.Load() > batches {
			batched()
		}
		return true
	}))
	s.onRead.Store(new(func() { <-untilBatch.Done() })) // the spool's answer to a single message of the burst would end the merging
	s.untilMerged()
	require.Empty(t, s.errs)
	for i := before + 1; i <= s.count; i++ {
		require.True(t, s.sent[fmt.Sprintf("%06d", i)].Spooled)
	}
}

func TestSpooledSendsDoNotWaitForTheSearchForALeader(t *testing.T) {
	s := startSpooling(t, client.WithTimeout(10*limit))
	untilSearch, searched := context.WithCancel(within(t))
	defer searched()
	s.onWrite.Store(new(func(_ string, b []byte) bool {
		searches := bytes.Contains(b, fmt.Appendf(nil, `"code":%d,`, protocol.ReqGetBrokerClusterInfo))
		if searches {
			searched()
		}
		return !searches
	}))
	<-untilSearch.Done()
	require.ErrorIs(t, untilSearch.Err(), context.Canceled, "the client looks for a leader")
	require.True(t, must(s.Send(within(t), toT("nobody says where the leader is"))).Spooled)
}

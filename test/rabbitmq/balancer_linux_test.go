//go:build rabbitmq

package rabbitmq

import (
	"io"
	"net"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"
)

// A balancer is the one address that applications have for a cluster. It gives connections to the nodes in turn.
type balancer struct {
	address string
	nodes   []string
	turn    atomic.Int64
	open    []atomic.Int64 // connections of each node
}

func newBalancer(t *testing.T, nodes []string) *balancer {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	b := &balancer{address: listener.Addr().String(), nodes: nodes, open: make([]atomic.Int64, len(nodes))}
	var running sync.WaitGroup
	running.Go(func() {
		for {
			client, err := listener.Accept()
			if err != nil {
				return
			}
			running.Go(func() { b.serve(client) })
		}
	})
	t.Cleanup(func() { // the applications have ended by then
		listener.Close()
		running.Wait()
	})
	return b
}

func (b *balancer) serve(client net.Conn) {
	defer client.Close()
	first := int(b.turn.Add(1))
	for i := range b.nodes {
		n := (first + i) % len(b.nodes)
		if node, err := net.Dial("tcp", b.nodes[n]); err == nil {
			b.open[n].Add(1)
			join(client, node)
			b.open[n].Add(-1)
			return
		}
	}
}

// join copies both ways until one side closes.
func join(a, b net.Conn) {
	var copying sync.WaitGroup
	for to, from := range map[net.Conn]net.Conn{a: b, b: a} {
		copying.Go(func() {
			io.Copy(to, from)
			to.Close()
		})
	}
	copying.Wait()
}

// busiest returns the index of the node with the most connections.
func (b *balancer) busiest() (node int) {
	for i := range b.open {
		if b.open[i].Load() > b.open[node].Load() {
			node = i
		}
	}
	return node
}

package metaq_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq"
	"github.com/metaqio/metaq/client"
	"github.com/metaqio/metaq/message"
)

// freeAddress returns a free port on a random loopback address, so that no other test takes the port before it is used.
func freeAddress(t *testing.T) string {
	ln, err := net.Listen("tcp", fmt.Sprintf("127.%d.%d.%d:0", 1+rand.N(250), rand.N(250), 1+rand.N(250)))
	require.NoError(t, err)
	defer ln.Close()
	return ln.Addr().String()
}

// newCluster returns the options for the three nodes of a cluster.
func newCluster(t *testing.T) (all []metaq.Options) {
	join := []string{freeAddress(t), freeAddress(t), freeAddress(t)}
	for _, addr := range join {
		all = append(all, metaq.Options{Dir: t.TempDir(), Addr: addr, Join: join, Settings: map[string]string{"segment-bytes": "16MiB"}})
	}
	return all
}

func startTogether(t *testing.T, all []metaq.Options) []*metaq.Embedded {
	nodes, errs := make([]*metaq.Embedded, len(all)), make([]error, len(all))
	var starting sync.WaitGroup
	for i, o := range all {
		starting.Go(func() { nodes[i], errs[i] = metaq.Start(t.Context(), o) })
	}
	starting.Wait()
	require.NoError(t, errors.Join(errs...))
	for _, b := range nodes {
		t.Cleanup(func() { require.NoError(t, b.Close()) })
	}
	return nodes
}

// sendToEachShard sends a message to each of the three shards, which succeeds only if each shard has a leader.
func sendToEachShard(t *testing.T, join []string) {
	c, err := client.New(strings.Join(join, ";"))
	require.NoError(t, err)
	defer c.Close()
	for _, shard := range []string{"broker-a", "broker-b", "broker-c"} {
		p, err := c.Producer(client.ProducerGroup(shard), client.Retries(100), client.SendLimit(2*time.Minute), client.Pick(func(_ *client.Message, all []client.Queue) int {
			return max(0, slices.IndexFunc(all, func(q client.Queue) bool { return q.Broker == shard }))
		}))
		require.NoError(t, err)
		sent, err := p.Send(t.Context(), &client.Message{Topic: "T", Body: []byte("x")})
		require.NoError(t, err)
		require.Equal(t, shard, sent.Queue.Broker)
	}
}

func TestANewClusterSurvivesAStopAtOnceAndRestartsInTurn(t *testing.T) {
	t.Parallel()
	all := newCluster(t)
	nodes := startTogether(t, all)
	require.NoError(t, nodes[0].Close()) // each node leads one shard
	sendToEachShard(t, all[0].Join)

	require.NoError(t, errors.Join(nodes[1].Close(), nodes[2].Close()))
	for _, o := range all {
		start(t, o)
	}
	sendToEachShard(t, all[0].Join)
}

func TestEmbeddedBrokersFormACluster(t *testing.T) {
	t.Parallel()
	all := newCluster(t)
	nodes, join := startTogether(t, all), all[0].Join
	c, err := client.New(strings.Join(join, ";"))
	require.NoError(t, err)
	defer c.Close()
	p, err := c.Producer(client.Retries(100), client.SendLimit(2*time.Minute), client.Pick(func(*client.Message, []client.Queue) int { return 0 }))
	require.NoError(t, err)
	m := &client.Message{Topic: "T", Body: []byte("x")}
	first, err := p.Send(t.Context(), m)
	require.NoError(t, err)
	host, _, err := message.ParseOffsetID(first.OffsetID)
	require.NoError(t, err)
	leader := slices.IndexFunc(join, func(addr string) bool { return strings.HasPrefix(addr, host.Addr().String()+":") })
	require.NoError(t, nodes[leader].Close())
	second, err := p.Send(t.Context(), m)
	require.NoError(t, err)
	require.Greater(t, second.Offset, first.Offset)
}

func TestAContextEndsTheWaitForOtherNodes(t *testing.T) {
	o := metaq.Options{Dir: t.TempDir(), Join: []string{freeAddress(t), freeAddress(t)}}
	_, err := metaq.Start(t.Context(), o)
	require.ErrorContains(t, err, "Options.Addr")
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	o.Addr = o.Join[0]
	_, err = metaq.Start(ctx, o)
	require.ErrorIs(t, err, context.Canceled)
	o.Join = nil
	start(t, o) // the port and the folder have been released
}

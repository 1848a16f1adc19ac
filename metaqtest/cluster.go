package metaqtest

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/metaqio/metaq/internal/testing/testcluster"
)

// A Cluster is three MetaQ nodes in the test's process. It has as many shards (Raft groups) as a production cluster has by default; with
// Setting("shards", "1") it has one shard, and so one leader. Elections take about a second of real time, and the methods wait for them.
// The methods may be called from the same goroutines as those of a [Server].
type Cluster struct {
	t       TB
	config  *Server // stores the values of the options; this server is never started
	faults  faultSet
	nodes   []*Node
	cluster testcluster.Cluster // the underlying testcluster nodes, in the same order as the field nodes
}

// StartCluster starts a cluster that is stopped when the test ends, and waits until it is healthy. Any error fails the test.
func StartCluster(t TB, options ...Option) *Cluster {
	t.Helper()
	c := &Cluster{t: t, config: newUnstartedServer(t, options)}
	t.Cleanup(c.Close)
	for range 3 {
		p, err := openPort(freeLoopbackAddr, &c.faults)
		if err != nil {
			t.Fatalf("metaqtest: %v", err)
		}
		n := &Node{c: c, node: testcluster.NewNodeAt(prefixedTB{t}, p.ln.Addr().String()), ports: []*reservedPort{p}, disk: vfs.NewCrashableMem()}
		c.nodes, c.cluster = append(c.nodes, n), append(c.cluster, n.node)
	}
	for _, n := range c.nodes {
		n.start()
	}
	c.WaitHealthy()
	return c
}

// Close stops all nodes permanently and frees their ports. It may be called more than once; a test need not call it.
func (c *Cluster) Close() {
	for _, n := range c.nodes {
		n.close()
	}
	for _, n := range c.cluster {
		n.Close()
	}
}

// Addr returns the name server list for clients: the addresses of all nodes, separated by semicolons.
func (c *Cluster) Addr() string {
	var all []string
	for _, n := range c.nodes {
		all = append(all, n.Addr())
	}
	return strings.Join(all, ";")
}

// Nodes returns all three nodes, whether or not they are running.
func (c *Cluster) Nodes() []*Node { return slices.Clone(c.nodes) }

// Shards returns the names of the shards, which clients see as brokers. The first shard also stores the definitions of topics and groups.
func (c *Cluster) Shards() (names []string) {
	c.t.Helper()
	c.callShardLeader("", "list shards", func(_ context.Context, l testcluster.Leader) error { names = l.Server.Shards(); return nil })
	return names
}

// Leader waits until a shard has a leader and returns that node; "" means the first shard. A node that [Node.Partition] has isolated does
// not count as a leader. In a cluster with several shards, the leader may change again: a node that rejoins gets leadership back after a
// few seconds.
func (c *Cluster) Leader(shard string) (n *Node) {
	c.t.Helper()
	c.callShardLeader(shard, "find the leader", func(_ context.Context, l testcluster.Leader) error {
		n = c.nodes[slices.Index(c.cluster, l.Node)]
		return nil
	})
	return n
}

// WaitHealthy waits until all nodes have caught up, so that the cluster survives the next failure.
func (c *Cluster) WaitHealthy() {
	c.t.Helper()
	if err := c.cluster.WaitHealthy(); err != nil {
		c.t.Fatalf("metaqtest: %v", err)
	}
}

// Inject is [Server.Inject] for the requests that clients make of any node.
func (c *Cluster) Inject(f Fault) (remove func()) { return c.faults.inject(f) }

// CreateTopic is [Server.CreateTopic] with the given number of queues on each shard.
func (c *Cluster) CreateTopic(name string, queues int, attributes ...string) {
	c.t.Helper()
	c.callShardLeader("", "create topic "+name, func(ctx context.Context, l testcluster.Leader) error {
		defer l.Server.Settle(ctx)
		return l.Admin(adminCaller).PutTopic(ctx, newTopicConfig(name, queues, attributes))
	})
	c.callEachShardLeader("create topic "+name, func(_ context.Context, l testcluster.Leader) error {
		if t, _ := l.Topic(name); int(t.WriteQueues) < queues {
			return testcluster.ErrNoLeader
		}
		return nil
	})
}

// Send is [Server.Send] to the first shard.
func (c *Cluster) Send(m Message) {
	c.t.Helper()
	c.callShardLeader("", "send to topic "+m.Topic, func(ctx context.Context, l testcluster.Leader) error {
		return sendToBroker(ctx, l.Broker, l.Node.Addr(), c.config.clock.now(), m)
	})
}

// Messages is [Server.Messages], shard by shard.
func (c *Cluster) Messages(topic string) (all []Message) {
	c.t.Helper()
	c.callEachShardLeader("read topic "+topic, func(_ context.Context, l testcluster.Leader) error {
		found, err := readTopic(l.Broker, topic)
		all = append(all, found...)
		return err
	})
	return all
}

// WaitLag is [Server.WaitLag] for the sum over all shards.
func (c *Cluster) WaitLag(group, topic string, messages int) {
	c.t.Helper()
	waitLag(c.t, group, topic, messages, func() (sum int, problems error) {
		c.callEachShardLeader("measure lag", func(_ context.Context, l testcluster.Leader) error {
			lag, err := consumerLag(l.Broker, group, topic)
			sum, problems = sum+lag, errors.Join(problems, err)
			return nil
		})
		return sum, problems
	})
}

// Advance is [Server.Advance] for all nodes. It does not speed up elections.
func (c *Cluster) Advance(d time.Duration) {
	c.t.Helper()
	c.config.clock.advance(d)
	c.callEachShardLeader("do what is due", func(ctx context.Context, l testcluster.Leader) error {
		before := l.Leader()
		err := l.ClockSet(ctx)
		if before.Here && l.Leader() == before {
			return err
		}
		return testcluster.ErrNoLeader
	})
}

// callShardLeader calls f with the leader of a shard; "" means the first shard. It retries if f fails, without any effect, because the node
// has lost leadership. Any other error fails the test, with action in the failure message.
func (c *Cluster) callShardLeader(shard, action string, f func(context.Context, testcluster.Leader) error) {
	c.t.Helper()
	if err := c.cluster.AtLeader(shard, f); err != nil {
		c.t.Fatalf("metaqtest: %s: %v", action, err)
	}
}

// callEachShardLeader calls f with the leader of each shard in turn, as callShardLeader does for one shard.
func (c *Cluster) callEachShardLeader(action string, f func(context.Context, testcluster.Leader) error) {
	c.t.Helper()
	for _, shard := range c.Shards() {
		c.callShardLeader(shard, action, f)
	}
}

// prefixedTB is a TB that adds "metaqtest: " to failure messages.
type prefixedTB struct{ TB }

func (p prefixedTB) Errorf(format string, args ...any) {
	p.Helper()
	p.TB.Errorf("metaqtest: "+format, args...)
}

func (p prefixedTB) Fatalf(format string, args ...any) {
	p.Helper()
	p.TB.Fatalf("metaqtest: "+format, args...)
}

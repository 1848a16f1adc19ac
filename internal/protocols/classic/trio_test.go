package classic

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/client"
	"github.com/metaqio/metaq/internal/base/memory"
	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/delivery/pulling"
	"github.com/metaqio/metaq/internal/protocols/classic/administration"
	"github.com/metaqio/metaq/internal/protocols/classic/proxy"
	"github.com/metaqio/metaq/internal/protocols/nameserver"
	"github.com/metaqio/metaq/internal/storage/raftlog"
	"github.com/metaqio/metaq/internal/storage/shard"
	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/internal/transport/remoting"
	"github.com/metaqio/metaq/message"
)

// trio is three nodes with disks and a network in memory, on the clock of synctest.
type trio struct {
	t     *testing.T
	nodes []*testNode
	port  atomic.Uint32

	outside *testNode // see outsider
}

type testNode struct {
	id   uint64
	addr netip.AddrPort
	b    *broker.Broker
	door *Server
	srv  *remoting.Server
	mail chan raftlog.Message
	kill func()

	dead        atomic.Bool
	mute, deaf  atomic.Bool // towards other nodes
	frozen      atomic.Bool // towards clients
	unconfirmed atomic.Bool // it gets no messages of raft, but its streams work
	taciturn    atomic.Bool // its answers on hops are lost
	behind      atomic.Bool // of raft it gets only the heartbeats of a leader
}

func withTrio(t *testing.T, test func(*testing.T, *trio)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := &trio{t: t}
		t.Cleanup(func() { <-time.After(time.Second) }) // lines that are down look now and then
		for id := range byte(3) {
			addr := netip.AddrPortFrom(netip.AddrFrom4([4]byte{127, 0, 0, id + 1}), 10911)
			c.nodes = append(c.nodes, &testNode{id: uint64(id + 1), addr: addr, mail: make(chan raftlog.Message, 1<<12)})
		}
		for _, n := range c.nodes {
			c.start(n)
		}
		c.topic("T", nil)
		for _, n := range c.nodes {
			c.until("all may vote", func() bool { return !n.b.Shard().Status().InDoubt })
		}
		test(t, c)
	})
}

type testNames struct{ *nameserver.Server }

func (n testNames) Serve(s *remoting.Session, c *protocol.Command) *protocol.Command {
	return n.Server.Serve(s, c)
}
func (n testNames) Closed(s *remoting.Session) { n.Server.Closed(s) }

func (c *trio) names(n *testNode) testNames {
	names, err := nameserver.New(nameserver.Options{Share: func(_, _ nameserver.State) error { return errors.ErrUnsupported }})
	require.NoError(c.t, err)
	names.SetLocal(nameserver.Local{
		Cluster: "DefaultCluster", Name: "broker-a", Address: func(c nameserver.Conn) string { return c.Local().String() },
		Topics: func() (shown []protocol.TopicConfig, _ protocol.DataVersion) {
			list, _, _ := n.b.Registry.Topics()
			for i := range list {
				shown = append(shown, administration.TopicConfig(&list[i]))
			}
			return shown, protocol.DataVersion{}
		},
	})
	n.b.OnTopics(func([]string) { names.LocalChanged() })
	n.b.AddDuty(broker.Duty{Begin: func(context.Context) error { names.LocalChanged(); return nil }, Run: func(context.Context) error { return nil }})
	return testNames{names}
}

func (c *trio) start(n *testNode) {
	var err error
	n.b, _, err = broker.Open(broker.Options{Config: broker.Defaults(), Shard: shard.Options{
		FS: vfs.NewMem(), Dir: "data", ID: n.id, Voters: []uint64{1, 2, 3}, SegmentBytes: 1 << 20, RingBytes: 4 << 20,
		Send: func(m raftlog.Message) {
			if to := c.nodes[m.To()-1]; n.reaches(to) && to.hears(m) {
				to.mail <- m
			}
		},
	}})
	require.NoError(c.t, err)
	require.Zero(c.t, n.b.Shard().Log().Tail(), "nothing is written before somebody leads")
	n.door = New(Options{
		Broker: n.b, NameServer: c.names(n), StoreHost: (*remoting.Session).Local,
		Admin: administration.Options{Settings: func() map[string]string { return nil }},
		Proxy: proxy.Options{Dial: c.streams(n), Memory: memory.New(memory.DefaultLimit)},
	})
	n.srv, err = remoting.New(remoting.Options{NewWorker: n.door.NewWorker, NoLoop: true})
	require.NoError(c.t, err)
	ctx, stop := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { n.b.Run(ctx) })
	running.Go(func() {
		for ctx.Err() == nil {
			select {
			case m := <-n.mail:
				n.b.Shard().Receive(m)
			case <-ctx.Done():
			}
		}
	})
	n.kill = sync.OnceFunc(func() {
		n.dead.Store(true)
		n.cut(true)
		n.frozen.Store(true)
		stop()
		n.srv.Serve(ctx)
		running.Wait()
		n.door.Close()
		require.NoError(c.t, n.b.Close())
	})
	c.t.Cleanup(n.kill)
}

// hears says whether a message of raft gets through to it.
func (n *testNode) hears(m raftlog.Message) bool {
	return !n.unconfirmed.Load() && (!n.behind.Load() || strings.Contains(m.String(), "MsgHeartbeat "))
}

// streams is proxy.Options.Dial of a node.
func (c *trio) streams(n *testNode) func(context.Context, uint64) (net.Conn, error) {
	return func(_ context.Context, id uint64) (net.Conn, error) {
		to := c.nodes[id-1]
		if to.dead.Load() {
			return nil, syscall.ECONNREFUSED
		}
		near, far := line(n.addr, to.addr, func() bool { return n.reaches(to) && to.reaches(n) })
		go to.door.Accept(streamEnd{far, to}, to.srv)
		return near, nil
	}
}

// streamEnd is the leader's end of a stream.
type streamEnd struct {
	net.Conn
	n *testNode
}

func (e streamEnd) Write(b []byte) (int, error) {
	if e.n.taciturn.Load() && len(b) > 8 { // marks, and the answers to greetings, are shorter than frames
		return len(b), nil
	}
	return e.Conn.Write(b)
}

// outsider starts a node without a replica.
func (c *trio) outsider() *testNode {
	n := &testNode{addr: netip.MustParseAddrPort("127.0.0.4:10911")}
	var err error
	n.b, _, err = broker.Open(broker.Options{Config: broker.Defaults(), Shard: shard.Options{FS: vfs.NewMem(), Dir: "data", SegmentBytes: 1 << 20, RingBytes: 4 << 20}})
	require.NoError(c.t, err)
	leader := func() (newest broker.Leader) {
		for _, o := range c.nodes {
			if l := o.b.Leader(); o.reaches(o) && l.Term > newest.Term {
				newest = l
			}
		}
		changed := make(chan struct{})
		time.AfterFunc(50*time.Millisecond, func() { close(changed) })
		return broker.Leader{ID: newest.ID, Term: newest.Term, Changed: changed}
	}
	n.door = New(Options{
		Broker: n.b, StoreHost: (*remoting.Session).Local,
		Proxy: proxy.Options{Dial: c.streams(n), Leader: leader, Memory: memory.New(memory.DefaultLimit)},
	})
	n.srv, err = remoting.New(remoting.Options{NewWorker: n.door.NewWorker, NoLoop: true})
	require.NoError(c.t, err)
	c.t.Cleanup(func() {
		n.srv.Serve(c.t.Context())
		n.door.Close()
		require.NoError(c.t, n.b.Close())
	})
	c.outside = n
	return n
}

func (n *testNode) reaches(to *testNode) bool { return !n.mute.Load() && !to.deaf.Load() }

func (n *testNode) cut(off bool) {
	n.mute.Store(off)
	n.deaf.Store(off)
}

// lineEnd is an end of a connection whose bytes arrive only while it is up.
type lineEnd struct {
	net.Conn
	local, remote netip.AddrPort
	closed        *atomic.Bool
}

func (e lineEnd) LocalAddr() net.Addr  { return net.TCPAddrFromAddrPort(e.local) }
func (e lineEnd) RemoteAddr() net.Addr { return net.TCPAddrFromAddrPort(e.remote) }
func (e lineEnd) Close() error         { e.closed.Store(true); return e.Conn.Close() }

func line(from, to netip.AddrPort, up func() bool) (near, far net.Conn) {
	near, a := net.Pipe()
	far, b := net.Pipe()
	closed := new(atomic.Bool)
	carry := func(dst, src net.Conn) {
		defer dst.Close()
		for buf := make([]byte, 16<<10); ; {
			n, err := src.Read(buf)
			for !up() && !closed.Load() {
				<-time.After(50 * time.Millisecond)
			}
			if err != nil || !up() {
				return
			}
			dst.Write(buf[:n])
		}
	}
	go carry(a, b)
	go carry(b, a)
	return lineEnd{near, from, to, closed}, lineEnd{far, to, from, closed}
}

func (c *trio) dial(_ context.Context, _, addr string) (net.Conn, error) {
	n := append(c.nodes[:3:3], c.outside)[netip.MustParseAddrPort(addr).Addr().As4()[3]-1]
	if n.dead.Load() {
		return nil, syscall.ECONNREFUSED
	}
	from := netip.AddrPortFrom(netip.MustParseAddr("127.0.0.9"), uint16(c.port.Add(1)))
	near, far := line(from, n.addr, func() bool { return !n.frozen.Load() })
	n.srv.Adopt(&remoting.Adopted{Conn: far, Remote: from, Local: n.addr})
	return near, nil
}

func (c *trio) until(what string, f func() bool) {
	c.t.Helper()
	for began := time.Now(); !f(); <-time.After(10 * time.Millisecond) {
		require.Less(c.t, time.Since(began), 20*time.Second, what)
	}
}

// leader waits for one that is not cut off.
func (c *trio) leader() *testNode {
	var i int
	c.until("a leader", func() bool {
		i = slices.IndexFunc(c.nodes, func(n *testNode) bool {
			return n.reaches(n) && n.b.Leader().Here && n.b.Leader().Term == n.b.Shard().LeadingTerm()
		})
		return i >= 0
	})
	return c.nodes[i]
}

func (c *trio) follower() *testNode { return c.nodes[c.leader().id%3] }

func (c *trio) moveTo(n *testNode) {
	c.until("the lead moves", func() bool {
		leader := c.leader()
		if leader != n {
			leader.b.Shard().MoveLead(n.id)
		}
		return leader == n
	})
}

func (c *trio) topic(name string, attributes map[string]string) {
	var list []string
	for k, v := range attributes {
		list = append(list, "+"+k+"="+v)
	}
	c.raw(c.follower()).ok(protocol.ReqUpdateAndCreateTopic, "", "topic", name, "defaultTopic", "TBW102", "readQueueNums", "1", "writeQueueNums", "1",
		"perm", "6", "topicFilterType", "SINGLE_TAG", "order", "false", "attributes", strings.Join(list, ","))
}

// records are all of a topic, as the leader has them.
func (c *trio) records(topic string) []message.Record {
	_, records, err := c.leader().b.Pull(c.t.Context(), broker.ServerCaller(), everything(topic, 0))
	require.NoError(c.t, err)
	return records
}

func everything(topic string, wait time.Duration) *pulling.Request {
	return &pulling.Request{Group: []byte("TOOLS_CONSUMER"), Topic: []byte(topic), Max: 4096, Commit: -1, HasExpression: true, Expression: []byte("*"), Suspend: wait}
}

func (c *trio) bodies(topic string) (bodies []string) {
	for _, r := range c.records(topic) {
		bodies = append(bodies, string(r.Body))
	}
	return bodies
}

// client is our Go client, which asks the leader first.
func (c *trio) client() *client.Client {
	var addrs []string
	for i := range uint64(3) {
		addrs = append(addrs, c.nodes[(c.leader().id-1+i)%3].addr.String())
	}
	cl, err := client.New(strings.Join(addrs, ","), client.WithDialer(c.dial), client.WithLogger(slog.New(slog.DiscardHandler)))
	require.NoError(c.t, err)
	c.t.Cleanup(func() { cl.Close() })
	return cl
}

// rawClient is one connection that never tries anything again.
type rawClient struct {
	*remoting.Client
	t     *testing.T
	asked chan int32 // by the broker
}

func (c *trio) raw(n *testNode) *rawClient {
	r := &rawClient{t: c.t, asked: make(chan int32, 100)}
	var err error
	r.Client, err = remoting.Dial(c.t.Context(), n.addr.String(), remoting.ClientOptions{
		Dial: c.dial, Timeout: 30 * time.Second,
		OnRequest: func(_ *remoting.Client, cmd *protocol.Command) *protocol.Command {
			r.asked <- cmd.Code
			return cmd.Reply(protocol.RespSuccess, "from the client")
		},
	})
	require.NoError(c.t, err)
	c.t.Cleanup(func() { r.Close() })
	return r
}

func command(code int32, body string, fields ...string) *protocol.Command {
	cmd := &protocol.Command{Code: code, Version: protocol.ServerVersion, Body: []byte(body)}
	for pair := range slices.Chunk(fields, 2) {
		cmd.Ext.Set(pair[0], pair[1])
	}
	return cmd
}

// later gives the answer, or nil if the connection ends.
func (r *rawClient) later(cmd *protocol.Command) <-chan *protocol.Command {
	answer := make(chan *protocol.Command, 1)
	r.Go(cmd, func(a *protocol.Command, err error) {
		if err == nil {
			answer <- a.Clone()
		}
		close(answer)
	})
	return answer
}

func (r *rawClient) succeeds(answer <-chan *protocol.Command) *protocol.Command {
	r.t.Helper()
	a := <-answer
	require.NotNil(r.t, a)
	require.Zero(r.t, a.Code, a.Remark)
	return a
}

func (r *rawClient) ok(code int32, body string, fields ...string) *protocol.Command {
	r.t.Helper()
	return r.succeeds(r.later(command(code, body, fields...)))
}

func sendOf(topic, body string) *protocol.Command {
	return command(protocol.ReqSendMessageV2, body, "a", "P", "b", topic, "c", "TBW102", "d", "1", "e", "0", "f", "0", "g", "1", "h", "0")
}

func longPoll() *protocol.Command {
	return command(protocol.ReqPullMessage, "", "consumerGroup", "G", "topic", "T", "queueId", "0", "queueOffset", "0", "maxMsgNums", "32",
		"sysFlag", "2", "commitOffset", "0", "suspendTimeoutMillis", "25000", "subVersion", "1")
}

func (r *rawClient) join(id, tags string) *rawClient {
	r.ok(protocol.ReqHeartBeat, fmt.Sprintf(`{"clientID":%q,"consumerDataSet":[{"groupName":"G","consumeType":"CONSUME_PASSIVELY","messageModel":"CLUSTERING",`+
		`"subscriptionDataSet":[{"topic":"T","subString":%q,"expressionType":"TAG","subVersion":1}]}]}`, id, tags))
	return r
}

func lockOf(id string) string {
	return fmt.Sprintf(`{"consumerGroup":"G","clientId":%q,"mqSet":[{"topic":"T","brokerName":"broker-a","queueId":0}]}`, id)
}

func (r *rawClient) locks(id string) bool {
	return bytes.Contains(r.ok(protocol.ReqLockBatchMq, lockOf(id)).Body, []byte("queueId"))
}

package client_test

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"maps"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/client"
	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/metaqtest"
)

// batchCounter counts the batches and joint pulls that a connection writes.
type batchCounter struct {
	net.Conn
	batches, pulls *atomic.Int64
}

func (c batchCounter) Write(b []byte) (int, error) {
	c.batches.Add(int64(bytes.Count(b, protocol.AppendField(nil, "m", "true"))))
	c.pulls.Add(int64(bytes.Count(b, headOf(protocol.ReqPullQueues))))
	return c.Conn.Write(b)
}

// headOf is how the client's headers with a request code begin.
func headOf(code int32) []byte {
	return protocol.BeginBinary(nil, code, protocol.LanguageGo, protocol.ServerVersion, 0, 0, "")[8:13]
}

// burster sends asynchronously, and keeps each message's result by its body.
type burster struct {
	*client.Producer
	t         *testing.T
	client    *client.Client
	topic     string
	unordered bool
	batches   atomic.Int64
	pulls     atomic.Int64
	keys      int
	count     int
	mu        sync.Mutex
	sent      map[string]client.Sent
	errs      map[string]error
}

type dialer = func(ctx context.Context, network, addr string) (net.Conn, error)

// dialOnly makes all connections to one node, unless that is "".
func dialOnly(node string) dialer {
	return func(ctx context.Context, network, addr string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, network, cmp.Or(node, addr))
	}
}

func newBurster(t *testing.T, addr string, opts ...client.ProducerOption) *burster {
	return newBursterThrough(t, addr, dialOnly(""), nil, opts...)
}

// newBursterThrough makes its connections with dial.
func newBursterThrough(t *testing.T, addr string, dial dialer, clientOpts []client.Option, opts ...client.ProducerOption) *burster {
	b := &burster{t: t, topic: "T", keys: 5, sent: map[string]client.Sent{}, errs: map[string]error{}}
	b.client = quiet(t, addr, append(clientOpts, client.WithDialer(func(ctx context.Context, network, addr string) (net.Conn, error) {
		conn, err := dial(ctx, network, addr)
		if err != nil {
			return nil, err
		}
		return batchCounter{conn, &b.batches, &b.pulls}, nil
	}))...)
	var err error
	b.Producer, err = b.client.Producer(append(opts, client.SendLimit(limit))...)
	require.NoError(t, err)
	return b
}

func (b *burster) message() *client.Message {
	b.count++
	name := fmt.Sprintf("%06d", b.count)
	m := &client.Message{Topic: b.topic, Body: []byte(name), Tag: "tag", Keys: []string{name}, Flag: int32(b.count), Properties: map[string]string{"n": name}}
	if !b.unordered {
		m.OrderKey = fmt.Sprint(b.count % b.keys)
	}
	return m
}

func (b *burster) send(ctx context.Context, m *client.Message) {
	name := m.Keys[0]
	b.SendAsync(ctx, m, func(s client.Sent, err error) {
		b.mu.Lock()
		defer b.mu.Unlock()
		b.sent[name] = s
		if err != nil {
			b.errs[name] = err
		}
	})
}

func (b *burster) burst(n int) {
	for range n {
		b.send(b.t.Context(), b.message())
	}
	require.NoError(b.t, b.Flush(within(b.t)))
}

// untilMerged sends until the producer has learned that it may merge, and has done so.
func (b *burster) untilMerged() {
	for before := b.batches.Load(); b.batches.Load() == before; b.burst(200) {
		require.Less(b.t, b.count, 100_000, "nothing is merged")
	}
}

// requireDelivered takes deliveries until each message has come from where its result says.
func (b *burster) requireDelivered(next func() []*client.Delivery) {
	require.Empty(b.t, b.errs)
	require.Len(b.t, b.sent, b.count)
	for missing := maps.Clone(b.sent); len(missing) > 0; {
		for _, d := range next() {
			name := string(d.Body)
			if s := b.sent[name]; s.Queue == d.Queue && s.Offset == d.Offset { // a retry may have stored a copy
				require.Equal(b.t, []string{s.ID, "tag", name, name}, []string{d.ID(), d.Tag(), d.Property("n"), fmt.Sprintf("%06d", d.Flag)})
				delete(missing, name)
			}
		}
	}
}

func (b *burster) requirePushed(group string, opts ...client.ConsumerOption) {
	_, s := consume(b.t, b.client, group, append(opts, client.Subscribe(b.topic, "tag"), client.FromFirst())...)
	b.requireDelivered(func() []*client.Delivery { return []*client.Delivery{s.next(b.t)} })
}

// bursts is a scenario, so it also holds with servers that take no merged sends.
func bursts(t *testing.T, addr string) {
	b := newBurster(t, addr, client.Retries(20))
	b.topic = fresh("bursts")
	b.burst(1)
	for i := range 6 {
		b.unordered = i%2 == 0
		b.burst(200)
	}
	b.requirePushed("G" + b.topic)
}

func TestMergedSendsReachEachKindOfConsumer(t *testing.T) {
	t.Run("three shards", func(t *testing.T) { consumeMerged(t, metaqtest.StartCluster(t), "") })
	t.Run("through a follower", func(t *testing.T) {
		nodes := metaqtest.StartCluster(t, metaqtest.Setting("shards", "1"))
		leader := nodes.Leader("")
		consumeMerged(t, nodes, slices.DeleteFunc(nodes.Nodes(), func(n *metaqtest.Node) bool { return n == leader })[0].Addr())
	})
}

func consumeMerged(t *testing.T, nodes *metaqtest.Cluster, through string) {
	nodes.CreateTopic("T", 2)
	b := newBursterThrough(t, nodes.Addr(), dialOnly(through), nil, client.Retries(100))
	b.untilMerged()
	b.unordered = true
	queues := map[client.Queue]bool{}
	for b.batches.Load() < 12 || len(queues) < 2*len(nodes.Shards()) {
		b.untilMerged()
		for _, s := range b.sent {
			queues[s.Queue] = true
		}
	}
	b.requirePushed("pushed")
	b.requirePushed("everybody", client.Broadcast())

	puller, err := b.client.Puller("pulled", client.FromFirst())
	require.NoError(t, err)
	require.NoError(t, puller.Assign(within(t), slices.Collect(maps.Keys(queues))...))
	b.requireDelivered(func() []*client.Delivery {
		got, err := puller.Poll(within(t), 100)
		require.NoError(t, err)
		return got
	})
	require.NoError(t, puller.Commit(within(t)))
	nodes.WaitLag("pulled", "T", 0)

	receiver, err := b.client.Receiver("popped", client.Subscribe("T", ""), client.FromFirst())
	require.NoError(t, err)
	b.requireDelivered(func() []*client.Delivery {
		got, err := receiver.Receive(within(t), 32)
		require.NoError(t, err)
		require.NoError(t, receiver.Ack(within(t), got...))
		return got
	})
}

// sendCounter is an observer that marks and counts sends.
type sendCounter struct{ stored atomic.Int64 }

func (o *sendCounter) Sending(_ context.Context, _ string, _ *client.Message, set func(name, value string)) func(client.Sent, error) {
	set("observed", "yes")
	return func(s client.Sent, _ error) { o.stored.Add(int64(len(s.OffsetID) / 32)) }
}

func (*sendCounter) Handling(ctx context.Context, _ string, _ *client.Delivery) (context.Context, func(error)) {
	return ctx, nil
}

func TestMergedBatchesTakeTurnsAtTheQueues(t *testing.T) {
	observer := new(sendCounter)
	for _, opts := range [][]client.Option{nil, {client.WithObserver(observer)}} {
		srv := serverWith(t, 4)
		b := newBursterThrough(t, srv.Addr(), dialOnly(""), opts)
		b.unordered = true
		b.untilMerged()
		before := fmt.Sprintf("%06d", b.count)
		b.burst(4000)
		require.Empty(t, b.errs)
		counts := make([]int, 4)
		for _, m := range srv.Messages("T") {
			if m.Keys > before {
				counts[m.Queue]++
			}
			require.Equal(t, opts != nil, m.Properties["observed"] == "yes")
		}
		require.NotContains(t, counts, 0)
		if opts != nil {
			require.EqualValues(t, b.count, observer.stored.Load())
		}
	}
}

func TestACallbackMayWaitForALaterOneOfItsBatch(t *testing.T) {
	b := newBurster(t, serverWith(t, 1).Addr())
	b.untilMerged()
	const n = 300
	var called [n]chan struct{}
	for i := range called {
		called[i] = make(chan struct{})
	}
	for i := range n {
		b.SendAsync(t.Context(), b.message(), func(client.Sent, error) {
			close(called[i])
			if i%100 == 50 {
				<-called[i+1]
			}
		})
	}
	require.NoError(t, b.Flush(within(t)))
	require.Zero(t, b.client.Stats().InFlight)
}

func TestMergingEndsWhenATopicBeginsToDeduplicate(t *testing.T) {
	srv := serverWith(t, 1)
	b := newBurster(t, srv.Addr())
	b.untilMerged()
	srv.CreateTopic("T", 1, "dedup=unique-key")
	before := b.count
	for i := range 400 {
		m := b.message()
		m.ID = fmt.Sprint("id", i/2)
		b.send(t.Context(), m)
	}
	require.NoError(t, b.Flush(within(t)))
	require.Empty(t, b.errs)
	stored := srv.Messages("T")
	require.Len(t, stored, before+200)
	for _, s := range b.sent {
		require.Equal(t, s.ID, stored[s.Offset].ID)
	}
}

func TestMergedSendsAreStoredAsSingleOnesAndInOrder(t *testing.T) {
	srv := serverWith(t, 3)
	b := newBurster(t, srv.Addr(), client.Compress(client.ZLIB, 1<<20))
	_, err := b.Send(t.Context(), &client.Message{Topic: "T", Body: []byte("000000"), Keys: []string{"000000"}, Properties: map[string]string{"n": "000000"}})
	require.NoError(t, err)
	b.untilMerged()
	for i := range 1500 {
		switch m := b.message(); i % 300 {
		case 299:
			_, err := b.Send(t.Context(), m)
			require.NoError(t, err)
		case 199:
			require.NoError(t, b.SendOneWay(t.Context(), m))
		case 99:
			m.Body = append(m.Body, strings.Repeat(" ", 5<<10)...)
			b.send(t.Context(), m)
		default:
			b.send(t.Context(), m)
		}
	}
	require.NoError(t, b.Flush(within(t)))
	require.Empty(t, b.errs)
	stored, last := srv.Messages("T"), map[int]string{}
	require.Len(t, stored, b.count+1)
	var single map[string]string
	for _, m := range stored {
		if m.Keys == "000000" {
			single = m.Properties
		}
	}
	for _, m := range stored {
		require.Greater(t, m.Keys, last[m.Queue])
		last[m.Queue] = m.Keys
		require.Equal(t, []string{m.Keys, m.Keys}, []string{strings.TrimSpace(string(m.Body)), m.Properties["n"]})
		for name := range maps.Keys(single) {
			require.Contains(t, m.Properties, name)
		}
		require.Equal(t, single["CLUSTER"], m.Properties["CLUSTER"])
		if s, async := b.sent[m.Keys]; async {
			require.Equal(t, []any{m.ID, m.Queue, m.Offset, 32}, []any{s.ID, s.Queue.ID, s.Offset, len(s.OffsetID)})
		}
	}
}

func TestMergedBatchesGrowAsFarAsTheServerSays(t *testing.T) {
	for setting, limit := range map[string]int{"1MiB": protocol.MaxMergeBytes, "40KiB": 40 << 10} {
		srv := metaqtest.Start(t, metaqtest.Setting("max-message-bytes", setting))
		srv.CreateTopic("T", 2)
		var largest, packed atomic.Int64
		p := must(quiet(t, srv.Addr(), tapped(func(c *protocol.Command) {
			if _, merged := c.Ext.Get(protocol.FieldMerge); merged {
				largest.Store(max(largest.Load(), int64(len(c.Body))))
				if flag, _ := c.Ext.Get("f"); string(flag) != "0" {
					packed.Add(1)
				}
			}
		})).Producer(client.Compress(client.LZ4, 2000)))
		want := map[string]int{}
		for round := 0; largest.Load() <= protocol.MergeBytes || packed.Load() == 0; round++ {
			require.Less(t, round, 100, "the largest batch has %d bytes, and %d have compressed members", largest.Load(), packed.Load())
			for i := range 600 {
				body := strings.Repeat(fmt.Sprint(i%10), 1000+2000*(i/500))
				want[body]++
				p.SendAsync(t.Context(), toT(body), nil)
			}
			require.NoError(t, p.Flush(within(t)))
		}
		require.LessOrEqual(t, largest.Load(), int64(limit))
		for l := puller(t, quiet(t, srv.Addr()), "G", client.Subscribe("T", ""), client.FromFirst(), client.ReuseMemory()); len(want) > 0; {
			for _, d := range must(l.Poll(within(t), 70)) {
				require.Positive(t, want[string(d.Body)])
				if want[string(d.Body)]--; want[string(d.Body)] == 0 {
					delete(want, string(d.Body))
				}
			}
		}
	}
}

func TestNothingIsMergedWhereAMessageHasAFateOfItsOwn(t *testing.T) {
	for _, attribute := range []string{"dedup=unique-key", "limit.messages=1000000", "limit.size=1KiB", "cleanup.policy=COMPACTION"} {
		srv := metaqtest.Start(t)
		srv.CreateTopic("T", 2, attribute)
		b := newBurster(t, srv.Addr())
		for range 4 {
			b.burst(300)
		}
		require.Empty(t, b.errs, attribute)
		require.Zero(t, b.batches.Load(), attribute)
	}
}

func TestAfterAFailedMergeEachMessageGoesOnAlone(t *testing.T) {
	srv := serverWith(t, 1)
	b := newBurster(t, srv.Addr())
	b.untilMerged()
	undo := srv.Inject(metaqtest.Fault{Request: metaqtest.Send, Code: protocol.RespMessageIllegal})
	b.burst(300)
	undo()
	require.Len(t, b.errs, 300)
	require.Len(t, srv.Messages("T"), b.count-300)

	clear(b.errs)
	b.untilMerged()
	cancelled, cancel := context.WithCancel(t.Context())
	undo = srv.Inject(metaqtest.Fault{Request: metaqtest.Send, Code: protocol.RespSystemBusy})
	for range 300 {
		b.send(cancelled, b.message())
	}
	cancel()
	require.NoError(t, b.Flush(within(t)))
	undo()
	require.Len(t, b.errs, 300)
	require.Zero(t, b.client.Stats().InFlight)
}

func TestMergedSendsOutliveALeader(t *testing.T) {
	nodes := metaqtest.StartCluster(t)
	nodes.CreateTopic("T", 2)
	b := newBurster(t, nodes.Addr(), client.Retries(100))
	b.untilMerged()
	for range 300 {
		b.send(t.Context(), b.message())
	}
	nodes.Leader(nodes.Shards()[0]).Kill()
	b.burst(300)
	require.Empty(t, b.errs)
	stored := map[string]bool{}
	for _, m := range nodes.Messages("T") {
		stored[fmt.Sprint(m.Keys, m.ID, m.Queue, m.Offset)] = true
	}
	require.Len(t, b.sent, b.count)
	for name, s := range b.sent {
		require.True(t, stored[fmt.Sprint(name, s.ID, s.Queue.ID, s.Offset)], name)
	}
	require.Zero(t, b.client.Stats().InFlight)
}

func TestOneRequestCarriesTheSendsOfManyQueues(t *testing.T) {
	srv := serverWith(t, 32)
	lists := make(chan string, 1<<12)
	p := must(quiet(t, srv.Addr(), tapped(func(cmd *protocol.Command) {
		if list, ok := cmd.Ext.Get(protocol.FieldQueues); ok {
			lists <- string(list)
		}
	})).Producer())
	queueOf := map[string]int{}
	for i := range 100 {
		key := fmt.Sprint(i)
		queueOf[key] = must(p.Send(t.Context(), &client.Message{Topic: "T", Body: []byte(key), OrderKey: key})).Queue.ID
	}
	for most, round := 0, 0; most < 10; round++ {
		require.Less(t, round, 1000)
		for key := range queueOf {
			p.SendAsync(t.Context(), &client.Message{Topic: "T", Body: []byte(key), OrderKey: key}, nil)
		}
		require.NoError(t, p.Flush(within(t)))
		for len(lists) > 0 {
			most = max(most, len(slices.Compact(slices.Sorted(strings.SplitSeq(<-lists, ",")))))
		}
	}
	for _, m := range srv.Messages("T") {
		require.Equal(t, queueOf[string(m.Body)], m.Queue)
	}
}

// A server without the extension refuses the queue that the header names.
func TestABatchAcrossQueuesIsSentAgainWithoutCountingAsAnAttempt(t *testing.T) {
	srv := serverWith(t, 4)
	old := rewriting(func(b []byte) []byte { return bytes.ReplaceAll(b, []byte(protocol.FieldQueues), []byte("otherFields")) })
	p := must(quiet(t, srv.Addr(), old.option).Producer(client.Retries(0)))
	count := 0
	for ; old.changes.Load() == 0 || count%200 != 0; count++ {
		require.Less(t, count, 100_000)
		p.SendAsync(t.Context(), &client.Message{Topic: "T", Body: []byte{'0' + byte(count%4)}, OrderKey: fmt.Sprint(count % 4)}, nil)
	}
	require.NoError(t, p.Flush(within(t)))
	stored := srv.Messages("T")
	require.Len(t, stored, count)
	for _, m := range stored {
		require.Equal(t, int(m.Body[0])%4, m.Queue)
	}
}

// rewrites changes what a client writes, and counts that.
type rewrites struct {
	option  client.Option
	changes atomic.Int64
}

func rewriting(rewrite func([]byte) []byte) *rewrites {
	r := new(rewrites)
	r.option = client.WithDialer(func(ctx context.Context, network, addr string) (net.Conn, error) {
		conn, err := new(net.Dialer).DialContext(ctx, network, addr)
		return rewriter{conn, rewrite, &r.changes}, err
	})
	return r
}

type rewriter struct {
	net.Conn
	rewrite func([]byte) []byte
	changes *atomic.Int64
}

func (c rewriter) Write(b []byte) (int, error) {
	changed := c.rewrite(b)
	if !bytes.Equal(changed, b) {
		c.changes.Add(1)
	}
	return c.Conn.Write(changed)
}

func TestCompressedAndPlainBodiesOfAKeyKeepTheirOrder(t *testing.T) {
	srv := serverWith(t, 3)
	b := newBurster(t, srv.Addr(), client.Compress(client.LZ4, 500))
	b.untilMerged()
	for i := range 3000 {
		m := b.message()
		if i%7 < 3 {
			m.Body = append(m.Body, strings.Repeat(" ", 1000)...)
		}
		b.send(t.Context(), m)
	}
	require.NoError(t, b.Flush(within(t)))
	require.Empty(t, b.errs)
	last := map[int]string{}
	for _, m := range srv.Messages("T") {
		require.Greater(t, m.Keys, last[m.Queue])
		last[m.Queue] = m.Keys
	}
}

// The topic begins to deduplicate, so the server refuses merged batches, and their messages are sent alone.
func TestCompressedBodiesAreReadAfterAMergeAndAfterItsRefusal(t *testing.T) {
	for _, with := range []client.Compression{client.ZLIB, client.LZ4, client.ZSTD} {
		srv := serverWith(t, 1)
		b := newBurster(t, srv.Addr(), client.Compress(with, 0))
		b.unordered = true
		b.untilMerged()
		padded := func() {
			for range 500 {
				m := b.message()
				m.Body = append(m.Body, strings.Repeat(" ", 1000)...)
				b.send(t.Context(), m)
			}
			require.NoError(t, b.Flush(within(t)))
		}
		padded()
		srv.CreateTopic("T", 1, "dedup=unique-key")
		padded()
		_, s := consume(t, b.client, "G", client.Subscribe("T", "tag"), client.FromFirst())
		b.requireDelivered(func() []*client.Delivery {
			d := *s.next(t)
			d.Body = bytes.TrimSpace(d.Body)
			return []*client.Delivery{&d}
		})
	}
}

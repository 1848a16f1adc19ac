package client_test

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/client"
	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/metaqtest"
)

// batchCounter counts the batches that a connection writes.
type batchCounter struct {
	net.Conn
	batches *atomic.Int64
}

func (c batchCounter) Write(b []byte) (int, error) {
	c.batches.Add(int64(bytes.Count(b, protocol.AppendField(nil, "m", "true"))))
	return c.Conn.Write(b)
}

// burster sends asynchronously, and keeps each message's result by its body.
type burster struct {
	*client.Producer
	t       *testing.T
	batches atomic.Int64
	count   int
	mu      sync.Mutex
	sent    map[string]client.Sent
	errs    map[string]error
}

func newBurster(t *testing.T, addr string, opts ...client.ProducerOption) *burster {
	b := &burster{t: t, sent: map[string]client.Sent{}, errs: map[string]error{}}
	c := patient(t, addr, client.WithDialer(func(ctx context.Context, network, addr string) (net.Conn, error) {
		conn, err := new(net.Dialer).DialContext(ctx, network, addr)
		if err != nil {
			return nil, err
		}
		return batchCounter{conn, &b.batches}, nil
	}))
	var err error
	b.Producer, err = c.Producer(append(opts, client.SendLimit(limit))...)
	require.NoError(t, err)
	return b
}

func (b *burster) message() *client.Message {
	b.count++
	name := fmt.Sprintf("%06d", b.count)
	return &client.Message{
		Topic: "T", Body: []byte(name), Tag: "tag", Keys: []string{name}, Flag: int32(b.count), OrderKey: fmt.Sprint(b.count % 5), Properties: map[string]string{"n": name},
	}
}

func (b *burster) send(ctx context.Context, m *client.Message) {
	name := m.Keys[0]
	b.SendAsync(ctx, m, func(s client.Sent, err error) {
		b.mu.Lock()
		defer b.mu.Unlock()
		if b.sent[name] = s; err != nil {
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
}

package broker

import (
	"fmt"
	"net/netip"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker/delivery/pulling"
	"github.com/metaqio/metaq/internal/broker/delivery/sending"
	"github.com/metaqio/metaq/internal/broker/delivery/transactions"
	"github.com/metaqio/metaq/internal/broker/state/clients"
	"github.com/metaqio/metaq/internal/broker/support/longpoll"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/shard"
	"github.com/metaqio/metaq/message"
)

// benchBroker is a broker in memory with topic T and group G.
func benchBroker(tb testing.TB) *Broker { return brokerWith(tb, nil) }

// clockedBroker is one whose clock stands at a time (ms) until it is set.
func clockedBroker(tb testing.TB, start int64) (b *Broker, set func(int64)) {
	var now atomic.Int64
	now.Store(start)
	b = brokerWith(tb, now.Load)
	return b, func(ms int64) {
		now.Store(ms)
		b.store.Clock.Set()
	}
}

func brokerWith(tb testing.TB, now func() int64) *Broker {
	tb.Helper()
	conf := Defaults()
	b, _, err := Open(Options{
		Shard:  shard.Options{FS: vfs.NewMem(), Dir: "shard", Durability: shard.Async, SlowSync: time.Hour, SegmentBytes: 64 << 20, RingBytes: 16 << 20, Now: now},
		Config: conf,
	})
	require.NoError(tb, err)
	tb.Cleanup(func() { require.NoError(tb, b.Close()) })
	require.NoError(tb, b.Admin(tester).PutTopic(tb.Context(), entry.Topic{Name: "T", ReadQueues: 4, WriteQueues: 4, Perm: 6}))
	require.NoError(tb, b.Admin(tester).PutGroup(tb.Context(), entry.DefaultGroup("G")))
	return b
}

func benchSend() sending.Request {
	host := netip.MustParseAddrPort("10.0.0.1:5000")
	return sending.Request{
		Topic: []byte("T"), BornTime: 1700000000000, BornHost: host, StoreHost: host, MaxReconsume: -1, Body: make([]byte, 128),
		Properties: []byte("UNIQ_KEY\x01C00002020BB04E0E2F2A93FBE0940000\x02WAIT\x01true\x02TAGS\x01TagA\x02"),
	}
}

// passBatch is a batch as a door uses it again and again.
func passBatch() *shard.Batch {
	batch := &shard.Batch{}
	batch.Done = func(*shard.Batch) {}
	return batch
}

// BenchmarkSend is one message in a pass of its own: checks, encoding, one entry of the log, fold.
func BenchmarkSend(b *testing.B) { benchmarkSend(b, 1) }

// BenchmarkSend64 is a message among 64 of a pass.
func BenchmarkSend64(b *testing.B) { benchmarkSend(b, 64) }

func benchmarkSend(b *testing.B, n int) {
	br := benchBroker(b)
	p, batch, r := br.testPass(), passBatch(), benchSend()
	sent := 0
	b.ReportAllocs()
	for b.Loop() {
		if sent%n == 0 {
			batch.Reset()
			p.Begin(batch)
		}
		r.QueueID = int32(sent & 3)
		if _, err := p.send.Send(admittedSend, &r); err != nil {
			b.Fatal(err)
		}
		if sent++; sent%n == 0 {
			p.End()
		}
	}
	if sent%n != 0 {
		p.End()
	}
}

// BenchmarkEncode is what a message costs in the pass alone: checks, look-ups, encoding.
func BenchmarkEncode(b *testing.B) {
	br := benchBroker(b)
	p, batch, r := br.testPass(), passBatch(), benchSend()
	p.Begin(batch)
	b.ReportAllocs()
	for b.Loop() {
		if len(batch.Msgs) == 64 {
			batch.Msgs, batch.Records, batch.Keys = batch.Msgs[:0], batch.Records[:0], batch.Keys[:0]
		}
		if _, err := p.send.Send(admittedSend, &r); err != nil {
			b.Fatal(err)
		}
	}
	batch.Msgs, batch.Records, batch.Keys = batch.Msgs[:0], batch.Records[:0], batch.Keys[:0]
	p.End()
}

// BenchmarkPull32 is a pull that finds 32 messages in the log's memory, with its commit.
func BenchmarkPull32(b *testing.B) {
	br := benchBroker(b)
	p, batch, r := br.testPass(), passBatch(), benchSend()
	p.Begin(batch)
	for range 2048 {
		_, err := p.send.Send(admittedSend, &r)
		require.NoError(b, err)
	}
	p.End()
	pull := pulling.Request{Group: []byte("G"), Topic: []byte("T"), Max: 32, HasExpression: true, Expression: []byte("*"), ExpressionType: []byte("TAG")}
	var out []byte
	b.ReportAllocs()
	for b.Loop() {
		batch.Reset()
		p.Begin(batch)
		pull.Commit = pull.Offset
		res, err := p.pull.Pull(p.b.admittedRead(), &pull)
		if err != nil || res.Count != 32 {
			b.Fatal(res, err)
		}
		if out, err = res.AppendRecords(out[:0]); err != nil {
			b.Fatal(err)
		}
		pull.Offset = res.Next % 2016
		p.End()
	}
	b.SetBytes(int64(len(out)))
}

// BenchmarkPullByTag is the same with a filter that every second message passes.
func BenchmarkPullByTag(b *testing.B) {
	benchmarkFilteredPull(b, clients.Subscription{Topic: "T", Expression: "TagA"}, 32)
}

// BenchmarkPullBySQL is the same with a condition over properties.
func BenchmarkPullBySQL(b *testing.B) {
	benchmarkFilteredPull(b, clients.Subscription{Topic: "T", Type: "SQL92", Expression: "TAGS = 'TagA' AND n >= 0"}, 32)
}

// BenchmarkScanBySQL looks at 800 messages and finds nothing.
func BenchmarkScanBySQL(b *testing.B) {
	benchmarkFilteredPull(b, clients.Subscription{Topic: "T", Type: "SQL92", Expression: "n < 0 OR TAGS = 'TagC'"}, 0)
}

func benchmarkFilteredPull(b *testing.B, s clients.Subscription, want int) {
	br := benchBroker(b)
	p, batch, r := br.testPass(), passBatch(), benchSend()
	p.Begin(batch)
	for i := range 2048 {
		r.Properties = fmt.Appendf(nil, "UNIQ_KEY\x01C00002020BB04E0E2F2A93FBE0940000\x02WAIT\x01true\x02n\x01%d\x02TAGS\x01Tag%c\x02", i, 'A'+i%2)
		_, err := p.send.Send(admittedSend, &r)
		require.NoError(b, err)
	}
	p.End()
	c := &clients.Client{ID: "c", Peer: quiet{}}
	p.Begin(batch)
	p.b.Clients.Beat(c, &clients.Heartbeat{Consumers: []*clients.Consumer{{Group: "G", Model: clients.Broadcasting, Subscriptions: []clients.Subscription{s}}}})
	p.End()
	pull := pulling.Request{Group: []byte("G"), Topic: []byte("T"), Max: 32, Commit: -1, Client: c, ExpressionType: []byte(s.Type)}
	var out []byte
	b.ReportAllocs()
	for b.Loop() {
		batch.Reset()
		p.Begin(batch)
		res, err := p.pull.Pull(p.b.admittedRead(), &pull)
		if err != nil || res.Count != want {
			b.Fatal(res, err)
		}
		if out, err = res.AppendRecords(out[:0]); err != nil {
			b.Fatal(err)
		}
		p.End()
	}
}

// BenchmarkScanByTag is what tags alone cost: of 10,000 messages that lie behind each other, every hundredth has the tag. "passed/s" are the
// messages that were looked at.
func BenchmarkScanByTag(b *testing.B) {
	const messages = 10_000
	br := benchBroker(b)
	p, batch, r := br.testPass(), passBatch(), benchSend()
	for i := range messages {
		if i%1000 == 0 {
			batch.Reset()
			p.Begin(batch)
		}
		tag := "B"
		if i%100 == 0 {
			tag = "A"
		}
		r.Properties = fmt.Appendf(nil, "UNIQ_KEY\x01C00002020BB04E0E2F2A93FBE0940000\x02WAIT\x01true\x02TAGS\x01%s\x02", tag)
		_, err := p.send.Send(admittedSend, &r)
		require.NoError(b, err)
		if i%1000 == 999 {
			p.End()
		}
	}
	pull := pulling.Request{Group: []byte("G"), Topic: []byte("T"), Max: 32, Commit: -1, HasExpression: true, Expression: []byte("A"), ExpressionType: []byte("TAG")}
	var out []byte
	passed := 0
	b.ReportAllocs()
	for b.Loop() {
		batch.Reset()
		p.Begin(batch)
		res, err := p.pull.Pull(p.b.admittedRead(), &pull)
		if err != nil {
			b.Fatal(err)
		}
		if out, err = res.AppendRecords(out[:0]); err != nil {
			b.Fatal(err)
		}
		p.End()
		passed += int(res.Next - pull.Offset)
		if pull.Offset = res.Next; pull.Offset >= messages {
			pull.Offset = 0
		}
	}
	b.ReportMetric(float64(passed)/b.Elapsed().Seconds(), "passed/s")
}

// BenchmarkTransaction is a half message and its commit, in a pass each.
func BenchmarkTransaction(b *testing.B) {
	br := benchBroker(b)
	p, batch, r := br.testPass(), passBatch(), benchSend()
	r.Properties = append(r.Properties, "TRAN_MSG\x01true\x02PGROUP\x01P\x02"...)
	end := transactions.EndRequest{Group: "P", Decision: entry.Commit, Actor: "p at 10.0.0.1:5000"}
	b.ReportAllocs()
	for b.Loop() {
		batch.Reset()
		p.Begin(batch)
		if _, err := p.send.Send(admittedSend, &r); err != nil {
			b.Fatal(err)
		}
		p.End()
		end.Half, end.Offset = batch.Position(0), batch.Msgs[0].Offset
		batch.Reset()
		p.Begin(batch)
		if put, err := p.txn.End(&end); err != nil || !put {
			b.Fatal(put, err)
		}
		p.End()
	}
}

// BenchmarkCommit is a commit in a pass of its own.
func BenchmarkCommit(b *testing.B) {
	br := benchBroker(b)
	p, batch, r := br.testPass(), passBatch(), benchSend()
	commit := pulling.CommitRequest{Group: []byte("G"), Topic: []byte("T"), QueueID: 0}
	b.ReportAllocs()
	for b.Loop() {
		batch.Reset()
		p.Begin(batch)
		if _, err := p.send.Send(admittedSend, &r); err != nil { // so that there is something to commit
			b.Fatal(err)
		}
		if _, err := p.pull.Commit(&commit); err != nil {
			b.Fatal(err)
		}
		commit.Offset++
		p.End()
	}
}

// benchPoll is a pull that waits, and only tells where to go on.
type benchPoll struct {
	pull  pulling.Waiting
	p     *testPass
	polls *longpoll.List
	next  *message.QueueOffset
}

func (w *benchPoll) Retry(due bool) {
	if got, _ := w.p.pull.Again(w.p.b.admittedRead(), &w.pull, due); got != nil {
		*w.next = got.Next
		w.polls.Remove(&w.pull.Poll)
	}
}

// BenchmarkParkAndWake is a long poll: parked, woken by a send, answered.
func BenchmarkParkAndWake(b *testing.B) {
	br := benchBroker(b)
	p, batch, r := br.testPass(), passBatch(), benchSend()
	pull := pulling.Request{Group: []byte("G"), Topic: []byte("T"), Max: 32, Commit: -1, HasExpression: true, Suspend: time.Minute}
	b.ReportAllocs()
	polls := br.polls.NewList(func() {})
	for b.Loop() {
		batch.Reset()
		p.Begin(batch)
		res, err := p.pull.Pull(p.b.admittedRead(), &pull)
		if err != nil || res.Status != pulling.OffsetOverflowOne && res.Status != pulling.NoMessageInQueue {
			b.Fatal(res, err)
		}
		w := &benchPoll{p: p, polls: polls, next: &pull.Offset}
		if !polls.Add(&w.pull.Poll, w, pull.Suspend, 1) {
			b.Fatal("not parked")
		}
		p.pull.Park(&w.pull, &pull)
		if _, err := p.send.Send(admittedSend, &r); err != nil {
			b.Fatal(err)
		}
		p.End()
		batch.Reset()
		p.Begin(batch)
		polls.Serve()
		p.End()
	}
	if pull.Offset == message.QueueOffset(0) {
		b.Fatal("never woken")
	}
}

// BenchmarkTimedSend64 is a message for later among 64 of a pass.
func BenchmarkTimedSend64(b *testing.B) { benchmarkTimedSend(b, "TIMER_DELAY_SEC\x013600\x02") }

// BenchmarkLevelSend64 is the same with a delay level.
func BenchmarkLevelSend64(b *testing.B) { benchmarkTimedSend(b, "DELAY\x0118\x02") }

func benchmarkTimedSend(b *testing.B, properties string) {
	br := benchBroker(b)
	p, batch, r := br.testPass(), passBatch(), benchSend()
	r.Properties = append(r.Properties, properties...)
	sent := 0
	b.ReportAllocs()
	for b.Loop() {
		if sent%64 == 0 {
			batch.Reset()
			p.Begin(batch)
		}
		if _, err := p.send.Send(admittedSend, &r); err != nil {
			b.Fatal(err)
		}
		if sent++; sent%64 == 0 {
			p.End()
		}
	}
	if sent%64 != 0 {
		p.End()
	}
}

// BenchmarkDeliver is a delayed message that is due, among many: read, copied, stored, folded.
func BenchmarkDeliver(b *testing.B) {
	now := time.Now().UnixMilli()
	br, setClock := clockedBroker(b, now)
	p, batch, r := br.testPass(), passBatch(), benchSend()
	r.Properties = append(r.Properties, "TIMER_DELAY_SEC\x013600\x02"...)
	b.ReportAllocs()
	b.ResetTimer()
	for left := b.N; left > 0; {
		b.StopTimer()
		setClock(now)
		n := min(left, 1<<15)
		for sent := 0; sent < n; {
			batch.Reset()
			p.Begin(batch)
			for range min(64, n-sent) {
				if _, err := p.send.Send(admittedSend, &r); err != nil {
					b.Fatal(err)
				}
				sent++
			}
			p.End()
		}
		left -= n
		setClock(now + 3700_000)
		b.StartTimer()
		if err := br.delays.Tend(b.Context()); err != nil {
			b.Fatal(err)
		}
		if br.timers.Len() > 0 {
			b.Fatal("not all are delivered")
		}
	}
}

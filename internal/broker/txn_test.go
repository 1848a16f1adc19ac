package broker

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker/delivery/transactions"
	"github.com/metaqio/metaq/internal/broker/state/clients"
	"github.com/metaqio/metaq/internal/broker/state/store"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/shard"
	"github.com/metaqio/metaq/internal/storage/view/queue"
	"github.com/metaqio/metaq/message"
)

// asked keeps what a producer is asked.
type asked struct {
	quiet
	checks []*clients.TransactionCheck
}

func (a *asked) CheckTransaction(c *clients.TransactionCheck) { a.checks = append(a.checks, c) }

// keys are the keys of the transactions that were asked about.
func (a *asked) keys() (out []string) {
	for _, c := range a.checks {
		out = append(out, c.Key)
	}
	return out
}

// halfOf sends a half message of group P and returns a commit of it.
func halfOf(t testing.TB, b *Broker, topic, key string) transactions.EndRequest {
	t.Helper()
	r := benchSend()
	r.Topic, r.Properties = []byte(topic), []byte("TRAN_MSG\x01true\x02PGROUP\x01P\x02UNIQ_KEY\x01"+key+"\x02")
	sent, err := b.sending.Send(t.Context(), admittedSend, &r)
	require.NoError(t, err)
	return transactions.EndRequest{Half: sent.Positions[0], Offset: sent.Offset, Group: "P", Decision: entry.Commit, Actor: "test"}
}

func (b *Broker) produce(peer clients.Peer, id, group string) {
	p := b.testPass()
	p.Begin(&shard.Batch{})
	p.b.Clients.Beat(&clients.Client{ID: id, Peer: peer}, &clients.Heartbeat{Producers: []string{group}})
	p.End()
}

// end is the number of messages in a queue.
func (b *Broker) end(topic string, id int32) message.QueueOffset {
	b.store.Shard.RLock()
	defer b.store.Shard.RUnlock()
	return b.store.Queues.Topic([]byte(topic)).Queues[id].End()
}

// C093: half messages that cannot be read are passed over, and come again later; the others are asked about.
func TestC093ABadHalfMessageStopsNobody(t *testing.T) {
	b := benchBroker(t)
	c := *b.Config()
	c.TransactionTimeout, c.TransactionInterval, c.TransactionChecks = 0, time.Minute, 2
	b.Configure(c)
	peer := &asked{}
	b.produce(peer, "p", "P")
	first := halfOf(t, b, "T", "first")
	bad := message.AppendRecord(nil, &message.Record{Topic: []byte(message.TopicHalf), Properties: []byte("PGROUP\x01P\x02")})
	for i := range 3 { // positions that are not there; nobody else folds yet
		_, err := shard.FoldBytes(b.txns, shard.At{Position: 1<<40 + message.Position(i)*1000, Time: 1}, bad)
		require.NoError(t, err)
	}
	before := b.store.Now()
	require.NoError(t, b.transactions.Tend(t.Context()))
	require.Equal(t, []string{"first"}, peer.keys())
	o, ok := b.txns.Get(1 << 40)
	require.True(t, ok, "it is kept for an operator")
	require.Zero(t, o.Checks, "nobody was asked")
	require.Greater(t, o.Next, before+15*time.Minute.Milliseconds())
	list := b.transactions.List(first.Half, "P", 10)
	require.Equal(t, 4, list.Open)
	require.Len(t, list.Transactions, 3)
	require.NotEmpty(t, list.Transactions[0].Problem)

	require.NoError(t, b.transactions.Tend(t.Context()))
	require.Len(t, peer.checks, 1, "a minute later again")
	next, _ := b.txns.Get(first.Half)
	require.WithinRange(t, time.UnixMilli(next.Next).Add(-time.Minute), time.UnixMilli(before), time.UnixMilli(b.store.Now()))
}

// A group is asked about a bounded number of bytes at a time, about one message at least.
func TestProducersAreNotFlooded(t *testing.T) {
	b := benchBroker(t)
	c := *b.Config()
	c.TransactionTimeout = 0
	b.Configure(c)
	peer := &asked{}
	b.produce(peer, "p", "P")
	for i := range 5 {
		r := benchSend()
		r.Body = make([]byte, 600_000)
		r.Properties = []byte("TRAN_MSG\x01true\x02PGROUP\x01P\x02UNIQ_KEY\x01" + strconv.Itoa(i) + "\x02")
		_, err := b.sending.Send(t.Context(), admittedSend, &r)
		require.NoError(t, err)
	}
	for i := range 5 {
		require.NoError(t, b.transactions.Tend(t.Context()))
		require.Len(t, peer.checks, i+1)
	}
	require.Equal(t, []string{"0", "1", "2", "3", "4"}, peer.keys())

	var keys []string
	for next, page := message.Position(-1), 0; page == 0 || next != 0; page++ {
		list := b.transactions.List(next, "P", 2)
		require.LessOrEqual(t, len(list.Transactions), 2)
		for _, one := range list.Transactions {
			keys = append(keys, one.Key)
		}
		next = list.Next
	}
	require.Equal(t, peer.keys(), keys)
	require.Empty(t, b.transactions.List(-1, "Q", 2).Transactions)
}

// What nobody has decided for longer than messages are kept is given up, and nothing is lost.
func TestOldHalfMessagesAreGivenUp(t *testing.T) {
	var ahead atomic.Int64
	b := brokerWith(t, func() int64 { return time.Now().UnixMilli() + ahead.Load() })
	h := halfOf(t, b, "T", "kept")
	require.NoError(t, b.transactions.Tend(t.Context()))
	require.Equal(t, 1, b.txns.Len())
	ahead.Store(b.Config().RetentionTime.Milliseconds() + 1000)
	require.NoError(t, b.transactions.Tend(t.Context()))
	require.Equal(t, 1, b.txns.Len(), "the clock may be wrong")
	b.store.Clock.Set()
	require.NoError(t, b.transactions.Tend(t.Context()))
	require.Zero(t, b.txns.Len())
	require.Equal(t, message.QueueOffset(1), b.end(message.TopicTransactionStale, 0))
	require.ErrorContains(t, b.transactions.End(t.Context(), &h), "was given up")
}

// The power fails while transactions are decided from all sides. What was acknowledged is so afterwards; nothing has two
// outcomes; what has no outcome is open and can be decided.
func TestDecisionsSurvivePowerCuts(t *testing.T) {
	for seed := range uint64(8) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) { powerCut(t, rand.New(rand.NewPCG(seed, 5))) })
	}
}

func openOn(t *testing.T, fs vfs.FS) *Broker {
	b, _, err := Open(Options{
		Shard:  shard.Options{FS: fs, Dir: "shard", SlowSync: time.Hour, SegmentBytes: 1 << 20, RingBytes: 1 << 20, CheckpointBytes: 20_000},
		Config: Defaults(),
	})
	require.NoError(t, err)
	return b
}

func powerCut(t *testing.T, rng *rand.Rand) {
	fs := vfs.NewCrashableMem()
	b := openOn(t, fs)
	require.NoError(t, b.Admin(tester).PutTopic(t.Context(), entry.Topic{Name: "T", ReadQueues: 1, WriteQueues: 1, Perm: 6}))
	const halves = 60
	var all []transactions.EndRequest
	for i := range halves {
		all = append(all, halfOf(t, b, "T", strconv.Itoa(i)))
	}
	var mu sync.Mutex
	acked := map[message.Position]entry.Decision{}
	enough, cut := 1+rng.IntN(halves), make(chan struct{})
	var deciders sync.WaitGroup
	ctx, stop := context.WithCancel(t.Context())
	for d := range 3 {
		pick := rand.New(rand.NewPCG(rng.Uint64(), uint64(d)))
		deciders.Go(func() {
			for _, i := range pick.Perm(halves) {
				r := all[i]
				r.Decision = entry.Decision(1 + pick.IntN(2))
				if b.transactions.End(ctx, &r) != nil {
					continue
				}
				mu.Lock()
				acked[r.Half] = r.Decision
				if len(acked) == enough {
					enough = -1
					close(cut)
				}
				mu.Unlock()
			}
		})
	}
	<-cut
	mu.Lock()
	before := maps.Clone(acked)
	crashed := fs.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: rng.IntN(101), RNG: rng})
	mu.Unlock()
	deciders.Wait()
	stop()
	require.NoError(t, b.Close())

	b = openOn(t, crashed)
	defer func() { require.NoError(t, b.Close()) }()
	for i, h := range all {
		copies := b.copiesOf(t, "T", strconv.Itoa(i))
		_, open := b.txns.Get(h.Half)
		switch d, known := before[h.Half]; {
		case known:
			require.False(t, open)
			require.Equal(t, map[entry.Decision]int{entry.Commit: 1, entry.Rollback: 0}[d], copies, "half message %d was %v", i, d)
		case open:
			require.Zero(t, copies)
			require.NoError(t, b.transactions.End(t.Context(), &h))
			require.Equal(t, 1, b.copiesOf(t, "T", strconv.Itoa(i)))
		default:
			e, ok := b.txns.Ended(h.Half)
			require.True(t, ok)
			require.Equal(t, map[entry.Decision]int{entry.Commit: 1, entry.Rollback: 0}[e.Decision], copies)
		}
	}
}

// copiesOf counts the messages of a topic with a unique key.
func (b *Broker) copiesOf(t *testing.T, topic, key string) (n int) {
	t.Helper()
	for off := range b.end(topic, 0) {
		var e [1]queue.Entry
		b.store.Shard.RLock()
		q := b.store.Queues.Topic([]byte(topic)).Queues[0]
		found, err := q.Read(off, e[:])
		stored := q.Stored()
		b.store.Shard.RUnlock()
		if err != nil {
			found, err = stored.Read(off, e[:])
		}
		require.NoError(t, err)
		require.Equal(t, 1, found)
		rec, err := b.store.Record(e[0])
		require.NoError(t, err)
		if k, _ := message.Property(rec.Properties, message.PropertyUniqueKey); string(k) == key {
			n++
		}
	}
	return n
}

// A decision that was found possible in one term is void in another.
func TestADecisionBelongsToItsTerm(t *testing.T) {
	b := benchBroker(t)
	h := halfOf(t, b, "T", "K")
	p, batch := b.testPass(), passBatch()
	p.Begin(batch)
	p.tx.Term++ // as if the views were those of another leadership
	put, err := p.txn.End(&h)
	require.NoError(t, err)
	require.True(t, put)
	require.ErrorIs(t, p.store(t), shard.ErrNotLeader)
	require.Equal(t, 1, b.txns.Len())
	require.Zero(t, b.end("T", 0))
	require.NoError(t, b.transactions.End(t.Context(), &h), "it is free again")
	batch.Reset()
	p.Begin(batch)
	p.tx.Term = 0
	_, err = p.txn.End(&h)
	require.Equal(t, refusal.NotLeading, refusal.Of(err).Reason)
	require.False(t, p.End())
}

// Within a pass the second decision of a half message has to wait for the first.
func TestDecisionsOfOnePassWaitForEachOther(t *testing.T) {
	b := benchBroker(t)
	h := halfOf(t, b, "T", "K")
	again := h
	again.Decision = entry.Rollback
	p, batch := b.testPass(), passBatch()
	p.Begin(batch)
	put, err := p.txn.End(&h)
	require.NoError(t, err)
	require.True(t, put)
	_, err = p.txn.End(&again)
	require.ErrorIs(t, err, store.ErrCold)
	waits := make(chan error, 1)
	go func() { waits <- b.transactions.End(t.Context(), &again) }()
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	require.ErrorIs(t, b.transactions.End(ctx, &again), context.Canceled)
	require.NoError(t, p.store(t))
	require.Equal(t, refusal.IllegalOperation, refusal.Of(<-waits).Reason)
	require.Equal(t, message.QueueOffset(1), b.end("T", 0))
	require.NoError(t, b.transactions.End(ctx, &h), "it is free again, so nothing is waited for")
}

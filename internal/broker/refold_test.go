package broker

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker/admin"
	"github.com/metaqio/metaq/internal/broker/delivery/popping"
	"github.com/metaqio/metaq/internal/broker/delivery/pulling"
	"github.com/metaqio/metaq/internal/broker/delivery/retries"
	"github.com/metaqio/metaq/internal/broker/delivery/transactions"
	"github.com/metaqio/metaq/internal/broker/state/clients"
	"github.com/metaqio/metaq/internal/broker/state/records"
	"github.com/metaqio/metaq/internal/storage/commitlog"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/kv"
	"github.com/metaqio/metaq/internal/storage/shard"
	"github.com/metaqio/metaq/internal/storage/view/dedup"
	"github.com/metaqio/metaq/internal/storage/view/key"
	"github.com/metaqio/metaq/internal/storage/view/queue"
	"github.com/metaqio/metaq/internal/storage/view/setting"
	"github.com/metaqio/metaq/message"
)

// A broker does all sorts of things at random. Then the log that it has written is
// folded again: in one go, and with crashes and restarts at random places of folds
// and checkpoints. Both give the keys and values that the broker itself has kept,
// which folded inline what it had at hand.
func TestC195ALogFoldsToTheSameViewsWhateverHappens(t *testing.T) {
	folded := map[entry.Kind]bool{}
	for seed := range uint64(6) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			fs := vfs.NewMem()
			randomWork(t, fs, rand.New(rand.NewPCG(seed, 1)))
			var frames []commitlog.Frame
			require.NoError(t, commitlog.Walk("shard/log", fs, 0, func(_ string, f commitlog.Frame) error {
				if f.Kind == commitlog.KindMessages {
					f.Payload = append([]byte(nil), f.Payload...)
					frames = append(frames, f)
				}
				return nil
			}))
			want := dump(t, fs, "shard/views", frames)
			require.NotEmpty(t, want)
			for name, rng := range map[string]*rand.Rand{"in one go": nil, "interrupted": rand.New(rand.NewPCG(seed, 2))} {
				r := &refold{fs: vfs.NewMem(), frames: frames, rng: rng, kinds: folded}
				r.run(t)
				require.Equal(t, want, dump(t, r.fs, "views", frames), name)
			}
		})
	}
	//nolint:staticcheck // QF1010 takes the kinds for text, because they are bytes; they have names
	require.Equal(t, fmt.Sprint(entry.Kinds()), fmt.Sprint(slices.Sorted(maps.Keys(folded))), "randomWork has a broker write commands of every kind")
}

const segment = 1 << 20 // bytes

// toggleRetention may have a topic begin or cease to outlive the log.
func toggleRetention(t *testing.T, b *Broker, name string, rng *rand.Rand) {
	was, there := b.store.Topic(name)
	if !there || rng.IntN(2) != 0 {
		return
	}
	change := map[string]string{"+" + entry.AttributeRetentionTime: entry.RetentionForever}
	if was.Attributes[entry.AttributeRetentionTime] != "" {
		change = map[string]string{"-" + entry.AttributeRetentionTime: ""}
	}
	was.Attributes = change
	require.NoError(t, b.Admin(tester).PutTopic(t.Context(), was))
	require.NoError(t, b.retention.UpdateRetained(t.Context()))
}

// randomWork has a broker do things, ends it in order, and leaves its log and views on fs.
func randomWork(t *testing.T, fs vfs.FS, rng *rand.Rand) {
	conf := Defaults()
	conf.TransactionTimeout, conf.TransactionInterval, conf.CompactionLag = time.Millisecond, time.Millisecond, 0
	for i := range conf.DelayLevels {
		conf.DelayLevels[i] = time.Duration(1+i%3*20) * time.Millisecond
	}
	b, _, err := Open(Options{
		Shard: shard.Options{
			FS: fs, Dir: "shard", Durability: shard.Async, SlowSync: time.Hour, SegmentBytes: segment, RingBytes: 1 << 20, CheckpointBytes: 30_000 + rng.Int64N(100_000),
			Packing: packAll,
		},
		Config: conf, IndexMemory: 5000,
	})
	require.NoError(t, err)
	ctx, cancel := testContext(t)
	ended := make(chan error, 1)
	go func() { ended <- b.Run(ctx) }()
	p := b.testPass()
	p.Begin(&shard.Batch{})
	p.b.Clients.Beat(&clients.Client{ID: "p", Peer: quiet{}}, &clients.Heartbeat{Producers: []string{"P0"}})
	p.End()
	x := &randomTransactions{b: b, rng: rng}
	serials := map[int64]int64{}
	for range 1500 {
		name := fmt.Sprint("T", rng.IntN(5))
		g := fmt.Sprint("G", rng.IntN(4))
		switch rng.IntN(40) {
		case 0:
			mode := []string{"off", "unique-key", "unique-key", "key:ID"}[rng.IntN(4)]
			require.NoError(t, b.Admin(tester).PutTopic(ctx, entry.Topic{
				Name: name, ReadQueues: 1 + rng.Int32N(4), WriteQueues: 1 + rng.Int32N(4), Perm: 6,
				Attributes: map[string]string{"+" + dedup.AttributeMode: mode, "+" + dedup.AttributeCount: fmt.Sprint(1000 + rng.IntN(2))},
			}))
		case 1:
			require.NoError(t, b.Admin(tester).DeleteTopic(ctx, name))
		case 2:
			require.NoError(t, b.Registry.EnsureGroups(ctx, []string{g}))
		case 3:
			require.NoError(t, b.Admin(tester).DeleteGroup(ctx, g, rng.IntN(2) == 0))
		case 4:
			_, _ = b.Admin(tester).ResetGroup(ctx, &admin.ResetRequest{Group: g, Topic: name, QueueID: -1, Offset: -1, Timestamp: -1})
		case 5:
			_ = b.retries.SendBack(ctx, &retries.Request{Group: g, Position: message.Position(rng.Int64N(int64(b.store.Shard.Applied()))), DelayLevel: rng.Int32N(4) - 1, MaxReconsume: -1})
		case 6:
			_, _ = b.Commit(ctx, tester, &pulling.CommitRequest{Group: []byte(g), Topic: []byte(name), QueueID: rng.Int32N(4), Offset: message.QueueOffset(rng.Int64N(300))})
		case 7:
			x.cold(t, ctx)
			require.NoError(t, b.store.Do(ctx, randomArchiving(b, rng)))
		case 8:
			require.NoError(t, b.Admin(tester).AuditSettings(ctx, map[string]string{"a": name}))
			require.NoError(t, b.ChangeSettings(ctx, "", b.Settings(), map[setting.Key]string{{Scope: "kv/N", Name: name}: "", {Scope: "kv/N", Name: "last"}: name}))
			require.NoError(t, b.Records.Write(ctx, records.Table[string](g).Put(name, g), records.Table[string]("G0").Delete(name)))
			require.NoError(t, b.StoreOverrides(ctx, []entry.Override{{Name: g, Value: name}}))
			require.NoError(t, b.store.Do(ctx, &entry.DeleteOffsets{Group: g, Topic: name}))
			require.NoError(t, b.Admin(tester).AuditExternalChange(ctx, "test", name))
			_ = b.popping.SetPopMode(ctx, &entry.PopMode{Group: g, Topic: name, Pop: true})
		case 9: // of the first segment, so that it stays
			require.NoError(t, b.store.Do(ctx, &entry.DropLog{Before: min(b.store.Shard.Applied()/message.Position(2+rng.IntN(20)), segment-1)}))
		case 10:
			toggleRetention(t, b, name, rng)
			_ = b.store.Do(ctx, &entry.TrimQueues{Topic: name, Items: []entry.QueueAt{{Queue: rng.Int32N(5), Offset: message.QueueOffset(rng.Int64N(300))}}})
		case 11:
			light := fmt.Sprint(message.LightPrefix, rng.IntN(20))
			if rng.IntN(4) == 0 {
				require.NoError(t, b.Admin(tester).DeleteTopic(ctx, light))
			}
			require.NoError(t, b.Registry.EnsureLights(ctx, []byte(light)))
		case 12:
			randomCompaction(t, b, ctx, rng)
		case 13:
			client, queue := fmt.Sprint("c", rng.IntN(2)), []clients.QueueID{{Topic: name, Queue: rng.Int32N(4)}}
			b.Clients.Locks.UnlockQueues(g, fmt.Sprint("c", rng.IntN(2)), queue)
			p.Begin(&shard.Batch{})
			b.Clients.Locks.LockQueues(p.tx, g, client, queue)
			p.End()
			require.NoError(t, b.Clients.Locks.StoreOwners(ctx))
		case 14: // filters the messages that wait in message groups again
			_ = b.popping.Warm(ctx, &popping.Request{Group: []byte("G2"), Topic: []byte(name), QueueID: -1, ByMessageGroup: true, Expression: []byte("TagA")})
		case 15: // as an import does
			_ = b.store.Do(ctx, &entry.SkipOffsets{Topic: name, Items: []entry.QueueAt{{Queue: rng.Int32N(5), Offset: message.QueueOffset(rng.Int64N(300))}}})
			require.NoError(t, b.store.Do(ctx, &entry.Backdate{Oldest: rng.Int64N(1 << 40)}))
		case 16:
			xid := fmt.Sprintf("1:%04x:", rng.IntN(1000))
			require.NoError(t, b.store.Do(ctx, &entry.PrepareBranch{XID: xid, Owner: g}))
			_ = b.Branches.Intervene(ctx, operator, xid, entry.Decision(rng.IntN(3)))
			_ = b.Branches.End(ctx, tester, xid, entry.Commit)
		case 17: // most of these are repeated, out of sequence or fenced
			topic, _ := b.store.Topic(name)
			_, _ = b.Append(ctx, tester, &AppendRequest{
				QueueRef: QueueRef{Topic: name, TopicID: topic.ID, Queue: rng.Int32N(2)}, Members: message.AppendBatchMember(nil, 0, []byte(g), nil), BornTimes: []int64{1},
				Sequence: &Sequence{Producer: rng.Int64N(2), Epoch: rng.Int32N(2), First: rng.Int32N(3)},
			})
		case 18, 19, 20:
			randomProducerTransaction(t, b, rng, name, serials)
		default:
			randomPass(p, rng, name, g, x)
		}
	}
	require.NotZero(t, b.store.Shard.Stats.Duplicates.Load())
	require.NotZero(t, x.inLights())
	require.NotZero(t, b.Stats.Ended[entry.Commit].Load()*b.Stats.Ended[entry.Resume].Load(), "some transactions of each kind")
	require.NoError(t, b.Registry.EnsureGroups(ctx, []string{"G0"}))
	require.NoError(t, b.Admin(tester).PutTopic(ctx, entry.Topic{Name: "T0", ReadQueues: 4, WriteQueues: 4, Perm: 6}))
	require.Eventually(t, func() bool { // chance may have acknowledged all that was popped
		randomPass(p, rng, "T0", "G0", x)
		return b.Stats.PopRetries.Load() > 0
	}, time.Minute, 5*time.Millisecond)
	randomPass(p, rng, "T0", "G0", x)
	cancel()
	require.NoError(t, <-ended)
	require.NoError(t, b.Close())
}

// randomProducerTransaction adds a batch to the transaction of one of a few producers, or ends that transaction.
func randomProducerTransaction(t *testing.T, b *Broker, rng *rand.Rand, name string, serials map[int64]int64) {
	producer := 10 + rng.Int64N(3)
	txn := entry.ProducerTransaction{Producer: producer, Serial: serials[producer] + 1, ID: fmt.Sprint("job-", producer)}
	if rng.IntN(5) == 0 {
		serials[producer]++
		if rng.IntN(4) != 0 { // otherwise the next transaction finds this one open
			_, err := b.EndProducerTransaction(t.Context(), &EndRequest{EndProducerTransaction: entry.EndProducerTransaction{Producer: producer, Serial: txn.Serial, Commit: rng.IntN(2) == 0}})
			require.NoError(t, err)
		}
		return
	}
	topic, _ := b.store.Topic(name)
	_, _ = b.Append(t.Context(), tester, &AppendRequest{ // the topic may be missing, or deduplicate
		QueueRef: QueueRef{Topic: name, TopicID: topic.ID, Queue: rng.Int32N(2)}, Members: message.AppendBatchMember(nil, 0, []byte(name), nil), BornTimes: []int64{1},
		Sequence: &Sequence{Producer: rng.Int64()}, Transaction: &txn,
	})
}

// randomCompaction sends to a topic that keeps the newest of each key, and compacts it.
func randomCompaction(t *testing.T, b *Broker, ctx context.Context, rng *rand.Rand) {
	const name = "C"
	if rng.IntN(5) == 0 {
		require.NoError(t, b.Admin(tester).DeleteTopic(ctx, name))
	}
	if _, ok := b.store.Topic(name); !ok {
		require.NoError(t, b.Admin(tester).PutTopic(ctx, entry.Topic{
			Name: name, ReadQueues: 2, WriteQueues: 2, Perm: 6, Attributes: map[string]string{"+" + entry.AttributeCleanup: entry.Compaction},
		}))
	}
	for range 20 {
		r := benchSend()
		r.Topic, r.QueueID, r.Properties = []byte(name), rng.Int32N(2), fmt.Appendf(nil, "KEYS\x01%d\x02", rng.IntN(8))
		_, err := b.sending.Send(ctx, admittedSend, &r)
		require.NoError(t, err)
	}
	require.NoError(t, b.retention.CompactTopic(ctx, name))
}

// randomPass sends, pulls and commits in one pass.
func randomPass(p *testPass, rng *rand.Rand, name, g string, x *randomTransactions) {
	var halves []int
	done := make(chan struct{})
	var pops []*popping.Popped
	var receipts []popping.Acked
	batch := &shard.Batch{Done: func(b *shard.Batch) { // with Run, somebody else may hold the tail
		x.pops.landed(p, b, pops, receipts)
		close(done)
	}}
	p.Begin(batch)
	for range rng.IntN(4) {
		r := benchSend()
		r.Topic, r.QueueID, r.Body = []byte(name), rng.Int32N(5)-1, make([]byte, rng.IntN(300))
		if rng.IntN(4) > 0 {
			r.Properties = []byte(fmt.Sprintf("UNIQ_KEY\x01K%d\x02ID\x01%d\x02TAGS\x01a\x02", rng.IntN(2000), rng.IntN(500)))
		}
		r.Properties = message.AppendProperty(r.Properties, message.PropertyShardingKey, fmt.Sprint(rng.IntN(5)))
		if a := rng.IntN(20); a < 10 {
			r.Properties = message.AppendProperty(r.Properties, message.PropertyMultiDispatch, fmt.Sprintf("%s%d,%s%d", message.LightPrefix, a, message.LightPrefix, a+1+rng.IntN(9)))
		}
		switch rng.IntN(8) {
		case 0:
			r.Properties = message.AppendProperty(r.Properties, message.PropertyDelayLevel, fmt.Sprint(1+rng.IntN(18)))
		case 1:
			r.Properties = message.AppendProperty(r.Properties, message.PropertyTimerDelayMs, fmt.Sprint(rng.IntN(5000)))
		case 2:
			r.Topic = []byte(message.TopicTimer) // refused
		case 3:
			r.Properties = message.AppendProperty(r.Properties, message.PropertyTimerOutMs, "1")
		case 4:
			r.Batch, r.Body = true, nil
			for range rng.IntN(5) {
				r.Body = message.AppendBatchMember(r.Body, 0, make([]byte, rng.IntN(50)), []byte("TAGS\x01a\x02TAGS\x01b\x02INNER_MULTI_DISPATCH\x01%LMQ%1"))
			}
		case 5, 6:
			r.Properties = message.AppendProperty(message.AppendProperty(r.Properties, message.PropertyHalf, "true"), message.PropertyProducerGroup, fmt.Sprint("P", rng.IntN(2)))
			if _, err := p.send.Send(admittedSend, &r); err == nil {
				halves = append(halves, len(batch.Msgs)-1)
			}
			continue
		}
		_, _ = p.send.Send(admittedSend, &r)
	}
	for range rng.IntN(3) {
		if r, ok := x.any(); ok {
			_, _ = p.txn.End(&r)
		}
	}
	pull := pulling.Request{Group: []byte(g), Topic: []byte(name), QueueID: rng.Int32N(4), Offset: message.QueueOffset(rng.Int64N(100)), Max: 32, Commit: message.QueueOffset(rng.Int64N(100)), HasExpression: true}
	_, _ = p.pull.Pull(p.b.admittedRead(), &pull)
	_, _ = p.pull.Commit(&pulling.CommitRequest{Group: []byte(g), Topic: []byte(name), QueueID: rng.Int32N(4), Offset: message.QueueOffset(rng.Int64N(200))})
	pops, receipts = x.pops.pass(p, rng, name, g)
	if p.End() {
		<-done
	}
	for _, h := range halves {
		x.sent = append(x.sent, transactions.EndRequest{Half: batch.Position(h), Offset: batch.Msgs[h].Offset})
	}
}

// inLights counts the messages in light queues.
func (x *randomTransactions) inLights() (n int) {
	x.b.store.Shard.RLock()
	defer x.b.store.Shard.RUnlock()
	for i := range 20 {
		if t := x.b.store.Queues.Topic(fmt.Append(nil, message.LightPrefix, i)); t != nil {
			n += int(t.Queues[0].End())
		}
	}
	return n
}

// randomTransactions are half messages that were sent.
type randomTransactions struct {
	b    *Broker
	rng  *rand.Rand
	sent []transactions.EndRequest
	pops randomPops
}

// randomPops are receipts of what was popped.
type randomPops struct{ out []popping.Receipt }

// pass pops, acknowledges and hides.
func (x *randomPops) pass(p *testPass, rng *rand.Rand, name, g string) (pops []*popping.Popped, receipts []popping.Acked) {
	for range rng.IntN(3) {
		r := popping.Request{Group: []byte(g), Topic: []byte(name), QueueID: rng.Int32N(4) - 1, Max: rng.Int32N(33), Invisible: rng.Int64N(80), Order: g == "G3", Attempt: fmt.Append(nil, rng.IntN(2))}
		r.ByMessageGroup, r.Renew = g == "G2" || rng.IntN(20) == 0, rng.IntN(2) == 0
		if rng.IntN(3) == 0 {
			r.ExpressionType, r.Expression = []byte("TAG"), []byte("a")
		}
		if got, err := p.pop.Pop(p.b.admittedRead(), &r); err == nil && got.Writes() {
			pops = append(pops, got)
		}
	}
	for range rng.IntN(6) {
		if len(x.out) == 0 {
			break
		}
		r := x.out[rng.IntN(len(x.out))]
		if rng.IntN(4) == 0 {
			r.Bits = 1
			change := []func(*popping.Receipt, int64) (popping.Acked, error){p.pop.Hide, p.pop.Postpone}[rng.IntN(2)]
			if a, err := change(&r, rng.Int64N(100)); err == nil {
				receipts = append(receipts, a)
			}
		} else if rng.IntN(4) == 0 {
			item := entry.Acked{Queue: r.Queue, Time: r.Time, Base: r.Base, Bits: r.Bits}
			p.tx.Batch.Command(&entry.RenewPops{Group: string(r.Group), Topic: string(r.Topic), Items: []entry.Acked{item}, Until: r.Time + 100})
		} else if a, put, _ := p.pop.Ack(&r); put {
			receipts = append(receipts, a)
		}
	}
	return pops, receipts
}

func (x *randomPops) landed(p *testPass, b *shard.Batch, pops []*popping.Popped, receipts []popping.Acked) {
	if len(pops)+len(receipts) > 0 {
		p.b.popping.CompleteBatch(b, pops, receipts)
	}
	for _, got := range pops {
		for i := range got.Parts {
			for _, off := range got.Offsets(i) {
				r := got.Receipt(i, off)
				r.Bits += 2 * uint64(off%2)
				x.out = append(x.out, r)
			}
		}
		p.pop.Recycle(got)
	}
	x.out = x.out[max(0, len(x.out)-200):]
}

// any is some decision of some half message, which may be decided already.
func (x *randomTransactions) any() (transactions.EndRequest, bool) {
	if len(x.sent) == 0 {
		return transactions.EndRequest{}, false
	}
	r := x.sent[max(0, len(x.sent)-1-x.rng.IntN(20))]
	r.Decision, r.Group, r.Answer = entry.Decision(1+x.rng.IntN(2)), fmt.Sprint("P", x.rng.IntN(2)), x.rng.IntN(2) == 0
	return r, true
}

// cold decides one, gives up one, and resumes one that was given up.
func (x *randomTransactions) cold(t *testing.T, ctx context.Context) {
	b := x.b
	if r, ok := x.any(); ok {
		_ = b.transactions.End(ctx, &r)
	}
	if r, ok := x.any(); ok { // the broker itself begins to ask after a second
		require.NoError(t, b.store.Do(ctx, &entry.CheckTransaction{Half: r.Half, Checks: 1 + x.rng.Int32N(3), Next: b.store.Now() + x.rng.Int64N(1000)}))
	}
	b.store.Shard.RLock()
	o, ok := b.txns.Oldest()
	q := b.store.Queues.Topic([]byte(message.TopicTransactionStale)).Queues[0]
	var e [1]queue.Entry
	n, err := q.Read(max(0, q.End()-1), e[:])
	b.store.Shard.RUnlock()
	if ok {
		rec, err := b.store.Record(queue.Entry{Position: o.Position, Size: o.Size})
		require.NoError(t, err)
		require.NoError(t, b.transactions.GiveUp(ctx, &o, &rec, "test"))
	}
	if err == nil && n == 1 {
		_ = b.transactions.Resume(ctx, e[0].Position, "test")
	}
}

// dump is all keys and values of a closed store, but for its own.
// The key index keeps the same in runs that depend on when checkpoints were made: of
// it, what it finds for every key in the log that retention has not given up.
func dump(t *testing.T, fs vfs.FS, dir string, frames []commitlog.Frame) (out []string) {
	t.Helper()
	s, err := kv.Open(fs, dir, slog.New(slog.DiscardHandler))
	require.NoError(t, err)
	trimQueues(t, s)
	require.NoError(t, s.Scan([]byte{1}, []byte{0xff}, func(k, v []byte) bool {
		if k[0] != 'k' && (k[0] != 'q' || k[1] != 'b') { // bounds of the time index depend on restarts
			out = append(out, fmt.Sprintf("%q=%x", k, v))
		}
		return true
	}))
	keys := key.New(slog.New(slog.DiscardHandler))
	require.NoError(t, keys.Load(s))
	search, asked, start := keys.Search(), map[string]bool{}, dropped(t, frames)
	for _, f := range frames {
		eachRecord(f, func(_ shard.At, record []byte) {
			var r message.Record
			_, err := r.Parse(record)
			require.NoError(t, err)
			unique, _ := message.Property(r.Properties, message.PropertyUniqueKey)
			name := fmt.Sprintf("%s %s=", r.Topic, unique)
			if asked[name] {
				return
			}
			asked[name] = true
			require.NoError(t, search.Each(key.Topic(r.Topic).Of(unique), 0, math.MaxInt64, func(pos message.Position) bool {
				if pos >= start {
					out = append(out, name+fmt.Sprint(pos))
				}
				return true
			}))
		})
	}
	require.NoError(t, search.Close())
	require.NoError(t, keys.Close())
	require.NoError(t, s.Close())
	return out
}

// trimQueues finds the smallest offsets after what the log says of retention, as a broker does now and then.
func trimQueues(t *testing.T, s *kv.Store) {
	t.Helper()
	v := queue.New(5000)
	require.NoError(t, v.Load(s))
	for _, q := range v.Bounds() {
		require.NoError(t, q.Trim())
	}
	b := s.NewBatch()
	write, done := v.Checkpoint()
	write(b)
	require.NoError(t, s.Commit(b, s.Applied()))
	done()
}

// dropped is where the log begins since retention gave up what is before.
func dropped(t *testing.T, frames []commitlog.Frame) (start message.Position) {
	t.Helper()
	for _, f := range frames {
		commands := entry.NewReader(eachRecord(f, func(shard.At, []byte) {}))
		for c, ok := commands.Next(); ok; c, ok = commands.Next() {
			if c.Kind == entry.KindDropLog {
				var d entry.DropLog
				require.NoError(t, d.ParseBody(c.Body))
				start = max(start, d.Before)
			}
		}
	}
	return start
}

// randomArchiving is a step in the life of objects that exist only in the catalog.
func randomArchiving(b *Broker, rng *rand.Rand) entry.Command {
	const topic = "Archived"
	s, planned := b.store.Archive.Of(topic), slices.Sorted(maps.Keys(b.store.Archive.Planned()))
	switch step := rng.IntN(10); {
	case s == nil || len(planned) == 0:
		return &entry.PlanObject{Topic: topic, Name: fmt.Sprint(rng.Uint64())}
	case step < 5:
		return &entry.AddObject{Series: s.ID, Object: entry.Object{
			Name: planned[0], Bytes: 100, Messages: 1, First: s.Last + 1, Last: s.Last + 1, Ends: []entry.QueueAt{{Offset: message.QueueOffset(s.Next + 1)}},
		}}
	case step < 7:
		return &entry.ExpireObjects{Series: s.ID, From: s.Live, Before: s.Live + 1, Bytes: 100, Messages: 1}
	case step == 7:
		return &entry.ForgetObjects{Series: s.ID, Before: s.Live, Orphan: planned[0]}
	case step == 8:
		return &entry.DisownObjects{}
	}
	return &entry.DeleteTopic{Name: topic}
}

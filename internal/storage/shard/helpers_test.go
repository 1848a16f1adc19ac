package shard_test

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	brokerstore "github.com/metaqio/metaq/internal/broker/state/store"
	"github.com/metaqio/metaq/internal/storage/commitlog"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/raftlog"
	"github.com/metaqio/metaq/internal/storage/shard"
	"github.com/metaqio/metaq/internal/storage/view/archive"
	"github.com/metaqio/metaq/internal/storage/view/branch"
	"github.com/metaqio/metaq/internal/storage/view/dedup"
	"github.com/metaqio/metaq/internal/storage/view/group"
	"github.com/metaqio/metaq/internal/storage/view/key"
	"github.com/metaqio/metaq/internal/storage/view/offset"
	"github.com/metaqio/metaq/internal/storage/view/override"
	"github.com/metaqio/metaq/internal/storage/view/owner"
	"github.com/metaqio/metaq/internal/storage/view/pop"
	"github.com/metaqio/metaq/internal/storage/view/producer"
	"github.com/metaqio/metaq/internal/storage/view/producertxn"
	"github.com/metaqio/metaq/internal/storage/view/queue"
	"github.com/metaqio/metaq/internal/storage/view/record"
	"github.com/metaqio/metaq/internal/storage/view/setting"
	"github.com/metaqio/metaq/internal/storage/view/timer"
	"github.com/metaqio/metaq/internal/storage/view/topic"
	"github.com/metaqio/metaq/internal/storage/view/txn"
	"github.com/metaqio/metaq/message"
)

// replica is a shard with all its views.
type replica struct {
	*shard.Shard
	rec       commitlog.Recovery
	queues    *queue.View
	topics    *topic.View
	groups    *group.View
	offsets   *offset.View
	timers    *timer.View
	txns      *txn.View
	pops      *pop.View
	branches  *branch.View
	owners    *owner.View
	producers *producer.View
	kafkaTxns *producertxn.View
	archive   *archive.View
	overrides *override.View
	settings  *setting.View
	tables    *record.View
	windows   *dedup.View
	keys      *key.View // nil but in the simulation
	failed    error
}

// Close closes the shard and the files of its views.
func (r *replica) Close() error {
	err := r.Shard.Close()
	if r.keys != nil {
		err = errors.Join(err, r.keys.Close())
	}
	return err
}

func (r *replica) views() []shard.View {
	return []shard.View{r.topics, r.groups, r.offsets, r.timers, r.txns, r.pops, r.owners, r.overrides, r.settings, r.tables, r.queues.Records(), r.windows, r.branches, r.producers, r.kafkaTxns, r.archive}
}

type setup struct {
	fs          vfs.FS
	id          uint64
	voters      []uint64
	durability  shard.Durability
	slow        time.Duration // shard.Options.SlowSync; an hour
	segment     int64
	ring        int // 1 MiB
	cache       *commitlog.Cache
	checkpoint  int64
	log         io.Writer
	keys        bool // messages are found by their keys
	running     bool // by its own goroutines
	election    int  // shard.Options.ElectionTicks
	send        func(raftlog.Message)
	now         func() int64
	repaired    func(shard.Repair)
	established bool
}

var logTo io.Writer = io.Discard

func (s setup) open() (*replica, error) {
	r := &replica{queues: queue.New(1 << 20), topics: topic.New(), groups: group.New(), offsets: offset.New(), timers: timer.New(), txns: txn.New(), owners: owner.New(), overrides: override.New(), windows: dedup.New()}
	r.pops, r.settings, r.tables, r.branches, r.producers = pop.New(r.offsets), setting.New(), record.New(), branch.New(), producer.New()
	r.archive, r.kafkaTxns = archive.New(), brokerstore.NewTransactions(r.queues, func() message.Position { return 0 })
	if s.segment == 0 {
		s.segment = 1 << 20
	}
	if s.now == nil {
		s.now = func() int64 { return 1_700_000_000_000 }
	}
	o := shard.Options{
		FS: s.fs, Dir: "shard", ID: s.id, Voters: s.voters, Durability: s.durability, SegmentBytes: s.segment, RingBytes: cmp.Or(s.ring, 1<<20),
		Cache: s.cache, CheckpointBytes: s.checkpoint, Queues: r.queues, Views: r.views(),
		Manual: !s.running, ElectionTicks: s.election, SlowSync: cmp.Or(s.slow, time.Hour), // a batch is done when Submit returns, however slow the machine is
		Send: s.send, Now: s.now, Log: slog.New(slog.NewTextHandler(cmp.Or(s.log, logTo), &slog.HandlerOptions{Level: slog.LevelWarn})),
		Failed: func(err error) { r.failed = err }, Repaired: s.repaired, Established: s.established,
	}
	if s.keys {
		r.keys = key.New(o.Log)
		o.Keys = r.keys
	}
	var err error
	r.Shard, r.rec, err = shard.Open(o)
	return r, err
}

func mustOpen(t *testing.T, s setup) *replica {
	t.Helper()
	r, err := s.open()
	require.NoError(t, err)
	return r
}

// submit gives a batch to the shard and returns it; with one voter it is done at once.
func (r *replica) submit(b *shard.Batch) *shard.Batch {
	if b.Done == nil {
		b.Done = func(*shard.Batch) {}
	}
	r.Submit(b)
	return b
}

func (r *replica) command(t *testing.T, c entry.Command) {
	t.Helper()
	b := &shard.Batch{}
	b.Command(c)
	require.NoError(t, r.submit(b).Err)
}

func putTopic(name string, queues int32) *entry.PutTopic {
	return &entry.PutTopic{Topic: entry.Topic{Name: name, ReadQueues: queues, WriteQueues: queues, Perm: 6}}
}

// uniqueKey is the key of a message: how its body begins.
func uniqueKey(body string) string {
	k, _, _ := strings.Cut(body[:min(len(body), 16)], " ")
	return k
}

// add puts a message into a batch as a door does.
func (r *replica) add(b *shard.Batch, topicName string, queueID int32, body string) bool {
	r.RLock()
	defer r.RUnlock()
	t := r.queues.Topic([]byte(topicName))
	if t == nil || int(queueID) >= len(t.Queues) {
		return false
	}
	start := len(b.Records)
	props := []byte(message.PropertyUniqueKey + "\x01" + uniqueKey(body) + "\x02TAGS\x01" + body[:1] + "\x02")
	b.Records = message.AppendRecord(b.Records, &message.Record{
		Topic: []byte(topicName), Body: []byte(body), Properties: props, QueueID: queueID, BornTime: 1,
		BornHost: netip.MustParseAddrPort("10.0.0.1:1"), StoreHost: netip.MustParseAddrPort("10.0.0.2:2"),
	})
	b.Msgs = append(b.Msgs, shard.Msg{
		Target: t.Queues[queueID], Start: int32(start), Size: int32(len(b.Records) - start), Tag: message.TagHash([]byte(body[:1])),
		TimeAt: int32(message.StoreTimeAt(b.Records[start:])),
	})
	indexKey(b, topicName, uniqueKey(body))
	return true
}

// indexKey has the newest message of a batch be found by its unique key.
func indexKey(b *shard.Batch, topicName, unique string) {
	b.Keys = append(b.Keys, shard.Key{Hash: uint64(key.Topic([]byte(topicName)).Of([]byte(unique))), Msg: int32(len(b.Msgs) - 1)})
}

// bodies reads a whole queue.
func (r *replica) bodies(topicName string, queueID int32) (out []string, err error) {
	r.RLock()
	defer r.RUnlock()
	t := r.queues.Topic([]byte(topicName))
	if t == nil {
		return nil, nil
	}
	q := t.Queues[queueID]
	var e [1]queue.Entry
	for off := message.QueueOffset(0); off < q.End(); off++ {
		n, err := q.Read(off, e[:])
		if errors.Is(err, queue.ErrCold) {
			n, err = q.Stored().Read(off, e[:])
		}
		if err != nil || n != 1 {
			return nil, fmt.Errorf("read index %d: %d %w", off, n, err)
		}
		raw, err := r.Log().Read(nil, e[0].Position, int(e[0].Size))
		if err != nil {
			return nil, err
		}
		var rec message.Record
		if _, err := rec.Parse(raw); err != nil {
			return nil, err
		}
		if rec.QueueOffset != off || rec.Position != e[0].Position || rec.QueueID != queueID || rec.CheckBody() != nil || !bytes.Equal(rec.Topic, []byte(topicName)) {
			return nil, fmt.Errorf("record at %d says offset %d position %d queue %d, want %d %d %d", e[0].Position, rec.QueueOffset, rec.Position, rec.QueueID, off, e[0].Position, queueID)
		}
		out = append(out, string(rec.Body))
	}
	return out, nil
}

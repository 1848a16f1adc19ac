package shard_test

import (
	"errors"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/kv"
	"github.com/metaqio/metaq/internal/storage/raftlog"
	"github.com/metaqio/metaq/internal/storage/shard"
	"github.com/metaqio/metaq/internal/storage/view/key"
	"github.com/metaqio/metaq/message"

	"log/slog"
)

// seeds is how many random histories a run of the tests looks at; METAQ_SEEDS says another number.
func seeds(t *testing.T, usual int) (first, n uint64) {
	if text := os.Getenv("METAQ_SEEDS"); text != "" {
		n, err := strconv.Atoi(text)
		require.NoError(t, err)
		return 1, uint64(n)
	}
	return 1, uint64(usual)
}

// TestThreeReplicasAgree runs three replicas of a shard in one process, over a
// network that loses, delays and reorders messages and is cut in parts, and disks
// that forget what was not synced, with crashes and changes of leadership, all from
// a seed. Afterwards every acknowledged message is there, once, at its offset; the
// logs are equal byte for byte up to the commit; the views are equal.
func TestThreeReplicasAgree(t *testing.T) {
	first, n := seeds(t, 25)
	all, lights := &simCommands{seen: map[entry.Kind]int{}}, 0
	for seed := first; seed < first+n; seed++ {
		w := newWorld(seed)
		w.commands = &simCommands{w: w, turn: int(seed), seen: all.seen}
		if seed%5 == 0 {
			w.steps = longSteps
		}
		if err := w.run(); err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}
		lights += len(w.commands.lights)
	}
	require.NotZero(t, lights, "messages in light queues")
	all.requireAll(t)
}

// TestAcknowledgingBeforeTheCommitIsCaught breaks the rule on purpose: a batch
// counts as acknowledged as soon as the leader has taken it. Some history must show
// that such messages get lost, or the simulation could not find anything.
func TestAcknowledgingBeforeTheCommitIsCaught(t *testing.T) {
	for seed := uint64(1); seed <= 200; seed++ {
		w := newWorld(seed)
		w.ackEarly = true
		if err := w.run(); err != nil {
			t.Logf("seed %d: %v", seed, err)
			return
		}
	}
	t.Fatal("200 seeds without a lost message")
}

const (
	simQueues = 3
	simSteps  = 1500
	longSteps = 6000 // enough to get to further segments
)

// world is three replicas, their disks and the network between them.
type world struct {
	rng      *rand.Rand
	seed     uint64
	nodes    map[uint64]*node
	flying   []raftlog.Message
	cut      uint64 // node that is cut off from the others, or 0
	clock    int64
	sent     int
	acked    map[string]place
	ackEarly bool
	steps    int
	segment  int64
	txns     *simTransactions // nil: none
	once     *simOnce         // nil: none
	commands *simCommands     // nil: few
	bad      *badMachines     // nil: machines do as they should
	cluster  *simCluster

	durability shard.Durability
}

type node struct {
	id   uint64
	fs   *vfs.MemFS
	r    *replica // nil while crashed
	down int      // steps until it is started again

	unanswered int // batches

	disk  *badDisk // before fs, on a bad machine
	skew  int64    // of its clock, ms
	hangs bool     // in a sync
}

type place struct {
	queue  int32
	offset message.QueueOffset
	pos    message.Position
}

func newWorld(seed uint64) *world {
	w := &world{rng: rand.New(rand.NewPCG(seed, 7)), seed: seed, nodes: map[uint64]*node{}, acked: map[string]place{}, steps: simSteps, segment: 64 << 10, clock: 1_700_000_000_000}
	for id := uint64(1); id <= 3; id++ {
		w.nodes[id] = &node{id: id, fs: vfs.NewCrashableMem()}
	}
	return w
}

func (w *world) ids() []uint64 { return slices.Sorted(maps.Keys(w.nodes)) }

func (w *world) run() error {
	for _, id := range w.ids() {
		if err := w.start(w.nodes[id]); err != nil {
			return err
		}
	}
	if w.cluster == nil || w.seed%5 > 0 {
		w.found()
	}
	for range w.steps {
		if err := w.step(); err != nil {
			return err
		}
		if w.bad != nil && w.bad.problem != nil {
			return w.bad.problem
		}
	}
	return w.settle()
}

// found has the first node elected before anything goes wrong: a first election needs all voters, which could take most of a history.
func (w *world) found() {
	w.nodes[1].r.Campaign()
	for range 3 {
		w.drain()
		w.nodes[1].r.Tick()
	}
	w.drain()
}

func (w *world) start(n *node) error {
	fs := vfs.FS(n.fs)
	if w.bad != nil {
		if n.disk == nil {
			n.disk = newBadDisk(w, n)
		}
		fs = n.disk
	}
	r, err := setup{
		fs: fs, id: n.id, voters: []uint64{1, 2, 3}, segment: w.segment, checkpoint: 40 << 10, keys: true,
		durability: w.durability, election: w.cluster.electionTicks(),
		send: func(m raftlog.Message) { w.flying = append(w.flying, m) },
		now:  func() int64 { return w.now(n) },
	}.open()
	if err != nil && w.bad.excuses(err) {
		n.down = 1 + w.rng.IntN(20)
		return nil
	}
	if err != nil {
		return fmt.Errorf("start node %d: %w", n.id, err)
	}
	n.r = r
	w.txns.forget(n)
	return nil
}

// crash ends a node; of what it had not synced, the disk keeps a random part.
func (w *world) crash(n *node) error {
	rng := rand.New(rand.NewPCG(w.rng.Uint64(), 0)) // its own: how often it is asked depends on work in the background
	clone := n.fs.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: w.cluster.kept(n, []int{0, 50, 100}[w.rng.IntN(3)]), RNG: rng})
	if n.disk != nil {
		if err := n.disk.cut(clone); err != nil {
			return err
		}
	}
	r := n.r
	n.r, n.fs, n.disk, n.down = nil, clone, nil, 20+w.rng.IntN(100)
	if err := r.Close(); err != nil && !w.bad.excuses(err) {
		return err
	}
	return nil
}

func (w *world) step() error {
	w.clock += int64(w.rng.IntN(5))
	n := w.idle()
	w.bad.step(w, n)
	w.txns.step(n)
	w.commands.send(n)
	if err := errors.Join(w.once.step(n), w.cluster.step(n)); err != nil {
		return err
	}
	switch x := w.rng.IntN(1000); {
	case n.r == nil:
		if n.down--; n.down <= 0 {
			return w.start(n)
		}
		return w.deliver()
	case n.r.failed != nil:
		return w.exit(n)
	case x < 6:
		return w.crash(n)
	case x < 16 && w.cluster == nil:
		n.r.Campaign()
	case x < 16:
		w.cut = 0
	case x < 20:
		w.cut = w.rng.Uint64N(uint64(len(w.nodes)) + 1)
	case x < 120:
		n.r.Tick()
	case x < 400:
		w.propose(n)
	default:
		for range 3 {
			if err := w.deliver(); err != nil {
				return err
			}
		}
	}
	return nil
}

// deliver takes a random message of those that are on their way.
func (w *world) deliver() error {
	if len(w.flying) == 0 {
		return nil
	}
	i := w.rng.IntN(min(len(w.flying), 4)) // a little out of order
	m := w.flying[i]
	w.flying = slices.Delete(w.flying, i, i+1)
	to := w.nodes[m.To()]
	if w.rng.IntN(100) < 3 || w.cluster.drops(m) || to.r == nil || w.cut != 0 && (m.To() == w.cut || m.From() == w.cut) {
		return nil
	}
	to.r.Receive(m)
	if to.r.failed != nil && !to.hangs {
		return w.exit(to)
	}
	return nil
}

// propose sends a batch to a node that believes it leads.
func (w *world) propose(n *node) {
	if !n.r.Leading() {
		return
	}
	b := &shard.Batch{}
	if n.r.queues.Topic([]byte("T")) == nil {
		b.Command(putTopic("T", simQueues))
	}
	var bodies []string
	for range w.rng.IntN(4) {
		q := int32(w.rng.IntN(simQueues))
		w.sent++
		body := fmt.Sprintf("%c%d %s", 'a'+w.sent%5, w.sent, string(make([]byte, w.rng.IntN(300))))
		if n.r.add(b, "T", q, body) {
			bodies = append(bodies, body)
		}
	}
	if w.rng.IntN(3) == 0 {
		b.Command(&entry.CommitOffsets{Group: "G", Topic: "T", Items: []entry.QueueAt{{Queue: int32(w.rng.IntN(simQueues)), Offset: message.QueueOffset(w.sent)}}})
	}
	w.commands.add(n, b)
	if b.Empty() {
		return
	}
	ack := func(b *shard.Batch) {
		for i, body := range bodies {
			if !b.Msgs[i].Gone {
				w.acked[body] = place{queue: queueOf(b, i), offset: b.Msgs[i].Offset, pos: b.Position(i)}
			}
		}
	}
	n.unanswered++
	b.Done = func(b *shard.Batch) {
		n.unanswered--
		if b.Err == nil {
			ack(b)
		}
	}
	n.r.Submit(b)
	if w.ackEarly && b.Err == nil {
		ack(b)
	}
}

func queueOf(b *shard.Batch, i int) int32 {
	var r message.Record
	if _, err := r.Parse(b.Records[b.Msgs[i].Start:]); err != nil {
		panic(err)
	}
	return r.QueueID
}

// settle heals everything, waits until all replicas have applied the same, and checks.
func (w *world) settle() error {
	w.cut = 0
	w.bad.heal()
	for _, n := range w.nodes {
		if n.r != nil && n.r.failed != nil {
			if err := w.exit(n); err != nil {
				return err
			}
		}
	}
	for _, id := range w.ids() {
		if n := w.nodes[id]; n.r == nil {
			if err := w.start(n); err != nil {
				return err
			}
		}
	}
	for round := range 2000 {
		if round%100 == 0 && w.cluster == nil {
			w.nodes[1+uint64(round/100)%3].r.Campaign()
		}
		w.drain()
		if members := w.settled(); members != nil {
			return w.check(members)
		}
		for _, id := range w.ids() {
			w.nodes[id].r.Tick()
		}
	}
	err := errors.New("replicas do not settle")
	for _, id := range w.ids() {
		r := w.nodes[id].r
		err = errors.Join(err, fmt.Errorf("node %d: %d of %d, %+v", id, r.Applied(), r.Log().Tail(), r.Status()), r.failed)
	}
	return err
}

// drain delivers all messages, and the answers to them.
func (w *world) drain() {
	for len(w.flying) > 0 {
		m := w.flying[0]
		w.flying = w.flying[1:]
		w.nodes[m.To()].r.Receive(m)
	}
}

// settled returns the members when there is one leader, and all have applied its whole log.
func (w *world) settled() (members []uint64) {
	leaders := slices.DeleteFunc(w.ids(), func(id uint64) bool { return !w.nodes[id].r.Leading() })
	if len(leaders) != 1 || w.nodes[leaders[0]].unanswered > 0 { // batches wait while the lead moves
		return nil
	}
	leader := w.nodes[leaders[0]].r
	members = slices.Concat(leader.Status().Voters, leader.Status().Learners)
	for _, id := range members {
		r := w.nodes[id].r
		if s := r.Status(); r.Applied() != leader.Applied() || r.Applied() != r.Log().Tail() || s.InDoubt || s.Leader != leaders[0] || len(s.Outgoing) > 0 {
			return nil
		}
	}
	return members
}

func (w *world) check(members []uint64) error {
	for id, n := range w.nodes {
		if !slices.Contains(members, id) {
			n.r.Close()
		}
		if n.unanswered != 0 {
			return fmt.Errorf("node %d has not answered %d batches", id, n.unanswered)
		}
	}
	var logs, views [][]byte
	for _, id := range members {
		n := w.nodes[id]
		if err := w.checkAcked(n); err != nil {
			return fmt.Errorf("node %d: %w", n.id, err)
		}
		if err := errors.Join(w.checkKeys(n), w.txns.check(n), w.once.check(n), w.commands.check(n)); err != nil {
			return fmt.Errorf("node %d: %w", n.id, err)
		}
		raw, err := n.r.Log().Read(nil, n.r.Log().Start(), int(n.r.Applied()-n.r.Log().Start()))
		if err != nil {
			return fmt.Errorf("node %d: read log: %w", n.id, err)
		}
		logs = append(logs, raw)
		if err := n.r.Close(); err != nil {
			return fmt.Errorf("close node %d: %w", n.id, err)
		}
		dump, err := dumpViews(n.fs)
		if err != nil {
			return fmt.Errorf("node %d: %w", n.id, err)
		}
		views = append(views, dump)
	}
	if err := w.commands.count(w.nodes[1]); err != nil {
		return err
	}
	for i := range logs {
		if !slices.Equal(logs[i], logs[0]) {
			return fmt.Errorf("the log of node %d (%d bytes) differs from the first (%d bytes) at %d", members[i], len(logs[i]), len(logs[0]), difference(logs[i], logs[0]))
		}
		if !slices.Equal(views[i], views[0]) {
			return fmt.Errorf("the views of node %d differ from the first", members[i])
		}
	}
	return nil
}

func difference(a, b []byte) int {
	for i := range min(len(a), len(b)) {
		if a[i] != b[i] {
			return i
		}
	}
	return min(len(a), len(b))
}

// checkAcked looks for every acknowledged message at its place.
func (w *world) checkAcked(n *node) error {
	var found [simQueues][]string
	for q := range int32(simQueues) {
		var err error
		if found[q], err = n.r.bodies("T", q); err != nil {
			return err
		}
	}
	for body, p := range w.acked {
		if int(p.offset) >= len(found[p.queue]) || found[p.queue][p.offset] != body {
			at := slices.Index(found[p.queue], body)
			return fmt.Errorf("acknowledged message %.8q (at %d) is not at offset %d of queue %d, which has %d messages: it is at %d; dropped %d", body, p.pos, p.offset, p.queue, len(found[p.queue]), at, n.r.Stats.Dropped.Load())
		}
	}
	return nil
}

// keyOf is the hash by which a message is found.
func keyOf(body string) uint64 { return uint64(key.Topic([]byte("T")).Of([]byte(uniqueKey(body)))) }

// checkKeys looks for every acknowledged message by its key, but for those that retention may have given up.
func (w *world) checkKeys(n *node) error {
	n.r.RLock()
	search := n.r.keys.Search()
	n.r.RUnlock()
	for body, p := range w.acked {
		found := 0
		err := search.Each(key.Hash(keyOf(body)), 0, math.MaxInt64, func(pos message.Position) bool {
			if pos == p.pos {
				found++
			}
			return true
		})
		if err != nil || found != 1 && (found > 0 || int64(p.pos) >= w.segment) {
			return errors.Join(err, fmt.Errorf("message %.8q at %d is found %d times by its key", body, p.pos, found), search.Close())
		}
	}
	return search.Close()
}

// dumpViews reads all keys and values of a closed replica's views.
func dumpViews(fs vfs.FS) (dump []byte, err error) {
	s, err := kv.Open(fs, "shard/views", slog.New(slog.DiscardHandler))
	if err != nil {
		return nil, err
	}
	err = s.Scan([]byte{0}, []byte{0xff}, func(k, v []byte) bool {
		// Files of the key index depend on when checkpoints were made: see checkKeys. Bounds of the time index depend on restarts.
		if k[0] != 'k' && string(k) != "\x00n" && (k[0] != 'q' || k[1] != 'b') {
			dump = fmt.Appendf(dump, "%q=%x\n", k, v)
		}
		return true
	})
	e := s.Close()
	if err == nil {
		err = e
	}
	return dump, err
}

package conformance

import (
	"context"
	"log/slog"
	"net/netip"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admin"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/shard"
)

const (
	patience = time.Minute       // ends a scenario that hangs
	epoch    = 1_700_000_000_000 // where a stopped clock stands at first, ms
)

// options say how a broker differs from the usual one.
type options struct {
	queues    int  // of topic T; 0: it is not made
	stopped   bool // the clock stands still: see pass
	crashable bool // the disk knows what is not synced
	config    func(*broker.Config)
	shard     func(*shard.Options)
	broker    func(*broker.Options)
}

// rig is an in-memory broker with the protocol server under test. On a replicated shard, the broker leads two followers.
type rig struct {
	t     *testing.T
	suite suite
	opts  options
	fs    *vfs.MemFS   // of the first broker
	clock atomic.Int64 // ms, if it is stopped
	log   logged
	b     *broker.Broker
	dial  func(Peer) Client
	stop  func() // may be called again

	followers   []*vfs.MemFS // the disks of the other brokers
	brokers     []*broker.Broker
	net         *network
	nodes       []*node // if the protocol server uses a gateway
	closeServer func()
}

// start opens a broker and connects a client.
func (s suite) start(t *testing.T, o options) (*rig, *client) {
	newDisk := vfs.NewMem
	if o.crashable {
		newDisk = vfs.NewCrashableMem
	}
	r := &rig{t: t, suite: s, opts: o, fs: newDisk()}
	if s.replicated {
		r.followers = []*vfs.MemFS{newDisk(), newDisk()}
	}
	r.clock.Store(epoch)
	r.open()
	t.Cleanup(func() { r.stop() })
	if o.queues > 0 {
		r.makeTopic("T", o.queues)
	}
	return r, r.client()
}

// openBroker opens the broker with an index. Only the first one gets options.broker, which may change its disk.
func (r *rig) openBroker(i int, disk *vfs.MemFS) *broker.Broker {
	o := broker.Options{
		Shard:  shard.Options{FS: disk, Dir: "shard", RingBytes: 4 << 20, SegmentBytes: 4 << 20, SlowSync: time.Hour, Durability: r.suite.durability, Packing: packAll},
		Config: broker.Defaults(), Log: slog.New(slog.NewTextHandler(&r.log, nil)),
	}
	o.Config.StoreHost = func(netip.AddrPort) netip.AddrPort { return StoreHost }
	if r.opts.stopped {
		o.Shard.Now = r.clock.Load
	}
	if r.suite.replicated {
		r.replicate(&o.Shard, i)
	}
	apply(&o.Config, r.opts.config)
	apply(&o.Shard, r.opts.shard)
	if i == 0 {
		apply(&o, r.opts.broker)
	}
	b, _, err := broker.Open(o)
	require.NoError(r.t, err)
	return b
}

func (r *rig) open() {
	r.net, r.brokers, r.closeServer = newNetwork(r.t), nil, func() {}
	for i, disk := range append([]*vfs.MemFS{r.fs}, r.followers...) {
		r.brokers = append(r.brokers, r.openBroker(i, disk))
	}
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	r.stop = sync.OnceFunc(func() {
		cancel()
		running.Wait()
		r.closeServer()
		r.net.close()
		for _, b := range r.brokers {
			require.NoError(r.t, b.Close())
		}
	})
	leader := 0
	if r.suite.replicated {
		r.net.connect(r.brokers)
		leader = r.elect()
	}
	for _, b := range r.brokers {
		running.Go(func() { _ = b.Run(ctx) })
	}
	if r.suite.replicated {
		r.moveLead(r.brokers[leader], r.brokers[0], 1)
	}
	r.serve(r.brokers[0])
}

// serve starts the protocol server on a broker.
func (r *rig) serve(b *broker.Broker) {
	var stop func()
	switch r.b = b; {
	case r.suite.gateway == nil:
		r.dial, stop = r.suite.startServer(r.t, b)
	case r.suite.replicated:
		r.dial, stop = r.serveGateway()
	default:
		r.dial, stop = r.serveOneNode()
	}
	r.closeServer = sync.OnceFunc(stop)
}

// restart closes the broker in order, opens it again, and connects a client.
func (r *rig) restart() *client { return r.restartOn(r.fs) }

// restartOn goes on with another disk, like what a power cut has left.
func (r *rig) restartOn(disk *vfs.MemFS) *client {
	r.stop()
	r.fs = disk
	r.open()
	return r.client()
}

func (r *rig) admin() *admin.Admin {
	return r.b.Admin(&broker.Caller{Identity: broker.Identity{Protocol: admission.Server, User: "test"}})
}

func (r *rig) configure(change func(*broker.Config)) {
	for _, b := range r.brokers {
		c := *b.Config()
		if b == r.b || r.suite.routesOnFollower() {
			b.Configure(*apply(&c, change))
		}
	}
}

// pass moves a stopped clock, and returns when the broker has done what became due.
func (r *rig) pass(d time.Duration) {
	r.clock.Add(d.Milliseconds())
	r.trustClock()
}

// trustClock tells the broker that its clock was set on purpose.
func (r *rig) trustClock() { require.NoError(r.t, r.b.ClockSet(r.t.Context())) }

func (r *rig) makeTopic(name string, queues int) { r.putTopic(name, queues, queues, 6) }

// makeWith makes a topic with attributes, like "+a=1,+b=2".
func (r *rig) makeWith(name string, queues int, attributes string) {
	m := map[string]string{}
	for pair := range strings.SplitSeq(attributes, ",") {
		k, v, _ := strings.Cut(pair, "=")
		m[k] = v
	}
	r.putTopic(name, queues, queues, 6, func(t *entry.Topic) { t.Attributes = m })
}

func (r *rig) putTopic(name string, read, write int, perm int32, change ...func(*entry.Topic)) {
	t := entry.Topic{Name: name, ReadQueues: int32(read), WriteQueues: int32(write), Perm: perm}
	require.NoError(r.t, r.admin().PutTopic(r.t.Context(), *apply(&t, change...)))
	r.settle()
}

func (r *rig) makeGroup(name string, change func(*entry.Group)) {
	g := entry.DefaultGroup(name)
	require.NoError(r.t, r.admin().PutGroup(r.t.Context(), *apply(&g, change)))
	r.settle()
}

func (r *rig) broadcastGroup(name string, attributes map[string]string) {
	r.makeGroup(name, func(g *entry.Group) { g.Attributes = attributes })
}

func (r *rig) deleteTopic(name string) {
	require.NoError(r.t, r.admin().DeleteTopic(r.t.Context(), name))
	r.settle()
}

func (r *rig) deleteGroup(name string, withOffsets bool) {
	require.NoError(r.t, r.admin().DeleteGroup(r.t.Context(), name, withOffsets))
	r.settle()
}

func (r *rig) hasTopic(name string) bool { _, ok := r.b.Topic(name); return ok }
func (r *rig) hasGroup(name string) bool { _, ok := r.b.Group(name); return ok }

// reset sets a group to an offset; -1 is the oldest message.
func (r *rig) reset(group, topic string, queue int32, to int64) error {
	_, err := r.admin().ResetGroup(r.t.Context(), &admin.ResetRequest{Group: group, Topic: topic, QueueID: queue, Offset: to, Timestamp: 1, Force: true})
	return err
}

// popMode tells a group to pop topic T, or to pull it.
func (r *rig) popMode(group string, pop bool) error {
	return r.admin().SetPopMode(r.t.Context(), &entry.PopMode{Group: group, Topic: "T", Pop: pop})
}

func (r *rig) low(topic string, queue int) int64  { return int64(r.queues(topic)[queue].Min) }
func (r *rig) high(topic string, queue int) int64 { return int64(r.queues(topic)[queue].Max) }

func (r *rig) queues(topic string) []admin.QueueStats {
	list, err := r.admin().TopicStats(r.t.Context(), topic)
	require.NoError(r.t, err)
	return list
}

// progress is how far group G is in the first queue of T.
func (r *rig) progress() admin.QueueProgress {
	list, err := r.admin().Progress(r.t.Context(), "G", []string{"T"})
	require.NoError(r.t, err)
	return list[0]
}

// search is the first offset of a topic's first queue that was stored at a time or later.
func (r *rig) search(topic string, ms int64) int64 {
	at, err := r.admin().SearchOffset(r.t.Context(), topic, 0, ms, false)
	require.NoError(r.t, err)
	return int64(at)
}

func (r *rig) popsWaiting(group, topic string) int32 { return r.admin().PopsWaiting(group, topic, -1) }

// logged is a log that a scenario can read.
type logged struct {
	mu   sync.Mutex
	text strings.Builder
}

func (l *logged) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(p)
}

func (l *logged) all() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.String()
}

func (l *logged) has(text string) bool { return strings.Contains(l.all(), text) }

// wait receives from ch, or fails.
func wait[T any](t *testing.T, ch <-chan T) (v T) {
	t.Helper()
	select {
	case v = <-ch:
	case <-time.After(patience):
		require.FailNow(t, "nothing came")
	}
	return v
}

// eventually waits until something is so.
func eventually(t *testing.T, is func() bool, what string) {
	t.Helper()
	require.Eventually(t, is, patience, 2*time.Millisecond, what)
}

// packs has shards pack records, as those of a new server do.
func packAll() shard.Packing { return shard.PackAll }

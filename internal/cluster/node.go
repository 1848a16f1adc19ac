package cluster

import (
	"context"
	"crypto/rand"
	"log/slog"
	"net"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/metaqio/metaq/internal/cluster/discovery"
	"github.com/metaqio/metaq/internal/cluster/diskspace"
	"github.com/metaqio/metaq/internal/cluster/handshake"
	"github.com/metaqio/metaq/internal/cluster/health"
	"github.com/metaqio/metaq/internal/cluster/noderecord"
	"github.com/metaqio/metaq/internal/cluster/placement"
	"github.com/metaqio/metaq/internal/cluster/snapshot"
	"github.com/metaqio/metaq/internal/cluster/wire"
	"github.com/metaqio/metaq/internal/storage/raftlog"
	"github.com/metaqio/metaq/internal/storage/shard"
)

// Options configure a [Node].
type Options struct {
	Join      []string           // host:port of nodes, this one among them; or one DNS name for all
	Nodes     int                // how many nodes that DNS name must resolve to before a cluster is founded
	Resolver  discovery.Resolver // default the machine's
	Secret    string             // empty: only loopback is reached and served
	TLS       handshake.TLSMode
	Advertise string // see noderecord.Member
	// Ports are the open dedicated ports, by protocol.
	Ports   map[string]noderecord.ShardRecord
	Version string // of the program
	Shared  Shared
	Dial    wire.DialFunc // default a net.Dialer's

	Shard  string // the name of the control shard
	Shards int    // number of shards of a cluster founded without data; 0: one per node
	// Scaling returns the current settings for large clusters. auto is the meaning of the value "auto": true if the cluster was founded
	// with these settings available. Scaling may be nil.
	Scaling func(auto bool) Scaling
	// Layout reads the layout from the control shard; its callers share the result. SaveLayout stores a new layout, provided that the
	// stored layout still has the same Version. Both are called only after Attach.
	Layout     func() placement.Layout
	SaveLayout func(context.Context, placement.Layout) error
	// Shrink begins, continues or calls off the removal of shards at the control shard's leader. The report is empty if no shard is to go.
	// While waiting is true, the request is repeated. Nil: shards cannot be removed.
	Shrink func(context.Context, ShrinkRequest) (report string, waiting bool, err error)
	// Refusing reports whether the disk is too full for sends, though it may still take the log. It is called only after Attach; nil means
	// never.
	Refusing func() bool
	// Disk returns the disk usage of the data folder. It may be called before Attach. It may be nil, or return nil.
	Disk func() *diskspace.Disk
	// Audit records a command at the control shard's leader, which may be another node by then. It is called only after Attach; may be nil.
	Audit func(context.Context, Command) error

	Takeovers Takeovers
	Spools    Spools
	// Restored reads from the control shard how the cluster was restored; nil if it was not. It is called only after Attach; may be nil.
	Restored func() *health.Restore

	Zone, Region string       // see noderecord.Member
	Learner      bool         // see noderecord.Member; it counts when the node joins
	SnapshotRate func() int64 // bytes a second of all snapshots that the node sends; nil or 0: no limit

	Format, DataFormat int                    // the newest data format that the program reads, and that of the folder
	Raise              func(format int) error // records a newer data format in the folder; may be nil

	Record  noderecord.Record             // as it was saved last; zero in a new folder
	Save    func(noderecord.Record) error // durably and atomically
	HasData bool                          // the shard's folder is not empty

	Log       *slog.Logger
	Throttled *slog.Logger // for messages that other parties can trigger at any rate
}

// Node is one process of a cluster. Form, Copy, Attach and Run must be called in this order. Any goroutine may call the other methods.
type Node struct {
	*tasks
	opts      Options
	process   string                            // random: tells this process from one on a copy of its folder
	record    atomic.Pointer[noderecord.Record] // replaced under mu
	view      atomic.Pointer[view]              // replaced under mu
	join      atomic.Pointer[[]string]
	control   *Replica
	clock     raftClock
	meter     loadMeter
	stopping  atomic.Bool
	stranded  atomic.Bool
	foreign   atomic.Pointer[[]string] // see [Node.ForeignAddresses]
	needs     atomic.Int64             // see neededFormat
	snapshots *snapshot.Sender
	ready     chan struct{}

	credentials *handshake.Credentials
	left        *tasks // its life ends when the node has left its cluster

	replicas   atomic.Pointer[[]*Replica]  // that are attached, the control shard's first; replaced under mu
	outdated   chan struct{}               // signals that the state must be published again
	published  atomic.Pointer[publication] // the last one
	publishing sync.Mutex                  // locked before mu

	saving sync.Mutex        // guards saved; before mu
	saved  noderecord.Record // as on the disk

	changing sync.Mutex // held from reading the members to proposing the next ones

	mu       sync.Mutex // guards the following
	handlers map[string]func(uint64, net.Conn)
	failed   map[string]string // see [Node.RecordFailure]
	copied   map[string]int64  // bytes of the copies that are under way, by shard
	problems map[string]string // the problem that was logged last, by address

	lastHeard map[uint64]*state // the last state of each node, kept after the node goes down
}

// New creates a node. From then on, the caller must pass incoming connections to [Node.Accept].
func New(o Options) *Node {
	if o.Resolver == nil {
		o.Resolver = net.DefaultResolver
	}
	if o.Layout == nil {
		o.Layout = func() placement.Layout { return placement.Layout{} }
	}
	if o.SnapshotRate == nil {
		o.SnapshotRate = func() int64 { return 0 }
	}
	n := &Node{
		tasks: newTasks(context.Background()), opts: o, process: rand.Text(), ready: make(chan struct{}), saved: o.Record,
		outdated: make(chan struct{}, 1), failed: map[string]string{}, copied: map[string]int64{}, problems: map[string]string{},
		snapshots: snapshot.NewSender(o.SnapshotRate), credentials: handshake.NewCredentials(o.Secret, o.TLS),
	}
	n.handlers = map[string]func(uint64, net.Conn){purposeWatch: n.serveWatch, purposeBeat: n.receiveBeats}
	n.lastHeard = map[uint64]*state{}
	n.left = newTasks(context.Background())
	n.replicas.Store(new([]*Replica))
	n.foreign.Store(new([]string))
	n.published.Store(&publication{replaced: make(chan struct{})})
	n.meter.shards = map[string]shardLoad{}
	n.join.Store(new([]string))
	if !n.usesDiscovery() {
		n.join.Store(new(slices.Sorted(slices.Values(o.Join))))
	}
	n.view.Store(&view{map[uint64]peer{}, make(chan struct{})})
	n.needs.Store(int64(max(o.DataFormat, firstFormat)))
	o.Record.Self.Advertise, o.Record.Self.Format = o.Advertise, o.Format
	o.Record.Self.Zone, o.Record.Self.Region = o.Zone, o.Region
	if o.Record.Cluster == "" {
		o.Record.Self.Learner = o.Learner
	}
	n.record.Store(&o.Record)
	n.control = n.NewReplica(o.Shard)
	return n
}

// SegmentBytes returns the size of the segments of all logs in the cluster. A founder knows it only after [Node.Attach]: its log may be
// older than its settings.
func (n *Node) SegmentBytes() int64 { return n.record.Load().SegmentBytes }

// Attach gives the node its control shard, opened as [Node.Form] said. From now on the node ticks every shard that runs, and streams its state.
func (n *Node) Attach(s *shard.Shard) error {
	if err := n.commit(func(r *noderecord.Record) { r.Opened, r.SegmentBytes = true, s.Log().SegmentBytes() }); err != nil {
		return err
	}
	n.control.Attach(s)
	n.spawn(func() { n.runClock(n.life) })
	n.spawn(func() { n.gossip(n.life) })
	return nil
}

// Send queues a Raft message of the control shard. See [Replica.Send].
func (n *Node) Send(m raftlog.Message) { n.control.Send(m) }

// Ready returns a channel that is closed once the node has a vote that counts and is in sync, in each of its shards that has a leader. See
// also [Node.CaughtUp].
func (n *Node) Ready() <-chan struct{} { return n.ready }

// Close ends all connections but those of Dial, and waits for their goroutines. It may be called twice.
func (n *Node) Close() error {
	n.stop()
	n.control.halt()
	return nil
}

package cluster

import (
	"context"
	"crypto/rand"
	"log/slog"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/metaqio/metaq/internal/shard"
)

// Options say how a node is made.
type Options struct {
	Join      []string // host:port of nodes, this one among them
	Secret    string   // empty: only loopback is reached and served
	Advertise string   // see Member
	Version   string   // of the program
	Shared    Shared
	Dial      DialFunc // default a net.Dialer's

	Record  Record             // as it was saved last; zero in a new folder
	Save    func(Record) error // durably and atomically
	HasData bool               // the shard's folder is not empty

	Log       *slog.Logger
	Throttled *slog.Logger // for what others can cause at any rate
}

// Node is one process of a cluster. Form, Copy, Attach and Run are called in this order; all else by any goroutine.
type Node struct {
	opts    Options
	process string                 // random: tells this process from one on a copy of its folder
	record  atomic.Pointer[Record] // replaced under mu
	shard   atomic.Pointer[shard.Shard]
	ready   chan struct{}

	saved    Record            // as on the disk
	problems map[string]string // that were logged last, by address

	changing sync.Mutex // held from reading the members to proposing the next ones

	life    context.Context
	end     context.CancelFunc
	running sync.WaitGroup

	mu       sync.Mutex // guards the following, and the start of goroutines
	handlers map[string]func(uint64, net.Conn)
	outboxes map[route]*outbox
}

// New makes a node. It has to be given its connections ([Node.Accept]) from now on.
func New(o Options) *Node {
	o.Join = slices.Sorted(slices.Values(o.Join))
	n := &Node{
		opts: o, process: rand.Text(), ready: make(chan struct{}), saved: o.Record, problems: map[string]string{}, outboxes: map[route]*outbox{},
	}
	n.handlers = map[string]func(uint64, net.Conn){purposeRaft: n.receive, purposeSnapshot: n.serveSnapshot}
	n.life, n.end = context.WithCancel(context.Background())
	o.Record.Self.Advertise = o.Advertise
	n.record.Store(&o.Record)
	return n
}

// Attach gives the node its shard, opened as [Node.Form] said.
func (n *Node) Attach(s *shard.Shard) error {
	if err := n.commit(func(r *Record) { r.Opened, r.SegmentBytes = true, s.Log().SegmentBytes() }); err != nil {
		return err
	}
	n.shard.Store(s)
	return nil
}

// Ready is closed when the node first knows a leader and has a vote that counts.
func (n *Node) Ready() <-chan struct{} { return n.ready }

// Close ends all connections but those of Dial, and waits for their goroutines. It may be called twice.
func (n *Node) Close() error {
	n.mu.Lock()
	n.end()
	n.mu.Unlock()
	n.running.Wait()
	return nil
}

// spawn runs f in a goroutine, unless the node is closed.
func (n *Node) spawn(f func()) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.life.Err() == nil {
		n.running.Go(f)
	}
}

// pause waits, and says whether ctx goes on.
func pause(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(d):
		return true
	}
}

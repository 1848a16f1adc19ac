package ratelimiter

import (
	"cmp"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/metaqio/metaq/internal/broker/flow/limitconfig"
	"github.com/metaqio/metaq/internal/broker/observe/sample"
)

// Auto is the Step of Settings that pins none.
const Auto = -1

// Settings are those of a node.
type Settings struct {
	MaxHeldBytes int64
	Step         int           // pinned, or Auto
	Wait         time.Duration // the mean wait of sends above which the node degrades
	WaitHigh     time.Duration // the same for sends to topics of high importance
}

// Options are what a node is made with.
type Options struct {
	Log *slog.Logger
	// ReduceReads, if set, is told whether disk reads are to be reduced. It must not block.
	ReduceReads func(bool)
}

// Node is what the shards of a node share. Any goroutine may use it.
type Node struct {
	opts  Options
	began time.Time

	held, maxHeld atomic.Int64 // bytes
	signals

	mu sync.Mutex
	ladder
}

// NewNode makes a node with the default settings.
func NewNode(o Options) *Node {
	o.Log = cmp.Or(o.Log, slog.New(slog.DiscardHandler))
	n := &Node{opts: o, began: time.Now().Add(-time.Nanosecond)} // so that no time is zero
	n.Configure(Settings{MaxHeldBytes: 64 << 20, Step: Auto, Wait: 50 * time.Millisecond, WaitHigh: 2 * time.Millisecond})
	return n
}

func (n *Node) now() time.Duration { return time.Since(n.began) }

func (n *Node) timeOf(t time.Duration) time.Time { return n.began.Add(t) }

// Configure puts settings into force.
func (n *Node) Configure(s Settings) {
	n.maxHeld.Store(s.MaxHeldBytes)
	n.mu.Lock()
	defer n.mu.Unlock()
	before := n.settings
	n.settings = s
	if s.Step != before.Step {
		n.pin()
	}
}

// Close stops the node's timer.
func (n *Node) Close() {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.closed = true
	if n.timer != nil {
		n.timer.Stop()
	}
}

// Reserve counts the memory of a held send, unless too much is held. The first send may have any size.
func (n *Node) Reserve(bytes int) bool {
	if held := n.held.Add(int64(bytes)); held > n.maxHeld.Load() && held > int64(bytes) {
		n.Release(bytes)
		return false
	}
	return true
}

// Release undoes Reserve.
func (n *Node) Release(bytes int) { n.held.Add(-int64(bytes)) }

// HeldBytes is the memory of the held sends.
func (n *Node) HeldBytes() int64 { return n.held.Load() }

// Step is that of degradation.
func (n *Node) Step() int { return int(n.step.Load()) }

// BackgroundPaused says whether log checks and compaction are to wait.
func (n *Node) BackgroundPaused() bool { return n.Step() >= limitconfig.StepBackground }

// Degradation is the state of the ladder.
func (n *Node) Degradation() sample.Degradation {
	n.mu.Lock()
	defer n.mu.Unlock()
	d := sample.Degradation{Step: n.Step(), Pinned: n.settings.Step != Auto, Since: n.changed, Pace: n.pace[Low].Load()}
	if n.now()-n.lastSend < pause {
		d.Wait = n.mean
	}
	return d
}

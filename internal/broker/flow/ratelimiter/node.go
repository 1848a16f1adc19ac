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

// Auto is the value of Settings.Step that lets the node choose its degradation step.
const Auto = -1

// Settings are the node-wide settings for delayed sends and degradation.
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

// Node is the state that the shards of a node share: the degradation step and the memory of delayed sends. It is safe for concurrent use.
type Node struct {
	opts  Options
	began time.Time

	delayedBytes, maxDelayedBytes atomic.Int64 // bytes
	sendSignals

	mu sync.Mutex
	degradationState
}

// NewNode creates a node with the default settings.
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
	n.maxDelayedBytes.Store(s.MaxHeldBytes)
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

// Reserve reserves memory for a delayed send, and returns false if delayed sends would use too much. The first send may have any size.
func (n *Node) Reserve(bytes int) bool {
	if held := n.delayedBytes.Add(int64(bytes)); held > n.maxDelayedBytes.Load() && held > int64(bytes) {
		n.Release(bytes)
		return false
	}
	return true
}

// Release undoes Reserve.
func (n *Node) Release(bytes int) { n.delayedBytes.Add(-int64(bytes)) }

// DelayedBytes returns the memory that is reserved for delayed sends.
func (n *Node) DelayedBytes() int64 { return n.delayedBytes.Load() }

// Step returns the current degradation step.
func (n *Node) Step() int { return int(n.step.Load()) }

// BackgroundPaused reports whether log checks and compaction are to wait.
func (n *Node) BackgroundPaused() bool { return n.Step() >= limitconfig.StepBackground }

// Degradation returns the node's current degradation state.
func (n *Node) Degradation() sample.Degradation {
	n.mu.Lock()
	defer n.mu.Unlock()
	d := sample.Degradation{Step: n.Step(), Pinned: n.settings.Step != Auto, Since: n.changed, Pace: n.pace[Low].Load()}
	if n.now()-n.lastSend < delayGap {
		d.Wait = n.mean
	}
	return d
}

package cluster

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"maps"
	"net"
	"net/netip"
	"reflect"
	"slices"
	"sync"
	"time"

	"github.com/metaqio/metaq/internal/base/period"
	"github.com/metaqio/metaq/internal/cluster/wire"
	"github.com/metaqio/metaq/internal/storage/entry"
)

// Each node streams its state to all others: at once after a significant change, and otherwise every publishTime. An unchanged state is
// sent as an empty chunk. If only log positions have changed, an advance is sent.
const (
	publishTime = 500 * time.Millisecond
	// In a large cluster, news gather for gatherTime for each member before they are published, because each publication is work for all nodes.
	gatherTime = 2 * time.Millisecond
	// forgetTime is the silence after which a node counts as down.
	forgetTime = 2 * time.Second
	// publishTimeout is how long the write of a state may block.
	publishTimeout = 4 * time.Second
)

var errStale = errors.New("the state has waited in a buffer while this process was stopped")

// publication is one published state of this node. The full form and the delta are each encoded once for all streams.
type publication struct {
	state, previous *state
	whole, advance  func() ([]byte, error) // advance leads from previous to state; nil if more has changed
	replaced        chan struct{}
}

// encoded returns a function that encodes v as a chunk when it is first called.
func encoded(v any) func() ([]byte, error) {
	return sync.OnceValues(func() ([]byte, error) {
		var chunk bytes.Buffer
		err := wire.WriteJSON(&chunk, v)
		return chunk.Bytes(), err
	})
}

// Refresh has the node publish its state soon. It is for changes that the node does not see by itself, such as a new layout.
func (n *Node) Refresh() {
	select {
	case n.outdated <- struct{}{}:
	default:
	}
}

// publish puts this node's state into the view, and has it sent to the others.
func (n *Node) publish() {
	n.publishing.Lock()
	defer n.publishing.Unlock()
	s := n.state()
	s.Known, s.Join, s.Shared, s.Losses, s.Clock = nil, nil, nil, nil, time.Time{}
	s.Takeovers, s.Repairs = nil, nil
	next := *n.published.Load()
	if last := next.state; !reflect.DeepEqual(last, s) {
		next = publication{state: s, previous: last, whole: encoded(s)}
		if a, ok := cmp.Or(last, &state{}).advanceTo(s, n.control.name); ok {
			next.advance = encoded(a)
		}
	}
	next.replaced = make(chan struct{})
	n.updatePeer(s.Self.ID, peer{state: next.state})
	close(n.published.Swap(&next).replaced)
}

// gossip keeps the view up to date until ctx ends.
func (n *Node) gossip(ctx context.Context) {
	watching, ends := newTasks(ctx), map[uint64]context.CancelFunc{}
	defer watching.stop()
	for {
		n.publish()
		members := n.control.state().members()
		for _, id := range members {
			if ends[id] == nil && id != n.Self().ID {
				ctx, end := context.WithCancel(watching.life)
				ends[id] = end
				watching.spawn(func() { n.watch(ctx, id) })
			}
		}
		for id, end := range ends {
			if !slices.Contains(members, id) {
				end()
				delete(ends, id)
			}
		}
		due := period.After(publishTime)
		if len(members) > maxConcurrentPolls {
			period.Sleep(ctx, min(time.Duration(len(members))*gatherTime, publishTime/2))
		}
		select {
		case <-ctx.Done():
			return
		case <-n.outdated:
		case <-due:
		}
	}
}

// heard returns the IDs of the nodes whose states arrive here, including this node.
func (n *Node) heard() []uint64 {
	ids := slices.AppendSeq([]uint64{n.Self().ID}, maps.Keys(n.view.Load().peers))
	slices.Sort(ids)
	return slices.Compact(ids)
}

// watch receives the states of another node until ctx ends.
func (n *Node) watch(ctx context.Context, id uint64) {
	for again := true; again; again = period.Sleep(ctx, retryPause) {
		opening, cancel := context.WithTimeout(ctx, forgetTime) // a link that works again is to be noticed soon
		c, err := n.Dial(opening, id, purposeWatch)
		cancel()
		if err != nil {
			n.checkRefusal(ctx, id, err)
			continue // checkCluster tells the operator
		}
		_ = wire.Within(ctx, c, func() error { return n.readStates(id, c) }) // whatever ends it, the node is asked again
		c.Close()
		n.updatePeer(id, peer{})
	}
}

func (n *Node) readStates(id uint64, c net.Conn) error {
	remote, _ := netip.ParseAddrPort(c.RemoteAddr().String())
	p, word := peer{ip: remote.Addr().Unmap(), encrypted: isEncrypted(c)}, make([]byte, 4)
	for {
		deadline := time.Now().Add(forgetTime)
		c.SetReadDeadline(deadline)
		b, err := wire.ReadChunk(c, word, wire.MaxChunk, func(size int) []byte { return make([]byte, size) })
		switch {
		case err != nil:
			return err
		case time.Now().After(deadline):
			return errStale
		case len(b) > 0:
			if p.state, err = n.decodeState(p.state, b); err != nil {
				return err
			}
			p.dropSuperseded(n.opts.Layout())
			if known, _ := n.Member(id); p.Self.ID == id && known != p.Self {
				n.learn(p.Self, nil)
			}
			if err := checkRelease(p.Self); err != nil { // it was downgraded
				return err
			}
		}
		n.updatePeer(id, p)
	}
}

// decodeState reads a whole state, or an advance from the last one.
func (n *Node) decodeState(last *state, b []byte) (*state, error) {
	var chunk struct {
		state
		advance
	}
	switch err := json.Unmarshal(b, &chunk); {
	case err != nil || chunk.Progress == nil:
		return &chunk.state, err
	case last == nil:
		return nil, errors.New("the stream does not begin with a whole state")
	}
	return last.after(chunk.advance, n.control.name), nil
}

func (n *Node) serveWatch(from uint64, c net.Conn) {
	defer c.Close()
	watcher, _ := n.Member(from)
	var told *state
	for written := (time.Time{}); ; {
		p := n.published.Load()
		var chunk []byte
		var err error
		switch {
		case p.state == nil, p.state == told && time.Since(written) < publishTime/2:
		case p.state == told:
			chunk = make([]byte, 4)
		case p.previous == told && p.advance != nil && watcher.Format >= entry.FormatScaleOut:
			chunk, err = p.advance()
		default:
			chunk, err = p.whole()
		}
		if err == nil && chunk != nil {
			told, written = p.state, time.Now()
			c.SetWriteDeadline(written.Add(publishTimeout))
			_, err = c.Write(chunk)
		}
		if err != nil {
			return
		}
		select {
		case <-n.life.Done():
			return
		case <-p.replaced:
		}
	}
}

package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"maps"
	"net"
	"net/netip"
	"reflect"
	"slices"
	"time"

	"github.com/metaqio/metaq/internal/base/period"
	"github.com/metaqio/metaq/internal/cluster/wire"
)

// Each node streams its state to all others: at once when there is news, and else each publishTime. A state that has not changed is an empty chunk.
const (
	publishTime = 500 * time.Millisecond
	// forgetTime is the silence after which a node counts as down.
	forgetTime = 2 * time.Second
	// publishTimeout is how long the write of a state may block.
	publishTimeout = 4 * time.Second
)

var errStale = errors.New("the state has waited in a buffer while this process was stopped")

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
	s.Takeovers = nil
	if last := n.view.Load().peers[s.Self.ID].state; reflect.DeepEqual(last, s) {
		s = last
	}
	n.see(s.Self.ID, peer{state: s})
	close(*n.published.Swap(new(make(chan struct{}))))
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
		select {
		case <-ctx.Done():
			return
		case <-n.outdated:
		case <-period.After(publishTime):
		}
	}
}

// heard lists the nodes in the view, and this one.
func (n *Node) heard() []uint64 {
	ids := slices.AppendSeq([]uint64{n.Self().ID}, maps.Keys(n.view.Load().peers))
	slices.Sort(ids)
	return slices.Compact(ids)
}

// watch follows another node until ctx ends.
func (n *Node) watch(ctx context.Context, id uint64) {
	for again := true; again; again = period.Sleep(ctx, retryPause) {
		opening, cancel := context.WithTimeout(ctx, forgetTime) // a link that works again is to be noticed soon
		c, err := n.Dial(opening, id, purposeWatch)
		if cancel(); err != nil {
			n.checkRefusal(ctx, id, err)
			continue // tend tells the operator
		}
		_ = wire.Within(ctx, c, func() error { return n.readStates(id, c) }) // whatever ends it, the node is asked again
		c.Close()
		n.see(id, peer{})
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
			p.state = new(state)
			if err := json.Unmarshal(b, p.state); err != nil {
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
		n.see(id, p)
	}
}

func (n *Node) serveWatch(_ uint64, c net.Conn) {
	defer c.Close()
	var told *state
	for {
		published, v := *n.published.Load(), n.view.Load()
		var err error
		c.SetWriteDeadline(time.Now().Add(publishTimeout))
		switch s := v.peers[n.Self().ID].state; s {
		case nil:
		case told:
			_, err = c.Write(make([]byte, 4))
		default:
			told, err = s, wire.WriteJSON(c, s)
		}
		if err != nil {
			return
		}
		select {
		case <-n.life.Done():
			return
		case <-published:
		}
	}
}

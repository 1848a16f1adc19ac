package shards

import (
	"context"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/leader"
	"github.com/metaqio/metaq/message"
)

// A node that routes a message by an outdated replica of the control shard would confirm it, and leave out a new queue. So it first takes a
// lease from that shard's leader, and [Host.Spread] waits until each holder has the change or has lost its lease.

// leaseTime is how long a lease lasts. Its holder counts from the request, and the leader from the arrival.
const leaseTime = spreadTime

// renewalTime bounds a renewal. It is longer than a call waits for an election.
const renewalTime = 5 * time.Second

// leaseOp gives a node a lease, which holds once that node has applied the log up to the result.
var leaseOp = leader.Op[uint64, message.Position]{Name: "lease-catalog", Repeatable: true}

// grants has the times at which the leases end that the leaders of the control shard may have given.
type grants struct {
	mu   sync.Mutex
	ends map[uint64]time.Time // by node
}

func (g *grants) add(nodes ...uint64) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, node := range nodes {
		g.ends[node] = time.Now().Add(leaseTime)
	}
}

func (g *grants) running() map[uint64]time.Time {
	g.mu.Lock()
	defer g.mu.Unlock()
	maps.DeleteFunc(g.ends, func(_ uint64, end time.Time) bool { return time.Until(end) <= 0 })
	return maps.Clone(g.ends)
}

// inheritGrants lets a new leader assume that its predecessor has just given each node a lease.
func (h *Host) inheritGrants() {
	m := h.opts.Control.Shard().Status().Members
	h.grants.add(slices.Concat(m.Voters, m.Learners, m.Outgoing)...)
}

func (h *Host) grantLease(ctx context.Context, s leader.Shard, node uint64) (message.Position, error) {
	h.grants.add(node) // first, so that each change either is in the result or waits for the node
	err := s.ConfirmLead(ctx)
	return s.Shard().Applied(), err
}

// lease is this node's own. It is renewed only while it is used.
type lease struct {
	wanted chan struct{}
	latest atomic.Pointer[renewal]
}

// renewal is the state of a lease after an attempt to renew it.
type renewal struct {
	end      time.Time // of the lease
	finished time.Time
	err      error
	replaced chan struct{}
}

// AwaitCurrent returns nil when this node has each change for which Spread had returned before the call. It waits only without a lease.
// The reason of its error is NotLeading if the control shard has no leader, and Unavailable if this node is cut off or behind.
func (h *Host) AwaitCurrent(ctx context.Context) error {
	if h == nil {
		return nil
	}
	for now := time.Now(); ; {
		r := h.lease.latest.Load()
		if r.end.Sub(now) < leaseTime/2 {
			select {
			case h.lease.wanted <- struct{}{}:
			default:
			}
		}
		if r.end.After(now) {
			return nil
		} else if r.err != nil && !r.finished.Before(now) {
			return r.err
		}
		select {
		case <-r.replaced:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

// renewLease serves AwaitCurrent until ctx ends.
func (h *Host) renewLease(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-h.lease.wanted:
		}
		old, began := h.lease.latest.Load(), time.Now()
		next := &renewal{end: old.end, replaced: make(chan struct{})}
		if old.end.Sub(began) < leaseTime/2 {
			if next.err = h.takeLease(ctx); next.err == nil {
				next.end = began.Add(leaseTime)
			}
		}
		next.finished = time.Now()
		h.lease.latest.Store(next)
		close(old.replaced)
	}
}

func (h *Host) takeLease(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, renewalTime)
	defer cancel()
	to := leader.Target{Shard: h.opts.Router.Control(), Identity: admission.ServerIdentity()}
	at, err := leaseOp.Call(ctx, h.opts.Router, to, h.opts.Node.Self().ID)
	if err == nil {
		err = h.opts.Control.AwaitApplied(ctx, at)
	}
	switch {
	case err == nil:
		return nil
	case h.opts.Node.ControlLacksLeader():
		return refusal.New(refusal.NotLeading, "shard %s has no leader: see `metaq cluster status`", to.Shard)
	}
	return refusal.New(refusal.Unavailable, "this node cannot catch up with the leader of shard %s: try another node, and see `metaq cluster status`", to.Shard)
}

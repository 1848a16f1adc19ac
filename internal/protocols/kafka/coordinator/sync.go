package coordinator

import (
	"bytes"
	"cmp"
	"context"

	"github.com/metaqio/metaq/internal/protocols/kafka/code"
)

// SyncRequest asks for a member's assignment. The group leader's request contains the assignments of all members.
type SyncRequest struct {
	Ref
	ProtocolType, Protocol string // empty in old versions
	Assignments            map[string][]byte
}

// Synced is a member's assignment.
type Synced struct {
	ProtocolType, Protocol string
	Assignment             []byte
}

// Sync returns when the leader's assignment is stored.
func (c *Coordinator) Sync(ctx context.Context, r *SyncRequest) (Synced, error) {
	g := c.lock(r.Group)
	synced := Synced{ProtocolType: g.protocolType, Protocol: g.protocol}
	wait, err := g.sync(r)
	g.unlock()
	if err == nil {
		synced.Assignment, err = await(ctx, c, wait)
	}
	return synced, err
}

func (g *group) sync(r *SyncRequest) (<-chan outcome[[]byte], error) {
	m, err := g.current(r.Ref)
	switch {
	case err != nil:
		return nil, err
	case cmp.Or(r.ProtocolType, g.protocolType) != g.protocolType || cmp.Or(r.Protocol, g.protocol) != g.protocol:
		return nil, code.InconsistentGroupProtocol
	case g.state == PreparingRebalance:
		return nil, code.RebalanceInProgress
	}
	resolve(&m.syncing, nil, code.RebalanceInProgress)
	wait := make(chan outcome[[]byte], 1)
	m.syncing = wait
	switch g.touch(m); {
	case g.state == Stable:
		resolve(&m.syncing, m.Assignment, nil)
	case m.ID == g.leader:
		if err := g.assign(r.Assignments); err != nil {
			g.rebalance("the assignment was not stored")
			return nil, err
		}
	}
	return wait, nil
}

// assign stores the leader's assignment, and hands it out.
func (g *group) assign(assignments map[string][]byte) error {
	g.emptied = g.mustEmpty()
	for _, m := range g.members {
		next := m.Member
		next.Assignment = emptyAssignment
		if !g.emptied {
			next.Assignment = bytes.Clone(assignments[m.ID])
		}
		if g.c.bytes.Load()+next.size()-m.size() > maxBytes {
			return code.GroupMaxSizeReached
		}
		g.set(m, next)
	}
	g.commits.Lock() // a member that takes over a partition has to see the last commit of the one before
	defer g.commits.Unlock()
	if err := g.save(); err != nil {
		return err
	}
	g.deadline.stop()
	g.state = Stable
	for _, m := range g.members {
		if m.syncing != nil {
			resolve(&m.syncing, m.Assignment, nil)
			g.touch(m)
		}
	}
	return nil
}

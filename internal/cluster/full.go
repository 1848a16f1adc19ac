package cluster

import (
	"context"
	"time"

	"github.com/metaqio/metaq/internal/base/period"
)

// leaveFullDisk gives the lead to a voter that has room, if there is one. It takes a second, so that a cluster of full disks is not asked all the time.
func (r *Replica) leaveFullDisk(ctx context.Context, own replicaState) {
	defer period.Sleep(ctx, time.Second)
	for _, id := range own.Voters {
		if s := r.stateAt(ctx, id); id != own.Leader && s.fitToLead(own.Applied) && r.shard.Load().MoveLead(id) == nil {
			r.node.opts.Throttled.Warn("the disk is full, so the lead goes to another node", "shard", r.name, "node", s.Self.Address)
			return
		}
	}
}

// fitToLead says that a replica has applied the log up to a position, and would take sends.
func (s *state) fitToLead(applied int64) bool {
	return s.serves() && !s.Stopping && s.hasRoom() && s.Applied >= applied
}

// hasRoom says that a replica's disk takes sends.
func (s replicaState) hasRoom() bool { return !s.Full && !s.Refusing }

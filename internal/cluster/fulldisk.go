package cluster

import (
	"context"
	"time"

	"github.com/metaqio/metaq/internal/base/period"
)

// leaveFullDisk transfers leadership to a voter that has free disk space, if there is one. The call takes a second, which limits the
// attempts in a cluster where all disks are full.
func (r *Replica) leaveFullDisk(ctx context.Context, own replicaState) {
	defer period.Sleep(ctx, time.Second)
	for _, id := range own.Voters {
		if s := r.stateAt(ctx, id); id != own.Leader && s.fitToLead(own.Applied) && r.shard.Load().MoveLead(id) == nil {
			r.node.opts.Throttled.Warn("the disk is full, so the lead goes to another node", "shard", r.name, "node", s.Self.Address)
			return
		}
	}
}

// fitToLead reports whether a replica has applied the log up to a position, and would accept sends.
func (s *state) fitToLead(applied int64) bool {
	return s.serves() && !s.Stopping && s.hasDiskSpace() && s.Applied >= applied
}

// hasDiskSpace reports whether a replica's disk has enough free space to accept sends.
func (s replicaState) hasDiskSpace() bool { return !s.Full && !s.Refusing }

package cluster

import (
	"context"
	"time"

	"github.com/metaqio/metaq/internal/base/period"
)

// leaveBadDisk transfers leadership to a voter that has free disk space and no damage that waits for a repair, if there is one. The call
// takes a second, which limits the attempts in a cluster where all disks are full.
func (r *Replica) leaveBadDisk(ctx context.Context, own replicaState) {
	defer period.Sleep(ctx, time.Second)
	for _, id := range own.Voters {
		if s := r.stateAt(ctx, id); id != own.Leader && s.fitToLead(own.Applied) && r.shard.Load().MoveLead(id) == nil {
			if own.Unrepaired {
				r.node.opts.Throttled.Warn("the log is damaged and not repaired yet, so the lead goes to another node", "shard", r.name, "node", s.Self.Address)
			} else {
				r.node.opts.Throttled.Warn("the disk is full, so the lead goes to another node", "shard", r.name, "node", s.Self.Address)
			}
			return
		}
	}
}

// fitToLead reports whether a replica has applied the log up to a position, and would serve sends and reads.
func (s *state) fitToLead(applied int64) bool {
	return s.serves() && !s.Stopping && s.hasDiskSpace() && !s.Unrepaired && s.Applied >= applied
}

// hasDiskSpace reports whether a replica's disk has enough free space to accept sends.
func (s replicaState) hasDiskSpace() bool { return !s.Full && !s.Refusing }

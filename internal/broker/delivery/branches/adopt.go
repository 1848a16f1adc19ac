package branches

import (
	"context"

	"github.com/metaqio/metaq/internal/broker/state/clients"
	"github.com/metaqio/metaq/internal/storage/entry"
)

// AdoptPrepare prepares a branch that a former cluster has left undecided, unless this shard knows its XID. Its leases were those of that cluster,
// and are left out.
func (s *Service) AdoptPrepare(ctx context.Context, c *clients.Caller, b entry.PrepareBranch) error {
	b.Leases = nil
	return s.run(ctx, c, b.XID, false, func(st *step) error {
		if _, ended := st.src.View.Outcome(b.XID); !ended && st.src.View.Get(b.XID) == nil {
			st.tx.Batch.Command(&b)
		}
		return nil
	})
}

// AdoptDecision repeats a former cluster's decision, if the branch is prepared here.
func (s *Service) AdoptDecision(ctx context.Context, c *clients.Caller, end *entry.EndBranch) error {
	return s.run(ctx, c, end.XID, false, func(st *step) error {
		if b := st.src.View.Get(end.XID); b != nil && b.Digest == end.Digest && b.Heuristic == 0 {
			return st.decide(b, end.Decision, end.Heuristic)
		}
		return nil
	})
}

// State reports whether the branch that a former cluster has ended is prepared here, or committed.
func (s *Service) State(end *entry.EndBranch) (prepared, committed bool) {
	s.src.Store.Shard.RLock()
	defer s.src.Store.Shard.RUnlock()
	if b := s.src.View.Get(end.XID); b != nil && b.Digest == end.Digest {
		return b.Heuristic == 0, b.Heuristic == entry.Commit
	}
	o, ended := s.src.View.Outcome(end.XID)
	return false, ended && o.Digest == end.Digest && o.Decision == entry.Commit
}

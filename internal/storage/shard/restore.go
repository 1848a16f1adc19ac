package shard

import (
	"errors"
	"fmt"

	"github.com/metaqio/metaq/internal/storage/commitlog"
	"github.com/metaqio/metaq/internal/storage/kv"
	"github.com/metaqio/metaq/internal/storage/raftlog"
	"github.com/metaqio/metaq/message"
)

// restoreReplica rebuilds the views of a replica whose oldest segments are deleted, and recovers the log.
//
// The backup store was taken at a checkpoint, so all entries before its position are committed. They are folded here; Raft applies the
// later ones. Unlike a single server, a replica must not go on with incomplete views: it would answer differently from the others once it
// leads.
func (r *refold) restoreReplica(why error) (rec commitlog.Recovery, err error) {
	s := r.s
	switch err := r.make(true); {
	case needsRefold(err):
		return rec, fmt.Errorf("%w: %w; its backup in memory/ is damaged too: %w", ErrNeedsSnapshot, why, err)
	case err != nil:
		return rec, fmt.Errorf("make the views anew: %w", err)
	case r.hasUncoveredEntries() || r.kept < r.from:
		return rec, fmt.Errorf("%w: %w; retention has deleted the start of the log, and memory/ does not cover that part", ErrNeedsSnapshot, why)
	}
	at, err := r.foldCommitted()
	if err != nil {
		return rec, fmt.Errorf("make the views anew: %w", err)
	}
	if at.Position != r.until {
		return rec, fmt.Errorf("%w: %w; the log is damaged too, at position %d", ErrNeedsSnapshot, why, at.Position)
	}
	if err := r.end(); err != nil {
		return rec, err
	}
	return s.openNode(at, s.apply)
}

// foldCommitted folds the log up to the position of the backup store, or up to the first missing entry, and returns how far it got.
func (r *refold) foldCommitted() (kv.Applied, error) {
	s := r.s
	at, err := r.base()
	if err != nil {
		return at, err
	}
	s.applied.Store(int64(at.Position))
	s.checkpoint.index, s.checkpoint.term = at.Index, at.Term
	err = commitlog.Walk(s.logDir(), s.opts.FS, r.from, func(_ string, f commitlog.Frame) error {
		if f.Position >= r.until || f.Index != at.Index+1 || at.Position == r.from && f.Position != r.from { // Walk skips damage
			return errFound
		}
		f.Seen = s.look(&f)
		at = kv.Applied{Position: f.Position + message.Position(f.Size), Index: f.Index, Term: f.Term}
		return r.apply(raftlog.Entry{Index: f.Index, Term: f.Term, Position: f.Position, Size: f.Size, Kind: f.Kind, Frame: &f})
	})
	if errors.Is(err, errFound) {
		err = nil
	}
	return at, err
}

package store

import (
	"cmp"
	"context"
	"math"

	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/shard"
)

// A replica decides by its views and by what it has in memory, which is true for one leadership only. So each of its batches is bound to the term in which
// the work on it began, and is refused in any other.

// noTerm is the term of a batch that was made while this node did not serve.
const noTerm = math.MaxUint64

type termKey struct{}

// Replicated says that the shard has, or can get, other replicas.
func (s *Store) Replicated() bool { return s.opts.Shard.Send != nil }

// Serve records that the replica's features are ready to lead in a term. Term 0 means that they no longer lead.
func (s *Store) Serve(term uint64) {
	s.commitsMayHaveFailed.Store(true)
	s.serving.Store(term)
}

// Term is the term in which this node leads and serves; 0: it does not. Read it before the views.
func (s *Store) Term() uint64 {
	term := s.Shard.LeadingTerm()
	if s.Replicated() && term != s.serving.Load() {
		return 0
	}
	return term
}

// Following returns nil if this node leads. Otherwise the channel is closed when that may have changed, so a follower needs no timer for a leader's work.
func (s *Store) Following() <-chan struct{} {
	if !s.Replicated() {
		return nil
	}
	changed := s.Shard.StatusChanged()
	if !s.Shard.Leads() {
		return changed
	}
	return nil
}

// InTerm binds all that a replica submits with the context to a term.
func (s *Store) InTerm(ctx context.Context, term uint64) context.Context {
	if !s.Replicated() {
		return ctx
	}
	return context.WithValue(ctx, termKey{}, cmp.Or(term, noTerm))
}

// StillLeads returns [shard.ErrNotLeader] if the term of InTerm is over.
func (s *Store) StillLeads(ctx context.Context) error {
	if term, ok := ctx.Value(termKey{}).(uint64); ok && term != s.Term() {
		return shard.ErrNotLeader
	}
	return nil
}

// ConfirmTerm stores an entry without effect. Unlike Do, it returns [shard.ErrNotLeader] when this node steps down, although the entry's
// outcome stays unknown for as long as the node is cut off.
func (s *Store) ConfirmTerm(ctx context.Context) error {
	done := make(chan error, 1)
	batch := &shard.Batch{Done: func(b *shard.Batch) { done <- b.Err }}
	batch.Command(&entry.AuditRecord{What: "confirm the lead"}) // unlike Fence, it does not raise the data format
	s.bind(ctx, batch)
	term := batch.Term
	s.Shard.SubmitAsync(batch)
	for changed := s.Shard.StatusChanged(); s.Shard.LeadingTerm() == term; changed = s.Shard.StatusChanged() {
		select {
		case err := <-done:
			return err
		case <-changed:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
	return shard.ErrNotLeader
}

// bind gives the batch of a replica its term.
func (s *Store) bind(ctx context.Context, batch *shard.Batch) {
	if s.Replicated() {
		term, _ := ctx.Value(termKey{}).(uint64)
		batch.Term = cmp.Or(term, batch.Term, s.Term(), noTerm)
	}
}

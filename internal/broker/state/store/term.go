package store

import (
	"cmp"
	"context"
	"math"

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

// bind gives the batch of a replica its term.
func (s *Store) bind(ctx context.Context, batch *shard.Batch) {
	if s.Replicated() {
		term, _ := ctx.Value(termKey{}).(uint64)
		batch.Term = cmp.Or(term, batch.Term, s.Term(), noTerm)
	}
}

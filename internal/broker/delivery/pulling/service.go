package pulling

import (
	"context"
	"sync"
	"sync/atomic"

	"golang.org/x/sync/errgroup"

	"github.com/metaqio/metaq/internal/broker/delivery/match"
	"github.com/metaqio/metaq/internal/broker/observe/metrics"
	"github.com/metaqio/metaq/internal/broker/state/clients"
	"github.com/metaqio/metaq/internal/broker/state/registry"
	"github.com/metaqio/metaq/internal/broker/state/store"
	"github.com/metaqio/metaq/internal/storage/shard"
	"github.com/metaqio/metaq/internal/storage/view/pop"
	"github.com/metaqio/metaq/message"
)

// Service serves consumers that say where they read, and keeps their offsets.
type Service struct {
	store    *store.Store
	registry *registry.Registry
	clients  *clients.Table
	locks    *clients.Locks
	meters   *metrics.Meters
	pops     *pop.View     // a group may change between pulling and popping
	folder   shard.Options // where the ends of queues are noted

	before   atomic.Pointer[before] // nil: nobody knows more than the log has
	unclean  *uncleanStop           // nil: there is none to record; belongs to TakeOver
	counting sync.Mutex             // held while the records of losses are changed
	readings readings
	notes    notes
	firsts   firstCommits
}

// Open makes the service for a store that was just opened, and corrects the offsets of messages that it has lost.
func Open(st *store.Store, reg *registry.Registry, t *clients.Table, m *metrics.Meters, pops *pop.View, folder shard.Options) *Service {
	s := &Service{store: st, registry: reg, clients: t, locks: t.Locks, meters: m, pops: pops, folder: folder}
	s.lookBefore()
	if !st.Replicated() { // else TakeOver does
		s.followEnds(context.Background())
	}
	return s
}

// Run stores the progress of members that broadcast, and forgets old ends of queues, until ctx ends.
func (s *Service) Run(ctx context.Context) error {
	var g errgroup.Group
	g.Go(func() error { return s.runNotes(ctx) })
	g.Go(func() error { return s.runBefore(ctx) })
	return g.Wait()
}

// Pass serves pulls and commits in a Tx. It never blocks.
type Pass struct {
	*Service
	tx       *store.Tx
	picker   *match.Picker
	gets     metrics.Gets
	looked   pull   // the request of the last Pull
	answer   Pulled // the last one
	blocking bool   // it is a goroutine's own, not a loop's
	cold     bool   // the batch is never submitted
}

// In makes the pass that goes with a Tx.
func (s *Service) In(tx *store.Tx, picker *match.Picker) *Pass {
	return &Pass{Service: s, tx: tx, picker: picker, gets: s.meters.Gets(tx)}
}

// begin begins a pass of the calling goroutine's own.
func (s *Service) begin() *Pass {
	tx := s.store.Begin()
	p := s.In(tx, match.NewPicker(s.store, tx))
	p.blocking = true
	return p
}

// Pulled is how far a group has been given a queue; 0 when that is not known.
func (s *Service) Pulled(group, topic string, queue int32) message.QueueOffset {
	return s.readings.pulled(committed{group, topic, queue})
}

// Forget drops who reads for a group ("": for all) in a topic ("": in all).
func (s *Service) Forget(group, topic string) { s.readings.forget(group, topic) }

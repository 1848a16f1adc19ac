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

// Service serves pull consumers, which choose the offset that they read from, and stores their offsets.
type Service struct {
	store    *store.Store
	registry *registry.Registry
	clients  *clients.Table
	locks    *clients.Locks
	meters   *metrics.Meters
	pops     *pop.View     // a group may change between pulling and popping
	folder   shard.Options // the data folder, where the ends of queues are recorded

	guard    atomic.Pointer[lossGuard] // nil: no messages can have been lost
	unclean  *uncleanStop              // nil: there is none to record; belongs to TakeOver
	counting sync.Mutex                // held while the records of losses are changed
	readings readings
	progress progressBuffer
	firsts   firstCommits
}

// Open makes the service for a store that was just opened, and corrects the offsets of messages that it has lost.
func Open(st *store.Store, reg *registry.Registry, t *clients.Table, m *metrics.Meters, pops *pop.View, folder shard.Options) *Service {
	s := &Service{store: st, registry: reg, clients: t, locks: t.Locks, meters: m, pops: pops, folder: folder}
	s.detectLoss()
	if !st.Replicated() { // else TakeOver does
		s.clampOffsetsToEnds(context.Background())
	}
	return s
}

// Run stores the progress of members that broadcast, and forgets old ends of queues, until ctx ends.
func (s *Service) Run(ctx context.Context) error {
	var g errgroup.Group
	g.Go(func() error { return s.runProgressFlush(ctx) })
	g.Go(func() error { return s.expireLossGuard(ctx) })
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

// In returns a Pass that works in a Tx.
func (s *Service) In(tx *store.Tx, picker *match.Picker) *Pass {
	return &Pass{Service: s, tx: tx, picker: picker, gets: s.meters.Gets(tx)}
}

// begin starts a pass that belongs to the calling goroutine.
func (s *Service) begin() *Pass {
	tx := s.store.Begin()
	p := s.In(tx, match.NewPicker(s.store, tx))
	p.blocking = true
	return p
}

// Pulled returns how far a group has pulled a queue, or 0 if that is not known.
func (s *Service) Pulled(group, topic string, queue int32) message.QueueOffset {
	return s.readings.pulled(groupQueue{group, topic, queue})
}

// Forget drops the read state of a group in a topic. An empty group or topic stands for all.
func (s *Service) Forget(group, topic string) { s.readings.forget(group, topic) }

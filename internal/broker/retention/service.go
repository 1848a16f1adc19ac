package retention

import (
	"context"
	"sync"
	"sync/atomic"

	"golang.org/x/sync/errgroup"

	"github.com/metaqio/metaq/internal/broker/clients"
	"github.com/metaqio/metaq/internal/broker/metrics"
	"github.com/metaqio/metaq/internal/broker/registry"
	"github.com/metaqio/metaq/internal/broker/store"
	"github.com/metaqio/metaq/message"
)

// Service gives up messages that are not to be kept any more.
type Service struct {
	// Archived, if set, says how much of the log before a position may go without messages that the archive lacks.
	Archived func(before message.Position) (message.Position, error)

	store    *store.Store
	registry *registry.Registry
	clients  *clients.Table
	meters   *metrics.Meters

	diskFull  atomic.Bool  // this node's disk is above disk-stop-use
	held      atomic.Bool  // segments that are due stay for the archive
	givenUp   atomic.Int64 // the log is to be dropped up to here
	trimming  sync.Mutex   // held by who finds the smallest offsets again: what was found later counts
	trimmedTo atomic.Int64 // the start of the log at the last successful Trim
}

// New makes the service.
func New(st *store.Store, reg *registry.Registry, table *clients.Table, m *metrics.Meters) *Service {
	return &Service{store: st, registry: reg, clients: table, meters: m}
}

// Run looks after the log and the disk until ctx ends, on every replica.
func (s *Service) Run(ctx context.Context) error {
	return runAll(ctx, s.runRetention, s.runDiskWatch, s.runCompression)
}

// Lead looks after the topics until ctx ends, on the leader.
func (s *Service) Lead(ctx context.Context) error {
	return runAll(ctx, s.runTopicRetention, s.runCompaction)
}

func runAll(ctx context.Context, duties ...func(context.Context) error) error {
	var g errgroup.Group
	for _, run := range duties {
		g.Go(func() error { return run(ctx) })
	}
	return g.Wait()
}

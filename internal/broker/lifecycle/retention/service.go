package retention

import (
	"context"
	"sync"
	"sync/atomic"

	"golang.org/x/sync/errgroup"

	"github.com/metaqio/metaq/internal/broker/lifecycle/holding"
	"github.com/metaqio/metaq/internal/broker/observe/metrics"
	"github.com/metaqio/metaq/internal/broker/observe/sample"
	"github.com/metaqio/metaq/internal/broker/state/registry"
	"github.com/metaqio/metaq/internal/broker/state/store"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/message"
)

// Service deletes the messages of a shard that have exceeded their retention, and compacts topics.
type Service struct {
	// Archived, if set, returns the position, at most before, up to which the log can be deleted without losing unarchived messages.
	Archived func(before message.Position) (message.Position, error)
	// Unarchived, if set, gives the position of the first message of a topic that the archive has yet to take, or one behind the log.
	Unarchived func(topic string) (message.Position, error)
	// Size, if set, gives the bytes of a topic's records.
	Size func(topic string) int64
	// ChosenPartitions, if set, gives the number of partitions that a client of Kafka's protocol has chosen for a topic, or 0.
	ChosenPartitions func(t *entry.Topic) int32
	// PublishHolders gives the holders to tools that read the folder, or withdraws them for nil.
	PublishHolders func([]sample.Holder)

	store    *store.Store
	registry *registry.Registry
	holding  *holding.Service
	meters   *metrics.Meters

	diskFull        atomic.Bool  // this node's disk is above disk-stop-use
	pinnedByArchive atomic.Bool  // segments that are due stay for the archive
	dropTarget      atomic.Int64 // the log is to be dropped up to here
	trimming        sync.Mutex   // serializes recomputing the smallest offsets, so that the latest result wins
	trimmedTo       atomic.Int64 // the start of the log plus the changes of retention, at the last successful Trim

	logStuck       atomic.Bool                   // the disk needs space, and deleting the log frees none
	fastestRefused atomic.Pointer[refusal.Error] // of the topic that fills the disk most
	lastEarly      atomic.Pointer[earlyDrop]

	retaining sync.Mutex       // serializes changes of the retained topics with deletions from the log
	proposed  message.Position // guarded by retaining: no entry of this process drops the log further, not even one with an unknown outcome
	moving    atomic.Bool      // a retained topic is on its way to the archive
	use       atomic.Pointer[retainedUse]
}

// New creates the service.
func New(st *store.Store, reg *registry.Registry, holders *holding.Service, m *metrics.Meters) *Service {
	s := &Service{store: st, registry: reg, holding: holders, meters: m, PublishHolders: func([]sample.Holder) {}}
	s.use.Store(new(retainedUse))
	return s
}

// Run applies retention to the log and watches the disk until ctx ends. It runs on every replica.
func (s *Service) Run(ctx context.Context) error {
	return runAll(ctx, s.runRetention, s.runDiskWatch, s.runRetainedWatch, s.runShortageWatch, s.runCompression)
}

// Lead applies per-topic retention and compaction until ctx ends. It runs only on the leader.
func (s *Service) Lead(ctx context.Context) error {
	return runAll(ctx, s.holding.Lead, s.runTopicRetention, s.runCompaction)
}

func runAll(ctx context.Context, duties ...func(context.Context) error) error {
	var g errgroup.Group
	for _, run := range duties {
		g.Go(func() error { return run(ctx) })
	}
	return g.Wait()
}

package retention

import (
	"context"
	"sync"
	"sync/atomic"

	"golang.org/x/sync/errgroup"

	"github.com/metaqio/metaq/internal/broker/observe/metrics"
	"github.com/metaqio/metaq/internal/broker/state/clients"
	"github.com/metaqio/metaq/internal/broker/state/registry"
	"github.com/metaqio/metaq/internal/broker/state/store"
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
	// FirstPopped, if set, gives the first message of a queue that a group has popped and not finished, or an offset behind the queue. It is
	// called under the state lock.
	FirstPopped func(group, topic string, queue int32) message.QueueOffset
	// FirstNewLetters, if set, gives by queue the first of a group's dead letters that is neither sent again nor dismissed.
	FirstNewLetters func(group string) []message.QueueOffset

	store    *store.Store
	registry *registry.Registry
	clients  *clients.Table
	meters   *metrics.Meters

	diskFull        atomic.Bool  // this node's disk is above disk-stop-use
	pinnedByArchive atomic.Bool  // segments that are due stay for the archive
	dropTarget      atomic.Int64 // the log is to be dropped up to here
	trimming        sync.Mutex   // serializes recomputing the smallest offsets, so that the latest result wins
	trimmedTo       atomic.Int64 // the start of the log plus the changes of retention, at the last successful Trim

	retaining sync.Mutex  // serializes changes of the retained topics with deletions from the log
	moving    atomic.Bool // a retained topic is on its way to the archive
	use       atomic.Pointer[retainedUse]
}

// New creates the service.
func New(st *store.Store, reg *registry.Registry, table *clients.Table, m *metrics.Meters) *Service {
	s := &Service{store: st, registry: reg, clients: table, meters: m}
	s.use.Store(new(retainedUse))
	return s
}

// Run applies retention to the log and watches the disk until ctx ends. It runs on every replica.
func (s *Service) Run(ctx context.Context) error {
	return runAll(ctx, s.runRetention, s.runDiskWatch, s.runRetainedWatch, s.runCompression)
}

// Lead applies per-topic retention and compaction until ctx ends. It runs only on the leader.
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

package store

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/flow/diskbudget"
	"github.com/metaqio/metaq/internal/broker/flow/readgate"
	"github.com/metaqio/metaq/internal/broker/lifecycle/archiveread"
	"github.com/metaqio/metaq/internal/broker/support/clock"
	"github.com/metaqio/metaq/internal/broker/support/config"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/storage/commitlog"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/shard"
	"github.com/metaqio/metaq/internal/storage/view/archive"
	"github.com/metaqio/metaq/internal/storage/view/group"
	"github.com/metaqio/metaq/internal/storage/view/offset"
	"github.com/metaqio/metaq/internal/storage/view/producertxn"
	"github.com/metaqio/metaq/internal/storage/view/queue"
	"github.com/metaqio/metaq/internal/storage/view/record"
	"github.com/metaqio/metaq/internal/storage/view/topic"
	"github.com/metaqio/metaq/message"
)

// ErrCold says that a request cannot be served without blocking: it needs the disk, or an entry of its own.
var ErrCold = errors.New("needs a goroutine that may block")

// ErrNewGroup is the [ErrCold] of a consumer whose group, or light queue, has to be made first.
var ErrNewGroup = fmt.Errorf("the consumer group has to be made: %w", ErrCold)

// Options say how a store is opened.
type Options struct {
	// Shard has the views of the features; the store adds its own.
	Shard        shard.Options
	Offsets      *offset.View
	Config       config.Config
	Budget       *diskbudget.Budget // of the node; nil: the store has one of its own
	Queues       *queue.View        // nil: a new one with IndexMemory
	Archive      *archive.View
	ArchiveCache *archiveread.Cache     // of the node; nil: the store has one of its own
	IndexMemory  int                    // bytes of queue index that stay in memory
	YoungBytes   int64                  // how far back in the log a new group begins with the first message
	Now          func() time.Time       // nil: the machine's clock
	Raise        func(format int) error // records a newer data format in the folder; may be nil
	CheckFormat  func(format int) error // fails while a node of the cluster does not read a format; may be nil
	// Applied, if set, is called with the commands of each Do that has succeeded, in the order of the log. It must not wait.
	Applied func([]entry.Command)
}

// Store is a shard with the views that every feature reads. They are read under the shard's state lock, which a Tx holds.
type Store struct {
	Shard        *shard.Shard
	Topics       *topic.View
	Groups       *group.View
	Queues       *queue.View
	Offsets      *offset.View
	Records      *record.View
	Archive      *archive.View
	Archived     *archiveread.Reader
	Transactions *producertxn.View
	Journal      Journal
	Clock        *clock.Clock
	Ages         *clock.Ages
	Log          *slog.Logger
	Budget       *diskbudget.Budget
	Gates        readgate.Set
	Limiter      func(*Tx) admission.Limiter // makes the rate limits as a Tx sees them; set before the store is used
	// OutlivesItsMessage reports whether a record is all that is left of a deleted message. It reads the disk, and is set before the store is used.
	OutlivesItsMessage func(*message.Record) (bool, error)
	Denials            admission.Denials
	Skips              *Skips
	Refusing           atomic.Pointer[refusal.Error] // why new messages are refused at the moment; nil: they are not
	// RefusingRetained is the same for the topics that have a share in retained-max-use.
	RefusingRetained atomic.Pointer[refusal.Error]
	// RefusingUnconsumed replaces RefusingRetained, while that is set, for the topics that keep unconsumed messages. It is stored first.
	RefusingUnconsumed atomic.Pointer[map[*queue.Topic]*refusal.Error]
	// RefusingGrowth has the topics that fill a short disk; nil while there is none.
	RefusingGrowth atomic.Pointer[map[*queue.Topic]*refusal.Error]

	opts                 Options
	conf                 atomic.Pointer[config.Config]
	opened               atomic.Pointer[shard.Shard] // Shard, once the views are linked
	raised               folderFormat
	lastPolicy           atomic.Pointer[cachedPolicy]
	commitsMayHaveFailed atomic.Bool // commits that were announced may have failed
	resets               resets
	serving              atomic.Uint64 // see Serve
	establishFrom        atomic.Int64  // see PutOffEstablishing
}

// Open opens the shard and recovers its views. After [shard.ErrReopen], call it again with new views.
func Open(o Options) (*Store, commitlog.Recovery, error) {
	s := &Store{
		Topics: topic.New(), Groups: group.New(), Queues: o.Queues, Offsets: o.Offsets, Records: record.New(), Archive: cmp.Or(o.Archive, archive.New()),
		Clock: clock.New(o.Now, o.Shard.Now), Log: o.Shard.Log, Budget: o.Budget, Skips: newSkips(), opts: o,
	}
	if s.Queues == nil {
		s.Queues = queue.New(o.IndexMemory)
	}
	if s.Budget == nil {
		s.Budget = diskbudget.New(diskbudget.Options{})
	}
	s.Configure(o.Config)
	s.Transactions = NewTransactions(s.Queues, s.logStart)
	so := o.Shard
	so.Now, so.Queues, so.Folded = s.Clock.Now, s.Queues, s.folded
	so.Views = slices.Concat([]shard.View{s.Topics, s.Groups, s.Offsets, s.Records, s.Archive, s.Transactions, &s.Journal}, so.Views, []shard.View{s.Queues.Records()})
	s.Archive.Changed = s.linkArchive
	sh, rec, err := shard.Open(so)
	if err != nil {
		return nil, rec, err
	}
	s.Shard, s.Ages = sh, clock.NewAges(s.Clock, rec.Tail, sh.Log().Tail)
	s.Archived = archiveread.New(s.Archive, o.ArchiveCache, s.Config, s.Log)
	sh.RLock()
	defer sh.RUnlock()
	for _, series := range s.Archive.All() {
		s.linkArchive(series)
	}
	s.Transactions.LinkAll()
	s.opened.Store(sh)
	return s, rec, nil
}

// folded runs after entries were folded, on the goroutine that is appending to the log.
func (s *Store) folded() {
	s.Queues.Arrived(func(q *queue.Queue) { q.Waiters.NotifyAll() })
	if f := s.opts.Shard.Folded; f != nil {
		f()
	}
}

// Configure puts a configuration into force.
func (s *Store) Configure(c config.Config) { s.conf.Store(&c) }

// Config is the configuration in force. It must not be changed.
func (s *Store) Config() *config.Config { return s.conf.Load() }

// HasShare reports whether a topic is retained by its own settings, and so counts towards retained-max-use. Topics that were created
// compacted have never had a limit.
func (s *Store) HasShare(t *entry.Topic, queues *queue.Topic) bool {
	return queues.Retained() && !queues.CreatedCompacted() && (t.Compacted() || s.Config().Outlasts(entry.RetentionTime(t.Attributes)))
}

// Now is the time in ms since 1970.
func (s *Store) Now() int64 { return s.Clock.Now() }

// Do writes commands as one entry and waits for it. It sets the IDs of topics and groups: see identify.
func (s *Store) Do(ctx context.Context, commands ...entry.Command) error {
	s.assignIDs(commands)
	return s.write(ctx, commands)
}

func (s *Store) write(ctx context.Context, commands []entry.Command) error {
	if err := s.startAddedQueues(ctx, commands); err != nil {
		return err
	}
	var batch shard.Batch
	for _, c := range commands {
		if err := s.Allow(c.Kind()); err != nil {
			return err
		}
		batch.Command(c)
	}
	batch.Done = func(*shard.Batch) {
		if batch.Err == nil && s.opts.Applied != nil {
			s.opts.Applied(commands)
		}
	}
	return s.Submit(ctx, &batch)
}

// Submit stores a batch, unless it is empty, and waits for it. When ctx ends first, the batch may still be stored.
func (s *Store) Submit(ctx context.Context, batch *shard.Batch) error {
	if batch.Empty() {
		return nil
	}
	s.bind(ctx, batch)
	return s.Shard.Do(ctx, batch)
}

// BatchCompleted must be called from the Done callback of a batch that a Tx has filled. If the batch failed, the offsets that were announced before
// they were stored are forgotten.
func (s *Store) BatchCompleted(batch *shard.Batch) {
	if batch.Err != nil && len(batch.Commands) > 0 {
		s.commitsMayHaveFailed.Store(true)
	}
}

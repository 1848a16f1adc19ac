package archiving

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/metaqio/metaq/internal/base/blocks"
	"github.com/metaqio/metaq/internal/base/period"
	"github.com/metaqio/metaq/internal/broker/registry"
	"github.com/metaqio/metaq/internal/broker/retention"
	"github.com/metaqio/metaq/internal/broker/store"
	"github.com/metaqio/metaq/internal/storage/entry"
)

// lastPause is the longest time between two attempts.
const lastPause = 15 * time.Second

// Service is the archive of one shard.
type Service struct {
	// Uploads counts the objects that were stored, UploadedBytes their bytes, and Deletions those that were deleted.
	Uploads, UploadedBytes, Deletions atomic.Int64

	store     *store.Store
	registry  *registry.Registry
	retention *retention.Service
	codec     blocks.Codec
	wanted    atomic.Int64 // retention wants to delete the log before this position
	first     atomic.Int64 // the position of the oldest message that the leader has to upload
	problem   atomic.Pointer[string]

	mu     sync.Mutex // guards topics
	topics topicList
}

// topicList is the archived topics, and what the list was made from.
type topicList struct {
	names   []string
	changes int64
	config  any
}

// New makes the service, and has retention wait for it.
func New(st *store.Store, reg *registry.Registry, r *retention.Service) *Service {
	s := &Service{store: st, registry: reg, retention: r}
	r.Archived, r.Unarchived = s.archivedBefore, s.firstUnarchived
	s.first.Store(int64(nowhere))
	return s
}

// Lead uploads and deletes objects until ctx ends, on the leader.
func (s *Service) Lead(ctx context.Context) error {
	defer s.problem.Store(nil)
	defer s.first.Store(int64(nowhere))
	u := uploader{Service: s, names: map[string]string{}}
	var cleaned, logged time.Time
	for pause := time.Duration(0); period.Sleep(ctx, pause+period.Until(s.store.Config().RetentionPeriod)); {
		if !s.store.Shard.Leads() {
			continue
		}
		more, err := u.round(ctx)
		for began := time.Now(); more && err == nil && time.Since(began) < time.Minute; {
			more, err = u.round(ctx)
		}
		if time.Since(cleaned) >= min(s.store.Config().ArchiveGrace/8, time.Minute) {
			cleaned, u.uncleaned = time.Now(), u.clean(ctx)
		}
		if pause = min(2*pause+s.store.Config().RetentionPeriod, lastPause); err == nil {
			pause, err = 0, u.uncleaned
		}
		if ctx.Err() == nil {
			s.note(err, &logged)
		}
	}
	return nil
}

// note makes the result of a round known.
func (s *Service) note(err error, logged *time.Time) {
	if err == nil {
		if s.problem.Swap(nil) != nil {
			s.store.Log.Info("the archive works again")
		}
		return
	}
	text := err.Error()
	if s.problem.Swap(&text) == nil || time.Since(*logged) > time.Minute {
		*logged = time.Now()
		s.store.Log.Warn("the archive cannot be written; it is tried again, and no message is deleted before it is archived", "error", err)
	}
}

// Disown keeps a restored copy from ever deleting the objects that its shard has so far.
func (s *Service) Disown(ctx context.Context) error {
	if len(s.store.Archive.All()) == 0 && len(s.store.Archive.Planned()) == 0 {
		return nil // the shard keeps its data format
	}
	return s.store.Do(ctx, &entry.DisownObjects{})
}

package archiving

import (
	"cmp"
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/metaqio/metaq/internal/base/blocks"
	"github.com/metaqio/metaq/internal/base/period"
	"github.com/metaqio/metaq/internal/broker/lifecycle/retention"
	"github.com/metaqio/metaq/internal/broker/state/records"
	"github.com/metaqio/metaq/internal/broker/state/registry"
	"github.com/metaqio/metaq/internal/broker/state/store"
)

// maxRetryPause is the longest time between two attempts.
const maxRetryPause = 15 * time.Second

// Service is the archive of one shard.
type Service struct {
	// Uploads counts the objects that were stored, UploadedBytes their bytes, and Deletions those that were deleted.
	Uploads, UploadedBytes, Deletions atomic.Int64

	store     *store.Store
	records   *records.Store
	registry  *registry.Registry
	retention *retention.Service
	codec     blocks.Codec
	wanted    atomic.Int64 // retention wants to delete the log before this position
	first     atomic.Int64 // the position of the oldest message that the leader has to upload
	problem   atomic.Pointer[error]

	folderID      uint64        // see ownerRecord.Folder; 0: unknown
	ownerFileLock chan struct{} // is full while the owner file is being read or written
	recheck       atomic.Bool   // an operator has settled the ownership

	catalogLock chan struct{} // is full while the leader changes the catalog; guards recovery
	recovery    *recovery

	mu     sync.Mutex // guards topics
	topics topicList
}

// topicList is the archived topics, and what the list was made from.
type topicList struct {
	names   []string
	changes int64
	config  any
}

// New creates the service, and has retention wait for it. folderID is what disk.FileID says of the shard's folder.
func New(st *store.Store, rec *records.Store, reg *registry.Registry, r *retention.Service, folderID uint64) *Service {
	s := &Service{store: st, records: rec, registry: reg, retention: r, folderID: folderID, ownerFileLock: make(chan struct{}, 1), catalogLock: make(chan struct{}, 1)}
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
		var err error
		for began, more := time.Now(), true; more && err == nil && time.Since(began) < time.Minute; {
			err = s.withCatalogLock(ctx, func() (err error) { more, err = u.round(ctx); return err })
		}
		if s.recheck.Swap(false) || time.Since(cleaned) >= min(s.store.Config().ArchiveGrace/8, time.Minute) {
			cleaned, u.uncleaned = time.Now(), s.withCatalogLock(ctx, func() error { return cmp.Or(u.clean(ctx), u.probeObjects(ctx)) })
		}
		pause = min(2*pause+s.store.Config().RetentionPeriod, maxRetryPause)
		if err == nil {
			pause, err = 0, u.uncleaned
		}
		if ctx.Err() == nil {
			s.reportRound(err, &logged)
		}
	}
	return nil
}

// withCatalogLock runs f while nothing else changes the catalog.
func (s *Service) withCatalogLock(ctx context.Context, f func() error) error {
	if ctx.Err() == nil {
		select {
		case s.catalogLock <- struct{}{}:
			defer func() { <-s.catalogLock }()
			return f()
		case <-ctx.Done():
		}
	}
	return context.Cause(ctx)
}

// reportRound publishes the result of an upload round.
func (s *Service) reportRound(err error, logged *time.Time) {
	if err == nil {
		if s.problem.Swap(nil) != nil {
			s.store.Log.Info("the archive works again")
		}
		return
	}
	if s.problem.Swap(&err) == nil || time.Since(*logged) > time.Minute {
		*logged = time.Now()
		s.store.Log.Warn("the work on the archive fails; it is tried again, and no message is deleted before it is archived", "error", err)
	}
}

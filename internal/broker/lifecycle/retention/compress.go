package retention

import (
	"context"
	"errors"
	"maps"
	"time"

	"github.com/metaqio/metaq/internal/base/period"
	"github.com/metaqio/metaq/internal/storage/commitlog"
	"github.com/metaqio/metaq/message"
)

// compressRetryPause is the pause after an error, and never is the pause for a segment that did not shrink.
const compressRetryPause, never = time.Minute, 100 * 365 * 24 * time.Hour

// runCompression compresses old segments until ctx ends. Each replica does so for itself.
func (s *Service) runCompression(ctx context.Context) error {
	postponed := map[message.Position]time.Time{}
	for period.Sleep(ctx, period.Until(s.store.Config().RetentionPeriod)) {
		for start, ok := s.dueForCompression(postponed); ok && ctx.Err() == nil; start, ok = s.dueForCompression(postponed) {
			began := time.Now()
			switch err := s.store.Shard.Log().Compress(start, func(n int) error { return s.paceCompression(ctx, n) }); {
			case err == nil:
				s.store.Log.Debug("segment compressed", "position", int64(start), "took", time.Since(began))
			case errors.Is(err, commitlog.ErrIncompressible):
				postponed[start] = began.Add(never)
			case ctx.Err() == nil && !errors.Is(err, commitlog.ErrDropped):
				s.store.Log.Warn("a segment stays uncompressed for now", "error", err)
				period.Sleep(ctx, compressRetryPause) // the next one would fail too if the disk is full
				postponed[start] = began.Add(10 * compressRetryPause)
			}
		}
	}
	return nil
}

// dueForCompression finds the oldest plain segment that is old enough, and that recovery will not read again.
func (s *Service) dueForCompression(postponed map[message.Position]time.Time) (start message.Position, ok bool) {
	after := s.store.Config().CompressAfter
	if after == nil || after() <= 0 {
		return 0, false
	}
	segments, now := s.store.Shard.Log().Segments(), s.store.Ages.Look()
	maps.DeleteFunc(postponed, func(start message.Position, until time.Time) bool {
		return start < segments[0].Start || time.Now().After(until)
	})
	ages, checkpoint := now.OfSegments(segments), s.store.Shard.Checkpointed()
	for i := 0; i < len(segments)-1 && segments[i+1].Start <= checkpoint && ages[i] >= after().Milliseconds(); i++ {
		one := &segments[i]
		if _, waits := postponed[one.Start]; !waits && one.DiskBytes == one.Size && int64(one.Start) >= s.dropTarget.Load() {
			return one.Start, true
		}
	}
	return 0, false
}

// paceCompression waits while the node is degraded, and for the budget of disk reads.
func (s *Service) paceCompression(ctx context.Context, bytes int) error {
	for s.store.Shard.Paused() {
		if !period.Sleep(ctx, time.Second) {
			return ctx.Err()
		}
	}
	permit, err := s.store.ServerPermit(ctx)
	if err != nil {
		return err
	}
	defer permit.Release()
	permit.Charge(int64(bytes))
	return ctx.Err()
}

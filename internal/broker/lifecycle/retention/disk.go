package retention

import (
	"context"
	"fmt"

	"github.com/metaqio/metaq/internal/base/period"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
)

// runDiskWatch watches the disk until ctx ends. It runs apart from retention, because deleting segments may take long just when the disk is
// full and slow.
func (s *Service) runDiskWatch(ctx context.Context) error {
	unmade := s.store.Shard.Full() // see EnsureSystem
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-period.After(s.store.Config().RetentionPeriod):
			s.WatchDisk()
			unmade = unmade && s.registry.MakeSystem(ctx) != nil
		}
	}
}

// diskUse is the use of the whole disk, including other programs' files.
type diskUse struct {
	used, free int64 // bytes
	known      bool
}

// share is the part of the disk that is in use.
func (u diskUse) share() float64 {
	if !u.known {
		return 0
	}
	return float64(u.used) / float64(u.used+u.free)
}

// above returns the number of used bytes above a fraction of the disk, or 0 if the use is unknown.
func (u diskUse) above(share float64) int64 {
	if u.share() <= share {
		return 0
	}
	return u.used - int64(share*float64(u.used+u.free))
}

// WatchDisk refuses sends while the disk is fuller than it may be, and returns its use.
func (s *Service) WatchDisk() (u diskUse) {
	u.used, u.free, u.known = s.store.Shard.DiskSpace()
	c, use := s.store.Config(), u.share()
	s.diskFull.Store(use > c.DiskStopUse)
	why := s.followersFull()
	if use > c.DiskStopUse {
		why = &refusal.Error{Reason: refusal.Unavailable, Detail: refusal.NoSpace, Text: fmt.Sprintf("the disk of the broker is %.1f %% full, sends are refused above %.1f %% (diskSpaceWarningLevelRatio, disk-stop-use)", use*100, c.DiskStopUse*100)}
	}
	if why != nil && s.pinnedByArchive.Load() {
		why.Text += "; old messages stay because the archive lacks them: see metaq archive status"
	}
	if why != nil && len(s.holding.Latest().Holders) > 0 {
		why.Text += "; metaq topic holders shows for whom messages stay"
	}
	switch before := s.store.Refusing.Swap(why); {
	case why == nil && before != nil:
		s.store.Log.Info("sends are accepted again", "disk_use", use)
	case why != nil && before == nil:
		s.store.Log.Warn("sends are refused: the disk is full", "disk_use", use, "limit", c.DiskStopUse, "reason", why.Text)
	}
	return u
}

// DiskFull reports whether this node's own disk is above disk-stop-use.
func (s *Service) DiskFull() bool { return s.diskFull.Load() }

package missed

import (
	"context"
	"time"

	"github.com/metaqio/metaq/internal/base/period"
)

// CountDamaged stores the counts of [store.Skips] until ctx ends. Only the leader can.
func (l *Ledger) CountDamaged(ctx context.Context) error {
	for skips := l.store.Skips; ; {
		select {
		case <-ctx.Done():
			return nil
		case <-skips.Added():
		}
		failed := false
		for r, n := range skips.Take() {
			if l.Add(ctx, r.Group, r.Topic.Name, r.Queue, n) != nil { // the disk may be full, or the lead lost
				skips.Add(r, n)
				failed = true
			}
		}
		if failed {
			period.Sleep(ctx, time.Second)
		}
	}
}

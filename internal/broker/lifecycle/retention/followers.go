package retention

import (
	"maps"
	"slices"
	"time"

	"github.com/metaqio/metaq/internal/storage/commitlog"
	"github.com/metaqio/metaq/message"
)

// laggingFollowers records since when each follower has lacked a part of the log that is due for deletion.
type laggingFollowers map[uint64]time.Time

// deletableBefore returns the position, at most before, up to which the log can be deleted without harming followers. A follower needs the
// newest entry that it has confirmed, and all later entries. No follower is waited for longer than limit, or if it needs a snapshot anyway.
func (l laggingFollowers) deletableBefore(before message.Position, segments []commitlog.SegmentInfo, confirmed map[uint64]uint64, limit time.Duration) message.Position {
	earlier, spare := maps.Clone(l), before
	clear(l)
	for id, index := range confirmed {
		next := slices.IndexFunc(segments, func(s commitlog.SegmentInfo) bool { return s.FirstIndex > index })
		if next < 0 || next == 0 && index > 0 {
			continue
		}
		needs := segments[max(next-1, 0)].Start // all, if this leader has not heard of it
		if needs >= before {
			continue
		}
		if l[id] = earlier[id]; l[id].IsZero() {
			l[id] = time.Now()
		}
		if time.Since(l[id]) < limit {
			spare = min(spare, needs)
		}
	}
	return spare
}

// awaitFollowers lowers the position up to which retention deletes, to keep what followers still need, unless the disk needs the space.
func (r *retention) awaitFollowers(before message.Position, use diskUse) message.Position {
	st, c := r.s.store, r.s.store.Config()
	if before <= r.dropped || use.above(c.DiskMaxUse) > 0 || st.Shard.Full() {
		return before
	}
	spare := before
	if c.FollowerWait > 0 {
		spare = st.Shard.DeletableBefore(before)
	}
	spare = r.laggards.deletableBefore(spare, st.Shard.Log().Segments(), st.Shard.Confirmed(), c.FollowerWait)
	if spare < before && !r.pinnedByFollower {
		st.Log.Info("old messages stay for a node that lacks them: see metaq cluster status", "retention_follower_wait", c.FollowerWait)
	}
	r.pinnedByFollower = spare < before
	return spare
}

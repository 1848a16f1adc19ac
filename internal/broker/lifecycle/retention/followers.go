package retention

import (
	"maps"
	"slices"
	"time"

	"github.com/metaqio/metaq/internal/storage/commitlog"
	"github.com/metaqio/metaq/message"
)

// laggards are the followers that lack a part of the log that is due to go, and since when.
type laggards map[uint64]time.Time

// spare says how much of the log before a position can go without what followers need: the newest entry that each has confirmed, and all behind it.
// None is waited for longer than limit, nor one that needs a snapshot anyway.
func (l laggards) spare(before message.Position, segments []commitlog.SegmentInfo, confirmed map[uint64]uint64, limit time.Duration) message.Position {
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

// awaitFollowers holds back what retention would give up before a position, unless the disk needs the room.
func (r *retention) awaitFollowers(before message.Position, use diskUse) message.Position {
	st, c := r.s.store, r.s.store.Config()
	if before <= r.dropped || use.above(c.DiskMaxUse) > 0 || st.Shard.Full() {
		return before
	}
	spare := before
	if c.FollowerWait > 0 {
		spare = st.Shard.DeletableBefore(before)
	}
	spare = r.laggards.spare(spare, st.Shard.Log().Segments(), st.Shard.Confirmed(), c.FollowerWait)
	if spare < before && !r.holds {
		st.Log.Info("old messages stay for a node that lacks them: see metaq cluster status", "retention_follower_wait", c.FollowerWait)
	}
	r.holds = spare < before
	return spare
}

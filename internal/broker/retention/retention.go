package retention

import (
	"context"
	"log/slog"
	"time"

	"github.com/metaqio/metaq/internal/broker/clock"
	"github.com/metaqio/metaq/internal/commitlog"
	"github.com/metaqio/metaq/internal/entry"
	"github.com/metaqio/metaq/message"
)

// whyFull is why messages are given up before their time.
const whyFull = "disk fuller than disk-max-use"

// restTicks is how many looks at the disk retention waits when segments are gone: who reads them keeps their room for a while.
const restTicks = 10

// fullAgain is how often the operator is told that the disk is full of what is not ours.
const fullAgain = 10 * time.Minute

// retention gives up old segments.
type retention struct {
	s       *Service
	trimmed bool             // the smallest offsets are known
	dropped message.Position // segments may stay for a while after they were given up, because a view needs them
	rest    int              // looks at the disk until its use says what was given up

	laggards laggards
	holds    bool // for one of them

	jumped int64     // which jump of the clock the operator was told of
	waited bool      // and that old messages wait for the clock
	full   time.Time // and when, that others fill the disk
}

// runRetention gives up old segments and watches the disk, until ctx ends.
func (s *Service) runRetention(ctx context.Context) error {
	s.WatchDisk()
	r := retention{s: s, trimmed: s.Trim(), laggards: laggards{}} // what was found before the last stop may not have been kept
	tick := time.NewTicker(s.store.Config().RetentionPeriod)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
			r.tend(ctx)
		}
	}
}

// tend looks after the log once.
func (r *retention) tend(ctx context.Context) {
	s := r.s
	r.tellClock()
	use := s.WatchDisk()
	if !r.trimmed {
		r.trimmed = s.Trim()
	}
	before, why := s.expired(use)
	if s.store.Replicated() {
		if r.follow(); s.store.Term() == 0 {
			clear(r.laggards)
			return
		}
		before = r.awaitFollowers(before, use)
	}
	if why == whyFull && r.resting() {
		return
	}
	if before <= r.dropped {
		r.tellFull(use)
		return
	}
	if err := s.store.Do(ctx, &entry.DropLog{Before: before, Reason: why}); err != nil {
		s.store.Log.Warn("old segments cannot be given up", "error", err)
		return
	}
	s.logDrop(before, why, use)
	r.free(before)
}

// follow frees what another leader has given up.
func (r *retention) follow() {
	r.s.store.Shard.RLock()
	start := r.s.store.Queues.Start()
	r.s.store.Shard.RUnlock()
	if start > r.dropped {
		r.free(start)
	}
}

// free has the queues trimmed and the segments deleted, after the log was given up before a position.
func (r *retention) free(before message.Position) {
	r.dropped, r.rest = before, restTicks
	r.s.givenUp.Store(int64(before))
	r.trimmed = r.s.Trim()
	r.s.store.Shard.CheckpointNow()
}

// resting says whether what was given up last may not be free yet.
func (r *retention) resting() bool {
	if r.s.store.Shard.Log().Start() >= r.dropped {
		r.rest--
	}
	return r.rest >= 0 && r.dropped > 0
}

// tellClock tells the operator when a jump of the clock, or a start, holds up what is given up by age.
func (r *retention) tellClock() {
	by, since, jumped := r.s.store.Clock.Jump()
	switch keep := r.s.store.Config().RetentionTime; {
	case keep <= 0:
	case jumped && since != r.jumped:
		r.jumped = since
		r.s.store.Log.Warn("the clock has jumped: no message is given up by the new time until that has held for a while. See whether the machine's clock is right, and its time server",
			"by", time.Duration(by)*time.Millisecond, "has_to_hold", clock.AgeHold)
	case !jumped && r.jumped != 0:
		r.jumped = 0
		r.s.store.Log.Info("the clock is steady again, and messages are given up by it")
	case !r.waited && r.s.store.Clock.Old() < 0:
		segments := r.s.store.Shard.Log().Segments()
		if len(segments) > 1 && segments[0].LastTime != 0 && segments[0].LastTime < r.s.store.Now()-keep.Milliseconds() {
			r.waited = true
			r.s.store.Log.Info("messages older than retention-time are given up when the clock has been steady for a while", "has_to_hold", clock.AgeHold)
		}
	}
}

// expired says up to where retention gives the log up, and why. For the disk it gives up as much as is needed, or nothing when that is more than there is.
func (s *Service) expired(use diskUse) (before message.Position, why string) {
	c := s.store.Config()
	segments := s.store.Shard.Log().Segments()
	total, most := sizes(segments)
	needed := shareOf(use.above(c.DiskMaxUse), most, s.neighbours())
	now := s.store.Ages.Look()
	ages := now.OfSegments(segments)
	for i := range max(len(segments)-1, 0) { // the newest stays
		size := segments[i].Size
		switch {
		case c.RetentionTime > 0 && ages[i] > c.RetentionTime.Milliseconds():
			why = "older than retention-time"
		case c.RetentionBytes > 0 && total > c.RetentionBytes:
			why = "more than retention-bytes"
		case needed > 0:
			why = whyFull
		default:
			return before, why
		}
		total, needed = total-size, needed-size
		before = segments[i+1].Start
	}
	return before, why
}

// sizes is how many bytes segments have, and how many of them retention can give up.
func sizes(segments []commitlog.SegmentInfo) (total, most int64) {
	for i, s := range segments {
		if total += s.Size; i < len(segments)-1 {
			most = total
		}
	}
	return total, most
}

// tellFull tells the operator now and then who fills the disk, when it is not the log.
func (r *retention) tellFull(use diskUse) {
	limit := r.s.store.Config().DiskMaxUse
	needed := use.above(limit)
	total, most := sizes(r.s.store.Shard.Log().Segments())
	for _, other := range r.s.neighbours() {
		total, most = total+other.total, most+other.most
	}
	if needed <= most || time.Since(r.full) < fullAgain {
		return
	}
	r.full = time.Now()
	r.s.store.Log.Warn("the disk is fuller than disk-max-use, and others fill it: no message is given up, for that would not be enough. Make room, or sends are refused above disk-stop-use",
		"disk_use", use.share(), "limit", limit, "too_much_bytes", needed, "log_bytes", total, "others_bytes", use.used-total)
}

// logDrop tells the operator what retention gave up: before its time, loudly, since nobody may have consumed it.
func (s *Service) logDrop(before message.Position, why string, use diskUse) {
	level := slog.LevelInfo
	if why == whyFull {
		level = slog.LevelWarn
	}
	s.store.Log.Log(context.Background(), level, "old messages are given up", "why", why, "log_begins_at", int64(before), "disk_use", use.share())
}

// Trim finds the smallest offsets of all queues again, and says whether that is done.
func (s *Service) Trim() (done bool) {
	s.trimming.Lock()
	defer s.trimming.Unlock()
	defer s.warnLost(s.lost(""), "")
	s.store.Shard.RLock()
	bounds := s.store.Queues.Bounds()
	s.store.Shard.RUnlock()
	done = true
	for _, q := range bounds {
		ok, err := q.Trim()
		if err != nil {
			s.store.Log.Error("queues cannot be trimmed", "error", err)
			return false
		}
		done = done && ok
	}
	return done
}

// TrimQueues finds the smallest offsets of all queues again, and writes them down (RocketMQ: cleanExpiredCQ).
func (s *Service) TrimQueues() {
	s.Trim()
	s.store.Shard.CheckpointNow()
}

// DropExpired gives up at once what retention would give up next, by order of actor, and says whether there was anything.
func (s *Service) DropExpired(ctx context.Context, actor string) (dropped bool, err error) {
	use := s.WatchDisk()
	before, why := s.expired(use)
	if int64(before) <= s.givenUp.Load() || before == 0 {
		return false, nil
	}
	if err := s.store.Do(ctx, &entry.DropLog{Before: before, Reason: why + ", by order of " + actor}); err != nil {
		return false, err
	}
	s.logDrop(before, why, use)
	s.givenUp.Store(int64(before))
	s.Trim()
	s.store.Shard.CheckpointNow()
	return true, nil
}

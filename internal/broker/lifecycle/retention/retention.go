package retention

import (
	"context"
	"log/slog"
	"time"

	"github.com/metaqio/metaq/internal/base/period"
	"github.com/metaqio/metaq/internal/broker/support/clock"
	"github.com/metaqio/metaq/internal/storage/commitlog"
	"github.com/metaqio/metaq/message"
)

// reasonDiskFull is the reason that is logged when messages are deleted early to free disk space.
const reasonDiskFull = "disk fuller than disk-max-use"

// dueDrop is the part of the log that is due for deletion.
type dueDrop struct {
	before message.Position
	aged   message.Position // the part that is older than retention-time
	why    string           // the reason for the rest
	disk   diskDrop
}

// isEarly reports whether deleting the log before a position takes messages before their time.
func (d *dueDrop) isEarly(before message.Position) bool { return before > d.aged }

func (d *dueDrop) reason(before message.Position) string {
	if d.isEarly(before) {
		return d.why
	}
	return "older than retention-time"
}

// earlyDrop is the last deletion before retention-time.
type earlyDrop struct {
	at  time.Time
	why string
}

// diskSampleCount is the number of disk samples during which deleted segments may still count as used space.
const diskSampleCount = 10

// diskFullWarnInterval is the interval between warnings that other programs' files fill the disk.
const diskFullWarnInterval = 10 * time.Minute

// retention is the state of the task that deletes old segments.
type retention struct {
	s       *Service
	dropped message.Position // the log is dropped up to here; segments that a view needs may stay for a while

	history  diskHistory
	reported bool // the last report to the leader asked for something

	planAt  time.Time // before which no plan is made, because the last one was costly and freed nothing
	blocked bool      // protected messages keep segments that are due

	laggards         laggingFollowers
	pinnedByFollower bool // a lagging follower pins segments that are due

	jumped int64     // the clock jump that was last logged
	waited bool      // it was logged that old messages wait for the clock
	full   time.Time // when it was last logged that other files fill the disk
}

// runRetention deletes old segments and watches the disk, until ctx ends.
func (s *Service) runRetention(ctx context.Context) error {
	s.WatchDisk()
	s.Trim() // what was found before the last stop may not have been kept
	r := retention{s: s, laggards: laggingFollowers{}}
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-period.After(s.store.Config().RetentionPeriod):
			r.runOnce(ctx)
		}
	}
}

// runOnce runs one round of retention on the log.
func (r *retention) runOnce(ctx context.Context) {
	s := r.s
	r.warnClockJump()
	use := s.WatchDisk()
	s.TrimIfStale()
	logBytes, starts := s.logTotals()
	use = r.history.correct(use, logBytes, starts)
	if use.above(s.store.Config().DiskMaxUse) > 0 {
		r.history.markShort()
	}
	own, helps := s.dropForDisk(use, r.history.stalled())
	if s.store.Replicated() {
		r.follow()
		if s.store.Term() == 0 {
			clear(r.laggards)
			s.pinnedByArchive.Store(false)
			s.logStuck.Store(false)
			r.report(use, own)
			r.warnDiskFull(use)
			return
		}
	}
	due := s.expired(s.largestDrop(use, own))
	before := r.plan(due)
	if s.store.Replicated() {
		before = max(r.awaitFollowers(before, use), min(before, due.disk.before))
	}
	switch before, err := s.dropLog(ctx, r.dropped, before, due.reason(before), true); {
	case err != nil:
		s.store.Log.Warn("old segments cannot be given up", "error", err)
	case before == r.dropped:
		s.logStuck.Store(!helps || due.disk.before > r.dropped && (r.blocked || s.AwaitsArchive()))
		r.warnDiskFull(use)
	default:
		s.logStuck.Store(false)
		s.logDrop(before, &due)
		r.free(before)
		s.countLost(ctx, "")
	}
}

// plan is [Service.planDrop], in at most a twentieth of the time while it frees nothing.
func (r *retention) plan(due dueDrop) message.Position {
	began := time.Now()
	if began.Before(r.planAt) {
		return r.dropped
	}
	r.s.store.Shard.RLock()
	start := max(r.dropped, r.s.store.Queues.Start())
	r.s.store.Shard.RUnlock()
	before, err := r.s.planDrop(start, due)
	if err != nil {
		r.s.store.Log.Warn("old segments stay: it is not known which of their messages are awaited", "error", err)
	}
	blocked := before == start && due.before > start
	if blocked {
		r.planAt = began.Add(20 * time.Since(began))
		if !r.blocked && err == nil {
			r.s.store.Log.Info("old segments stay for the messages that are awaited in them: see metaq topic holders")
		}
	}
	r.blocked = blocked
	if before == start { // the segments of an entry from before the start may still be there
		return max(min(due.before, start), r.dropped)
	}
	return before
}

// awaitArchive lowers the position up to which retention deletes, to keep the messages that are not yet archived, however full the disk is.
func (s *Service) awaitArchive(before, dropped message.Position) message.Position {
	archived := before
	if before > dropped && s.Archived != nil {
		var err error
		if archived, err = s.Archived(before); err != nil {
			s.store.Log.Warn("old segments stay: it is not known whether the archive has their messages", "error", err)
		}
	}
	s.pinnedByArchive.Store(archived < before)
	return archived
}

// AwaitsArchive reports whether segments that are due stay because the archive lacks their messages.
func (s *Service) AwaitsArchive() bool { return s.pinnedByArchive.Load() }

// follow frees the segments that another leader has dropped from the log.
func (r *retention) follow() {
	r.s.store.Shard.RLock()
	start := r.s.store.Queues.Start()
	r.s.store.Shard.RUnlock()
	if start > r.dropped {
		r.free(start)
	}
}

// free trims the queues and deletes the segments, after the log was dropped before a position.
func (r *retention) free(before message.Position) {
	r.dropped = before
	r.s.dropTarget.Store(int64(before))
	r.s.Trim()
	r.s.store.Shard.CheckpointNow()
}

// warnClockJump logs when a clock jump, or a recent start, postpones deletion by age.
func (r *retention) warnClockJump() {
	by, since, jumped := r.s.store.Clock.Jump()
	switch keep := r.s.store.Config().RetentionTime; {
	case keep <= 0:
	case jumped && since != r.jumped:
		r.jumped = since
		r.s.store.Log.Warn("the clock has jumped: no message is given up by the new time until that has held for a while. See whether the machine's clock is right, and its time server",
			"by", time.Duration(by)*time.Millisecond, "has_to_hold", clock.AgeTrustDelay)
	case !jumped && r.jumped != 0:
		r.jumped = 0
		r.s.store.Log.Info("the clock is steady again, and messages are given up by it")
	case !r.waited && r.s.store.Clock.Old() < 0:
		segments := r.s.store.Shard.Log().Segments()
		if len(segments) > 1 && segments[0].LastTime != 0 && segments[0].LastTime < r.s.store.Now()-keep.Milliseconds() {
			r.waited = true
			r.s.store.Log.Info("messages older than retention-time are given up when the clock has been steady for a while", "has_to_hold", clock.AgeTrustDelay)
		}
	}
}

// expired returns the part of the log that is due by its age, by its size, or for a full disk.
func (s *Service) expired(forDisk diskDrop) dueDrop {
	due := dueDrop{disk: forDisk}
	c := s.store.Config()
	segments := s.store.Shard.Log().Segments()
	total, _ := sizes(segments)
	now := s.store.Ages.Look()
	ages := now.OfSegments(segments)
	for i := range max(len(segments)-1, 0) { // the newest stays
		switch {
		case c.RetentionTime > 0 && ages[i] > c.RetentionTime.Milliseconds():
			due.aged = segments[i+1].Start
		case c.RetentionBytes > 0 && total > c.RetentionBytes:
			due.why = "more than retention-bytes"
		case segments[i+1].Start <= forDisk.before:
			due.why = reasonDiskFull
		default:
			return due
		}
		total -= segments[i].DiskBytes
		due.before = segments[i+1].Start
	}
	return due
}

// sizes returns the bytes that segments take on the disk, and the most that retention can free.
func sizes(segments []commitlog.SegmentInfo) (total, most int64) {
	for i, s := range segments {
		total += s.DiskBytes
		if i < len(segments)-1 {
			most = total
		}
	}
	return total, most
}

// warnDiskFull periodically logs what fills the disk, if the log is not the cause.
func (r *retention) warnDiskFull(use diskUse) {
	limit := r.s.store.Config().DiskMaxUse
	needed := use.above(limit)
	if needed <= 0 || time.Since(r.full) < diskFullWarnInterval {
		return
	}
	var total, most int64
	logs, _ := r.s.logs()
	for _, l := range logs {
		_, spare := sizes(l.Segments())
		total, most = total+l.DiskBytes(), most+spare
	}
	if needed <= most+r.s.copiesOnDisk() {
		return
	}
	r.full = time.Now()
	if use.used-total < total-most { // the newest segments take more than all other files
		r.s.store.Log.Warn("the disk is fuller than disk-max-use, and too small for segment-bytes: the newest segment of a log is never deleted. Enlarge the disk, or sends are refused above disk-stop-use",
			"disk_use", use.share(), "limit", limit, "log_bytes", total, "segment_bytes", r.s.store.Shard.Log().SegmentBytes())
		return
	}
	r.s.store.Log.Warn("the disk is fuller than disk-max-use, and others fill it: no message is given up, for that would not be enough. Make room, or sends are refused above disk-stop-use",
		"disk_use", use.share(), "limit", limit, "too_much_bytes", needed, "log_bytes", total, "others_bytes", use.used-total)
}

// logDrop logs what retention has deleted. A deletion for the disk is logged more severely, because no setting has asked for it.
func (s *Service) logDrop(before message.Position, due *dueDrop) {
	level, why, forDisk := slog.LevelInfo, due.reason(before), due.disk
	if due.isEarly(before) {
		s.lastEarly.Store(&earlyDrop{time.Now(), why})
	}
	if why == reasonDiskFull {
		level = slog.LevelWarn
	}
	log := s.store.Log
	if forDisk.node != "" {
		log = log.With("disk_of", forDisk.node)
	}
	log.Log(context.Background(), level, "old messages are given up", "why", why, "log_begins_at", int64(before), "disk_use", forDisk.use)
}

// Trim recomputes the smallest offsets of all queues, and reports whether it has succeeded.
func (s *Service) Trim() (done bool) {
	s.trimming.Lock()
	defer s.trimming.Unlock()
	defer s.warnLost(s.lost(""), "")
	s.store.Shard.RLock()
	version, bounds := s.trimVersion(), s.store.Queues.Bounds()
	s.store.Shard.RUnlock()
	for _, q := range bounds {
		if err := q.Trim(); err != nil {
			s.store.Log.Error("queues cannot be trimmed", "error", err)
			return false
		}
	}
	s.trimmedTo.Store(version)
	return true
}

// trimVersion grows when the start of some topic moves. REQUIRES: the state lock, shared.
func (s *Service) trimVersion() int64 {
	return int64(s.store.Queues.Start()) + s.store.Queues.RetentionChanges()
}

// TrimIfStale trims the queues if the start of the log or of a topic has moved since the last successful Trim.
func (s *Service) TrimIfStale() {
	s.store.Shard.RLock()
	version := s.trimVersion()
	s.store.Shard.RUnlock()
	if version > s.trimmedTo.Load() {
		s.Trim()
	}
}

// TrimQueues recomputes and stores the smallest offsets of all queues (RocketMQ: cleanExpiredCQ).
func (s *Service) TrimQueues() {
	s.Trim()
	s.store.Shard.CheckpointNow()
}

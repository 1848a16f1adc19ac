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
	own := s.dropForDisk(use)
	forDisk := s.largestDrop(use, own)
	before, why := s.expired(forDisk.before)
	if s.store.Replicated() {
		r.follow()
		if s.store.Term() == 0 {
			clear(r.laggards)
			s.pinnedByArchive.Store(false)
			r.report(use, own)
			r.warnDiskFull(use)
			return
		}
		before = max(r.awaitFollowers(before, use), min(before, forDisk.before))
	}
	switch before, err := s.dropLog(ctx, r.dropped, before, why, true); {
	case err != nil:
		s.store.Log.Warn("old segments cannot be given up", "error", err)
	case before == r.dropped:
		r.warnDiskFull(use)
	default:
		s.logDrop(before, why, forDisk)
		r.free(before)
	}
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

// expired returns the position up to which retention deletes the log, and the reason. forDisk is the position up to which a full disk
// requires deletion.
func (s *Service) expired(forDisk message.Position) (before message.Position, why string) {
	c := s.store.Config()
	segments := s.store.Shard.Log().Segments()
	total, _ := sizes(segments)
	now := s.store.Ages.Look()
	ages := now.OfSegments(segments)
	for i := range max(len(segments)-1, 0) { // the newest stays
		switch {
		case c.RetentionTime > 0 && ages[i] > c.RetentionTime.Milliseconds():
			why = "older than retention-time"
		case c.RetentionBytes > 0 && total > c.RetentionBytes:
			why = "more than retention-bytes"
		case segments[i+1].Start <= forDisk:
			why = reasonDiskFull
		default:
			return before, why
		}
		total -= segments[i].DiskBytes
		before = segments[i+1].Start
	}
	return before, why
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
	if needed <= most {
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

// logDrop logs what retention has deleted. An early deletion is logged more severely, because the messages may be unconsumed.
func (s *Service) logDrop(before message.Position, why string, forDisk diskDrop) {
	level := slog.LevelInfo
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

// DropExpired runs retention immediately on behalf of actor, and reports whether anything was deleted.
func (s *Service) DropExpired(ctx context.Context, actor string) (dropped bool, err error) {
	before, why, forDisk := s.due()
	return s.dropNow(ctx, before, why, forDisk, actor, true)
}

// Due returns the position before which the log is due for deletion.
func (s *Service) Due() message.Position {
	before, _, _ := s.due()
	return before
}

// DropUnarchived is DropExpired, up to a position, that does not wait for the archive.
func (s *Service) DropUnarchived(ctx context.Context, limit message.Position, actor string) (dropped bool, err error) {
	before, why, forDisk := s.due()
	return s.dropNow(ctx, min(before, limit), why+", and not archived", forDisk, actor, false)
}

func (s *Service) due() (before message.Position, why string, forDisk diskDrop) {
	use := s.WatchDisk()
	forDisk = s.largestDrop(use, s.dropForDisk(use))
	before, why = s.expired(forDisk.before)
	return before, why, forDisk
}

func (s *Service) dropNow(ctx context.Context, before message.Position, why string, forDisk diskDrop, actor string, await bool) (dropped bool, err error) {
	start := message.Position(s.dropTarget.Load())
	if before, err = s.dropLog(ctx, start, before, why+", by order of "+actor, await); err != nil || before == start {
		return false, err
	}
	s.logDrop(before, why, forDisk)
	s.dropTarget.Store(int64(before))
	s.Trim()
	s.store.Shard.CheckpointNow()
	return true, nil
}

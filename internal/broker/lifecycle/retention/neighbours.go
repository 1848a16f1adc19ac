package retention

import (
	"slices"

	"github.com/metaqio/metaq/internal/storage/commitlog"
	"github.com/metaqio/metaq/message"
)

// logs returns the logs of all shards on this disk, and the index of this shard's.
func (s *Service) logs() (logs []*commitlog.Log, own int) {
	if all := s.store.Config().Logs; all != nil {
		logs = all()
	}
	if own = slices.Index(logs, s.store.Shard.Log()); own < 0 {
		return append(logs, s.store.Shard.Log()), len(logs)
	}
	return logs, own
}

// dropForDisk is the position before which this shard's log has to be deleted for this node's disk to meet disk-max-use; 0 if nothing has to.
// helps is false if other files fill the disk. With stalled, the larger logs have not given way, as when their messages are awaited.
func (s *Service) dropForDisk(use diskUse, stalled bool) (before message.Position, helps bool) {
	needed := use.above(s.store.Config().DiskMaxUse)
	if needed <= 0 {
		return 0, true
	}
	logs, own := s.logs()
	segments := make([][]commitlog.SegmentInfo, len(logs))
	var all int64
	for i, l := range logs {
		segments[i] = l.Segments()
		_, spare := sizes(segments[i])
		all += spare
	}
	if needed > all+s.copiesOnDisk() {
		return 0, false
	}
	if stalled {
		segments, own = segments[own:own+1], 0
		_, all = sizes(segments[0])
	}
	if n := planDrops(min(needed, all), segments)[own]; n > 0 {
		return segments[own][n].Start, true
	}
	return 0, true
}

// copiesOnDisk is what the messages of all shards on this disk take beyond their logs.
func (s *Service) copiesOnDisk() int64 {
	if all := s.store.Config().CopiedBytes; all != nil {
		return all()
	}
	return s.CopiedBytes()
}

// planDrops says how many segments of each log to delete in order to free some bytes: always the oldest one of the log that is then largest,
// and never the newest. It deletes nothing if all logs together cannot free enough. All shards of a node compute the same plan.
func planDrops(needed int64, logs [][]commitlog.SegmentInfo) []int {
	drops, spare, all := make([]int, len(logs)), make([]int64, len(logs)), int64(0)
	for i, segments := range logs {
		_, spare[i] = sizes(segments)
		all += spare[i]
	}
	for needed > 0 && needed <= all {
		i := slices.Index(spare, slices.Max(spare))
		size := logs[i][drops[i]].DiskBytes
		needed, all, spare[i] = needed-size, all-size, spare[i]-size
		drops[i]++
	}
	return drops
}

// diskSample divides the use of the disk at one moment.
type diskSample struct {
	others int64            // bytes that are not in logs
	short  bool             // the disk was above disk-max-use
	starts message.Position // the sum of the logs' starts, which changes when a segment is deleted
}

// diskHistory is the last diskSampleCount samples.
type diskHistory []diskSample

// correct takes recently deleted segments out of the use of a disk. A file system may count them for some seconds, and more would be deleted.
func (h *diskHistory) correct(use diskUse, logBytes int64, starts message.Position) diskUse {
	now := diskSample{others: use.used - logBytes, starts: starts}
	pending := int64(0)
	for _, earlier := range *h {
		if earlier.starts != now.starts {
			pending = max(pending, now.others-earlier.others)
		}
	}
	if use.known {
		*h = append((*h)[max(len(*h)-diskSampleCount+1, 0):], now)
	}
	use.used, use.free = use.used-pending, use.free+pending
	return use
}

// markShort records that the disk was above disk-max-use at the last sample.
func (h diskHistory) markShort() {
	if len(h) > 0 {
		h[len(h)-1].short = true
	}
}

// stalled reports whether the disk has been short in all samples, and no log has become shorter.
func (h diskHistory) stalled() bool {
	return len(h) == diskSampleCount && !slices.ContainsFunc(h, func(one diskSample) bool { return !one.short || one.starts != h[0].starts })
}

// logTotals sums up the disk space and the start positions of the logs on this disk.
func (s *Service) logTotals() (bytes int64, starts message.Position) {
	logs, _ := s.logs()
	for _, l := range logs {
		bytes, starts = bytes+l.DiskBytes(), starts+l.Start()
	}
	return bytes, starts
}

package retention

import (
	"fmt"
	"slices"
	"strings"

	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/storage/shard"
	"github.com/metaqio/metaq/message"
)

// report tells the leader what this follower's disk needs, and once more when it needs nothing any more.
func (r *retention) report(use diskUse, dropBefore message.Position) {
	sh := r.s.store.Shard
	report := shard.DiskReport{Use: use.share(), Size: use.used + use.free, DropBefore: dropBefore, Refusing: r.s.DiskFull() || sh.Full(), Applied: sh.Applied()}
	report.RetainedFull = r.s.RetainedUse().Full()
	needs := use.above(r.s.store.Config().DiskMaxUse) > 0 || report.Refusing || report.RetainedFull
	if needs || r.reported {
		sh.DiskReports().Send(report)
	}
	r.reported = needs
}

// diskDrop is the part of the log that has to be deleted for the disk of a node.
type diskDrop struct {
	before message.Position
	use    float64
	node   string // empty for this one
}

// largestDrop is the most that any replica needs, given what this one does.
func (s *Service) largestDrop(use diskUse, own message.Position) diskDrop {
	drop := diskDrop{before: own, use: use.share()}
	for _, report := range s.store.Shard.DiskReports().Current() {
		if report.DropBefore > drop.before {
			drop = diskDrop{report.DropBefore, report.Use, report.Node}
		}
	}
	return drop
}

// followersFull refuses sends when no majority of the voters has disk space, or returns nil. Sends would fill those disks to the last byte,
// and then not even the entry that deletes old messages could be committed.
func (s *Service) followersFull() *refusal.Error {
	reports := s.store.Shard.DiskReports().Current()
	if len(reports) == 0 || !s.store.Shard.Leads() {
		return nil
	}
	var full []string
	voters := s.store.Shard.Status().Voters
	for _, id := range voters {
		if report := reports[id]; report.Refusing {
			full = append(full, fmt.Sprintf("%s (%.1f %%)", report.Node, report.Use*100))
		}
	}
	if len(voters)-len(full) > len(voters)/2 {
		return nil
	}
	slices.Sort(full)
	return &refusal.Error{Reason: refusal.Unavailable, Detail: refusal.NoSpace, Text: fmt.Sprintf(
		"no majority of the shard's nodes has disk space: sends are refused above %.1f %% (diskSpaceWarningLevelRatio, disk-stop-use). Free space on %s",
		s.store.Config().DiskStopUse*100, strings.Join(full, " or "))}
}

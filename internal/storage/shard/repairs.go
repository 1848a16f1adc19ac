package shard

import (
	"errors"
	"fmt"

	"github.com/metaqio/metaq/internal/storage/commitlog"
	"github.com/metaqio/metaq/internal/storage/kv"
	"github.com/metaqio/metaq/internal/storage/raftlog"
)

// Part names what a repair has restored. The values appear in the API and in metrics.
type Part string

// The parts of a replica.
const (
	PartLog     Part = "log"     // a range of the log
	PartViews   Part = "views"   // the views, or their backup store
	PartVote    Part = "vote"    // the file of term and vote, or that of the members
	PartReplica Part = "replica" // all files, by a snapshot
)

// Repair describes damage that has been repaired without a loss.
type Repair struct {
	Part  Part
	Count int64  // of damaged places; 0 means one
	Bytes int64  // of the log that were restored
	Cause string // what was wrong
}

// repaired reports a repair. It does not block.
func (s *Shard) repaired(r Repair) { s.opts.Repaired(r) }

// reportLogRepairs reports the log's repairs since its health was before, and returns the health now.
func (s *Shard) reportLogRepairs(before commitlog.Health) commitlog.Health {
	now := s.log.Health()
	if now.Repairs > before.Repairs {
		last := now.Recent[len(now.Recent)-1]
		s.repaired(Repair{
			Part: PartLog, Count: now.Repairs - before.Repairs, Bytes: now.RepairedBytes - before.RepairedBytes,
			Cause: fmt.Sprintf("%d bytes at position %d of %s were damaged; the source of the repair: %s", last.To-last.From, last.From, last.File, last.Source),
		})
	}
	return now
}

// repairRaftFiles restores vote and members while memory has them. A start would need the other replicas for that, and cannot vote meanwhile.
func (s *Shard) repairRaftFiles() {
	check := func() error { return raftlog.CheckFiles(s.opts.FS, s.opts.FS.PathJoin(s.opts.Dir, stateName)) }
	if s.alone() || check() == nil {
		return
	}
	s.do(func() {
		damage := check() // the first look may have met a write
		if damage == nil {
			return
		}
		if err := s.node.RewriteFiles(); err != nil {
			s.opts.Log.Warn("a damaged file of raft could not be written again; it is tried again", "damage", damage, "error", err)
			return
		}
		s.repaired(Repair{Part: PartVote, Cause: damage.Error()})
	})
}

// stopIfDistrusted stops a replica whose checkpoint asks for a rebuild, as after damage in the key index. A single server leaves the rebuild
// to its next start, because no other replica would serve meanwhile.
func (s *Shard) stopIfDistrusted() {
	if s.alone() {
		return
	}
	if distrusted, _ := s.store.Unfinished(); distrusted { // the store reports its own damage
		s.fail(fmt.Errorf("%w: a file of a view could not be read", kv.ErrDamaged))
	}
}

// IsDamage reports whether an error says that a shard's files are not what was written. A replica that has stopped for such an error is
// opened again: [Open] then repairs the damage, or returns [ErrNeedsSnapshot] or [ErrNeedsVote].
func IsDamage(err error) bool {
	if c, ok := errors.AsType[*commitlog.CorruptError](err); ok {
		return !c.Newer
	}
	return errors.Is(err, kv.ErrDamaged) || errors.Is(err, commitlog.ErrDamaged) || errors.Is(err, raftlog.ErrDamaged)
}

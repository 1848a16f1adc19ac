package doctor

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/metaqio/metaq/internal/daemon"
	"github.com/metaqio/metaq/internal/protocols/nameserver"
	"github.com/metaqio/metaq/internal/storage/commitlog"
	"github.com/metaqio/metaq/internal/storage/kv"
	"github.com/metaqio/metaq/internal/storage/raftlog"
)

// doctorBytes is how much of each log the doctor reads: the newest part, which a start needs.
const doctorBytes = 4 << 30

// checkShardFiles checks the files of a shard. If inUse is set, a server is running, and the views are skipped.
func checkShardFiles(f *findings, dir string, inUse bool, s daemon.Settings, now time.Time) {
	name := filepath.Base(dir)
	checkLogBytes(f, "log bytes "+name, filepath.Join(dir, "log"), s, now)
	switch err := raftlog.CheckState(nil, filepath.Join(dir, "raft")); {
	case errors.Is(err, raftlog.ErrState):
		f.add(Warn, "term "+name, err.Error(), "nothing: the next start makes the file anew, in a cluster once all voters answer, and nothing is lost")
	case err != nil && !errors.Is(err, fs.ErrNotExist):
		f.add(Fail, "term "+name, err.Error(), "make the file readable for the user who runs metaq")
	}
	views := filepath.Join(dir, "views")
	if inUse {
		f.ok("views "+name, "in use by the server, which says in its log when they are damaged")
		return
	}
	switch err := kv.Verify(nil, views); {
	case errors.Is(err, kv.ErrDamaged):
		f.add(Warn, "views "+name, err.Error(), "nothing: messages are safe in the log, and the next start folds the views from it again, which takes a while")
	case errors.Is(err, kv.ErrNewer):
		f.add(Fail, "views "+name, err.Error(), "start the version that wrote it, or a newer one")
	case err != nil:
		f.add(Fail, "views "+name, err.Error(), "make the folder readable for the user who runs metaq, and see whether the disk works")
	default:
		f.ok("views "+name, "whole")
	}
}

// checkLogBytes verifies the newest part of a log, and compares its newest message with the clock.
func checkLogBytes(f *findings, check, dir string, s daemon.Settings, now time.Time) {
	report, err := commitlog.VerifyNewest(dir, nil, doctorBytes, nil)
	if err != nil {
		f.add(Fail, check, err.Error(), "see whether the disk works, and whether the user who runs metaq may read the folder")
		return
	}
	switch _, err := os.Stat(filepath.Join(dir, "..", "raft.members")); {
	case report.Count > 0 && err == nil:
		f.add(Fail, check, fmt.Sprintf("%d damaged places, the first: %s", report.Count, report.Problems[0]),
			"check the disk; the running node fetches these parts from other replicas, and metaq cluster status says what it has repaired")
	case report.Count > 0:
		what := fmt.Sprintf("%d damaged places, the first: %s", report.Count, report.Problems[0])
		if l, err := PlanRepair(dir, func(float64) {}); err == nil {
			what += "; lost: " + l.Lost()
		}
		f.add(Fail, check, what, "all other messages are safe; see what is concerned with metaq log repair "+filepath.Dir(dir)+
			" --dry-run, and take the damage out with --yes in place of that, while no server runs")
	default:
		f.ok(check, fmt.Sprintf("no damage in the newest %s; metaq log verify %s reads all", gib(int64(report.Tail-report.Start)), filepath.Dir(dir)))
	}
	last := time.UnixMilli(report.LastTime)
	switch age := now.Sub(last).Round(time.Second); {
	case report.LastTime == 0:
	case age < -time.Minute:
		f.add(Warn, "newest message", fmt.Sprintf("%s, %s in the future", last.Format(time.RFC3339), -age),
			"set the clock, if it is behind: until then new messages get the time of the newest one, and delays and leases take longer")
	case s.RetentionTime > 0 && age > s.RetentionTime:
		f.add(Warn, "newest message", fmt.Sprintf("%s, older than retention-time (%s)", last.Format(time.RFC3339), s.RetentionTime),
			"look at the clock before a server starts: if it is right, all messages are old enough to be given up; to keep them, raise retention-time")
	default:
		f.ok("newest message", last.Format(time.RFC3339))
	}
}

// checkNames checks the data that a name server stores.
func checkNames(f *findings, dir string) {
	file, copied := nameserver.CheckFile(nil, dir)
	switch {
	case file == nil, errors.Is(file, fs.ErrNotExist):
	case copied == nil:
		f.add(Warn, "name server", file.Error(), "nothing: the next start goes on with its copy, and nothing is lost. If somebody has edited the file, correct it first")
	case errors.Is(file, nameserver.ErrFile):
		f.add(Fail, "name server", file.Error(), "correct the file. The next start goes on without it: routes come back by themselves, "+
			"but the KV configuration and settings that were changed at run time have to be set again")
	default:
		f.add(Fail, "name server", file.Error(), "make the file readable for the user who runs metaq")
	}
}

package doctor

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"github.com/metaqio/metaq/internal/base/disk"
	"github.com/metaqio/metaq/internal/daemon"
	"github.com/metaqio/metaq/message"
)

// checkConfiguration loads the configuration as a server would, and goes on with the defaults when it is wrong.
func checkConfiguration(f *findings, sources daemon.Sources) (_ daemon.Settings, secretFiles []string) {
	s, report, err := daemon.Load(sources)
	for _, remark := range report.Notes {
		f.ok("configuration", remark)
	}
	for _, warning := range report.Warnings {
		f.add(Warn, "configuration", warning, "")
	}
	if problems, ok := errors.AsType[*daemon.ProblemsError](err); ok {
		for _, p := range problems.Problems {
			f.add(Fail, "settings", p, "")
		}
		return daemon.Defaults(), report.SecretFiles
	}
	if err != nil {
		f.add(Fail, "settings", err.Error(), "")
		return daemon.Defaults(), report.SecretFiles
	}
	f.ok("settings", fmt.Sprintf("fine; %d of %d are set", len(report.Origins), len(daemon.Table)))
	if s.Durability == daemon.DurabilityAsync {
		f.ok("durability", fmt.Sprintf("async: a power cut may cost the acknowledged messages of the last %s", s.SyncInterval))
	}
	return s, report.SecretFiles
}

// checkData looks at a data folder from outside; a running server is not disturbed.
func checkData(f *findings, s daemon.Settings) {
	dir := s.Data
	info, err := os.Stat(dir)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		f.ok("folder", dir+" does not exist yet; the first start makes it")
		return
	case err != nil:
		f.add(Fail, "folder", err.Error(), "give a folder that this user can read, with --data")
		return
	case !info.IsDir():
		f.add(Fail, "folder", dir+" is not a folder", "give a folder with --data")
		return
	}
	checkWritable(f, dir)
	checkNode(f, dir)
	pid, inUse, err := daemon.LockOwnerOf(dir)
	switch {
	case err != nil:
		f.add(Warn, "lock", err.Error(), "")
	case inUse:
		f.ok("lock", fmt.Sprintf("held by process %d: a server is running", pid))
	default:
		f.ok("lock", "free: no server is running")
	}
	checkNames(f, filepath.Join(dir, "nameserver"))
	logs, err := filepath.Glob(filepath.Join(escapePattern(dir), "*", "log"))
	if err != nil {
		f.add(Warn, "log", err.Error(), "")
		return
	}
	checkShards(f, dir)
	for _, log := range slices.DeleteFunc(logs, inTransit) {
		checkSegments(f, log, time.Now())
		checkHolders(f, filepath.Dir(log))
		checkShardFiles(f, filepath.Dir(log), inUse, s, time.Now())
	}
}

func checkWritable(f *findings, dir string) {
	err := disk.CheckWritable(dir)
	if errors.Is(err, syscall.EROFS) {
		f.add(Fail, "folder", dir+" is on a file system that is mounted read-only: nothing can be stored, a server serves reads only",
			"see why (dmesg; Linux does that after errors of the disk), and mount it for writing: mount -o remount,rw MOUNTPOINT")
		return
	}
	if err != nil {
		f.add(Fail, "folder", fmt.Sprintf("%s cannot be written: %v", dir, err), "correct its owner or mode")
		return
	}
	f.ok("folder", dir+" can be written")
}

func checkNode(f *findings, dir string) {
	n, err := daemon.ReadNode(dir)
	_, newer := errors.AsType[*daemon.FormatError](err)
	switch {
	case newer:
		f.add(Fail, "format", err.Error(), "install metaq "+n.Needs+" or newer")
	case errors.Is(err, fs.ErrNotExist):
		f.ok("format", "no node file: no server has used this folder")
	case err != nil:
		f.add(Fail, "format", err.Error(), "restore the file from a backup; its id names this node in a cluster")
	default:
		f.ok("format", fmt.Sprintf("%d, node %s", n.Format, n.ID))
	}
}

// checkSegments looks at the files of a log: present, in order, and not from the future.
func checkSegments(f *findings, log string, now time.Time) {
	check := "log " + ShardOf(log)
	list, err := logSegments(log)
	if err != nil {
		f.add(Fail, check, err.Error(), "correct its owner or mode")
		return
	}
	var bytes int64
	var newest time.Time
	for i, one := range list {
		if i > 0 && one.start > list[i-1].start+message.Position(list[i-1].size) {
			f.add(Fail, check, fmt.Sprintf("%s: bytes %d to %d are missing before %s", log, int64(list[i-1].start)+list[i-1].size, one.start, filepath.Base(one.path)),
				"restore the file from a backup, or start without the messages in it: metaq log repair "+filepath.Dir(log))
		}
		bytes += one.size
		if one.written.After(newest) {
			newest = one.written
		}
	}
	found := fmt.Sprintf("%d segments take %s of disk, with the preallocated end of the last", len(list), gib(bytes))
	if len(list) == 1 {
		found = "1 segment takes " + gib(bytes) + " of disk, with its preallocated end"
	}
	switch {
	case len(list) == 0:
		f.add(Warn, check, log+" holds no segment", "")
	case newest.After(now.Add(time.Minute)):
		f.add(Fail, check, fmt.Sprintf("%s; written %s in the future", found, newest.Sub(now).Round(time.Second)),
			"the clock went back: set it, or messages get times before those of older ones")
	default:
		f.ok(check, found)
	}
}

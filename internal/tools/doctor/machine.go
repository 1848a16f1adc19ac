package doctor

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"time"

	"github.com/metaqio/metaq/internal/base/disk"
	"github.com/metaqio/metaq/internal/base/units"
	"github.com/metaqio/metaq/internal/daemon"
)

// checkMachine looks at what a server would find here.
func checkMachine(f *findings, s daemon.Settings) {
	checkKernel(f)
	checkOpenFiles(f, s.MaxConnections)
	checkDisk(f, s)
	checkClock(f, time.Now())
	checkHugePages(f)
	if limit, err := daemon.LimitMemory(); err != nil {
		f.add(Warn, "memory", err.Error(), "set GOMEMLIMIT yourself")
	} else if limit > 0 {
		f.ok("memory", fmt.Sprintf("the container's limit leaves %s for the heap", units.FormatSize(limit>>20<<20)))
	}
}

func checkKernel(f *findings) {
	release, err := kernelRelease()
	if err != nil {
		f.add(Warn, "kernel", err.Error(), "")
		return
	}
	found := fmt.Sprintf("%s %s, %d processors", runtime.GOOS, release, runtime.NumCPU())
	major, _, _ := strings.Cut(release, ".")
	if runtime.GOOS == "linux" {
		if n, err := strconv.Atoi(major); err == nil && n < 4 {
			f.add(Warn, "kernel", found, "use Linux 4.18 or newer; older ones are not tested")
			return
		}
	} else {
		f.add(Warn, "kernel", found, "use this system for development only, and Linux in production")
		return
	}
	f.ok("kernel", found)
}

// checkOpenFiles compares the limit of open files, which Go raises to the hard one, with the connections to allow.
func checkOpenFiles(f *findings, connections int) {
	limit, err := openFileLimit()
	if err != nil {
		f.add(Warn, "open files", err.Error(), "")
		return
	}
	const besides = 512 // segments, the views' store, listeners
	found := fmt.Sprintf("up to %d", limit)
	if connections > 0 && limit < uint64(connections)+besides {
		f.add(Warn, "open files", found, fmt.Sprintf("raise the limit (ulimit -Hn, LimitNOFILE=) above %d, or lower max-connections (%d)",
			connections+besides, connections))
		return
	}
	f.ok("open files", found)
}

// checkDisk looks at the disk of the data folder, or of its nearest parent that exists.
func checkDisk(f *findings, s daemon.Settings) {
	dir, err := existingParent(s.Data)
	if err != nil {
		f.add(Warn, "disk", err.Error(), "")
		return
	}
	used, free, err := disk.Space(dir)
	system, systemErr := disk.Describe(dir)
	if err = cmp.Or(err, systemErr); err != nil {
		f.add(Warn, "disk", fmt.Sprintf("%s: %v", dir, err), "")
		return
	}
	checkFileSystem(f, system)
	if used+free == 0 {
		f.add(Warn, "disk", dir+": the size of its disk is unknown", "")
		return
	}
	use := int(100 - 100*free/(used+free))
	found := fmt.Sprintf("%s: %s free, %d %% in use", dir, gib(free), use)
	switch {
	case s.DiskStopUse > 0 && use > s.DiskStopUse:
		f.add(Fail, "disk", found, fmt.Sprintf("free some space: sends are refused above %d %% (disk-stop-use)", s.DiskStopUse))
	case s.DiskMaxUse > 0 && use > s.DiskMaxUse:
		f.add(Warn, "disk", found, fmt.Sprintf("free some space: above %d %% (disk-max-use), messages that nobody awaits are deleted early, and growing topics are refused", s.DiskMaxUse))
	case free < 2*s.SegmentBytes*int64(shardsOnDisk(s)):
		f.add(Warn, "disk", found, "there is no room for two segments (segment-bytes) of each shard")
	case system.FreeFiles >= 0 && system.FreeFiles < 1000:
		f.add(Warn, "disk", fmt.Sprintf("%s, but it takes only %d more files", found, system.FreeFiles), "remove files that nobody needs: a server makes new ones all the time")
	default:
		f.ok("disk", found)
	}
}

var fileSystemRisks = map[disk.Class]string{
	disk.Network:     "a network or FUSE file system: syncs are slow, and may not be durable or keep the folder's lock",
	disk.CopyOnWrite: "a copy-on-write file system: syncs are slower, and preallocated space does not protect against a full disk",
	disk.Volatile:    "the data ends with the machine's restart or with the container",
}

func checkFileSystem(f *findings, system disk.FileSystem) {
	if risk := fileSystemRisks[system.Class]; risk != "" {
		f.add(Warn, "file system", system.Name+", "+risk, "put the data folder on ext4 or XFS, on a local disk or a block volume")
	} else if system.Name != "" {
		f.ok("file system", system.Name)
	}
}

func gib(n int64) string {
	if n < 1<<30 {
		return fmt.Sprintf("%d MiB", n>>20)
	}
	return fmt.Sprintf("%.1f GiB", float64(n)/(1<<30))
}

func existingParent(dir string) (string, error) {
	dir, err := filepath.Abs(dir)
	if err != nil {
		return "", err
	}
	for {
		_, err := os.Stat(dir)
		if err == nil {
			return dir, nil
		}
		if !errors.Is(err, fs.ErrNotExist) || dir == filepath.Dir(dir) {
			return "", err
		}
		dir = filepath.Dir(dir)
	}
}

// oldest is before the first release: a clock that says less is wrong.
var oldest = time.Date(2026, 11, 1, 0, 0, 0, 0, time.UTC)

// checkClock looks at the wall clock, which stamps messages and decides what is expired.
func checkClock(f *findings, now time.Time) {
	found := now.Format(time.RFC3339)
	if now.Before(oldest) {
		f.add(Fail, "clock", found, "the clock is wrong: set it, or messages get wrong times")
		return
	}
	if synced, known := clockSynchronized(); known && !synced {
		f.add(Warn, "clock", found+", not kept in step by the kernel", "run chronyd or systemd-timesyncd, unless the host does it")
		return
	}
	f.ok("clock", found)
}

// checkHugePages warns of transparent huge pages for everything: they cost latency in bursts.
func checkHugePages(f *findings) {
	b, err := os.ReadFile("/sys/kernel/mm/transparent_hugepage/enabled")
	if err != nil {
		return // not this kernel
	}
	mode := strings.TrimSpace(string(b))
	if strings.Contains(mode, "[always]") {
		f.add(Warn, "huge pages", mode, "madvise gives steadier latency: echo madvise > /sys/kernel/mm/transparent_hugepage/enabled")
		return
	}
	f.ok("huge pages", mode)
}

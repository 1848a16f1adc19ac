package sim

import (
	"encoding/json"
	"errors"
	"io"
	"io/fs"
	"path"
	"syscall"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/metaqio/metaq/internal/daemon"
)

const folder = "/data"

// emptyDisk has a data folder with nothing but the file node, which a server writes only on a real disk.
func emptyDisk() *vfs.MemFS {
	d := vfs.NewCrashableMem()
	check(d.MkdirAll(folder, 0o755))
	node := must(d.Create(path.Join(folder, "node"), vfs.WriteCategoryUnspecified))
	check(json.NewEncoder(node).Encode(daemon.Node{ID: "simulated", Format: daemon.FormatVersion}))
	check(errors.Join(node.Sync(), must(d.OpenDir(folder)).Sync(), must(d.OpenDir("/")).Sync()))
	return d
}

// mount gives the machine's disk as one process sees it.
func (p *process) mount() vfs.FS {
	p.volume = newVolume(p)
	return disk{errorfs.Wrap(p.volume, errorfs.InjectorFunc(p.access)), p.volume}
}

// disk reports its usage without delay or error.
type disk struct {
	vfs.FS
	volume *volume
}

func (d disk) GetDiskUsage(name string) (vfs.DiskUsage, error) { return d.volume.GetDiskUsage(name) }

// access comes before each operation on the disk. It takes the operation's time, and may fail it.
func (p *process) access(op errorfs.Op) error {
	w := p.w
	var syncs, grows, transfers bool
	switch op.Kind {
	case errorfs.OpFileSync, errorfs.OpFileSyncData:
		syncs = true
		sleep(w.between(w.syncTime/2, w.syncTime))
	case errorfs.OpCreate, errorfs.OpFileWrite, errorfs.OpFilePreallocate:
		grows = true
	case errorfs.OpFileWriteAt, errorfs.OpFileReadAt:
		transfers = true
	}
	if syncs && p.slow > 0 {
		w.Effects["slow syncs"]++
		sleep(w.between(0, 600*time.Millisecond))
	}
	for (syncs || op.Kind == errorfs.OpFileWriteAt) && p.stalled > 0 && !p.dead() {
		sleep(100 * time.Millisecond)
	}
	p.awaitThaw()
	if trap := p.trap; trap != nil && !p.dead() && op.Kind.ReadOrWrite() == errorfs.OpIsWrite && w.oneIn(6) {
		trap()
	}
	var err error
	switch {
	case p.dead():
		return nil
	case grows && p.full > 0:
		w.Effects["writes without room"]++
		err = syscall.ENOSPC
	case (syncs || grows || transfers) && p.failing > 0 && w.oneIn(10):
		w.Effects["I/O errors"]++
		err = syscall.EIO
	default:
		return nil
	}
	p.excused = true
	sleep(time.Millisecond)
	return &fs.PathError{Op: "access", Path: op.Path, Err: err}
}

// afterCrash is a copy of a disk with its page cache. What was not synced of the log can still be lost in a later power cut.
func afterCrash(from *vfs.MemFS) *vfs.MemFS {
	to, synced := emptyDisk(), from.CrashClone(vfs.CrashCloneCfg{})
	var walk func(name string)
	walk = func(name string) {
		if must(from.Stat(name)).IsDir() {
			check(to.MkdirAll(name, 0o755))
			for _, child := range must(from.List(name)) {
				walk(path.Join(name, child))
			}
			check(must(to.OpenDir(name)).Sync())
			return
		}
		f, now := must(to.Create(name, vfs.WriteCategoryUnspecified)), content(from, name)
		durable := now
		if _, err := synced.Stat(name); err == nil && path.Ext(name) == ".log" {
			durable = content(synced, name)
		}
		must(f.Write(durable[:min(len(durable), len(now))]))
		check(f.Sync())
		must(f.WriteAt(now, 0))
	}
	walk(folder)
	return to
}

func content(d vfs.FS, name string) []byte {
	b := make([]byte, must(d.Stat(name)).Size())
	must(io.ReadFull(must(d.Open(name)), b))
	return b
}

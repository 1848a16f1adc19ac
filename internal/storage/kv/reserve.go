package kv

import (
	"crypto/rand"
	"errors"
	"io"
	"log/slog"
	"runtime"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	osdisk "github.com/metaqio/metaq/internal/base/disk"
)

const reserveName = "reserve"

// reserve is a file that only occupies disk space. It is deleted when the disk is full, so that a checkpoint can still be written;
// retention may need that checkpoint before it can free space. The file is not synced, and is created again if a power cut loses it.
type reserve struct {
	fs   vfs.FS
	path string
	kept atomic.Bool
}

func (r *reserve) open(fs vfs.FS, dir string) {
	r.fs, r.path = fs, fs.PathJoin(dir, reserveName)
	_, err := fs.Stat(r.path)
	r.kept.Store(err == nil)
}

// keep makes the reserve unless it is there, or would take what others may need soon.
func (r *reserve) keep(bytes int64) error {
	if r.kept.Load() {
		return nil
	}
	if u, err := r.fs.GetDiskUsage(r.fs.PathDir(r.path)); err == nil && u.AvailBytes < uint64(4*bytes) {
		return nil
	}
	f, err := r.fs.Create(r.path, vfs.WriteCategoryUnspecified)
	if err != nil {
		return err
	}
	err = allocate(f, bytes)
	e := f.Close()
	if err == nil {
		err = e
	}
	if err != nil {
		_ = r.fs.Remove(r.path) // it would take an inode for nothing
		return err
	}
	r.kept.Store(true)
	return nil
}

// allocate gives a file blocks. Without fallocate it writes them, with random bytes because some file systems compress zeros.
func allocate(f vfs.File, bytes int64) error {
	err := osdisk.Retry(func() error { return f.Preallocate(0, bytes) })
	if errors.Is(err, errors.ErrUnsupported) || err == nil && runtime.GOOS != "linux" { // elsewhere Preallocate does nothing
		_, err = io.CopyN(f, rand.Reader, bytes)
	}
	return err
}

// spend gives the reserve back to the disk, and reports whether there was one.
func (r *reserve) spend(log *slog.Logger) bool {
	if !r.kept.CompareAndSwap(true, false) {
		return false
	}
	if err := r.fs.Remove(r.path); err != nil {
		log.Warn("the reserve of the views' store cannot be used", "error", err)
		return false
	}
	log.Warn("the disk is full: the views' store uses its reserve, which is made again when there is room", "file", r.path)
	return true
}

// Reserve sets aside disk space for checkpoints on a full disk. It is called periodically, and does nothing while the reserve exists.
func (s *Store) Reserve(bytes int64) {
	if err := s.state.reserve.keep(bytes); err != nil {
		s.state.log.Warn("no room on the disk is kept in reserve for the views", "dir", s.dir, "error", err)
	}
}

// Reserved reports whether there is a reserve, which the next write that finds the disk full will use.
func (s *Store) Reserved() bool { return s.state.reserve.kept.Load() }

// Pause sleeps for the interval between write attempts on a full disk. It reports whether to try again: see [Store.StopWaitingForSpace].
func (s *Store) Pause() (again bool) {
	select {
	case <-s.state.hurry:
		return false
	case <-s.state.failed:
		return false
	case <-time.After(maxWait):
		return true
	}
}

package kv

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"strings"
	"syscall"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	osdisk "github.com/metaqio/metaq/internal/base/disk"
)

// disk is the file system of the storage engine. On a full disk the engine would retry in a busy loop, or end the process if it was
// changing its manifest. This wrapper makes such a write wait for free space, which delays only checkpoints.
type disk struct {
	vfs.FS
	state   *state
	scratch scratch
}

// Open implements vfs.FS. Whoever reads waits too while the process has no file left to open.
func (d *disk) Open(name string, o ...vfs.OpenOption) (f vfs.File, err error) {
	var wait time.Duration
	for {
		if f, err = d.FS.Open(name, o...); err == nil || !isTemporary(err) || !d.state.waitForRetry(err, false, &wait) {
			break
		}
	}
	return d.file(f, name), err
}

// OpenReadWrite implements vfs.FS.
func (d *disk) OpenReadWrite(name string, c vfs.DiskWriteCategory, o ...vfs.OpenOption) (f vfs.File, err error) {
	err = d.state.retryWrite(func() error { f, err = d.FS.OpenReadWrite(name, c, o...); return err })
	return d.file(f, name), err
}

// ReuseForWrite implements vfs.FS.
func (d *disk) ReuseForWrite(from, to string, c vfs.DiskWriteCategory) (f vfs.File, err error) {
	err = d.state.retryWrite(func() error { f, err = d.FS.ReuseForWrite(from, to, c); return err })
	return d.file(f, to), err
}

// Link implements vfs.FS.
func (d *disk) Link(from, to string) error {
	return d.state.retryWrite(func() error { return d.FS.Link(from, to) })
}

// OpenDir implements vfs.FS: what is synced through a directory must be heard of too.
func (d *disk) OpenDir(name string) (vfs.File, error) {
	f, err := d.FS.OpenDir(name)
	if err != nil {
		return nil, err
	}
	return &diskFile{File: f, state: d.state, name: name, dir: true}, nil
}

// GetDiskUsage implements vfs.FS. The engine takes an error for the end, unless it says that nobody can know.
func (d *disk) GetDiskUsage(path string) (vfs.DiskUsage, error) {
	u, err := d.FS.GetDiskUsage(path)
	if err != nil {
		err = vfs.ErrUnsupported
	}
	return u, err
}

// Unwrap implements vfs.FS.
func (d *disk) Unwrap() vfs.FS { return d.FS }

func (d *disk) file(f vfs.File, name string) vfs.File {
	if f == nil {
		return nil
	}
	return &diskFile{File: f, state: d.state, name: name}
}

// diskFile is a file of the store.
type diskFile struct {
	vfs.File
	state *state
	name  string
	dir   bool
}

// ReadAt implements io.ReaderAt. What cannot be read now may be there a moment later: nobody is told before that was tried.
func (f *diskFile) ReadAt(p []byte, off int64) (n int, err error) {
	for wait := firstWait; ; wait *= 4 {
		n, err = f.File.ReadAt(p, off)
		if err == nil || errors.Is(err, io.EOF) || wait > maxWait {
			return n, f.readError(err, n < len(p))
		}
		<-time.After(wait)
	}
}

// readError finds damage that the engine would pass on as an ordinary error for ever: a table that was cut short while it was open, and
// a bad sector.
func (f *diskFile) readError(err error, short bool) error {
	cut := short && errors.Is(err, io.EOF) && strings.HasSuffix(f.name, ".sst")
	if !f.state.open.Load() || !cut && !(errors.Is(err, syscall.EIO) && f.state.distrustsUnreadable.Load()) {
		return f.named("read", err)
	}
	err = fmt.Errorf("%w: read %s: %w", ErrDamaged, f.name, err)
	f.state.damaged(err)
	return err
}

// Write implements io.Writer. A full disk may have taken the beginning of p.
func (f *diskFile) Write(p []byte) (n int, err error) {
	err = f.state.retryWrite(func() error {
		k, err := f.File.Write(p[n:])
		n += k
		return err
	})
	return n, f.state.interceptFatal(f.name, f.named("write", err))
}

// WriteAt implements io.WriterAt.
func (f *diskFile) WriteAt(p []byte, off int64) (n int, err error) {
	err = f.state.retryWrite(func() error {
		k, err := f.File.WriteAt(p[n:], off+int64(n))
		n += k
		return err
	})
	return n, f.state.interceptFatal(f.name, f.named("write", err))
}

// Sync implements vfs.File. It is tried once: after a failed one, the kernel may have dropped what it could not write.
func (f *diskFile) Sync() error { return f.synced(f.File.Sync()) }

// SyncData implements vfs.File.
func (f *diskFile) SyncData() error { return f.synced(osdisk.Retry(f.File.SyncData)) }

// SyncTo implements vfs.File.
func (f *diskFile) SyncTo(length int64) (full bool, err error) {
	err = osdisk.Retry(func() error { full, err = f.File.SyncTo(length); return err })
	return full, f.synced(err)
}

func (f *diskFile) synced(err error) error {
	if isReadOnly(err) && f.state.existed && !f.state.open.Load() && f.dir { // nothing in it was changed
		return nil
	}
	if err != nil {
		f.state.broken.CompareAndSwap(nil, &err)
	}
	return f.state.interceptFatal(f.name, f.named("sync", err))
}

// named puts the path into an error that does not have it.
func (f *diskFile) named(op string, err error) error {
	if _, ok := errors.AsType[*fs.PathError](err); ok || err == nil || errors.Is(err, io.EOF) {
		return err
	}
	return &fs.PathError{Op: op, Path: f.name, Err: err}
}

package kv

import (
	"errors"
	"io"
	"io/fs"
	"sync"
	"syscall"
)

// A store that is there can be opened on a read-only file system, and is written once that is mounted for writing: nothing that the engine changes at its
// start is needed.

func isReadOnly(err error) bool { return errors.Is(err, syscall.EROFS) }

// MkdirAll implements vfs.FS.
func (d *disk) MkdirAll(dir string, perm fs.FileMode) error {
	if info, err := d.Stat(dir); err == nil && info.IsDir() {
		return nil
	}
	return d.FS.MkdirAll(dir, perm)
}

// Lock implements vfs.FS. Where no file can be written, the lock of the shard's log has to do, which is taken before anything is.
func (d *disk) Lock(name string) (io.Closer, error) {
	lock, err := d.FS.Lock(name)
	if err == nil {
		d.state.unlock = sync.OnceValue(lock.Close)
	} else if !isReadOnly(err) && !isFull(err) {
		d.state.lockRefused = true
		return nil, err
	}
	return d.state.unlock, nil
}

// closeFunc is a function as an io.Closer.
type closeFunc func() error

// Close implements io.Closer.
func (f closeFunc) Close() error { return f() }

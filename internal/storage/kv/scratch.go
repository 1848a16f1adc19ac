package kv

import (
	"errors"
	"slices"
	"strings"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// scratch keeps in memory the files that the engine writes at each start and nobody reads: its write-ahead log, which is disabled, and its
// options file. On the disk they would need syncs and free space.
type scratch struct{ mem *vfs.MemFS }

func newScratch() scratch { return scratch{vfs.NewMem()} }

// sweep removes those that earlier versions left on the disk.
func (d *disk) sweep(dir string) error {
	names, err := d.FS.List(dir)
	for _, n := range names {
		if d.scratch.has(d.FS, n) {
			err = errors.Join(err, d.Remove(d.PathJoin(dir, n)))
		}
	}
	return err
}

// has reports whether a file is one of them.
func (scratch) has(fs vfs.FS, name string) bool {
	name = fs.PathBase(name)
	return strings.HasSuffix(name, ".log") || strings.HasSuffix(name, ".dbtmp") || strings.HasPrefix(name, "OPTIONS-")
}

// List implements vfs.FS. It hides what sweep had to leave: the engine would take it up again, and write a new list of its files for that.
func (d *disk) List(dir string) ([]string, error) {
	names, err := d.FS.List(dir)
	return slices.DeleteFunc(names, func(n string) bool { return d.scratch.has(d.FS, n) }), err
}

// Create implements vfs.FS.
func (d *disk) Create(name string, c vfs.DiskWriteCategory) (f vfs.File, err error) {
	if d.scratch.has(d.FS, name) {
		return d.scratch.mem.Create(d.PathBase(name), c)
	}
	err = d.state.retryWrite(func() error { f, err = d.FS.Create(name, c); return err })
	return d.file(f, name), d.state.interceptFatal(name, err)
}

// Rename implements vfs.FS.
func (d *disk) Rename(from, to string) error {
	if d.scratch.has(d.FS, from) {
		return d.scratch.mem.Rename(d.PathBase(from), d.PathBase(to))
	}
	return d.state.retryWrite(func() error { return d.FS.Rename(from, to) })
}

// Remove implements vfs.FS. What a read-only file system keeps is removed by a later start.
func (d *disk) Remove(name string) error {
	if d.scratch.has(d.FS, name) && d.scratch.mem.Remove(d.PathBase(name)) == nil {
		return nil
	}
	if err := d.FS.Remove(name); !isReadOnly(err) {
		return err
	}
	return nil
}

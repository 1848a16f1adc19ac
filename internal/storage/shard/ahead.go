package shard

import (
	"errors"
	"fmt"
	iofs "io/fs"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// aheadFile is in a shard's folder as long as clients may know more than the disk: while the shard is open with Async, and after a crash. It is empty.
const aheadFile = "async"

// Ahead says whether clients may know of messages that the shard has lost: it was open with Async and did not end in order. It is called before
// anybody is told anything; Settle says that it has ended in order. With an error, a crash of this process is not noticed until Run has made up for it.
func Ahead(o Options) (lost bool, err error) {
	o.ensureDefaults()
	path := o.FS.PathJoin(o.Dir, aheadFile)
	_, err = o.FS.Stat(path)
	lost = err == nil
	switch {
	case err != nil && !errors.Is(err, iofs.ErrNotExist):
		return false, fmt.Errorf("look for %s: %w", path, err)
	case lost == (o.Durability == Async):
		return lost, nil
	case lost:
		return lost, Settle(o)
	}
	f, err := o.FS.Create(path, vfs.WriteCategoryUnspecified)
	if err != nil {
		return false, fmt.Errorf("make %s: %w", path, err)
	}
	return false, errors.Join(f.Close(), syncFolder(o.FS, o.Dir))
}

// markAhead makes the file if the disk did not take it at the start. REQUIRES: Async.
func (s *Shard) markAhead() {
	_, err := Ahead(s.opts)
	s.marked.Store(err == nil)
}

// Settle says that everything clients know is on the disk.
func Settle(o Options) error {
	o.ensureDefaults()
	path := o.FS.PathJoin(o.Dir, aheadFile)
	if err := o.FS.Remove(path); err != nil {
		if _, err := o.FS.Stat(path); errors.Is(err, iofs.ErrNotExist) { // a read-only file system does not say so
			return nil
		}
		return fmt.Errorf("remove %s: %w", path, err)
	}
	return syncFolder(o.FS, o.Dir)
}

func syncFolder(fs vfs.FS, dir string) error {
	d, err := fs.OpenDir(dir)
	if err != nil {
		return fmt.Errorf("open folder %s: %w", dir, err)
	}
	if err := errors.Join(d.Sync(), d.Close()); err != nil {
		return fmt.Errorf("sync folder %s: %w", dir, err)
	}
	return nil
}

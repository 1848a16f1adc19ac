package shard

import (
	"errors"
	"fmt"
	iofs "io/fs"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// aheadFile is in a shard's folder as long as clients may know more than the disk: while the shard is open with Async, and after a crash. It is empty.
const aheadFile = "async"

// Ahead reports whether clients may have seen messages that the shard has lost, because it ran with Async and did not shut down cleanly.
// Call it before serving clients, and call Settle after a clean shutdown. After an error, a crash of this process goes unnoticed until Run
// has written the marker file.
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

// markAhead creates the marker file if that failed at startup. REQUIRES: Async.
func (s *Shard) markAhead() {
	_, err := Ahead(s.opts)
	s.marked.Store(err == nil)
}

// Settle removes the marker file of [Ahead], to record that everything clients have seen is on the disk.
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

package daemon

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"
	"slices"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// restoringName is in a data folder until its restore is complete, and says what is being restored.
const restoringName = "node+restoring"

// checkRestored keeps servers out of a folder whose restore is unfinished.
func checkRestored(fsys vfs.FS, dir string) error {
	if _, err := fsys.Stat(filepath.Join(dir, restoringName)); err == nil {
		return fmt.Errorf("the restore of data folder %s is unfinished: repeat `metaq backup restore`, which goes on where it has stopped", dir)
	}
	return nil
}

// BeginRestore takes a folder that is missing, empty, or left by an unfinished restore of the same thing. Closing the result releases the folder.
func BeginRestore(fsys vfs.FS, dir, what string) (_ io.Closer, err error) {
	if err := fsys.MkdirAll(dir, 0o750); err != nil {
		return nil, fmt.Errorf("make data folder: %w", err)
	}
	if err := checkRestorable(fsys, dir, what); err != nil { // before the lock file is made in somebody's folder
		return nil, err
	}
	lock, err := fsys.Lock(filepath.Join(dir, lockName))
	if err != nil {
		return nil, fmt.Errorf("lock data folder %s, in which another restore may run: %w", dir, err)
	}
	if err = checkRestorable(fsys, dir, what); err == nil {
		err = replaceFile(fsys, filepath.Join(dir, restoringName), []byte(what))
	}
	if err != nil {
		return nil, errors.Join(err, lock.Close())
	}
	return lock, nil
}

func checkRestorable(fsys vfs.FS, dir, what string) error {
	f, err := fsys.Open(filepath.Join(dir, restoringName))
	if err == nil {
		begun, err := io.ReadAll(io.LimitReader(f, 1<<10))
		if err = errors.Join(err, f.Close()); err == nil && string(begun) != what {
			return fmt.Errorf("%s has an unfinished restore of %s: repeat that one, or delete the folder", dir, begun)
		}
		return err
	}
	if !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	names, err := fsys.List(dir)
	slices.Sort(names)
	for _, name := range names {
		if name != "lost+found" && name != lockName && name != restoringName+".new" {
			return fmt.Errorf("%s is not empty (it has %q), and a restore never overwrites data: name a new folder; nothing was changed", dir, name)
		}
	}
	return err
}

// EndRestore gives a restored folder its identity and format, and lets servers in.
func EndRestore(fsys vfs.FS, dir string, format int) error {
	if err := replaceFile(fsys, filepath.Join(dir, nodeName), encodeNode(Node{ID: newID(), Format: format, Needs: formatsSince[format]})); err != nil {
		return err
	}
	if err := fsys.Remove(filepath.Join(dir, restoringName)); err != nil {
		return err
	}
	return syncDir(fsys, dir)
}

package daemon

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"
	"strings"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// SpoolFolder is where a data folder has its spool.
const SpoolFolder = "node+spool"

// Quarantine moves the replicas of a data folder into a quarantine subfolder, which salvage can read as a data folder, and returns the
// subfolder's path. The spool and the history stay. The subfolder is named after the node's ID in its cluster, so a call can be repeated
// after a crash. REQUIRES: the folder's lock.
func Quarantine(fsys vfs.FS, dir string, id uint64) (string, error) {
	quarantine := filepath.Join(dir, fmt.Sprint("node+former-", id))
	if err := moveToQuarantine(fsys, dir, quarantine); err != nil {
		return "", fmt.Errorf("move the data to %s; the same command goes on with that: %w", quarantine, err)
	}
	return quarantine, nil
}

func moveToQuarantine(fsys vfs.FS, dir, quarantine string) error {
	if err := fsys.MkdirAll(quarantine, 0o750); err != nil {
		return err
	}
	for _, name := range []string{nodeName, clusterName} {
		if err := copyFile(fsys, filepath.Join(dir, name), filepath.Join(quarantine, name)); err != nil {
			return err
		}
	}
	names, err := fsys.List(dir)
	if err = errors.Join(err, syncDir(fsys, dir)); err != nil {
		return err
	}
	for _, name := range names {
		info, err := fsys.Stat(filepath.Join(dir, name))
		if err == nil && info.IsDir() && !strings.HasPrefix(name, "node+") && !strings.HasPrefix(name, ".") && name != "lost+found" {
			err = fsys.Rename(filepath.Join(dir, name), filepath.Join(quarantine, name))
		}
		if err != nil && !errors.Is(err, fs.ErrNotExist) { // a link may lead nowhere
			return err
		}
	}
	return errors.Join(syncDir(fsys, quarantine), syncDir(fsys, dir))
}

func copyFile(fsys vfs.FS, from, to string) error {
	f, err := fsys.Open(from)
	if err != nil {
		return err
	}
	b, err := io.ReadAll(f)
	if err = errors.Join(err, f.Close()); err != nil {
		return err
	}
	return replaceFile(fsys, to, b)
}

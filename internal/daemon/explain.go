package daemon

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/user"
	"path/filepath"
	"strconv"
	"syscall"

	"github.com/metaqio/metaq/internal/base/disk"
)

// Explain adds advice to a data folder error that is caused by the machine: what is safe, and what to do. Other errors stay unchanged.
func Explain(dir string, err error) error {
	switch {
	case errors.Is(err, fs.ErrPermission):
		return explainAccess(dir, err)
	case errors.Is(err, syscall.ENOSPC), errors.Is(err, syscall.EDQUOT):
		return fmt.Errorf("%w; what is stored is safe. The disk has no room, or no inodes (df -h %[2]s; df -i %[2]s): free some and start again, or give a folder on another disk with --data", err, shellQuote(dir))
	case errors.Is(err, syscall.EROFS):
		return fmt.Errorf("%w; what is stored is safe. The disk can only be read: see why (dmesg), make it writable (mount -o remount,rw) and start again, or give a folder on another disk with --data", err)
	case errors.Is(err, syscall.ENOTDIR):
		return fmt.Errorf("%w: give a folder with --data", err)
	}
	return err
}

// explainAccess adds the owner of the file, and advice, to a permission error.
func explainAccess(dir string, err error) error {
	path := dir
	if at, ok := errors.AsType[*fs.PathError](err); ok {
		path = at.Path
	}
	_, statErr := os.Stat(path)
	for statErr != nil && path != filepath.Dir(path) { // it can't be seen, or is not there yet
		path = filepath.Dir(path)
		_, statErr = os.Stat(path)
	}
	if statErr != nil {
		return err
	}
	me := userName(os.Geteuid())
	id, known := disk.Owner(path)
	if !known {
		return err
	}
	if id == os.Geteuid() {
		return fmt.Errorf("%w; the data is as it was. User %s, who runs metaq, needs the right to read and write in the folder: chmod -R u+rwX %s", err, me, shellQuote(dir))
	}
	owner := userName(id)
	return fmt.Errorf("%w; the data is as it was. %s belongs to user %s, and metaq was started by %s: start it as %s, or give the folder away: sudo chown -R %s %s",
		err, path, owner, me, owner, me, shellQuote(dir))
}

func userName(id int) string {
	if u, err := user.LookupId(strconv.Itoa(id)); err == nil {
		return u.Username
	}
	return strconv.Itoa(id)
}

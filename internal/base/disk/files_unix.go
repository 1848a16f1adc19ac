//go:build unix

package disk

import (
	"errors"
	"os"
	"syscall"

	"github.com/cockroachdb/pebble/v2/vfs"
	"golang.org/x/sys/unix"
)

// Default is the machine's file system. Its files can be removed while they are open.
var Default = vfs.Default

// MakeNewFilesPrivate keeps the files that this process creates from all accounts outside its group, whatever umask it has inherited.
func MakeNewFilesPrivate() { unix.Umask(unix.Umask(0o077) | 0o027) }

// TryLock locks a file until it is closed. It returns false if a conflicting lock exists.
func TryLock(f *os.File, exclusive bool) (bool, error) {
	how := unix.LOCK_SH
	if exclusive {
		how = unix.LOCK_EX
	}
	err := Retry(func() error { return unix.Flock(int(f.Fd()), how|unix.LOCK_NB) })
	if errors.Is(err, unix.EWOULDBLOCK) {
		return false, nil
	}
	return err == nil, err
}

// CheckWritable returns why this process cannot create files in a folder. It changes nothing.
func CheckWritable(dir string) error { return unix.Access(dir, unix.W_OK|unix.X_OK) }

// Owner returns the user ID of a file's owner.
func Owner(path string) (id int, known bool) {
	var st unix.Stat_t
	err := unix.Stat(path, &st)
	return int(st.Uid), err == nil
}

// FileID returns a number that a file keeps when it is renamed, and that a copy is unlikely to have. It is 0 if the file system has none.
func FileID(fs vfs.FS, path string) uint64 {
	if info, err := fs.Stat(path); err == nil {
		if st, ok := info.Sys().(*syscall.Stat_t); ok {
			return st.Ino
		}
	}
	return 0
}

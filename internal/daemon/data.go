package daemon

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/metaqio/metaq/internal/base/disk"
)

// Names of the files beside the shards' folders.
const (
	lockName = "LOCK"
	nodeName = "node"
)

// A DataDir is a data folder that this process has locked. Its methods may be called by any goroutine.
type DataDir struct {
	Path string // absolute
	Node Node   // its format changes with Raise

	fs   vfs.FS     // of the node file
	mu   sync.Mutex // guards Node and the lock
	lock *os.File   // nil once closed
}

// LockedError says that another process uses a data folder.
type LockedError struct {
	Dir string
	PID int // 0 when unknown
}

func (e *LockedError) Error() string {
	owner := "another process"
	if e.PID > 0 {
		owner = "process " + strconv.Itoa(e.PID)
	}
	return fmt.Sprintf("data folder %s is in use by %s: stop it, or give this server a folder of its own with --data", e.Dir, owner)
}

// OpenData creates the folder if necessary, locks it for this process, and reads or writes its node file. Close releases the lock. Opening
// an existing folder needs neither free disk space nor write permission.
func OpenData(dir string) (*DataDir, error) { return openData(vfs.Default, dir) }

func openData(fsys vfs.FS, dir string) (_ *DataDir, err error) {
	abs, err := filepath.Abs(dir)
	if err != nil {
		return nil, fmt.Errorf("find data folder: %w", err)
	}
	defer func() { err = Explain(abs, err) }()
	if err := checkRestored(fsys, abs); err != nil {
		return nil, err
	}
	// Check the format before anything is written, so that a folder of a newer release stays unchanged.
	if _, err := readNode(fsys, abs); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	if err := os.MkdirAll(abs, 0o750); err != nil {
		return nil, fmt.Errorf("make data folder: %w", err)
	}
	lock, err := takeLock(abs)
	if err != nil {
		return nil, err
	}
	closeShards(abs)
	d := &DataDir{Path: abs, fs: fsys, lock: lock}
	defer func() {
		if err != nil {
			err = errors.Join(err, d.Close())
		}
	}()
	if d.Node, err = readNode(fsys, abs); errors.Is(err, fs.ErrNotExist) {
		d.Node, err = newNode(fsys, abs)
	}
	return d, err
}

// closeShards takes the permissions of other accounts from the folders of shards, which release 1.0 has left open. The data folder itself may
// serve other purposes, and stays as it is. `metaq doctor` names what this cannot change.
func closeShards(dir string) {
	for _, shard := range ShardFolders(dir) {
		if info, err := os.Stat(shard); err == nil && info.Mode()&0o007 != 0 {
			_ = os.Chmod(shard, info.Mode()&^0o007)
		}
	}
}

// ShardFolders lists the folders of a data folder that have a log and views.
func ShardFolders(dir string) (shards []string) {
	entries, _ := os.ReadDir(dir) // a folder that cannot be read has none
	for _, e := range entries {
		_, noLog := os.Stat(filepath.Join(dir, e.Name(), "log"))
		if _, noViews := os.Stat(filepath.Join(dir, e.Name(), "views")); noLog == nil && noViews == nil {
			shards = append(shards, filepath.Join(dir, e.Name()))
		}
	}
	return shards
}

// Close releases the folder for other processes. It may be called twice.
func (d *DataDir) Close() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.lock == nil {
		return nil
	}
	f := d.lock
	d.lock = nil
	// The file stays: removing it would let two processes hold locks on two files of the same name. Its content means nothing without the
	// lock.
	_ = f.Truncate(0)
	return f.Close()
}

func takeLock(dir string) (*os.File, error) {
	f, err := openLock(dir, os.O_CREATE)
	if err != nil {
		return nil, fmt.Errorf("lock data folder: %w", err)
	}
	locked, err := disk.TryLock(f, true)
	if err == nil && !locked {
		pid := lockOwner(f)
		return nil, errors.Join(&LockedError{Dir: dir, PID: pid}, f.Close())
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("lock data folder: %w", err), f.Close())
	}
	// The owner's process ID is only for other processes' error messages, so a full or read-only disk does not matter.
	_ = f.Truncate(0)
	_, _ = f.WriteAt([]byte(strconv.Itoa(os.Getpid())+"\n"), 0)
	return f, nil
}

// openLock opens the lock file or, if that is missing and cannot be created, the folder itself. The log has a separate lock.
func openLock(dir string, create int) (*os.File, error) {
	path := filepath.Join(dir, lockName)
	f, err := os.OpenFile(path, os.O_RDWR|create, 0o640)
	if err == nil {
		return f, nil
	}
	readOnly, readErr := os.Open(path)
	if errors.Is(readErr, fs.ErrNotExist) && !errors.Is(err, fs.ErrPermission) {
		return os.Open(dir)
	}
	if readErr != nil {
		return nil, err
	}
	return readOnly, nil
}

// lockOwner reads the process ID from the lock file. The result is 0 if the owner has not written its ID yet.
func lockOwner(f *os.File) int {
	b := make([]byte, 32)
	n, _ := f.ReadAt(b, 0) // the end of the file is no problem, and without a number the message does without
	pid, err := strconv.Atoi(strings.TrimSpace(string(b[:n])))
	if err != nil {
		return 0
	}
	return pid
}

// LockOwnerOf returns the ID of the process that has locked a data folder; isLocked is false if no process has.
func LockOwnerOf(dir string) (pid int, isLocked bool, err error) {
	f, err := openLock(dir, 0)
	if errors.Is(err, fs.ErrNotExist) {
		return 0, false, nil
	}
	if err != nil {
		return 0, false, fmt.Errorf("look at the lock: %w", err)
	}
	defer f.Close()
	locked, err := disk.TryLock(f, false)
	if err == nil && !locked {
		return lockOwner(f), true, nil
	}
	if err != nil {
		return 0, false, fmt.Errorf("look at the lock: %w", err)
	}
	return 0, false, nil
}

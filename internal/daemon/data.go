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

// A DataDir is a data folder held by this process. Its methods may be called by any goroutine.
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
	holder := "another process"
	if e.PID > 0 {
		holder = "process " + strconv.Itoa(e.PID)
	}
	return fmt.Sprintf("data folder %s is in use by %s: stop it, or give this server a folder of its own with --data", e.Dir, holder)
}

// OpenData makes the folder if it is not there, locks it for this process, and reads or writes its node file. Close releases it. A folder that is there
// needs no room on the disk, and no right to write to it.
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
	// Looked at before anything is written, so that a newer folder stays as it is.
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

// Close releases the folder for other processes. It may be called twice.
func (d *DataDir) Close() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.lock == nil {
		return nil
	}
	f := d.lock
	d.lock = nil
	// The file stays: removing it would let two processes hold locks on two files of the same name. What it says is void without the lock.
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
		pid := lockHolder(f)
		return nil, errors.Join(&LockedError{Dir: dir, PID: pid}, f.Close())
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("lock data folder: %w", err), f.Close())
	}
	// Who holds the lock is written down to help others; a disk that is full or can't be written does not matter.
	_ = f.Truncate(0)
	_, _ = f.WriteAt([]byte(strconv.Itoa(os.Getpid())+"\n"), 0)
	return f, nil
}

// openLock opens what is locked: the lock file; where there is none, and none can be made, the folder itself. The log has a lock of its own besides.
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

// lockHolder reads who wrote the lock file; the holder may be just about to, so 0 is possible.
func lockHolder(f *os.File) int {
	b := make([]byte, 32)
	n, _ := f.ReadAt(b, 0) // the end of the file is no problem, and without a number the message does without
	pid, err := strconv.Atoi(strings.TrimSpace(string(b[:n])))
	if err != nil {
		return 0
	}
	return pid
}

// HolderOf returns the process that holds a data folder; held is false when nobody does.
func HolderOf(dir string) (pid int, held bool, err error) {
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
		return lockHolder(f), true, nil
	}
	if err != nil {
		return 0, false, fmt.Errorf("look at the lock: %w", err)
	}
	return 0, false, nil
}

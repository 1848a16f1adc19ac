package disk

import (
	"errors"
	"io/fs"
	"math"
	"os"
	"syscall"

	"github.com/cockroachdb/pebble/v2/vfs"
	"golang.org/x/sys/windows"
)

// Default is the machine's file system. Its files can be removed while they are open.
var Default vfs.FS = sharingFS{vfs.Default}

const shareAll = windows.FILE_SHARE_READ | windows.FILE_SHARE_WRITE | windows.FILE_SHARE_DELETE

// sharingFS opens files with FILE_SHARE_DELETE, because retention removes segments that readers still have open.
type sharingFS struct{ vfs.FS }

// Open implements vfs.FS. The options are hints that only Linux takes.
func (sharingFS) Open(name string, _ ...vfs.OpenOption) (vfs.File, error) {
	return openShared(name, windows.GENERIC_READ, windows.OPEN_EXISTING)
}

// OpenReadWrite implements vfs.FS. It makes the file sparse, or the first write at the end of a segment would fill all of it with zeros.
func (sharingFS) OpenReadWrite(name string, _ vfs.DiskWriteCategory, _ ...vfs.OpenOption) (vfs.File, error) {
	f, err := openShared(name, windows.GENERIC_READ|windows.GENERIC_WRITE, windows.OPEN_ALWAYS)
	if err == nil {
		var returned uint32
		_ = windows.DeviceIoControl(windows.Handle(f.Fd()), windows.FSCTL_SET_SPARSE, nil, 0, nil, 0, &returned, nil) // FAT has no sparse files
	}
	return f, err
}

// Unwrap implements vfs.FS.
func (s sharingFS) Unwrap() vfs.FS { return s.FS }

func openHandle(name string, access, disposition uint32) (windows.Handle, error) {
	path, err := windows.UTF16PtrFromString(name)
	if err != nil {
		return windows.InvalidHandle, err
	}
	return windows.CreateFile(path, access, shareAll, nil, disposition, windows.FILE_ATTRIBUTE_NORMAL|windows.FILE_FLAG_BACKUP_SEMANTICS, 0)
}

func openShared(name string, access, disposition uint32) (vfs.File, error) {
	handle, err := openHandle(name, access, disposition)
	if err != nil {
		return nil, &fs.PathError{Op: "open", Path: name, Err: err}
	}
	return sharedFile{os.NewFile(uintptr(handle), name), access&windows.GENERIC_WRITE != 0}, nil
}

// sharedFile adds the methods of vfs.File to an os.File.
type sharedFile struct {
	*os.File
	writable bool
}

// Sync also works on a file that is open for reading, as on Unix. Windows flushes only through a handle that may write.
func (f sharedFile) Sync() error {
	if f.writable {
		return f.File.Sync()
	}
	writer, err := openShared(f.Name(), windows.GENERIC_WRITE, windows.OPEN_EXISTING)
	if err != nil {
		return err
	}
	return errors.Join(writer.Sync(), writer.Close())
}

func (sharedFile) Prefetch(int64, int64) error    { return nil }
func (sharedFile) Preallocate(int64, int64) error { return nil }
func (f sharedFile) SyncData() error              { return f.Sync() }
func (f sharedFile) SyncTo(int64) (bool, error)   { return true, f.Sync() }

func (f sharedFile) Stat() (vfs.FileInfo, error) {
	info, err := f.File.Stat()
	if err != nil {
		return nil, err
	}
	return fileInfo{info}, nil
}

type fileInfo struct{ fs.FileInfo }

func (fileInfo) DeviceID() vfs.DeviceID { return vfs.DeviceID{} }

// MakeNewFilesPrivate does nothing, because a new file has the permissions of its folder.
func MakeNewFilesPrivate() {}

// TryLock locks a file until it is closed. It returns false if a conflicting lock exists.
func TryLock(f *os.File, exclusive bool) (bool, error) {
	flags := uint32(windows.LOCKFILE_FAIL_IMMEDIATELY)
	if exclusive {
		flags |= windows.LOCKFILE_EXCLUSIVE_LOCK
	}
	// Others cannot read a locked range, so it lies behind the content.
	err := windows.LockFileEx(windows.Handle(f.Fd()), flags, 0, 1, 0, &windows.Overlapped{Offset: math.MaxInt32})
	if errors.Is(err, windows.ERROR_LOCK_VIOLATION) {
		return false, nil
	}
	return err == nil, err
}

// CheckWritable returns why this process cannot create files in a folder. It changes nothing.
func CheckWritable(dir string) error {
	handle, err := openHandle(dir, windows.FILE_WRITE_DATA, windows.OPEN_EXISTING) // on a folder, the right to add a file
	if err != nil {
		return err
	}
	return windows.CloseHandle(handle)
}

// Owner is unknown, because Windows has no numeric user IDs.
func Owner(string) (id int, known bool) { return 0, false }

// FileID returns a number that a file keeps when it is renamed, and that a copy is unlikely to have. It is 0 if the file system has none.
func FileID(fs vfs.FS, path string) uint64 {
	if info, err := fs.Stat(path); err == nil {
		if data, ok := info.Sys().(*syscall.Win32FileAttributeData); ok {
			return uint64(data.CreationTime.Nanoseconds())
		}
	}
	return 0
}

package commitlog

import (
	"errors"
	"fmt"
	"io"
	iofs "io/fs"
	"strconv"
	"sync"
	"sync/atomic"
	"syscall"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/metaqio/metaq/internal/base/pagecache"
	"github.com/metaqio/metaq/message"
)

const suffix = ".log"

// segment is one file of the log.
//
// It is reference-counted: the segment table has one reference, and each active reader has one. The last release closes the file and the
// memory map, so Drop, Truncate and Close never close a file that is being read.
type segment struct {
	fs    vfs.FS
	path  string
	start message.Position
	size  int64

	refs       atomic.Int64
	allocated  atomic.Int64  // bytes from the start that have disk blocks; known only while it is open for writing
	firstIndex atomic.Uint64 // of the first entry; 0 when there is none yet
	firstTime  atomic.Int64  // ms; of the first entry
	lastTime   atomic.Int64  // ms; of the newest entry; 0 when unknown
	compressed atomic.Int64  // bytes of the compressed file; 0 while the segment is plain
	changes    atomic.Int64  // writes to synced bytes
	blocks     *blockCache   // may be nil

	mu   sync.Mutex // guards opening the file and the map
	file atomic.Pointer[openFile]
	view atomic.Pointer[pagecache.Map]
	// retired is the compressed file of a segment that was expanded. Readers may still use it.
	retired *openFile
	// unmappable says that no map could be made, and that trying again is no use.
	unmappable atomic.Bool
}

// openFile wraps the interface for an atomic pointer.
type openFile struct{ vfs.File }

func newSegment(fs vfs.FS, dir string, start message.Position, size int64) *segment {
	s := &segment{fs: fs, path: fs.PathJoin(dir, segmentName(start)), start: start, size: size}
	s.refs.Store(1)
	return s
}

// segmentName is the file name of the segment that starts at a position.
func segmentName(start message.Position) string { return fmt.Sprintf("%020d%s", int64(start), suffix) }

// parseSegmentName is the inverse of segmentName.
func parseSegmentName(name string) (start message.Position, ok bool) {
	if len(name) != 20+len(suffix) || name[20:] != suffix {
		return 0, false
	}
	n, err := strconv.ParseInt(name[:20], 10, 64)
	if err != nil || n < 0 || segmentName(message.Position(n)) != name {
		return 0, false
	}
	return message.Position(n), true
}

func (s *segment) end() message.Position { return s.start + message.Position(s.size) }

// acquire keeps the segment's file open until release; false when the segment is gone.
func (s *segment) acquire() bool {
	for {
		n := s.refs.Load()
		if n == 0 {
			return false
		}
		if s.refs.CompareAndSwap(n, n+1) {
			return true
		}
	}
}

// release lets go of the segment; the last one closes it.
func (s *segment) release() error {
	if s.refs.Add(-1) > 0 {
		return nil
	}
	var errs []error
	if m := s.view.Swap(nil); m != nil {
		errs = append(errs, m.Close())
	}
	if f := s.file.Swap(nil); f != nil {
		errs = append(errs, f.Close())
	}
	if s.retired != nil {
		errs = append(errs, s.retired.Close())
	}
	return errors.Join(errs...)
}

// open opens the file for reading unless it is open. REQUIRES: acquired.
func (s *segment) open() (vfs.File, error) {
	if f := s.file.Load(); f != nil {
		return f.File, nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if f := s.file.Load(); f != nil {
		return f.File, nil
	}
	f, err := s.fs.Open(s.path)
	if errors.Is(err, iofs.ErrNotExist) { // whatever the listing has said: a running server may have compressed it since
		if compressed, other := openCompressed(s.fs, s.path, s.size, s.blocks); other == nil {
			f, err = compressed, nil
		} else if !errors.Is(other, iofs.ErrNotExist) {
			err = other
		}
	}
	if err != nil {
		return nil, fmt.Errorf("open segment: %w", err)
	}
	s.file.Store(&openFile{f})
	return f, nil
}

// openForWriting opens the file to write into it, and makes it when it is missing. REQUIRES: it was not opened yet.
func (s *segment) openForWriting() error {
	f, err := s.fs.OpenReadWrite(s.path, vfs.WriteCategoryUnspecified)
	if err != nil {
		return &FailedError{Path: s.path, Op: "open", Err: err}
	}
	s.file.Store(&openFile{f})
	return nil
}

// reopen returns the segment anew, with its file open for writing. Readers may go on with the old one.
func (s *segment) reopen() (*segment, error) {
	if err := s.expand(); err != nil {
		return nil, err
	}
	again := s.again()
	if err := again.openForWriting(); err != nil {
		return nil, errors.Join(err, again.release())
	}
	return again, nil
}

// again returns the segment anew, with no file open.
func (s *segment) again() *segment {
	again := newSegment(s.fs, s.fs.PathDir(s.path), s.start, s.size)
	again.allocated.Store(s.allocated.Load())
	again.firstIndex.Store(s.firstIndex.Load())
	again.firstTime.Store(s.firstTime.Load())
	again.lastTime.Store(s.lastTime.Load())
	return again
}

// name is the path of the file that the segment has now, for messages.
func (s *segment) name() string {
	if s.compressed.Load() > 0 {
		return s.path + compressedSuffix
	}
	return s.path
}

// change has f write to the file, which whoever reads it need not have opened for that. It does not sync.
func (s *segment) change(f func(vfs.File) error) error {
	s.changes.Add(1)
	if err := s.expand(); err != nil {
		return err
	}
	file, err := s.fs.OpenReadWrite(s.path, vfs.WriteCategoryUnspecified)
	if err != nil {
		return &FailedError{Path: s.path, Op: "open", Err: err}
	}
	if err = f(file); err == nil {
		err = file.Close()
	} else {
		_ = file.Close() // the first error counts
	}
	if _, known := errors.AsType[*FailedError](err); err != nil && !known {
		err = &FailedError{Path: s.path, Op: "write", Err: err}
	}
	return err
}

// readAt fills p from the file; what lies behind a short file's end reads as zeros. REQUIRES: acquired.
func (s *segment) readAt(p []byte, off int64) error {
	f, err := s.open()
	if err != nil {
		return err
	}
	n, err := f.ReadAt(p, off)
	if err != nil && !errors.Is(err, io.EOF) {
		return fmt.Errorf("read segment %s at %d: %w", s.path, off, err)
	}
	clear(p[n:])
	return nil
}

// inMemory reports whether a file belongs to an in-memory disk.
func inMemory(f vfs.File) bool { return f.Fd() == vfs.InvalidFd }

// makeDir makes a directory, and makes its name durable, as well as the names of those above it that were missing. Without that, a power cut could
// take a new log with all that was synced in it.
func makeDir(fs vfs.FS, dir string) error {
	parents := []string{fs.PathDir(dir)} // always: whoever made dir before may not have synced its name
	for p := parents[0]; fs.PathDir(p) != p; p = fs.PathDir(p) {
		if _, err := fs.Stat(p); err == nil {
			break
		}
		parents = append(parents, fs.PathDir(p))
	}
	if err := fs.MkdirAll(dir, 0o750); err != nil {
		if _, missing := fs.Stat(dir); missing == nil && errors.Is(err, syscall.EROFS) {
			return nil
		}
		return err
	}
	for _, p := range parents {
		if err := syncDir(fs, p); err != nil && !errors.Is(err, syscall.EROFS) { // then nothing was made
			for made := dir; made != parents[len(parents)-1] && fs.Remove(made) == nil; { // unless something is in it, a later start makes it anew
				made = fs.PathDir(made)
			}
			return err
		}
	}
	return nil
}

// syncDir makes the names in a directory durable.
func syncDir(fs vfs.FS, dir string) error {
	d, err := fs.OpenDir(dir)
	if err != nil {
		return &FailedError{Path: dir, Op: "open", Err: err}
	}
	if err := d.Sync(); err != nil {
		return &FailedError{Path: dir, Op: "sync", Err: errors.Join(err, d.Close())}
	}
	if err := d.Close(); err != nil {
		return &FailedError{Path: dir, Op: "close", Err: err}
	}
	return nil
}

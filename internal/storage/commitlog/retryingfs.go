package commitlog

import (
	"context"
	"errors"
	"io"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/metaqio/metaq/internal/base/pagecache"
)

// RetryingFS is a file system for reading a log that may be damaged. It retries failed reads, and returns zeros for each unreadable page so
// that the surrounding pages can be read. It leaves the page cache unchanged.
type RetryingFS struct {
	vfs.FS
	// Pace is called before n bytes are read and may wait. Its error ends the read. May be nil.
	Pace func(n int) error
	// Unreadable is told of each page that cannot be read. May be nil.
	Unreadable func(path string, off int64, err error)
}

// Open implements vfs.FS.
func (p *RetryingFS) Open(name string, opts ...vfs.OpenOption) (vfs.File, error) {
	f, err := p.FS.Open(name, opts...)
	if err != nil {
		return nil, err
	}
	return &retryingFile{File: f, disk: p, path: name}, nil
}

// retryingFile is a file whose failed reads are retried.
type retryingFile struct {
	vfs.File
	disk *RetryingFS
	path string
}

// Pauses before a read is tried again: what fails for a moment works then.
var retryPauses = []time.Duration{0, 10 * time.Millisecond, 100 * time.Millisecond}

// ReadAt implements io.ReaderAt.
func (f *retryingFile) ReadAt(b []byte, off int64) (int, error) {
	if f.disk.Pace != nil {
		if err := f.disk.Pace(len(b)); err != nil {
			return 0, err
		}
	}
	forget := pagecache.Uncached(f.File, off, int64(len(b)))
	defer forget()
	n, err := f.readWithRetries(b, off, retryPauses)
	if err == nil || errors.Is(err, io.EOF) {
		return n, err
	}
	for at, pauses := 0, retryPauses; at < len(b); {
		page := b[at:min(len(b), at+pageBytes-int((off+int64(at))%pageBytes))]
		n, err := f.readWithRetries(page, off+int64(at), pauses)
		if errors.Is(err, io.EOF) {
			return at + n, err
		}
		if err != nil {
			clear(page)
			pauses = retryPauses[:1] // the error is not one that passes in a moment
			if f.disk.Unreadable != nil {
				f.disk.Unreadable(f.path, off+int64(at), err)
			}
		}
		at += len(page)
	}
	return len(b), nil
}

// readWithRetries reads, and tries it again a few times.
func (f *retryingFile) readWithRetries(b []byte, off int64, pauses []time.Duration) (n int, err error) {
	for _, pause := range pauses {
		time.Sleep(pause)
		if n, err = f.File.ReadAt(b, off); err == nil || errors.Is(err, io.EOF) || errors.Is(err, context.Canceled) {
			break
		}
	}
	return n, err
}

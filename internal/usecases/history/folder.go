package history

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2/vfs"
)

const partialFile = "partial"

// folder has the files of points. They are not synced: a file that a power cut has damaged fails its checksum, and other nodes have it too.
type folder struct {
	fs    vfs.FS
	path  string
	bytes atomic.Int64 // of all files, once they have been listed

	mu    sync.Mutex     // guards the following, and the files
	sizes map[Span]int64 // nil before the files have been listed
}

func (f *folder) pathOf(s Span) string { return f.fs.PathJoin(f.path, s.fileName()) }

// list returns the spans of the files, the newest first.
func (f *folder) list() ([]Span, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if err := f.scan(); err != nil {
		return nil, err
	}
	return f.spans(), nil
}

// REQUIRES: f.mu.
func (f *folder) spans() []Span {
	spans := make([]Span, 0, len(f.sizes))
	for s := range f.sizes {
		spans = append(spans, s)
	}
	slices.SortFunc(spans, func(a, b Span) int { return b.compare(a) })
	return spans
}

// scan lists the files, unless they have been listed already. REQUIRES: f.mu.
func (f *folder) scan() error {
	if f.sizes != nil {
		return nil
	}
	names, err := f.fs.List(f.path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("list the history: %w", err)
	}
	sizes, total := map[Span]int64{}, int64(0)
	for _, name := range names {
		if s, ok := parseFileName(name); ok {
			info, err := f.fs.Stat(f.pathOf(s))
			if err != nil {
				return fmt.Errorf("list the history: %w", err)
			}
			sizes[s], total = info.Size(), total+info.Size()
		}
	}
	f.sizes = sizes
	f.bytes.Store(total)
	return nil
}

// read returns a file and its content. It deletes a damaged file, so that another node can supply it again.
func (f *folder) read(s Span) (file []byte, d decoded, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if file, err = f.readFile(s); err == nil {
		d, err = decodeFile(file)
	}
	if errors.Is(err, errDamaged) || errors.Is(err, fs.ErrNotExist) {
		err = errors.Join(err, f.remove(s))
	}
	if err != nil {
		return nil, d, fmt.Errorf("read %s: %w", f.pathOf(s), err)
	}
	return file, d, nil
}

func (f *folder) readFile(s Span) ([]byte, error) {
	in, err := f.fs.Open(f.pathOf(s))
	if err != nil {
		return nil, err
	}
	file, err := io.ReadAll(io.LimitReader(in, maxContent))
	return file, errors.Join(err, in.Close())
}

// write adds a file.
func (f *folder) write(s Span, file []byte) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if err := f.scan(); err != nil {
		return err
	}
	partial := f.fs.PathJoin(f.path, partialFile)
	err := f.writeFile(partial, file)
	if err == nil {
		err = f.fs.Rename(partial, f.pathOf(s))
	}
	if err != nil {
		_ = f.fs.Remove(partial) // the next write replaces it otherwise
		return fmt.Errorf("write %s: %w", f.pathOf(s), err)
	}
	f.bytes.Add(int64(len(file)) - f.sizes[s])
	f.sizes[s] = int64(len(file))
	return nil
}

func (f *folder) writeFile(path string, file []byte) error {
	if err := f.fs.MkdirAll(f.path, 0o750); err != nil {
		return err
	}
	out, err := f.fs.Create(path, vfs.WriteCategoryUnspecified)
	if err != nil {
		return err
	}
	_, err = out.Write(slices.Clone(file)) // a vfs.File may change what it is given
	return errors.Join(err, out.Close())
}

// prune deletes the files that have expired, or that another file covers.
func (f *folder) prune(now int64) (err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	spans := f.spans()
	for i, s := range spans {
		if s.expired(now) || s.coveredBy(spans[:i]) || s.coveredBy(spans[i+1:]) {
			err = errors.Join(err, f.remove(s))
		}
	}
	return err
}

// REQUIRES: f.mu.
func (f *folder) remove(s Span) error {
	if err := f.fs.Remove(f.pathOf(s)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("delete a file of the history: %w", err)
	}
	f.bytes.Add(-f.sizes[s])
	delete(f.sizes, s)
	return nil
}

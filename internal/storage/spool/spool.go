package spool

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"regexp"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/metaqio/metaq/internal/base/disk"
)

// Info describes a file: the messages that were kept for one shard, from a first one until [Spool.Seal].
type Info struct {
	ID       string // random
	Shard    string
	Began    time.Time
	Messages int64
	Bytes    int64
}

type file struct {
	Info
	number int64            // orders the files
	owners map[string]int64 // bytes
	writer vfs.File         // nil once it is sealed; guarded by Spool.writing
}

var fileName = regexp.MustCompile(`^(\d{1,18})\+(\d{1,18})\+([A-Z2-7]+)\+(.+)\.spool$`)

func (f *file) name() string {
	return fmt.Sprintf("%06d+%d+%s+%s.spool", f.number, max(f.Began.UnixMilli(), 0), f.ID, f.Shard)
}

// count adds a frame that ends at an offset to the file's totals.
func (f *file) count(frame *Frame, end int64) {
	f.Messages, f.Bytes = frame.First+int64(len(frame.Items)), end
	for i := range frame.Items {
		f.owners[frame.Items[i].Owner] += frame.Items[i].Size()
	}
}

// Spool is the files in one folder. Any goroutine may use it.
type Spool struct {
	fs  vfs.FS
	dir string

	writing sync.Mutex // held while a file is written or sealed

	mu    sync.Mutex // guards files and their counts; never held during I/O
	files []*file    // the oldest first
}

// Open reads the files of a folder, and seals them. The folder is made with the first message.
func Open(files vfs.FS, dir string) (*Spool, error) {
	s := &Spool{fs: files, dir: dir}
	names, err := files.List(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("list spool: %w", err)
	}
	for _, name := range names {
		parts := fileName.FindStringSubmatch(name)
		if parts == nil {
			continue
		}
		number, _ := strconv.ParseInt(parts[1], 10, 64) // the pattern admits only numbers
		began, _ := strconv.ParseInt(parts[2], 10, 64)
		f := &file{Info: Info{ID: parts[3], Shard: parts[4], Began: time.UnixMilli(began)}, number: number, owners: map[string]int64{}}
		if err := s.scan(f, s.fs.PathJoin(dir, name)); err != nil {
			return nil, fmt.Errorf("open spool: %w", err)
		}
		s.files = append(s.files, f)
	}
	slices.SortFunc(s.files, func(a, b *file) int { return cmp.Compare(a.number, b.number) })
	return s, nil
}

// scan counts the messages of a file. A torn last frame is not part of it.
func (s *Spool) scan(f *file, path string) error {
	stat, err := s.fs.Stat(path)
	if err != nil {
		return err
	}
	in, err := s.fs.Open(path)
	if err != nil {
		return err
	}
	defer in.Close()
	for r := (Reader{file: in, id: f.ID, size: stat.Size()}); ; {
		switch frame, err := r.Next(); {
		case errors.Is(err, io.EOF):
			return nil
		case err != nil:
			return err
		default:
			f.count(&frame, r.at)
		}
	}
}

func (s *Spool) path(f *file) string { return s.fs.PathJoin(s.dir, f.name()) }

// Files lists the files, the oldest first.
func (s *Spool) Files() (list []Info) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, f := range s.files {
		list = append(list, f.Info)
	}
	return list
}

// Usage is the bytes of all files, and those of an owner's items in them.
func (s *Spool) Usage(owner string) (all, own int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, f := range s.files {
		all, own = all+f.Bytes, own+f.owners[owner]
	}
	return all, own
}

// find returns the oldest file that matches, or nil.
func (s *Spool) find(match func(*file) bool) *file {
	s.mu.Lock()
	defer s.mu.Unlock()
	if i := slices.IndexFunc(s.files, match); i >= 0 {
		return s.files[i]
	}
	return nil
}

// Seal ends the appending to the oldest file of a shard, and describes that file. It is false if the shard has none.
func (s *Spool) Seal(shard string) (Info, bool) {
	s.writing.Lock()
	defer s.writing.Unlock()
	f := s.find(func(f *file) bool { return f.Shard == shard })
	if f == nil {
		return Info{}, false
	}
	f.seal()
	return f.Info, true
}

func (f *file) seal() {
	if f.writer != nil {
		_ = f.writer.Close() // all that counts is synced
		f.writer = nil
	}
}

// Read opens a sealed file.
func (s *Spool) Read(id string) (*Reader, error) {
	f := s.find(func(f *file) bool { return f.ID == id })
	if f == nil {
		return nil, fmt.Errorf("read spool %s: %w", id, fs.ErrNotExist)
	}
	in, err := s.fs.Open(s.path(f))
	if err != nil {
		return nil, fmt.Errorf("read spool: %w", err)
	}
	return &Reader{file: in, id: id, size: f.Bytes}, nil
}

// Remove deletes a sealed file for good. One that is damaged is only renamed, for whoever wants to look into it.
func (s *Spool) Remove(id string, damaged bool) (err error) {
	f := s.find(func(f *file) bool { return f.ID == id })
	switch {
	case f == nil:
		return nil
	case damaged:
		err = s.fs.Rename(s.path(f), s.path(f)+".damaged")
	default:
		err = s.fs.Remove(s.path(f))
	}
	if err == nil || errors.Is(err, fs.ErrNotExist) { // an earlier attempt has failed at the sync
		err = s.syncFolder(s.dir)
	}
	if err != nil {
		return fmt.Errorf("remove spool: %w", err)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.files = slices.DeleteFunc(s.files, func(other *file) bool { return other == f })
	return nil
}

func (s *Spool) syncFolder(path string) error {
	dir, err := s.fs.OpenDir(path)
	if err != nil {
		return err
	}
	return errors.Join(disk.Retry(dir.Sync), dir.Close())
}

// Close seals all files.
func (s *Spool) Close() error {
	s.writing.Lock()
	defer s.writing.Unlock()
	s.mu.Lock()
	files := slices.Clone(s.files)
	s.mu.Unlock()
	for _, f := range files {
		f.seal()
	}
	return nil
}

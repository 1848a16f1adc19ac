package objectstore

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	iofs "io/fs"
	"iter"
	"path"
	"slices"
	"strings"
	"sync"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/metaqio/metaq/internal/base/bounded"
)

// partSuffix ends the name of a file that is being written. The name begins with a dot, so that readers of the folder skip the file.
const partSuffix = ".part"

// Unfinished reports whether a listed file is a draft, or the remains of one, and returns the name that the draft was for.
func Unfinished(name string) (final string, is bool) {
	dir, base := path.Split(name)
	base, is = strings.CutSuffix(base, partSuffix)
	if !is || !strings.HasPrefix(base, ".") {
		return "", false
	}
	return dir + strings.TrimSuffix(base[1:], path.Ext(base)), true
}

type folder struct {
	fs   vfs.FS
	root string
	mode iofs.FileMode
	made sync.Map // the folders that are durable
}

// Folder returns a store in a folder on disk. The first Put creates the folder, accessible only to its owner.
func Folder(fs vfs.FS, root string) Store { return &folder{fs: fs, root: root, mode: Private} }

func (f *folder) String() string { return f.root }

func (f *folder) path(name string) string {
	return f.fs.PathJoin(append([]string{f.root}, strings.Split(name, "/")...)...)
}

func (f *folder) Put(_ context.Context, name string, content []byte) error {
	d, err := f.begin(name)
	if err != nil {
		return err
	}
	defer d.Discard()
	if _, err := d.Write(content); err != nil {
		return err
	}
	return d.finish(f.fs.Rename)
}

func (f *folder) Create(name string) (Draft, error) {
	d, err := f.begin(name)
	if err != nil {
		return nil, err
	}
	return d, nil
}

// part is a draft beside its final name.
type part struct {
	folder      *folder
	file        vfs.File // nil when closed
	path, final string
	buffer      []byte
}

func (f *folder) begin(name string) (d *part, err error) {
	final := f.path(name)
	dir := f.fs.PathDir(final)
	d = &part{folder: f, final: final, path: f.fs.PathJoin(dir, "."+f.fs.PathBase(final)+"."+rand.Text()+partSuffix)}
	if err := f.makeDir(dir); err != nil {
		return nil, err
	}
	if d.file, err = f.fs.Create(d.path, vfs.WriteCategoryUnspecified); err != nil {
		f.made.Delete(dir) // somebody may have deleted the folder
		return nil, err
	}
	return d, nil
}

func (d *part) Write(b []byte) (int, error) {
	d.buffer = append(d.buffer[:0], b...) // vfs may change its argument
	return d.file.Write(d.buffer)
}

// Publish makes a hard link, because a rename would replace an existing file.
func (d *part) Publish(context.Context) error { return d.finish(d.link) }

func (d *part) link(from, to string) error {
	err := d.folder.fs.Link(from, to)
	if err == nil {
		return nil
	}
	if _, absent := d.folder.fs.Stat(to); absent == nil { // whoever has published the file may also have deleted this draft
		return cmp.Or(d.folder.syncDir(d.folder.fs.PathDir(to)), fmt.Errorf("%s: %w", to, iofs.ErrExist))
	}
	if errors.Is(err, errors.ErrUnsupported) || errors.Is(err, iofs.ErrPermission) {
		return fmt.Errorf("%w (the file system needs hard links)", err)
	}
	return err
}

func (d *part) finish(name func(from, to string) error) error {
	err := errors.Join(d.file.Sync(), d.file.Close())
	d.file = nil
	if err == nil {
		err = name(d.path, d.final)
	}
	if err != nil {
		return err
	}
	d.Discard()
	return d.folder.syncDir(d.folder.fs.PathDir(d.final))
}

func (d *part) Discard() {
	if d.file != nil {
		_ = d.file.Close() // the content is not needed
	}
	if d.path != "" {
		_ = d.folder.fs.Remove(d.path) // a leftover is never read
	}
	d.file, d.path = nil, ""
}

func (f *folder) Has(_ context.Context, name string) (bool, error) {
	switch _, err := f.fs.Stat(f.path(name)); {
	case errors.Is(err, iofs.ErrNotExist):
		return false, nil
	case err != nil:
		return false, err
	}
	return true, f.syncDir(f.fs.PathDir(f.path(name))) // its writer may have been killed before the sync
}

// makeDir makes a folder, and syncs the entries that lead to it from the root's parent.
func (f *folder) makeDir(dir string) error {
	if _, made := f.made.Load(dir); made {
		return nil
	}
	if err := f.fs.MkdirAll(dir, f.mode); err != nil {
		return err
	}
	for d, top := dir, f.fs.PathJoin(f.root); len(d) >= len(top) && d != f.fs.PathDir(d); d = f.fs.PathDir(d) {
		if err := f.syncDir(f.fs.PathDir(d)); err != nil && !errors.Is(err, iofs.ErrPermission) { // the parent may be somebody else's
			return err
		}
	}
	f.made.Store(dir, true)
	return nil
}

func (f *folder) syncDir(dir string) error {
	d, err := f.fs.OpenDir(dir)
	if err != nil {
		return err
	}
	return errors.Join(d.Sync(), d.Close())
}

func (f *folder) Get(_ context.Context, name string, limit int64) ([]byte, error) {
	file, _, err := f.open(name, limit)
	if err != nil {
		return nil, err
	}
	content, err := bounded.ReadAll(file, limit)
	return content, errors.Join(err, file.Close())
}

func (f *folder) ReadAt(_ context.Context, name string, p []byte, off int64) error {
	file, err := f.fs.Open(f.path(name))
	if err != nil {
		return err
	}
	n, err := file.ReadAt(p, off)
	if n == len(p) {
		err = nil
	} else if errors.Is(err, io.EOF) {
		err = ErrShort
	}
	return errors.Join(err, file.Close())
}

func (f *folder) Open(_ context.Context, name string, limit int64) (Content, int64, error) {
	return f.open(name, limit)
}

func (f *folder) open(name string, limit int64) (vfs.File, int64, error) {
	file, err := f.fs.Open(f.path(name))
	if err != nil {
		return nil, 0, err
	}
	info, err := file.Stat()
	if err == nil {
		err = bounded.Check(info.Size(), limit, "bytes")
	}
	if err != nil {
		return nil, 0, errors.Join(err, file.Close())
	}
	return file, info.Size(), nil
}

func (f *folder) List(_ context.Context, dir string) ([]File, error) {
	files, _, err := f.entries(dir)
	return files, err
}

func (f *folder) entries(dir string) (files []File, dirs []string, err error) {
	names, err := f.fs.List(f.path(dir))
	if err != nil && !errors.Is(err, iofs.ErrNotExist) {
		return nil, nil, err
	}
	slices.Sort(names)
	for _, name := range names {
		name = path.Join(dir, name)
		switch info, err := f.fs.Stat(f.path(name)); {
		case errors.Is(err, iofs.ErrNotExist): // another process has renamed or deleted it
		case err != nil:
			return nil, nil, err
		case info.IsDir():
			dirs = append(dirs, name)
		default:
			files = append(files, File{name, info.Size(), info.ModTime()})
		}
	}
	return files, dirs, nil
}

func (f *folder) Walk(context.Context) iter.Seq2[File, error] {
	return func(yield func(File, error) bool) {
		for left := []string{""}; len(left) > 0; {
			files, dirs, err := f.entries(left[0])
			if err != nil {
				yield(File{}, err)
				return
			}
			for _, file := range files {
				if !yield(file, nil) {
					return
				}
			}
			left = append(left[1:], slices.DeleteFunc(dirs, func(dir string) bool { return dir == "lost+found" })...) // only root may read it
		}
	}
}

func (f *folder) Delete(_ context.Context, name string) error {
	if err := f.fs.Remove(f.path(name)); err != nil && !errors.Is(err, iofs.ErrNotExist) {
		return err
	}
	err := f.syncDir(f.fs.PathDir(f.path(name)))
	if errors.Is(err, iofs.ErrNotExist) {
		_, err = f.fs.Stat(f.root) // without the root a mount may be lost, and the file may still exist
	}
	return err
}

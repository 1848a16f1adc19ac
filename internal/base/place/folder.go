package place

import (
	"context"
	"crypto/rand"
	"errors"
	"io"
	iofs "io/fs"
	"path"
	"slices"
	"strings"
	"sync"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// partSuffix ends the name of a file that is being written.
const partSuffix = ".part"

type folder struct {
	fs   vfs.FS
	root string
	made sync.Map // the folders that are durable
}

// Folder is a place on a disk. The first Put makes the folder, for its owner alone.
func Folder(fs vfs.FS, root string) Place { return &folder{fs: fs, root: root} }

func (f *folder) String() string { return f.root }

func (f *folder) path(name string) string {
	return f.fs.PathJoin(append([]string{f.root}, strings.Split(name, "/")...)...)
}

func (f *folder) Put(_ context.Context, name string, content []byte) error {
	final := f.path(name)
	dir, part := f.fs.PathDir(final), final+"."+rand.Text()+partSuffix
	if err := f.makeDir(dir); err != nil {
		return err
	}
	file, err := f.fs.Create(part, vfs.WriteCategoryUnspecified)
	if err != nil {
		return err
	}
	if _, err = file.Write(slices.Clone(content)); err == nil { // Write may change its argument
		err = file.Sync()
	}
	if err = errors.Join(err, file.Close()); err == nil {
		err = f.fs.Rename(part, final)
	}
	if err != nil {
		_ = f.fs.Remove(part) // a leftover is never read
		return err
	}
	return f.syncDir(dir)
}

// makeDir makes a folder, and syncs the entries that lead to it from the root's parent.
func (f *folder) makeDir(dir string) error {
	if _, made := f.made.Load(dir); made {
		return nil
	}
	if err := f.fs.MkdirAll(dir, 0o700); err != nil {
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

func (f *folder) Get(_ context.Context, name string) ([]byte, error) {
	file, err := f.fs.Open(f.path(name))
	if err != nil {
		return nil, err
	}
	content, err := io.ReadAll(file)
	return content, errors.Join(err, file.Close())
}

func (f *folder) List(_ context.Context, dir string) (files []File, err error) {
	names, err := f.fs.List(f.path(dir))
	if err != nil && !errors.Is(err, iofs.ErrNotExist) {
		return nil, err
	}
	slices.Sort(names)
	for _, name := range names {
		name = path.Join(dir, name)
		switch info, err := f.fs.Stat(f.path(name)); {
		case errors.Is(err, iofs.ErrNotExist): // another process has renamed or deleted it
		case err != nil:
			return nil, err
		case !info.IsDir():
			files = append(files, File{name, info.Size(), info.ModTime()})
		}
	}
	return files, nil
}

func (f *folder) Delete(_ context.Context, name string) error {
	if err := f.fs.Remove(f.path(name)); err != nil && !errors.Is(err, iofs.ErrNotExist) {
		return err
	}
	return f.syncDir(f.fs.PathDir(f.path(name)))
}

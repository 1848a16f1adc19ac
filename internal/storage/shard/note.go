package shard

import (
	"errors"
	"io/fs"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// WriteNote replaces a small file in the replica's folder, for tools that read the folder. It does not sync, so only advice may depend on it.
func (s *Shard) WriteNote(name string, text []byte) error {
	files, path := s.opts.FS, s.opts.FS.PathJoin(s.opts.Dir, name)
	f, err := files.Create(path+".tmp", vfs.WriteCategoryUnspecified)
	if err != nil {
		return err
	}
	_, err = f.Write(text)
	if err = errors.Join(err, f.Close()); err != nil {
		return errors.Join(err, files.Remove(path+".tmp"))
	}
	return files.Rename(path+".tmp", path)
}

// RemoveNote removes such a file, if it exists.
func (s *Shard) RemoveNote(name string) error {
	path := s.opts.FS.PathJoin(s.opts.Dir, name)
	if _, err := s.opts.FS.Stat(path); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return s.opts.FS.Remove(path)
}

package spool

import (
	"crypto/rand"
	"errors"
	"fmt"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/metaqio/metaq/internal/base/disk"
)

// ErrUncertain marks a failed Append whose items may be in the file after a restart.
var ErrUncertain = errors.New("the failed write could not be undone")

// Append adds items to a shard's open file, or to a new one, and returns when they are synced. After an error none of them is kept,
// unless it is [ErrUncertain].
func (s *Spool) Append(shard string, now time.Time, items []Item) (err error) {
	s.writing.Lock()
	defer s.writing.Unlock()
	f := s.find(func(f *file) bool { return f.Shard == shard && f.writer != nil })
	if f == nil {
		if f, err = s.create(shard, now); err != nil {
			return fmt.Errorf("create spool: %w", err)
		}
	}
	frame := Frame{f.Messages, items}
	encoded := frame.encode(f.ID, f.Bytes)
	if err := f.write(encoded); err != nil {
		return fmt.Errorf("write spool: %w", err)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	f.count(&frame, f.Bytes+int64(len(encoded)))
	return nil
}

// write writes and syncs a frame. The next frame overwrites a failed one, so a full disk does not lead to ever more files.
func (f *file) write(frame []byte) error {
	n, err := f.writer.WriteAt(frame, f.Bytes)
	if err == nil {
		err = disk.Retry(f.writer.SyncData)
	}
	if err == nil || n == 0 {
		return err
	}
	_, undoErr := f.writer.WriteAt(make([]byte, min(n, headerBytes)), f.Bytes)
	if undoErr == nil {
		undoErr = disk.Retry(f.writer.SyncData)
	}
	if undoErr != nil && n == len(frame) { // a part of a frame fails its checksum
		return fmt.Errorf("%w: %w", ErrUncertain, err)
	}
	return err
}

// create makes a file whose name outlasts a power cut. REQUIRES: s.writing.
func (s *Spool) create(shard string, now time.Time) (*file, error) {
	f := &file{Info: Info{ID: rand.Text(), Shard: shard, Began: time.UnixMilli(now.UnixMilli())}, number: 1, owners: map[string]int64{}}
	s.mu.Lock()
	if len(s.files) > 0 {
		f.number += s.files[len(s.files)-1].number
	}
	s.mu.Unlock()
	err := s.fs.MkdirAll(s.dir, 0o750)
	if err == nil {
		f.writer, err = s.fs.OpenReadWrite(s.path(f), vfs.WriteCategoryUnspecified)
	}
	if err != nil {
		return nil, err
	}
	if err := errors.Join(s.syncFolder(s.dir), s.syncFolder(s.fs.PathDir(s.dir))); err != nil {
		f.seal()
		return nil, errors.Join(err, s.fs.Remove(s.path(f)))
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.files = append(s.files, f)
	return f, nil
}

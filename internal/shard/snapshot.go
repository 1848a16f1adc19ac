package shard

import (
	"compress/gzip"
	"context"
	"encoding/gob"
	"errors"
	"fmt"
	"io"

	"github.com/metaqio/metaq/internal/commitlog"
	"github.com/metaqio/metaq/internal/kv"
	"github.com/metaqio/metaq/internal/raftlog"
	"github.com/metaqio/metaq/message"
)

// A snapshot is the log, what was added to that meanwhile, raft's seed and a checkpoint of the views; in gzip, for its checksum. The checkpoint is taken
// between the two parts of the log, so it has what retention took during the first, and the second reaches it. The copy opens like a folder after a crash.

// WriteSnapshot writes what a new replica starts with, while sends go on. It has to return before Close is called.
func (s *Shard) WriteSnapshot(ctx context.Context, w io.Writer) (err error) {
	if !s.Leading() { // others may not have applied the entry that made their members
		return ErrNotLeader
	}
	z, _ := gzip.NewWriterLevel(w, gzip.NoCompression) // the level is valid
	to, middle := gob.NewEncoder(z), s.Applied()
	begin, err := s.log.Export(to, s.log.Start(), middle)
	if err != nil {
		return err
	}
	middle = max(middle, begin)
	views, err := s.store.Export()
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, views.Close()) }()
	var seed raftlog.Seed
	var end message.Position
	if err := s.await(ctx, func() { seed, end = s.node.Seed(), s.Applied() }); err != nil {
		return err
	}
	if begin, err = s.log.Export(to, middle, end); err != nil {
		return err
	}
	if begin != middle || end == s.log.Start() {
		return errors.New("retention deletes the log faster than it is copied")
	}
	if err := to.Encode(seed); err != nil {
		return err
	}
	if err := views.Send(to); err != nil {
		return err
	}
	return z.Close()
}

// ReadSnapshot makes the folder of a new replica, whole or not at all. It must be missing or empty.
func ReadSnapshot(o Options, r io.Reader) error {
	o.ensureDefaults()
	dir := o.Dir
	o.Dir += "+copy"
	err := errors.Join(o.FS.RemoveAll(o.Dir), makeFolder(o.FS, o.Dir))
	if err == nil {
		err = importAll(&o, r)
	}
	if err == nil {
		_ = o.FS.Remove(dir) // if it is there, and empty
		err = o.FS.Rename(o.Dir, dir)
	}
	if err != nil {
		return errors.Join(fmt.Errorf("copy shard: %w", err), o.FS.RemoveAll(o.Dir))
	}
	return syncFolder(o.FS, o.FS.PathDir(dir))
}

func importAll(o *Options, r io.Reader) error {
	z, err := gzip.NewReader(r)
	if err != nil {
		return err
	}
	from := gob.NewDecoder(z)
	log := commitlog.Importer{FS: o.FS, Dir: o.FS.PathJoin(o.Dir, "log"), SegmentBytes: o.SegmentBytes}
	if err = log.Import(from); err == nil {
		err = log.Import(from)
	}
	if err = errors.Join(err, log.Close()); err != nil {
		return err
	}
	var seed raftlog.Seed
	if err := from.Decode(&seed); err != nil {
		return err
	}
	store, err := kv.Open(o.FS, o.FS.PathJoin(o.Dir, viewsName), o.Log)
	if err != nil {
		return err
	}
	store.Hurry() // a full disk is an error here
	if err := errors.Join(store.Import(from), store.Close()); err != nil {
		return err
	}
	if _, err := io.Copy(io.Discard, z); err != nil { // the checksum is at the end
		return err
	}
	return errors.Join(syncFolder(o.FS, log.Dir), seed.Plant(o.FS, o.FS.PathJoin(o.Dir, "raft"), o.ID))
}

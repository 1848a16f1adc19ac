package shard

import (
	"cmp"
	"compress/gzip"
	"encoding/gob"
	"errors"
	"fmt"
	"io"
	iofs "io/fs"
	"strings"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/metaqio/metaq/internal/storage/commitlog"
	"github.com/metaqio/metaq/internal/storage/kv"
	"github.com/metaqio/metaq/internal/storage/raftlog"
	"github.com/metaqio/metaq/message"
)

const (
	// Folders beside the shard's: a snapshot that is being received, and what a discarded replica must not forget.
	copySuffix, oldSuffix = "+copy", "+old"
	// stateName is the file of term and vote. The names of raft's other files begin with it.
	stateName = "raft"
	// endName says where the log of a discarded replica ended.
	endName = stateName + ".end"
)

// Copy is one attempt to receive a snapshot: OpenCopy, Receive, Install, Close. The shard's folder appears whole or not at all.
type Copy struct {
	// Has is the part of the log that earlier attempts have left, for [Shard.WriteSnapshot].
	Has commitlog.Span

	opts  Options
	dir   string
	log   commitlog.Importer
	bytes int64 // of the log, once that is complete
}

// OpenCopy begins an attempt. The shard's folder must be missing or empty.
func OpenCopy(o Options) (_ *Copy, err error) {
	o.ensureDefaults()
	c := &Copy{opts: o, dir: o.Dir + copySuffix}
	c.log = commitlog.Importer{FS: o.FS, Dir: o.FS.PathJoin(c.dir, "log"), SegmentBytes: o.SegmentBytes}
	if err := errors.Join(keepOnly(o.FS, o.Dir+oldSuffix, stateName), keepOnly(o.FS, c.dir, "log"), makeFolder(o.FS, c.dir)); err != nil {
		return nil, err
	}
	if c.Has, err = c.log.Resume(); err != nil {
		return nil, errors.Join(err, c.Close())
	}
	return c, nil
}

// Receive reads and verifies a snapshot. Damage in its log is a [*commitlog.CorruptError].
func (c *Copy) Receive(r io.Reader) error {
	z, err := gzip.NewReader(r)
	if err != nil {
		return err
	}
	fs, from := c.opts.FS, gob.NewDecoder(z)
	for range 2 {
		if err := c.log.Import(from); err != nil {
			return err
		}
	}
	var seed raftlog.Seed
	end, err := c.log.Complete()
	if err := errors.Join(err, c.log.Close(), from.Decode(&seed)); err != nil {
		return err
	}
	store, err := kv.Open(fs, fs.PathJoin(c.dir, viewsName), c.opts.Log)
	if err != nil {
		return err
	}
	store.StopWaitingForSpace() // a full disk is an error here
	if err := errors.Join(store.Import(from), store.Close()); err != nil {
		return err
	}
	if _, err := io.Copy(io.Discard, z); err != nil { // the checksum is at the end
		return err
	}
	c.bytes = sizeOf(fs, c.log.Dir)
	old := c.opts.Dir + oldSuffix
	return seed.Plant(fs, fs.PathJoin(c.dir, stateName), fs.PathJoin(old, stateName), c.opts.ID, endedBy(fs, old, end))
}

// Install makes what was received the shard's folder.
func (c *Copy) Install() error {
	fs, dir := c.opts.FS, c.opts.Dir
	_ = fs.Remove(dir) // if it is there, and empty
	if err := renameFolder(fs, c.dir, dir); err != nil {
		return err
	}
	if cause := Damage(c.opts); cause != nil {
		c.opts.Repaired(Repair{Part: PartReplica, Bytes: c.bytes, Cause: cause.Error()})
	}
	_ = errors.Join(fs.RemoveAll(dir+oldSuffix), DeleteDamaged(c.opts)) // beside the shard's folder they mean nothing
	return nil
}

// Compress has the segments of [Copy.AppendFrames] compressed as they fill, because their plain form may not fit on the disk.
func (c *Copy) Compress() { c.log.Compress = true }

// Close keeps the log that has arrived for the next attempt.
func (c *Copy) Close() error { return c.log.Close() }

// Discard deletes the data of a closed replica, to free space for a snapshot. The replica's term and vote are kept, even after a crash.
func Discard(o Options) error {
	o.ensureDefaults()
	fs, old := o.FS, o.Dir+oldSuffix
	if _, err := fs.Stat(fs.PathJoin(o.Dir, stateName)); err == nil {
		if err := fs.RemoveAll(old); err != nil {
			return err
		}
		if err := renameFolder(fs, o.Dir, old); err != nil {
			return err
		}
		if h, err := commitlog.Newest(fs.PathJoin(old, "log"), fs); err == nil {
			defer recordEnd(fs, old, h.Position+message.Position(h.Size)) // deferred until space has been freed
		}
	} else if !errors.Is(err, iofs.ErrNotExist) {
		return err
	}
	return errors.Join(keepOnly(fs, old, stateName), fs.RemoveAll(o.Dir), fs.RemoveAll(o.Dir+copySuffix))
}

// recordEnd stores the position at which a discarded log ended. If that file is lost, the new copy merely starts in doubt.
func recordEnd(fs vfs.FS, old string, end message.Position) {
	_ = errors.Join(writeFile(fs, fs.PathJoin(old, endName), fmt.Appendf(nil, "%d.", int64(end))), syncFolder(fs, old))
}

// endedBy says that a discarded log is known to have had nothing behind a position.
func endedBy(fs vfs.FS, old string, pos message.Position) bool {
	f, err := fs.Open(fs.PathJoin(old, endName))
	if err != nil {
		return false
	}
	var end int64
	_, err = fmt.Fscanf(f, "%d.", &end)
	return errors.Join(err, f.Close()) == nil && end <= int64(pos)
}

// Discarded reports whether a replica needs a snapshot before it can be opened, even if it is a founding member.
func Discarded(o Options) bool {
	o.ensureDefaults()
	_, now := o.FS.Stat(o.FS.PathJoin(o.Dir, stateName))
	_, old := o.FS.Stat(o.Dir + oldSuffix)
	return errors.Is(now, iofs.ErrNotExist) && !errors.Is(old, iofs.ErrNotExist)
}

// Inspect gives the newest entry and the members of a replica that is closed. It changes nothing.
func Inspect(o Options) (commitlog.Header, raftlog.Status, error) {
	o.ensureDefaults()
	status, _ := raftlog.ReadStatus(o.FS, o.FS.PathJoin(o.Dir, stateName)) // the log is worth saving without
	newest, err := commitlog.Newest(o.FS.PathJoin(o.Dir, "log"), o.FS)
	return newest, status, err
}

// LogEnd describes the end of a replica's log.
type LogEnd struct {
	Newest  commitlog.Header
	Changed uint64 // the index of the last change of members, applied or not
	// Committed is the time of the last applied entry if other entries follow it, and else zero. A later leader may have replaced those entries.
	Committed time.Time
}

// InspectEnd reads the end of the log of a replica that has applied a position.
// It reads little more than what lies behind that position, and changes nothing. The replica may be open.
func InspectEnd(o Options, applied message.Position) (end LogEnd, err error) {
	const before = 1 << 20 // most last entries begin within that
	o.ensureDefaults()
	if end.Changed, err = raftlog.ReadSince(o.FS, o.FS.PathJoin(o.Dir, stateName)); err != nil {
		return end, err
	}
	dir := o.FS.PathJoin(o.Dir, "log")
	err = commitlog.Walk(dir, o.FS, max(applied-before, 0), func(_ string, f commitlog.Frame) error {
		if f.Position >= applied && end.Committed.IsZero() {
			end.Committed = time.UnixMilli(cmp.Or(end.Newest.Time, f.Time)).UTC()
		}
		end.Newest = f.Header
		if f.Kind == commitlog.KindConfig {
			end.Changed = max(end.Changed, f.Index)
		}
		return nil
	})
	if err == nil && end.Newest.Index == 0 {
		end.Newest, err = commitlog.Newest(dir, o.FS)
	}
	end.Changed = min(end.Changed, end.Newest.Index)
	return end, err
}

// Secede makes a replica that is closed, if there is one, the only member or one of some voters: see [raftlog.Secede]. What is left of copies is deleted.
func Secede(o Options, voters ...uint64) error {
	o.ensureDefaults()
	state := o.FS.PathJoin(o.Dir, stateName)
	if _, err := o.FS.Stat(state); !errors.Is(err, iofs.ErrNotExist) {
		if err := raftlog.Secede(o.FS, state, o.ID, voters...); err != nil {
			return err
		}
	}
	return errors.Join(o.FS.RemoveAll(o.Dir+copySuffix), o.FS.RemoveAll(o.Dir+oldSuffix))
}

// Abandon renames the folder of a closed replica to a name that contains number, and returns that name; "" if there was no folder. It
// deletes the remains of incomplete snapshots.
func Abandon(o Options, number int) (folder string, err error) {
	o.ensureDefaults()
	for _, dir := range []string{o.Dir, o.Dir + damagedSuffix} {
		if _, err := o.FS.Stat(dir); errors.Is(err, iofs.ErrNotExist) {
			continue
		}
		folder = fmt.Sprintf("%s+abandoned-%d", o.Dir, number)
		if err := o.FS.Rename(dir, folder); err != nil {
			return "", err
		}
		break
	}
	return folder, errors.Join(o.FS.RemoveAll(o.Dir+copySuffix), o.FS.RemoveAll(o.Dir+oldSuffix), syncFolder(o.FS, o.FS.PathDir(o.Dir)))
}

func renameFolder(fs vfs.FS, from, to string) error {
	if err := fs.Rename(from, to); err != nil {
		return err
	}
	return syncFolder(fs, fs.PathDir(to))
}

// keepOnly removes all from a folder, if that is there, whose name lacks a prefix.
func keepOnly(fs vfs.FS, dir, prefix string) error {
	names, err := fs.List(dir)
	if errors.Is(err, iofs.ErrNotExist) {
		return nil
	}
	for _, name := range names {
		if !strings.HasPrefix(name, prefix) {
			err = errors.Join(err, fs.RemoveAll(fs.PathJoin(dir, name)))
		}
	}
	return err
}

// Erase deletes all files of a closed replica, with its votes. It is for a shard that no longer exists.
func Erase(o Options) error {
	o.ensureDefaults()
	return errors.Join(o.FS.RemoveAll(o.Dir), o.FS.RemoveAll(o.Dir+copySuffix), o.FS.RemoveAll(o.Dir+oldSuffix), DeleteDamaged(o), syncFolder(o.FS, o.FS.PathDir(o.Dir)))
}

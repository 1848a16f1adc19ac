package shard

import (
	"errors"
	"fmt"
	"io"
	iofs "io/fs"
	"syscall"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/metaqio/metaq/internal/storage/commitlog"
	"github.com/metaqio/metaq/internal/storage/raftlog"
)

var (
	// ErrNeedsSnapshot means that a replica cannot repair its files by itself. See [SetAside].
	ErrNeedsSnapshot = errors.New("the replica is damaged, and has to be copied from another node")
	// ErrNeedsVote means that a replica has lost its term and vote. See [RestoreVote].
	ErrNeedsVote = raftlog.ErrState
)

const (
	// damagedSuffix names the folder that keeps a damaged replica until its snapshot is complete.
	damagedSuffix = "+damaged"
	// causeName is the file that says why a replica was set aside.
	causeName = stateName + ".damage"
	// maxUseWithDamaged is the disk usage up to which a damaged replica is kept beside its snapshot. It is below the default of
	// disk-max-use, at which retention would delete messages.
	maxUseWithDamaged = 0.8
)

// classifyOpenError marks the errors of a replica's Open that a snapshot cures.
func classifyOpenError(err error) error {
	path, isPath := errors.AsType[*iofs.PathError](err)
	unreadable := isPath && path.Op == "read" && errors.Is(path, syscall.EIO)
	switch {
	case errors.Is(err, ErrNeedsSnapshot), errors.Is(err, ErrReopen), errors.Is(err, errNewStore):
		return err
	case IsDamage(err), unreadable:
		if corrupt, ok := errors.AsType[*commitlog.CorruptError](err); ok {
			err = corrupt // without the advice for a single server
		}
		return fmt.Errorf("%w: %w", ErrNeedsSnapshot, err)
	}
	return err
}

// statePathOf returns the path of the file of term and vote, which a replica keeps while it waits for a snapshot.
func statePathOf(o Options) string {
	if Discarded(o) {
		return o.FS.PathJoin(o.Dir+oldSuffix, stateName)
	}
	return o.FS.PathJoin(o.Dir, stateName)
}

// HasVote reports whether the term and vote of a closed replica can be read.
func HasVote(o Options) bool {
	o.ensureDefaults()
	return raftlog.HasVote(o.FS, statePathOf(o))
}

// Members returns the members that a closed replica knows; none if they cannot be read.
func Members(o Options) raftlog.Members {
	o.ensureDefaults()
	status, _ := raftlog.ReadStatus(o.FS, statePathOf(o))
	return status.Members
}

// RestoreVote replaces the term and vote of a closed replica. term must be at least the highest in which the replica may have voted for
// another one; it will vote only in later terms.
func RestoreVote(o Options, term uint64, cause error) error {
	o.ensureDefaults()
	if newest, err := commitlog.Newest(o.FS.PathJoin(o.Dir, "log"), o.FS); err == nil { // a sole voter has nobody to ask
		term = max(term, newest.Term)
	}
	path := statePathOf(o)
	if err := makeFolder(o.FS, o.FS.PathDir(path)); err != nil {
		return err
	}
	if err := raftlog.RestoreVote(o.FS, path, o.ID, term); err != nil {
		return err
	}
	o.Repaired(Repair{Part: PartVote, Cause: cause.Error()})
	return nil
}

// SetAside is [Discard] for a damaged replica. If the disk has space for both, the old files stay until the snapshot is complete, because
// they may have the only intact copy of a part. The new replica begins in doubt.
func SetAside(o Options, cause error) error {
	o.ensureDefaults()
	fs, old := o.FS, o.Dir+oldSuffix
	if err := errors.Join(fs.RemoveAll(old), fs.RemoveAll(o.Dir+copySuffix), DeleteDamaged(o)); err != nil {
		return err
	}
	if err := makeFolder(fs, old); err != nil {
		return err
	}
	if err := writeFile(fs, fs.PathJoin(old, causeName), []byte(cause.Error())); err != nil {
		return err
	}
	if err := raftlog.CopyState(fs, fs.PathJoin(o.Dir, stateName), fs.PathJoin(old, stateName)); err != nil {
		return err
	}
	if err := renameFolder(fs, o.Dir, o.Dir+damagedSuffix); err != nil {
		return err
	}
	u, err := fs.GetDiskUsage(old)
	if err == nil && float64(u.UsedBytes)+float64(sizeOf(fs, o.Dir+damagedSuffix)) > maxUseWithDamaged*float64(u.UsedBytes+u.AvailBytes) {
		return DeleteDamaged(o)
	}
	return nil
}

// DeleteDamaged deletes what [SetAside] has kept.
func DeleteDamaged(o Options) error {
	o.ensureDefaults()
	return o.FS.RemoveAll(o.Dir + damagedSuffix)
}

// Damage returns the cause that was given to [SetAside], until the replica has its snapshot; otherwise nil.
func Damage(o Options) error {
	o.ensureDefaults()
	f, err := o.FS.Open(o.FS.PathJoin(o.Dir+oldSuffix, causeName))
	if err != nil {
		return nil //nolint:nilerr // no damage was recorded
	}
	defer f.Close()
	text, _ := io.ReadAll(io.LimitReader(f, 4096)) // the file says enough by its presence
	return errors.New(string(text))
}

// sizeOf is about how many bytes the files in and below a folder have.
func sizeOf(fs vfs.FS, dir string) (n int64) {
	names, _ := fs.List(dir)
	for _, name := range names {
		switch info, err := fs.Stat(fs.PathJoin(dir, name)); {
		case err != nil:
		case info.IsDir():
			n += sizeOf(fs, fs.PathJoin(dir, name))
		default:
			n += info.Size()
		}
	}
	return n
}

// writeFile creates a file and syncs its content.
func writeFile(fs vfs.FS, path string, content []byte) error {
	f, err := fs.Create(path, vfs.WriteCategoryUnspecified)
	if err != nil {
		return err
	}
	_, err = f.Write(content)
	return errors.Join(err, f.Sync(), f.Close())
}

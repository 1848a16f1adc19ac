package shard

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"strconv"
	"syscall"

	"github.com/metaqio/metaq/internal/storage/commitlog"
	"github.com/metaqio/metaq/internal/storage/kv"
)

// errForeignStore means that the store of the views is whole, and not that of this log.
var errForeignStore = errors.New("views/ does not belong to this log")

// viewsName is the folder of the store, beside that of the log.
const viewsName = "views"

func (s *Shard) viewsDir() string { return s.opts.FS.PathJoin(s.opts.Dir, viewsName) }

// recover opens the store of the views and the log, and folds what the store does not have. A store that cannot be believed is recreated.
func (s *Shard) recover() (rec commitlog.Recovery, err error) {
	if err = s.loadViews(); err == nil {
		err = cmp.Or(s.reachesLog(), s.checkKeeps())
	}
	if err == nil {
		if err := s.checkStart(); err != nil {
			return rec, err
		}
		at := s.store.Applied()
		rec, err = s.openNode(at, s.apply)
		if errors.Is(err, kv.ErrDamaged) {
			return rec, s.distrust(err)
		}
		if err = s.explainShort(at, err); !errors.Is(err, errForeignStore) {
			return rec, err
		}
		s.updateBackupStore(s.log.Start()) // nothing knows offsets better than this store; if it fails, an older copy is there
	}
	if !needsRefold(err) {
		return rec, err
	}
	if s.alone() && errors.Is(err, syscall.EIO) && !s.backupStoreIsComplete() {
		return rec, s.unreadable(viewsName, err)
	}
	why := err
	if rec, err = s.rebuildViews(why); err == nil && s.rebuiltWhole(why) {
		s.repaired(Repair{Part: PartViews, Cause: why.Error()})
	}
	return rec, err
}

// rebuiltWhole reports whether a rebuild was due to damage, and has lost nothing. Views are also missing after a crash before the first
// checkpoint, and a single server goes on with what is left.
func (s *Shard) rebuiltWhole(why error) bool {
	if errors.Is(why, errForeignStore) {
		return !s.alone() && s.log.Start() > 0
	}
	return !s.alone() || s.backupStoreIsComplete()
}

// unreadable is the error of a single server that would lose state by doing without one of its stores. The disk's error may pass.
func (s *Shard) unreadable(name string, err error) error {
	return fmt.Errorf("%s/ cannot be read, and older settings, offsets and delayed messages may be nowhere else: check the disk and start again. "+
		"To start without them, move the folder %s away: %w", name, s.opts.FS.PathJoin(s.opts.Dir, name), err)
}

// ErrReopen means that the store turned out to be damaged when the views had folded a part of the log already. An Open with new views makes
// it anew.
var ErrReopen = errors.New("the views are folded again by the next start")

// distrust marks the store as one to be recreated.
func (s *Shard) distrust(why error) error {
	s.opts.Log.Warn("the views do not agree with the log", "error", why)
	b := s.store.NewBatch()
	b.SetUnfinished(true)
	err := s.store.CommitKept(b, 0)
	if err == nil {
		err = s.store.Flush()
	}
	return errors.Join(fmt.Errorf("%w: %w", ErrReopen, why), err)
}

func (s *Shard) openStore() (err error) {
	if s.store, err = kv.Open(s.opts.FS, s.viewsDir(), s.opts.Log); err == nil && !s.alone() {
		s.store.DistrustUnreadable()
	}
	return err
}

// loadViews opens the store and has the views read it.
func (s *Shard) loadViews() error {
	if err := s.openStore(); err != nil {
		return err
	}
	switch unfinished, err := s.store.Unfinished(); {
	case err != nil:
		return err
	case unfinished:
		return fmt.Errorf("%w: a part of it could not be read lately, or making it anew was interrupted", kv.ErrDamaged)
	}
	return s.loadAll()
}

func (s *Shard) loadAll() error {
	for _, v := range s.views() {
		err := v.Load(s.store)
		if l, ok := v.(LossReporter); ok && err == nil && l.Lost() != nil && s.backupStoreIsComplete() { // otherwise a rebuild would lose more
			err = l.Lost()
		}
		if err == nil {
			continue
		}
		if _, disk := errors.AsType[syscall.Errno](err); !disk && !errors.Is(err, kv.ErrDamaged) && !errors.Is(err, kv.ErrNewer) {
			err = fmt.Errorf("%w: %w", kv.ErrDamaged, err) // a value that is none
		}
		return fmt.Errorf("load view: %w", err)
	}
	return nil
}

// reachesLog makes sure that the log goes on where the store ends.
func (s *Shard) reachesLog() error {
	at, start := s.store.Applied(), s.log.Start()
	switch {
	case at.Index == 0 && (start > 0 || len(s.log.Segments()) > 1 && s.canMakeStore()): // else the whole log is folded in memory
		return fmt.Errorf("%w: it is missing, or empty", errForeignStore)
	case at.Position < start:
		return fmt.Errorf("%w: it ends at position %d, and the log begins at %d. An old copy of views/ was put there", errForeignStore, at.Position, start)
	}
	return nil
}

// canMakeStore reports whether the disk takes the files of a new store and its first checkpoint.
func (s *Shard) canMakeStore() bool {
	const files = 8
	disk, dir := s.opts.FS, s.viewsDir()+".probe"
	defer func() { _ = disk.RemoveAll(dir) }() // nobody reads it
	for i := range files {
		if disk.MkdirAll(disk.PathJoin(dir, strconv.Itoa(i)), 0o750) != nil {
			return false
		}
	}
	total, free := s.DiskSize()
	return total == 0 || free >= usualCheckpoint
}

// errFound ends a look for a frame.
var errFound = errors.New("there is one")

// explainShort tells a log that ends before the store does from one that is damaged, behind which further entries lie. Only a shard without others may
// go on with such a log: others would have counted on what it had.
func (s *Shard) explainShort(at kv.Applied, err error) error {
	bad, ok := errors.AsType[*commitlog.CorruptError](err)
	if !ok || bad.Position >= at.Position || !s.alone() || len(s.log.Segments()) == 0 {
		return err
	}
	found := commitlog.Walk(s.logDir(), s.opts.FS, bad.Position, func(string, commitlog.Frame) error { return errFound })
	if found != nil {
		return err
	}
	return fmt.Errorf("%w: it ends at position %d, and the log at %d. An old copy of log/ was put there, or the disk has lost its end: messages behind are gone",
		errForeignStore, at.Position, bad.Position)
}

func (s *Shard) logDir() string { return s.opts.FS.PathJoin(s.opts.Dir, "log") }

// needsRefold reports whether an error is one that folding the views again mends. One that passes, or that an administrator has to see to, is
// not.
func needsRefold(err error) bool {
	if errors.Is(err, errNewStore) {
		return false
	}
	return errors.Is(err, kv.ErrDamaged) || errors.Is(err, errForeignStore) || errors.Is(err, syscall.EIO) || errors.Is(err, fs.ErrNotExist)
}

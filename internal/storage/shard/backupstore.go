package shard

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/metaqio/metaq/internal/storage/kv"
	"github.com/metaqio/metaq/message"
)

// Retention deletes the entries that created topics, groups, offsets and much else. If the disk then damages the view store, the log cannot
// rebuild that state. So the state has a second copy in the backup store, a small store beside views/ that is open only while it is updated
// or read. It contains the keys that views name ([Restorer]) as of the last checkpoint, and the records that must outlive the log. Records
// are copied and removed incrementally.

// backupStoreDir is the folder of the backup store, inside the shard's folder.
const backupStoreDir = "memory"

// backupStoreHeadroom is the free disk space, in bytes, that writing the backup store requires. The write must not delay the deletion of
// segments.
const backupStoreHeadroom = 32 << 20

// updateBackupStore updates the backup store before the segments before a position are deleted, so that the views can be rebuilt without
// them. If it fails, the segments are deleted anyway, and completeBackupStore later completes the backup store from the views.
func (s *Shard) updateBackupStore(before message.Position) {
	s.remembering.Lock()
	defer s.remembering.Unlock()
	err := error(kv.ErrFull)
	if s.hasSpaceForBackupStore() {
		err = s.copyLasting(before)
	}
	if err != nil {
		s.opts.Log.Warn("the second copy of settings and offsets was not renewed; it is tried again after the next checkpoint", "error", err)
	}
}

func (s *Shard) hasSpaceForBackupStore() bool {
	total, free := s.DiskSize()
	return total == 0 || free >= backupStoreHeadroom
}

// completeBackupStore completes a copy that does not reach the start of the log: after a failure, an upgrade or a snapshot.
func (s *Shard) completeBackupStore() {
	start := s.log.Start()
	if s.remembered.Load() < int64(start) && s.hasSpaceForBackupStore() && !s.backupStoreIsComplete() {
		s.updateBackupStore(start)
	}
}

// backupStoreIsComplete reports whether the backup store and the log together have all that the views have.
func (s *Shard) backupStoreIsComplete() bool {
	s.remembering.Lock()
	defer s.remembering.Unlock()
	start, dir := s.log.Start(), s.opts.FS.PathJoin(s.opts.Dir, backupStoreDir)
	if _, err := s.opts.FS.Stat(dir); err != nil {
		return start == 0
	}
	m, err := kv.Open(s.opts.FS, dir, s.opts.Log)
	if err != nil {
		return start == 0
	}
	m.StopWaitingForSpace()
	copied, err := m.Copied()
	if errors.Join(err, m.Close()) == nil {
		s.remembered.Store(int64(min(copied, m.Applied().Position)))
	}
	return s.remembered.Load() >= int64(start)
}

// openBackupStore opens the backup store. One that is damaged itself is recreated.
func (s *Shard) openBackupStore() (*kv.Store, error) {
	dir := s.opts.FS.PathJoin(s.opts.Dir, backupStoreDir)
	m, err := kv.Open(s.opts.FS, dir, s.opts.Log)
	if errors.Is(err, kv.ErrDamaged) {
		cause := err
		if err = s.opts.FS.RemoveAll(dir); err == nil {
			m, err = kv.Open(s.opts.FS, dir, s.opts.Log)
		}
		if err == nil {
			s.repaired(Repair{Part: PartViews, Cause: cause.Error()})
		}
	}
	if err != nil {
		return nil, err
	}
	m.StopWaitingForSpace() // do not wait for free disk space here
	return m, nil
}

func (s *Shard) copyLasting(before message.Position) (err error) {
	from := s.store.Snapshot()
	defer func() { err = errors.Join(err, from.Close()) }()
	at, ok, err := from.Reached()
	if err != nil || !ok {
		return err
	}
	m, err := s.openBackupStore()
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, m.Close()) }()
	copied, err := m.Copied()
	if err != nil {
		return err
	}
	c := copier{s: s, to: m, batch: m.NewBatch()}
	if m.Applied().Position > at.Position { // the log has lost its end, and may have got back its beginning
		copied = min(copied, before)
		c.batch.UnkeepFrom(copied)
	}
	if start := s.log.Start(); start < copied { // segments have stayed, so more of their records may be kept by now
		copied, before = start, max(copied, before)
		c.batch.UnkeepFrom(copied)
	}
	if err := eachCopied(from.Reader, copied, before, c.keep); err != nil || c.err != nil {
		return errors.Join(err, c.err)
	}
	var released []message.Position
	if err := from.EachReleased(func(pos message.Position) { released = append(released, pos) }); err != nil {
		return err
	}
	for _, pos := range released {
		c.batch.Unkeep(pos)
	}
	if err := cmp.Or(c.batch.FollowReleases(from.Reader), s.copyKeys(from.Reader, c.batch)); err != nil {
		return err
	}
	c.batch.SetCopied(max(copied, before))
	if err := m.Commit(c.batch, at); err != nil {
		return err
	}
	if err := m.Flush(); err != nil {
		return err
	}
	s.remembered.Store(int64(max(copied, before)))
	return errors.Join(s.forgetReleased(from.Reader, released), m.Reclaim(), m.CompactViewKeys())
}

// forgetReleased deletes a snapshot's release markers, which the backup store has applied.
func (s *Shard) forgetReleased(snapshot kv.Reader, released []message.Position) error {
	b := s.store.NewBatch()
	for _, pos := range released {
		b.ForgetReleased(pos)
	}
	if removed, err := b.ForgetRemoved(snapshot); err != nil || !removed && len(released) == 0 {
		return err
	}
	return s.store.CommitKept(b, 0)
}

// reclaim frees the space of released records in both stores. On a quiet shard, nothing else would renew the backup store.
func (s *Shard) reclaim() {
	if !s.store.Reclaimable() || !s.hasSpaceForBackupStore() {
		return
	}
	s.updateBackupStore(s.log.Start())
	if err := s.store.Reclaim(); err != nil {
		s.opts.Log.Warn("the space of deleted messages is not free yet; it is tried again after the next checkpoint", "error", err)
	}
}

// copyKeys puts all lasting keys of a store into a batch, in place of those that were there.
func (s *Shard) copyKeys(from kv.Reader, b *kv.Batch) error {
	for _, v := range s.views() {
		r, ok := v.(Restorer)
		if !ok {
			continue
		}
		for _, prefix := range r.Lasting() {
			first, end := []byte(prefix), kv.PrefixEnd([]byte(prefix))
			b.DeleteRange(first, end)
			if err := from.Scan(first, end, func(k, value []byte) bool { b.Set(k, value); return true }); err != nil {
				return fmt.Errorf("copy keys of a view: %w", err)
			}
		}
	}
	return nil
}

// copier puts records into a store, in batches of about keepBatch bytes.
type copier struct {
	s     *Shard
	to    *kv.Store
	batch *kv.Batch
	bytes int
	end   message.Position // behind the records so far
	err   error
}

func (c *copier) keep(owner uint64, pos message.Position, record []byte) (more bool) {
	storeRecord(c.batch, owner, pos, record)
	c.end = max(c.end, pos+1)
	if c.bytes += len(record); c.bytes >= keepBatch {
		c.err = c.to.CommitKept(c.batch, c.end)
		c.batch, c.bytes = c.to.NewBatch(), 0
	}
	select {
	case <-c.s.closed:
		c.err = ErrStopped
	default:
	}
	return c.err == nil
}

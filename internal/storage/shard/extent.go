package shard

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"sync"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/metaqio/metaq/internal/storage/commitlog"
	"github.com/metaqio/metaq/internal/storage/kv"
	"github.com/metaqio/metaq/message"
)

// A log that has lost its first segments or its last entries looks intact, and so do views that have lost their last writes. So a replica
// records how far they reach in a file beside them; see docs/formats/raft.md. The file only serves to find damage: a replica runs without it.

const (
	extentName = "extent"
	// The offsets of the numbers in the file. Each is followed by its checksum.
	atStart, atKeeps, atEnd, atSynced = 0, 256, 512, 524
)

// extent is the open file. Its zero value records nothing.
type extent struct {
	file     vfs.File
	starting sync.Mutex       // guards start
	start    message.Position // segments before it may have been deleted
	end      atomic.Int64     // the replica has applied the log up to here
}

func encodeNumber[N ~int64 | ~uint64](n N) []byte {
	b := binary.BigEndian.AppendUint64(nil, uint64(n))
	return binary.BigEndian.AppendUint32(b, crc32.Checksum(b, crc32.MakeTable(crc32.Castagnoli)))
}

// recorded reads one of the numbers; ok is false if it is missing or damaged.
func (s *Shard) recorded(at int64) (pos message.Position, ok bool) {
	f, err := s.opts.FS.Open(s.opts.FS.PathJoin(s.opts.Dir, extentName))
	if err != nil {
		return 0, false
	}
	defer f.Close()
	var b [12]byte
	_, _ = f.ReadAt(b[:], at) // the checksum decides
	if pos = message.Position(binary.BigEndian.Uint64(b[:])); string(encodeNumber(pos)) != string(b[:]) {
		return 0, false
	}
	return pos, true
}

// knownSynced is the [commitlog.Options.KnownSynced] of a replica. A single server keeps the entries behind damage by itself.
func (s *Shard) knownSynced() message.Position {
	if s.alone() {
		return 0
	}
	synced, _ := s.recorded(atSynced)
	return synced
}

// checkStart returns an error if the log lacks segments that retention has not deleted. The views must agree, because a release that does
// not know the file may have deleted segments.
func (s *Shard) checkStart() error {
	start, ok := s.recorded(atStart)
	if start = max(start, s.opts.Queues.Start()); !ok || s.alone() || s.log.Start() <= start {
		return nil
	}
	return &commitlog.CorruptError{File: s.logDir(), Position: start, Why: fmt.Sprintf("the segments before position %d are missing", s.log.Start())}
}

// checkKeeps returns an error if the views lack records that they have taken over from deleted segments. Folding the log cannot bring those back.
func (s *Shard) checkKeeps() error {
	want, ok := s.recorded(atKeeps)
	has, err := s.store.Keeps()
	if err == nil && ok && !s.alone() && has < uint64(want) {
		return fmt.Errorf("%w: it has lost its last writes, with records of deleted segments", kv.ErrDamaged)
	}
	return err
}

// flushKept makes the last batch of a step of keepNeeded durable.
func (s *Shard) flushKept(b *kv.Batch, before message.Position) error {
	count, err := s.store.Keeps()
	if err != nil {
		b.Fail(err)
	} else if !s.alone() {
		b.SetKeeps(count + 1)
	}
	if err := s.store.CommitKept(b, before); err != nil {
		return err
	}
	if err := s.store.Flush(); err != nil {
		return err
	}
	s.recordKeeps()
	return nil
}

// recordKeeps copies the store's count. recordStart follows, and syncs the file.
func (s *Shard) recordKeeps() {
	if count, err := s.store.Keeps(); err == nil && s.extent.file != nil {
		_, _ = s.extent.file.WriteAt(encodeNumber(count), atKeeps) // a wrong count causes at most a rebuild
	}
}

// openExtent begins to record the ends of a recovered log.
func (s *Shard) openExtent() {
	e, path := &s.extent, s.opts.FS.PathJoin(s.opts.Dir, extentName)
	end, _ := s.recorded(atEnd)
	if missing := end - s.log.Tail(); missing > 0 { // the replica is in doubt, and its leader sends the entries again
		if s.opts.Durability == Sync { // with async, a power cut does the same
			s.repaired(Repair{Part: PartLog, Bytes: int64(missing), Cause: fmt.Sprintf("the log had lost its end from position %d on", s.log.Tail())})
		}
		end = s.Applied()
	}
	f, err := s.opts.FS.OpenReadWrite(path, vfs.WriteCategoryUnspecified)
	if err != nil {
		s.forgetExtent(err)
		return
	}
	e.file = f
	e.end.Store(-1)
	s.recordKeeps()
	s.recordStart(s.log.Start())
	s.recordApplied(end)
}

// recordStart is called before the segments before a position are deleted.
func (s *Shard) recordStart(start message.Position) {
	e := &s.extent
	e.starting.Lock()
	defer e.starting.Unlock()
	if e.file == nil || start < e.start {
		return
	}
	e.start = start
	_, err := e.file.WriteAt(encodeNumber(start), atStart)
	if err == nil && start > 0 {
		err = e.file.Sync()
	}
	if err != nil {
		s.forgetExtent(err)
	}
}

// recordApplied needs no sync, because an earlier position is true as well. Only the log writer may call it.
func (s *Shard) recordApplied(end message.Position) {
	if e := &s.extent; int64(end) > e.end.Load() {
		e.end.Store(int64(end))
		_, _ = e.file.WriteAt(append(encodeNumber(end), encodeNumber(min(end, s.log.Synced()))...), atEnd) // the next entry repeats the attempt
	}
}

// tickExtent has the applied position recorded. Once a tick is cheap; once an entry would slow down the sends.
func (s *Shard) tickExtent() {
	if s.extent.file != nil && s.applied.Load() > s.extent.end.Load() && s.Failure() == nil {
		s.do(func() { s.recordApplied(s.Applied()) })
	}
}

// forgetExtent removes a file whose start may be out of date.
func (s *Shard) forgetExtent(cause error) {
	err := s.opts.FS.Remove(s.opts.FS.PathJoin(s.opts.Dir, extentName))
	s.opts.Log.Debug("the ends of the log are not recorded until the next start", "error", errors.Join(cause, err, syncFolder(s.opts.FS, s.opts.Dir)))
}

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
	"github.com/metaqio/metaq/message"
)

// A log that has lost its first segments or its last entries looks intact. So a replica records both ends in a file beside the log; see
// docs/formats/raft.md. The file only serves to find damage: a replica runs without it.

const (
	extentName = "extent"
	// The offsets of the two positions in the file. Each is followed by its checksum.
	atStart, atEnd = 0, 512
)

// extent is the open file. Its zero value records nothing.
type extent struct {
	file     vfs.File
	starting sync.Mutex       // guards start
	start    message.Position // segments before it may have been deleted
	end      atomic.Int64     // the replica has applied the log up to here
}

func encodePosition(pos message.Position) []byte {
	b := binary.BigEndian.AppendUint64(nil, uint64(pos))
	return binary.BigEndian.AppendUint32(b, crc32.Checksum(b, crc32.MakeTable(crc32.Castagnoli)))
}

// recordedPosition reads one of the positions; ok is false if it is missing or damaged.
func (s *Shard) recordedPosition(at int64) (pos message.Position, ok bool) {
	f, err := s.opts.FS.Open(s.opts.FS.PathJoin(s.opts.Dir, extentName))
	if err != nil {
		return 0, false
	}
	defer f.Close()
	var b [12]byte
	_, _ = f.ReadAt(b[:], at) // the checksum decides
	if pos = message.Position(binary.BigEndian.Uint64(b[:])); string(encodePosition(pos)) != string(b[:]) {
		return 0, false
	}
	return pos, true
}

// checkStart returns an error if the log lacks segments that retention has not deleted. The views must agree, because a release that does
// not know the file may have deleted segments.
func (s *Shard) checkStart() error {
	start, ok := s.recordedPosition(atStart)
	if start = max(start, s.opts.Queues.Start()); !ok || s.alone() || s.log.Start() <= start {
		return nil
	}
	return &commitlog.CorruptError{File: s.logDir(), Position: start, Why: fmt.Sprintf("the segments before position %d are missing", s.log.Start())}
}

// openExtent begins to record the ends of a recovered log.
func (s *Shard) openExtent() {
	e, path := &s.extent, s.opts.FS.PathJoin(s.opts.Dir, extentName)
	end, _ := s.recordedPosition(atEnd)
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
	_, err := e.file.WriteAt(encodePosition(start), atStart)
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
		_, _ = e.file.WriteAt(encodePosition(end), atEnd) // the next entry repeats the attempt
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

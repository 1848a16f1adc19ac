package commitlog

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	iofs "io/fs"
	"slices"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/metaqio/metaq/internal/base/disk"
	"github.com/metaqio/metaq/message"
)

// The truncation record (file cutName) states that everything from a position on is to be removed. It is durable before the first synced
// frame is zeroed, and is deleted before the log grows again. Recovery completes a truncation whose record it finds. Without the record, a
// power cut would leave zeros followed by good frames, which looks like damage. Layout: magic "MQCUT\x00\x00\x01", u64 position, u32
// CRC-32C of the 16 bytes before.
const (
	cutName  = "CUT"
	cutMagic = "MQCUT\x00\x00\x01"
	cutBytes = len(cutMagic) + 8 + 4
)

// Rollback removes the frames from a position on, which must be where a frame begins (or the tail). It is for frames that are not needed
// after all, such as those that Write could not write; for those that were not written it touches memory only. Only the log writer may call
// it.
func (l *Log) Rollback(to message.Position) error { return l.cut(to) }

// Truncate removes the frames from a position on, which must be where a frame begins (or the tail), for good: when it returns, no crash
// brings them back. For a follower whose leader says otherwise. Waits for readers in the ring and for a Sync that runs. Only the log writer
// may call it.
func (l *Log) Truncate(to message.Position) error { return l.cut(to) }

func (l *Log) cut(to message.Position) error {
	if err := l.Err(); err != nil {
		return err
	}
	tail := l.Tail()
	if to > tail {
		return fmt.Errorf("%w: cut at %d, the tail is %d", ErrBeyondTail, to, tail)
	}
	if to == tail {
		return nil
	}
	l.syncMu.Lock() // no sync may count bytes that are about to go
	defer l.syncMu.Unlock()
	l.dropMu.Lock() // nor may their segments
	defer l.dropMu.Unlock()
	if to < l.Start() {
		return fmt.Errorf("%w: cut at %d, the start is %d", ErrDropped, to, l.Start())
	}
	t := &l.writer
	var active *segment // what receives the writes then, if that is another one
	if to < l.Written() {
		var err error
		if keep := l.segmentOf(to); keep != t.active {
			if active, err = keep.reopen(); err != nil {
				return l.classifyWriteError(err)
			}
		}
		if to < l.Synced() {
			if err = l.recordCut(to); err != nil {
				if active != nil {
					err = errors.Join(err, active.release())
				}
				return l.classifyWriteError(err)
			}
		}
	}
	l.ring.retract(to)
	l.tail.Store(int64(to))
	t.buf = nil
	t.cuts = slices.DeleteFunc(t.cuts, func(c message.Position) bool { return c >= to })
	t.firsts = slices.DeleteFunc(t.firsts, func(f segmentFirst) bool { return f.pos >= to })
	t.last = entryID{}
	if to >= l.Written() {
		if to == l.Written() {
			t.last = t.lastWritten
		}
		return l.cutUnwritten()
	}
	return l.cutWritten(to, active)
}

// cutUnwritten removes what a failed write may have left. If the disk is too full even for that, the next Write does it before anything else.
func (l *Log) cutUnwritten() error {
	t := &l.writer
	t.stale, t.dirty = max(t.stale, t.dirty), 0
	if err := l.clean(); err != nil && !errors.Is(err, ErrFull) {
		return err
	}
	return nil
}

// clean zeroes what was rolled back but may be on the disk, and syncs the zeros: were they written together with the frames that come next, a
// power cut could keep old and new ones.
func (l *Log) clean() error {
	t := &l.writer
	for pos := l.Written(); pos < t.stale; {
		s, ok := l.find(pos)
		if !ok {
			break // that segment could not be made
		}
		end := min(s.end(), t.stale)
		l.ahead.claim(end)
		if err := zero(s.file.Load(), s, int64(pos-s.start), int64(end-s.start)); err != nil {
			return l.classifyWriteError(err)
		}
		pos = s.end()
	}
	t.stale = 0
	return nil
}

// cutWritten removes frames from the disk; active, if any, receives the writes from then on. REQUIRES: syncMu held, to < written.
func (l *Log) cutWritten(to message.Position, active *segment) error {
	t := &l.writer
	end := max(l.Written(), t.dirty, t.stale)
	l.written.Store(int64(to))
	l.synced.Store(int64(min(to, l.Synced())))
	if err := l.cutSegments(to, end, active); err != nil {
		return l.fail("cut", l.opts.Dir, err)
	}
	if err := l.forgetCut(); err != nil {
		return l.fail("cut", l.opts.Dir, err)
	}
	if a := t.active; to == a.start {
		a.firstIndex.Store(0)
		a.firstTime.Store(0)
		a.lastTime.Store(0)
	}
	t.dirty, t.stale, t.lastWritten = 0, 0, entryID{}
	l.opts.Log.Info("log cut", "position", int64(to), "bytes", int64(end-to))
	return nil
}

// cutSegments removes [to, end) from the disk: first the segments after the one that contains to, newest first, then the bytes in that
// segment.
func (l *Log) cutSegments(to, end message.Position, active *segment) error {
	if active == nil {
		keep := l.writer.active
		return zero(keep.file.Load(), keep, int64(to-keep.start), int64(min(end, keep.end())-keep.start))
	}
	next := l.ahead.pause()
	gone := l.replaceFrom(active)
	if next != nil {
		gone = append(gone, next)
	}
	l.writer.active = active
	for i, s := range slices.Backward(gone) {
		if i == 0 { // the old one of the same file
			if err := s.release(); err != nil {
				return err
			}
			continue
		}
		if err := l.removeSegment(s); err != nil {
			return err
		}
	}
	l.ahead.resume(active, to)
	return zero(active.file.Load(), active, int64(to-active.start), active.size)
}

// segmentOf returns the segment that becomes active when the tail is at pos: the segment that contains pos or ends there. REQUIRES: Start ≤
// pos ≤ written.
func (l *Log) segmentOf(pos message.Position) *segment {
	if s, ok := l.find(pos); ok {
		return s
	}
	segs := l.segments()
	return segs[len(segs)-1]
}

// replaceFrom puts a segment where one with the same start was, as the last of the table, and returns the old one and all behind it.
func (l *Log) replaceFrom(s *segment) (gone []*segment) {
	l.tableMu.Lock()
	defer l.tableMu.Unlock()
	segs := l.segments()
	i := slices.IndexFunc(segs, func(o *segment) bool { return o.start == s.start })
	table := append(slices.Clone(segs[:i]), s)
	l.table.Store(&table)
	return slices.Clone(segs[i:])
}

// zero writes zeros to [from, to) of a segment's file and syncs them.
func zero(f vfs.File, s *segment, from, to int64) error {
	if from >= to {
		return nil
	}
	for at := from; at < to; at += int64(len(zeros)) {
		if _, err := f.WriteAt(zeros[:min(int64(len(zeros)), to-at)], at); err != nil {
			return &FailedError{Path: s.path, Op: "write", Err: err}
		}
	}
	if err := disk.Retry(f.SyncData); err != nil {
		return &FailedError{Path: s.path, Op: "sync", Err: err}
	}
	return nil
}

// Disown records that the unsynced frames of a failed log are invalid, because their senders were told of a failure. The next Recover
// removes these frames. Without the record, recovery rewrites whatever it can read.
func (l *Log) Disown() {
	to := l.Synced()
	if to == l.Tail() {
		return
	}
	if err := l.recordCut(to); err != nil {
		l.opts.Log.Warn("what could not be synced stays in the log until it is opened again", "error", err)
	}
}

// recordCut makes the truncation record durable. After an error, either no record exists or the log has failed, because a stale record
// would make a later start remove newer frames.
func (l *Log) recordCut(to message.Position) error {
	b := binary.BigEndian.AppendUint64([]byte(cutMagic), uint64(to))
	b = binary.BigEndian.AppendUint32(b, crc32.Checksum(b, castagnoli))
	err := l.writeCutRecord(b)
	if err == nil {
		if err = l.syncNames(); err == nil {
			return nil
		}
	}
	if e := l.opts.FS.Remove(l.cutRecordPath()); e != nil && !errors.Is(e, iofs.ErrNotExist) {
		return l.fail("remove", l.cutRecordPath(), errors.Join(err, e))
	}
	if e := l.syncNames(); e != nil {
		return l.fail("sync", l.opts.Dir, errors.Join(err, e))
	}
	return err
}

func (l *Log) cutRecordPath() string { return l.opts.FS.PathJoin(l.opts.Dir, cutName) }

// writeCutRecord creates the file of the truncation record.
func (l *Log) writeCutRecord(b []byte) error {
	path := l.cutRecordPath()
	f, err := l.opts.FS.Create(path, vfs.WriteCategoryUnspecified)
	if err != nil {
		return &FailedError{Path: path, Op: "create", Err: err}
	}
	if _, err := f.Write(b); err != nil {
		return &FailedError{Path: path, Op: "write", Err: errors.Join(err, f.Close())}
	}
	if err := f.Sync(); err != nil {
		return &FailedError{Path: path, Op: "sync", Err: errors.Join(err, f.Close())}
	}
	if err := f.Close(); err != nil {
		return &FailedError{Path: path, Op: "close", Err: err}
	}
	return nil
}

func (l *Log) zeroCutRecord() error {
	f, err := l.opts.FS.OpenReadWrite(l.cutRecordPath(), vfs.WriteCategoryUnspecified)
	if err != nil {
		return &FailedError{Path: l.cutRecordPath(), Op: "open", Err: err}
	}
	_, err = f.WriteAt(zeros[:cutBytes], 0)
	if err == nil {
		err = f.Sync()
	}
	if err = errors.Join(err, f.Close()); err != nil {
		return &FailedError{Path: l.cutRecordPath(), Op: "sync", Err: err}
	}
	return nil
}

// readCut returns the position in the truncation record. found is false if the record is missing or incomplete; nothing was truncated then.
func (l *Log) readCut() (to message.Position, found bool, err error) {
	f, err := l.opts.FS.Open(l.cutRecordPath())
	if errors.Is(err, iofs.ErrNotExist) {
		return 0, false, nil
	}
	if err != nil {
		return 0, false, fmt.Errorf("open the note of a cut: %w", err)
	}
	b, err := io.ReadAll(io.LimitReader(f, int64(cutBytes)+1))
	if err = errors.Join(err, f.Close()); err != nil {
		return 0, false, fmt.Errorf("read the note of a cut: %w", err)
	}
	to, found = parseCut(b)
	return to, found, nil
}

func parseCut(b []byte) (to message.Position, ok bool) {
	if len(b) != cutBytes || string(b[:len(cutMagic)]) != cutMagic {
		return 0, false
	}
	to = message.Position(binary.BigEndian.Uint64(b[len(cutMagic):]))
	return to, to >= 0 && crc32.Checksum(b[:cutBytes-4], castagnoli) == binary.BigEndian.Uint32(b[cutBytes-4:])
}

// forgetCut durably removes the truncation record, if there is one.
func (l *Log) forgetCut() error {
	if _, err := l.opts.FS.Stat(l.cutRecordPath()); err != nil {
		if errors.Is(err, iofs.ErrNotExist) {
			return nil
		}
		return &FailedError{Path: l.cutRecordPath(), Op: "stat", Err: err}
	}
	// A zeroed record is harmless if its name reappears after a crash. If no file can be opened, removing the name has to suffice.
	if err := l.zeroCutRecord(); err != nil && !isTemporary(err) {
		return err
	}
	if err := l.opts.FS.Remove(l.cutRecordPath()); err != nil {
		return &FailedError{Path: l.cutRecordPath(), Op: "remove", Err: err}
	}
	return l.syncNames()
}

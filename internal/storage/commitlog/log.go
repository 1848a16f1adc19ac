package commitlog

import (
	"errors"
	"fmt"
	"io"
	"math/bits"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/metaqio/metaq/message"
)

const lockName = "LOCK"

// Log is a log on a disk. See the package comment for who may call what.
type Log struct {
	opts  Options
	limit int64     // of a frame
	lock  io.Closer // nil until the disk takes writes
	names vfs.File  // the directory, open for good: a name has to be synced even when no other file can be opened
	ring  *ring

	// table is the list of segments in order, without gaps; the last one receives the writes. It is replaced, never changed. A new one is
	// made under tableMu.
	table   atomic.Pointer[[]*segment]
	tableMu sync.Mutex
	dropMu  sync.Mutex // one Drop at a time; taken before tableMu, held while names are removed

	// tail ≥ written ≥ synced. Moved forward by the log writer (synced: under syncMu); moved back by cut under syncMu.
	tail    atomic.Int64 // end of what is sealed
	written atomic.Int64 // end of what pwrite has taken
	synced  atomic.Int64 // end of what is on the disk
	failed  atomic.Pointer[FailedError]
	closed  atomic.Bool

	lastFree   atomic.Int64             // see measureFree
	lastMade   atomic.Pointer[segment]  // for DiskBytes: the segment made ahead is not in the table
	unfinished atomic.Pointer[recovery] // for which the disk has taken no writes yet; see resume

	sums         sumTable
	lastVerified atomic.Pointer[summer] // where a reader's verification of frames has ended
	damage       damageList
	repairs      repairHistory

	// syncMu is held by Sync while the disk works (that is what it is for: one sync at a time, and none beside a cut). Lock order: syncMu, tableMu.
	syncMu  sync.Mutex
	syncing atomic.Bool // Sync waits for the disk

	writer tailState
	ahead  *preparer
}

// tailState is the state that only the log writer uses.
type tailState struct {
	reserved message.Position   // of the last Reserve: where its frame will be
	buf      []byte             // what the last Reserve returned; nil once sealed
	active   *segment           // receives the writes
	cuts     []message.Position // where the data of each segment that was left ends, between written and tail

	syncRequested bool             // see TakeSyncRequest
	firsts        []segmentFirst   // of segments begun between written and tail
	dirty         message.Position // [written, dirty) of the segments may contain a failed write
	stale         message.Position // [written, stale) contains rolled-back frames, and is zeroed before the next write

	last, lastWritten entryID // the newest entry that is sealed, or written
	lastTime          int64

	sums summer // of the sealed frames
}

// entryID is the Raft term and index of an entry; index 0 means unknown.
type entryID struct{ term, index uint64 }

// segmentFirst is a segment's first entry.
type segmentFirst struct {
	pos   message.Position
	index uint64
	time  int64
	// before is the time of the entry before, which ends another segment; 0 when unknown.
	before int64
}

// Open locks the directory and lists its segments. Call [Log.Recover] next, before anything else but Close.
func Open(opts Options) (*Log, error) {
	opts.ensureDefaults()
	if err := opts.keepSize(); err != nil {
		return nil, fmt.Errorf("open log: %w", err)
	}
	if err := opts.validate(); err != nil {
		return nil, fmt.Errorf("open log: %w", err)
	}
	if err := makeDir(opts.FS, opts.Dir); err != nil {
		return nil, fmt.Errorf("make the log's directory: %w", err)
	}
	opts.RingBytes = 1 << bits.Len(uint(opts.RingBytes-1))
	l := &Log{opts: opts, sums: opts.Cache.sums.newTable()}
	l.damage.found, l.damage.repairing = make(chan struct{}, 1), make(chan struct{}, 1)
	if err := l.takeLock(); err != nil && !errors.Is(err, ErrFull) {
		return nil, err
	}
	if err := l.open(); err != nil {
		return nil, errors.Join(err, l.Close())
	}
	return l, nil
}

// takeLock locks the directory unless that is done. It takes a file that can be written, so it may have to wait like any write ([ErrFull]).
func (l *Log) takeLock() error {
	if l.lock != nil {
		return nil
	}
	lock, err := l.opts.FS.Lock(l.opts.FS.PathJoin(l.opts.Dir, lockName))
	if isFull(err) {
		return fmt.Errorf("%w: %w", ErrFull, err)
	}
	if err != nil {
		return fmt.Errorf("lock the log's directory %s (another process may use it): %w", l.opts.Dir, err)
	}
	l.lock = lock
	return nil
}

func (l *Log) open() (err error) {
	files, names, err := listFiles(l.opts.FS, l.opts.Dir)
	if err != nil {
		return l.advise(err)
	}
	segs, err := l.segmentsOf(files)
	if err != nil {
		return l.advise(err)
	}
	l.table.Store(&segs)
	if l.names, err = l.opts.FS.OpenDir(l.opts.Dir); err != nil {
		return fmt.Errorf("open the log's directory: %w", err)
	}
	if l.lock != nil {
		l.removeLeftovers(names)
	}
	if l.ring, err = newRing(l.opts.RingBytes, l.opts.PlainRing); err != nil {
		return err
	}
	l.limit = min(l.ring.maxFrame(), l.opts.SegmentBytes)
	return nil
}

// segments returns the current list. The segments in it may be dropped at any time: acquire them before use.
func (l *Log) segments() []*segment {
	if t := l.table.Load(); t != nil {
		return *t
	}
	return nil
}

// find returns the segment that contains pos.
func (l *Log) find(pos message.Position) (*segment, bool) {
	segs := l.segments()
	if len(segs) == 0 || pos < segs[0].start {
		return nil, false
	}
	i := int64(pos-segs[0].start) / l.opts.SegmentBytes
	if i >= int64(len(segs)) {
		return nil, false
	}
	return segs[i], true
}

// addSegment puts a segment at the end of the table.
func (l *Log) addSegment(s *segment) {
	l.tableMu.Lock()
	defer l.tableMu.Unlock()
	segs := append(slices.Clone(l.segments()), s)
	l.table.Store(&segs)
}

// Tail is the position behind the newest sealed frame. The next frame may lie further on, at the start of the next segment.
func (l *Log) Tail() message.Position { return message.Position(l.tail.Load()) }

// Written is the position up to which the log was given to the operating system.
func (l *Log) Written() message.Position { return message.Position(l.written.Load()) }

// Synced is the position up to which the log is known to be on the disk.
func (l *Log) Synced() message.Position { return message.Position(l.synced.Load()) }

// Start is the first position that the log still has.
func (l *Log) Start() message.Position {
	if segs := l.segments(); len(segs) > 0 {
		return segs[0].start
	}
	return 0
}

// RingBytes is how much of the newest log is kept in memory.
func (l *Log) RingBytes() int64 { return l.ring.size }

// Err is the error that ended the log, nil while it works.
func (l *Log) Err() error {
	if f := l.failed.Load(); f != nil {
		return f
	}
	if l.closed.Load() {
		return ErrClosed
	}
	return nil
}

// fail ends the log with an error of the disk; the first one counts.
func (l *Log) fail(op, path string, err error) error {
	if known, ok := errors.AsType[*FailedError](err); ok {
		op, path, err = known.Op, known.Path, known.Err
	}
	if l.failed.CompareAndSwap(nil, &FailedError{Path: path, Op: op, Err: err}) {
		l.opts.Log.Error("log failed", "op", op, "file", path, "error", err)
	}
	return l.failed.Load()
}

// syncNames makes the names in the log's directory durable.
func (l *Log) syncNames() error {
	if err := l.names.Sync(); err != nil {
		return &FailedError{Path: l.opts.Dir, Op: "sync", Err: err}
	}
	return nil
}

// classifyWriteError classifies an error from creating or writing a segment: it returns ErrFull for a temporary one, and otherwise fails
// the log.
func (l *Log) classifyWriteError(err error) error {
	if f := l.failed.Load(); f != nil {
		return f
	}
	if f, ok := errors.AsType[*FailedError](err); ok && isTemporary(f) {
		return fmt.Errorf("%w: %s %s: %w", ErrFull, f.Op, f.Path, f.Err)
	}
	return l.fail("write", l.opts.Dir, err)
}

// Close stops the background work and lets go of files and memory. Readers that are under way finish; later calls return [ErrClosed]. The
// log writer must have stopped. It syncs nothing: call [Log.Sync] before.
func (l *Log) Close() error {
	if l.closed.Swap(true) {
		return nil
	}
	var errs []error
	if l.ahead != nil {
		errs = append(errs, l.ahead.close())
	}
	l.syncMu.Lock() // a Sync that runs ends first
	defer l.syncMu.Unlock()
	l.dropMu.Lock() // and so does the write of a repair
	defer l.dropMu.Unlock()
	if l.ring != nil {
		errs = append(errs, l.ring.close())
	}
	l.tableMu.Lock()
	defer l.tableMu.Unlock()
	for _, s := range l.segments() {
		errs = append(errs, s.release())
	}
	l.table.Store(nil)
	if l.names != nil {
		errs = append(errs, l.names.Close())
	}
	if l.lock == nil {
		return errors.Join(errs...)
	}
	if err := l.lock.Close(); err != nil {
		errs = append(errs, fmt.Errorf("unlock the log's directory: %w", err))
	}
	return errors.Join(errs...)
}

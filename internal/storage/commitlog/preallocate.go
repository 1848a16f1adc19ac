package commitlog

import (
	"errors"
	"fmt"
	"math"
	"syscall"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/metaqio/metaq/internal/base/disk"
	"github.com/metaqio/metaq/internal/base/pagecache"
	"github.com/metaqio/metaq/message"
)

// A segment file has its full length from the start, because the length tells readers the segment size. The file is sparse: its blocks are
// allocated in steps ahead of the tail. Holes and allocated blocks both read as zeros, so a step that a crash loses changes no content.
const (
	// InitialBytes is the disk space that a new segment takes, unless the segment or [Log.largestStep] is smaller.
	InitialBytes = 8 << 20
	// maxAllocatedAhead is twice prewriteAhead, so that zeros are always written into allocated blocks.
	maxAllocatedAhead = 2 * prewriteAhead
	// maxAllocatedAheadOfSyncs is for a log that grows by more than a quarter of maxAllocatedAhead between two syncs.
	maxAllocatedAheadOfSyncs = 256 << 20
	// allocationUnit is the smallest step, used when the disk has no space for a larger one.
	allocationUnit = 1 << 20
	// stepsInFreeSpace bounds a step by the free space. Otherwise the steps of a few shards would take a small disk past all its limits at once.
	stepsInFreeSpace = 32
)

// allocate allocates the first step, or the steps of an earlier run again, and gives the file its full length. REQUIRES: open for writing.
func (s *segment) allocate(first int64) error {
	f := s.file.Load()
	info, err := f.Stat()
	if err != nil {
		return &FailedError{Path: s.path, Op: "stat", Err: err}
	}
	has := pagecache.DiskBytes(info)
	if has < s.size {
		has = max(has/allocationUnit*allocationUnit, first)
	}
	s.allocated.Store(min(has, s.size))
	if err := preallocate(f, 0, s.allocated.Load()); err != nil {
		return &FailedError{Path: s.path, Op: "allocate", Err: err}
	}
	if info.Size() >= s.size {
		return nil
	}
	if !inMemory(f) { // where a size would be memory
		if _, err := f.WriteAt([]byte{0}, s.size-1); err != nil {
			return &FailedError{Path: s.path, Op: "write", Err: err}
		}
	}
	if err := f.Sync(); err != nil {
		return &FailedError{Path: s.path, Op: "sync", Err: err}
	}
	return nil
}

// preallocate gives a file blocks. File systems that cannot do that allocate as they are written.
func preallocate(f vfs.File, off, n int64) error {
	err := disk.Retry(func() error { return f.Preallocate(off, n) })
	if errors.Is(err, errors.ErrUnsupported) {
		return nil
	}
	return err
}

// extend allocates the part of a segment before a position. It may run in two goroutines at once. REQUIRES: open for writing.
func (l *Log) extend(s *segment, pos message.Position) error {
	from, to := s.allocated.Load(), min((int64(pos-s.start)+allocationUnit-1)/allocationUnit*allocationUnit, s.size)
	if from >= to || !s.acquire() {
		return nil
	}
	if err := l.checkFreeSpace(s.path, to-from); err != nil {
		return errors.Join(err, s.release())
	}
	if err := preallocate(s.file.Load(), from, to-from); err != nil {
		return errors.Join(&FailedError{Path: s.path, Op: "allocate", Err: err}, s.release())
	}
	for from < to && !s.allocated.CompareAndSwap(from, to) {
		from = s.allocated.Load()
	}
	return s.release()
}

// measureFree returns the free bytes of the disk. Where nobody knows them, allocating will tell.
func (l *Log) measureFree() int64 {
	free := int64(math.MaxInt64)
	if u, err := l.opts.FS.GetDiskUsage(l.opts.Dir); err == nil {
		free = int64(min(u.AvailBytes, math.MaxInt64))
	}
	l.lastFree.Store(free)
	return free
}

// largestStep is how much may be allocated ahead, by the latest measurement of the disk.
func (l *Log) largestStep() int64 {
	return max(l.lastFree.Load()/stepsInFreeSpace/allocationUnit, 1) * allocationUnit
}

// firstStep measures the disk, and returns what a new segment gets.
func (l *Log) firstStep() int64 {
	l.measureFree()
	return min(InitialBytes, l.largestStep())
}

// checkFreeSpace refuses an allocation that would not fit, because the attempt would use up the space that other writers need.
func (l *Log) checkFreeSpace(path string, n int64) error {
	if free := l.measureFree(); free < n {
		return &FailedError{Path: path, Op: "allocate", Err: fmt.Errorf("%d bytes are free: %w", free, syscall.ENOSPC)}
	}
	return nil
}

// allocatedAhead is how far beyond the tail a step reaches. It grows with the log, and outlasts the next sync. REQUIRES: mu held.
func (p *preparer) allocatedAhead() message.Position {
	unsynced := p.claimed - p.log.Synced()
	return min(max(2*p.claimed, InitialBytes), max(maxAllocatedAhead, 4*unsynced), maxAllocatedAheadOfSyncs, message.Position(p.log.largestStep()))
}

// dueForStep returns the segment to extend, once half of the last step is used; otherwise nil. REQUIRES: mu held.
//
// A step locks the file against writes, and may have to read from the disk, where it would queue behind a long sync. So it waits for the end of
// that sync while it can. With Prewrite, syncs are short and follow each other.
func (p *preparer) dueForStep() *segment {
	margin := p.allocatedAhead() / 2
	if p.log.syncing.Load() && !p.log.opts.Prewrite {
		margin = min(margin, InitialBytes/2)
	}
	for _, s := range [...]*segment{p.active, p.next} {
		if s != nil && !p.paused && p.claimed >= p.retryStep && s.allocated.Load() < min(int64(p.claimed+margin-s.start), s.size) {
			return s
		}
	}
	return nil
}

// allocateStep extends a segment in the background. After an error, [Log.EnsureSpace] allocates what each write needs, and reports a full disk.
func (p *preparer) allocateStep(s *segment, to message.Position) {
	if err := p.log.extend(s, to); err != nil {
		p.log.opts.Log.Debug("disk space could not be allocated ahead of the log", "error", err)
		p.mu.Lock()
		defer p.mu.Unlock()
		p.retryStep = p.claimed + allocationUnit
	}
}

// DiskBytes is the disk space that the log takes, including what is preallocated. Any goroutine may call it.
func (l *Log) DiskBytes() int64 {
	segs := l.segments()
	if len(segs) == 0 {
		return 0
	}
	last := segs[len(segs)-1]
	n := int64(last.start-segs[0].start) - savedBytes(segs) + max(last.allocated.Load(), int64(l.Written()-last.start))
	if next := l.lastMade.Load(); next != nil && next.start == last.end() {
		n += next.allocated.Load()
	}
	return n
}

package commitlog

import (
	"errors"
	"fmt"
	"syscall"
)

// EnsureRoom sees to it that frames of n bytes can be written without another segment, and makes the next one if they
// could not. Whoever asks for more than it is going to write keeps a reserve for what must be written on a full disk. The
// only error is [ErrFull]; for any other, Write tries again and is the one that says so. Tail's holder only.
func (l *Log) EnsureRoom(n int64) error {
	if l.ahead == nil {
		if err := l.resume(); errors.Is(err, ErrFull) {
			return err
		}
		return nil // the next call says what it is
	}
	if l.hold.stale != 0 { // the last write was refused
		if err := l.clean(); errors.Is(err, ErrFull) {
			return err
		}
	}
	if int64(l.hold.active.end()-l.Tail()) >= n {
		return nil
	}
	err := l.ahead.ensureNext()
	if f, ok := errors.AsType[*FailedError](err); ok && (f.Op == "sync" || isPassing(f)) {
		return l.judge(f)
	}
	return nil
}

// ensureNext makes the segment behind the active one, unless it is there.
func (p *preparer) ensureNext() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	for p.making {
		p.changed.Wait()
	}
	if p.next != nil || p.paused {
		return nil
	}
	p.making = true
	start := p.active.end()
	p.mu.Unlock()
	s, err := p.log.makeSegment(start)
	p.mu.Lock()
	p.making, p.next = false, s
	p.changed.Broadcast()
	return err
}

// checkRoom refuses to make a segment that would not fit: trying would take all that is left of the disk for a moment,
// from whoever else needs a little.
func (l *Log) checkRoom(path string) error {
	u, err := l.opts.FS.GetDiskUsage(l.opts.Dir)
	if err != nil || u.AvailBytes >= uint64(l.opts.SegmentBytes) { // where nobody knows, allocating will tell
		return nil
	}
	return &FailedError{Path: path, Op: "allocate", Err: fmt.Errorf("%d bytes are free: %w", u.AvailBytes, syscall.ENOSPC)}
}

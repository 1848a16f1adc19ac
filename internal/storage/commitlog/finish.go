package commitlog

import (
	"errors"
	"slices"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/metaqio/metaq/internal/base/disk"
	"github.com/metaqio/metaq/internal/base/pagecache"
	"github.com/metaqio/metaq/message"
)

// finish makes the log ready. While the disk takes no writes, it can be read, and [Log.resume] does the rest.
func (r *recovery) finish() error {
	l := r.log
	l.tail.Store(int64(r.Tail))
	l.written.Store(int64(r.Tail))
	l.synced.Store(int64(r.knownSynced()))
	err := r.settle()
	if errors.Is(err, ErrFull) {
		l.opts.Log.Warn("log can be read, but not written yet", "error", err)
		l.unfinished.Store(r)
		return nil
	}
	return err
}

// resume finishes a recovery for which the disk took no writes. Only the log writer may call it.
func (l *Log) resume() error {
	r := l.unfinished.Load()
	if r == nil {
		return errors.New("the log was not recovered")
	}
	l.syncMu.Lock()
	defer l.syncMu.Unlock()
	l.dropMu.Lock()
	defer l.dropMu.Unlock()
	if err := r.settle(); err != nil {
		return err
	}
	l.unfinished.Store(nil)
	l.opts.Log.Info("log can be written again")
	return nil
}

// Settled reports whether the disk has accepted a write since the log was opened. Until then nothing can be synced. Any goroutine may call
// it.
func (l *Log) Settled() bool { return l.unfinished.Load() == nil }

// knownSynced returns the position up to which the log is known to be durable, from the checkpoint or from the newest frame's group field.
func (r *recovery) knownSynced() message.Position { return min(r.Tail, max(r.From, r.synced)) }

// settle brings the disk to what recovery has found, and opens the log for writing. It can be done again.
func (r *recovery) settle() error {
	l := r.log
	if r.cutWaits {
		if err := r.finishCut(); err != nil {
			return err
		}
		r.cutWaits = false
	}
	for _, g := range r.Gaps {
		if err := l.write(g.patches); err != nil {
			return l.classifyWriteError(err)
		}
	}
	if err := r.rewrite(); err != nil {
		return l.classifyWriteError(err)
	}
	if err := r.cut(r.Tail, r.dirty); err != nil {
		return err
	}
	if err := r.sync(); err != nil {
		return err
	}
	return r.activate()
}

// write writes patches, without a sync.
func (l *Log) write(patches []patch) error {
	for _, p := range patches {
		s, _ := l.find(p.pos)
		err := s.change(func(f vfs.File) error {
			_, err := f.WriteAt(p.bytes, int64(p.pos-s.start))
			return err
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// rewrite writes what may not be on the disk once more, as it is. After a failed sync the kernel takes pages for clean that the disk never got, and
// goes on to do so after a restart: they can be read, and a sync that succeeds says nothing of them.
func (r *recovery) rewrite() error {
	r.Rewritten = 0
	for pos := r.knownSynced(); pos < r.Tail; {
		s, _ := r.log.find(pos)
		end := min(s.end(), r.Tail)
		if s.compressed.Load() > 0 { // it got its name after a sync
			pos = end
			continue
		}
		err := s.change(func(f vfs.File) error {
			b := make([]byte, min(scanBytes, int64(end-pos)))
			for pos < end {
				n := min(scanBytes, int64(end-pos))
				b = b[:n]
				err := s.readAt(b, int64(pos-s.start))
				if err == nil {
					_, err = f.WriteAt(b, int64(pos-s.start))
				}
				if err != nil {
					return err
				}
				pos += message.Position(n)
				r.Rewritten += n
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// cut removes [to, end) from the disk: first the affected segments after the one that contains to, newest first, then the bytes in that
// segment.
func (r *recovery) cut(to, end message.Position) error {
	if to >= end {
		return nil
	}
	l := r.log
	keep := l.segmentOf(to)
	if end > keep.end() {
		if err := r.removeBehind(keep); err != nil {
			return err
		}
	}
	if to >= keep.end() {
		return nil
	}
	err := keep.change(func(f vfs.File) error {
		for _, e := range pagecache.DataExtents(f, keep.size) { // holes are zeros already, and filling them would take disk space
			if err := zero(f, keep, max(e.From, int64(to-keep.start)), min(e.To, int64(end-keep.start))); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return l.classifyWriteError(err)
	}
	return nil
}

// removeBehind removes all segments behind one, the newest first.
func (r *recovery) removeBehind(keep *segment) error {
	l := r.log
	for {
		segs := l.segments()
		s := segs[len(segs)-1]
		if s == keep {
			return nil
		}
		table := slices.Clone(segs[:len(segs)-1])
		l.table.Store(&table)
		if err := l.removeSegment(s); err != nil {
			return l.fail("remove", s.path, err)
		}
	}
}

// finishCut completes a Truncate that a crash interrupted. It comes before all other writes, and takes the lock for them.
func (r *recovery) finishCut() error {
	l := r.log
	to, found, err := l.readCut()
	if err != nil {
		return err
	}
	segs := l.segments()
	if found = found && len(segs) > 0 && to >= segs[0].start && to <= segs[len(segs)-1].end(); found {
		r.limit = to
	}
	if err := l.takeLock(); err != nil {
		return err
	}
	if found {
		keep := l.segmentOf(to)
		end := segs[len(segs)-1].end()
		if keep == segs[len(segs)-1] {
			r.scan.reset(keep)
			end = keep.start + message.Position(r.scan.dataEnd()) // what reads as zeros may be zeros that the disk never got
		}
		l.opts.Log.Info("interrupted cut is completed", "position", int64(to))
		if err := r.cut(to, end); err != nil {
			return err
		}
	}
	if err := l.forgetCut(); err != nil {
		return l.classifyWriteError(err)
	}
	return nil
}

// sync makes sure that what was verified, and the names of the segments, are on the disk: after a mere kill they may still be in the page cache.
func (r *recovery) sync() error {
	l := r.log
	for _, s := range l.segments() {
		if s.end() <= r.From || s.compressed.Load() > 0 {
			continue
		}
		f, err := s.open()
		if err != nil {
			return l.classifyWriteError(&FailedError{Path: s.path, Op: "open", Err: err})
		}
		if err := disk.Retry(f.SyncData); err != nil {
			return l.fail("sync", s.path, err)
		}
	}
	if err := l.syncNames(); err != nil {
		return l.classifyWriteError(err)
	}
	return nil
}

// activate opens the segment that receives the writes and the one made ahead, and starts the background work.
func (r *recovery) activate() error {
	l := r.log
	active, err := r.prepare(l.segmentOf(r.Tail))
	if err != nil {
		return err
	}
	var next *segment
	for i, s := range slices.Backward(l.replaceFrom(active)) {
		switch i {
		case 0:
			err = s.release()
		case 1: // it comes back when the tail gets there
			if next, err = r.prepare(s); errors.Is(err, ErrFull) {
				err = nil // it is made again when it is needed
			}
			err = errors.Join(err, s.release())
		default:
			err = l.removeSegment(s)
		}
		if err != nil {
			return l.fail("open", s.path, err)
		}
	}
	l.synced.Store(int64(r.Tail))
	last := entryID{r.last.Term, r.last.Index}
	l.writer = tailState{active: active, last: last, lastWritten: last, lastTime: r.LastTime}
	l.ahead = newPreparer(l, active, next, r.Tail)
	return nil
}

// prepare opens a segment that exists for writing. A full disk is no reason not to start: reading and dropping must work.
func (r *recovery) prepare(old *segment) (*segment, error) {
	s, err := old.reopen()
	if err != nil {
		return nil, r.log.classifyWriteError(err)
	}
	if err = s.allocate(r.log.firstStep()); err == nil {
		return s, nil
	}
	if err = r.log.classifyWriteError(err); errors.Is(err, ErrFull) {
		r.log.opts.Log.Warn("segment could not be allocated", "error", err)
		return s, nil
	}
	return nil, errors.Join(err, s.release())
}

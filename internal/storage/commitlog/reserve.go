package commitlog

import (
	"errors"

	"github.com/metaqio/metaq/message"
)

// EnsureSpace allocates disk space for n bytes of frames, and creates the next segment if necessary. A caller can keep a reserve for a full
// disk by asking for more than it writes. The only error is [ErrFull]; Write retries and reports any other. Only the log writer may call
// it.
func (l *Log) EnsureSpace(n int64) error {
	if l.ahead == nil {
		if err := l.resume(); errors.Is(err, ErrFull) {
			return err
		}
		return nil // the next call says what it is
	}
	if l.writer.stale != 0 { // the last write was refused
		if err := l.clean(); errors.Is(err, ErrFull) {
			return err
		}
	}
	active, end := l.writer.active, l.Tail()+message.Position(n)
	err := l.extend(active, end)
	if err == nil && end > active.end() {
		var next *segment
		if next, err = l.ahead.ensureNext(); next != nil {
			err = l.extend(next, next.start+message.Position(n)) // a frame is not split, so all n bytes may go there
		}
	}
	if f, ok := errors.AsType[*FailedError](err); ok && (f.Op == "sync" || isTemporary(f)) {
		return l.classifyWriteError(f)
	}
	return nil
}

// ensureNext makes the segment behind the active one, unless it is there.
func (p *preparer) ensureNext() (*segment, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for p.making {
		p.changed.Wait()
	}
	if p.next != nil || p.paused {
		return p.next, nil
	}
	p.making = true
	start := p.active.end()
	p.mu.Unlock()
	s, err := p.log.makeSegment(start)
	p.mu.Lock()
	p.making, p.next = false, s
	p.changed.Broadcast()
	return s, err
}

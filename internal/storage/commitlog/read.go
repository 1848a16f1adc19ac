package commitlog

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/metaqio/metaq/internal/base/pagecache"
	"github.com/metaqio/metaq/message"
)

// Read appends n verified bytes from a position on to dst, from the ring, a map of the page cache, or the disk, for which it waits. On an
// error dst is returned as it was. Errors: [ErrDropped], [ErrBeyondTail], [ErrRepairing], [ErrDamaged], [ErrClosed] or the disk's. Any
// goroutine may call it.
func (l *Log) Read(dst []byte, pos message.Position, n int) ([]byte, error) {
	return l.readAll(dst, pos, n, l.readIntact)
}

// readStep bounds what is verified by sums at once. One wrong sum has all of that verified by frames.
const readStep = 64 << 10

// readAll is Read with a function that is like Log.readIntact.
func (l *Log) readAll(dst []byte, pos message.Position, n int, read readFunc) (out []byte, err error) {
	out, inRing := l.ring.copyOut(dst, pos, n)
	if !inRing {
		err = l.readable(pos, n)
	}
	for end := pos + message.Position(n); err == nil && len(out)-len(dst) < n; {
		from := pos + message.Position(len(out)-len(dst))
		to := min(end, from+readStep)
		if known := l.sums.knownUntil(from, to); known > from && known < chunkStart(to) { // the rest needs its frames
			to = known
		}
		out, err = read(slices.Grow(out, int(end-from)), from, int(to-from))
	}
	if err = cmp.Or(l.checkIntact(pos, n), err); err != nil {
		return dst, err
	}
	return out, nil
}

// ReadDamaged is Read without verification, for reports of what is lost.
func (l *Log) ReadDamaged(pos message.Position, n int) ([]byte, error) { return l.read(nil, pos, n) }

// read is Read of bytes that are verified afterwards. A damaged block of a compressed segment reads as zeros.
func (l *Log) read(dst []byte, pos message.Position, n int) ([]byte, error) {
	if out, ok := l.ring.copyOut(dst, pos, n); ok {
		return out, nil
	}
	if err := l.readable(pos, n); err != nil {
		return dst, err
	}
	out := slices.Grow(dst, n)
	for n > 0 {
		part, err := l.readPart(out, pos, n)
		if err != nil && !errors.Is(err, errBadBlock) {
			return dst, l.unreadable(Span{pos, pos + message.Position(l.clip(pos, n))}, err)
		}
		k := len(part) - len(out)
		out, pos, n = part, pos+message.Position(k), n-k
	}
	return out, nil
}

// unreadable returns the error of a read. A replica treats an error of its disk as damage, because another replica's disk may be better.
func (l *Log) unreadable(s Span, err error) error {
	if l.opts.Alone || isFull(err) || errors.Is(err, ErrDropped) || errors.Is(err, ErrBeyondTail) || errors.Is(err, ErrClosed) {
		return err
	}
	return fmt.Errorf("%w: %w", l.addPending(s, time.Now()), err)
}

// readable says why a range cannot be read.
func (l *Log) readable(pos message.Position, n int) error {
	switch tail := l.Tail(); {
	case l.closed.Load():
		return ErrClosed
	case n < 0 || pos+message.Position(n) > tail:
		return fmt.Errorf("%w: %d bytes at %d, the tail is %d", ErrBeyondTail, n, pos, tail)
	case pos < l.Start():
		return fmt.Errorf("%w: position %d, the start is %d", ErrDropped, pos, l.Start())
	}
	return nil
}

// readPart appends bytes of one segment, or the part that only the ring has: at least one of n.
func (l *Log) readPart(dst []byte, pos message.Position, n int) ([]byte, error) {
	written := l.Written()
	if pos >= written {
		if out, ok := l.ring.copyOut(dst, pos, n); ok {
			return out, nil
		}
		if written = l.Written(); pos >= written { // rolled back meanwhile
			return dst, fmt.Errorf("%w: %d bytes at %d", ErrBeyondTail, n, pos)
		}
	}
	s, err := l.pin(pos)
	if err != nil {
		return dst, err
	}
	n = int(min(int64(n), int64(min(s.end(), written)-pos)))
	out, err := s.read(dst, int64(pos-s.start), n)
	return out, errors.Join(err, s.release())
}

// pin acquires and returns the segment that contains pos. The caller releases the segment.
func (l *Log) pin(pos message.Position) (*segment, error) {
	for range 3 { // a Truncate may replace the segment
		s, ok := l.find(pos)
		if ok && s.acquire() {
			return s, nil
		}
	}
	switch {
	case l.closed.Load():
		return nil, ErrClosed
	case pos < l.Start():
		return nil, fmt.Errorf("%w: position %d, the start is %d", ErrDropped, pos, l.Start())
	}
	return nil, fmt.Errorf("%w: position %d", ErrBeyondTail, pos)
}

// read appends bytes of the segment to dst: from the map where the page cache has them, else from the file. Of a compressed segment it appends what
// one block has, and zeros with errBadBlock. REQUIRES: acquired.
func (s *segment) read(dst []byte, off int64, n int) ([]byte, error) {
	if f := s.openedCompressed(); f != nil {
		block, _, err := f.block(off / blockBytes)
		if err != nil {
			block = zeroWindow[:blockBytes]
		}
		block = block[off%blockBytes:]
		return append(dst, block[:min(n, len(block))]...), err
	}
	if m := s.residentMap(off, int64(n)); m != nil {
		if out, ok := m.CopyOut(dst, off, n); ok {
			return out, nil
		}
	}
	out := slices.Grow(dst, n)[:len(dst)+n]
	if err := s.readAt(out[len(dst):], off); err != nil {
		return dst, err
	}
	return out, nil
}

// openedCompressed returns the segment's file if that is compressed. An error is left to the read that follows. REQUIRES: acquired.
func (s *segment) openedCompressed() *compressedFile {
	f, _ := s.open()
	compressed, _ := f.(*compressedFile)
	return compressed
}

// mapped returns the map of the segment, made at the first use; nil where there can be none. REQUIRES: acquired.
func (s *segment) mapped() *pagecache.Map {
	if m := s.view.Load(); m != nil || s.unmappable.Load() {
		return m
	}
	f, err := s.open()
	if err != nil {
		return nil // the read that follows says why
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if m := s.view.Load(); m != nil {
		return m
	}
	m, err := pagecache.NewMap(f, s.size)
	if err != nil || m == nil { // everything can be read without
		s.unmappable.Store(true)
		return nil
	}
	s.view.Store(m)
	return m
}

// Resident reports whether a range can be read without the disk: it is in the ring, or in the page cache, or the disk is in memory anyway.
// Any goroutine may call it.
func (l *Log) Resident(pos message.Position, n int) bool {
	if n >= 0 && l.ring.contains(pos, n) {
		return true
	}
	if l.readable(pos, n) != nil {
		return false
	}
	for end := pos + message.Position(n); pos < end; {
		s, err := l.pin(pos)
		if err != nil {
			return false
		}
		part := min(end, s.end())
		ok := s.resident(int64(pos-s.start), int64(part-pos))
		if s.release() != nil || !ok {
			return false
		}
		pos = part
	}
	return true
}

func (s *segment) resident(off, n int64) bool {
	f, err := s.open()
	if err != nil {
		return false
	}
	if compressed, ok := f.(*compressedFile); ok {
		return compressed.cached(off, n)
	}
	if inMemory(f) {
		return true
	}
	return s.residentMap(off, n) != nil
}

// residentMap returns the map if a range can be read through it without the disk, else nil. REQUIRES: acquired.
func (s *segment) residentMap(off, n int64) *pagecache.Map {
	m := s.mapped()
	if m == nil {
		return nil
	}
	m.Renew()
	if !m.Resident(off, n, 0) {
		return nil
	}
	return m
}

const beyondTail = "the frame's length exceeds the log"

// FrameAt reads and verifies the frame at a position. The payload is the caller's. Damage is a [*CorruptError]. Any goroutine may call it.
func (l *Log) FrameAt(pos message.Position) (Frame, error) {
	b, err := l.read(nil, pos, HeaderSize)
	if err != nil {
		return Frame{}, err
	}
	remaining := int64(l.segmentAfter(pos+1) - pos)
	h, why := checkHeader(b, pos, remaining)
	if why == "" && h.Kind != KindPad && h.end() > l.Tail() {
		why = beyondTail
	}
	if why == "" && h.Kind != KindPad {
		if b, err = l.read(b[:0], pos, h.Size); err != nil {
			return Frame{}, err
		}
	}
	if why == "" {
		why = checkSum(&h, b)
	}
	if why == "" {
		why = checkSupported(&h, b)
	}
	if why != "" {
		return Frame{}, l.corrupt(pos, why)
	}
	return Frame{Header: h, Payload: b[HeaderSize:]}, nil
}

// corrupt returns the error for a position at which no intact frame begins. A repair finds out whether that is damage, or a wrong position.
func (l *Log) corrupt(pos message.Position, why string) error {
	return &CorruptError{File: l.pathOf(pos), Position: pos, Why: why, state: l.Suspect(pos)}
}

// pathOf returns the name of the file that contains pos, for error messages.
func (l *Log) pathOf(pos message.Position) string {
	if s, ok := l.find(pos); ok {
		return s.name()
	}
	return l.opts.Dir
}

// Iterate verifies the entries from a position on, where a frame must begin, up to the tail of this moment, and calls fn with each; pads
// are skipped. The frame is valid until fn returns. An error of fn ends it and is returned. Damage is a [*CorruptError]. Any goroutine may
// call it.
func (l *Log) Iterate(from message.Position, fn func(Frame) error) error {
	if err := l.readable(from, 0); err != nil {
		return err
	}
	w := window{log: l, limit: l.Tail()}
	for pos := from; pos < w.limit; {
		remaining := int64(l.segmentAfter(pos+1) - pos)
		if remaining < HeaderSize {
			pos += message.Position(remaining)
			continue
		}
		f, why, err := w.frame(pos, remaining)
		if err != nil {
			return err
		}
		if why != "" {
			return l.corrupt(pos, why)
		}
		pos = f.end()
		if f.Kind == KindPad {
			continue
		}
		if err := fn(f); err != nil {
			return err
		}
	}
	return nil
}

// window reads the log from front to back in large pieces. It is not safe for concurrent use.
type window struct {
	log   *Log
	limit message.Position // nothing is read behind
	at    message.Position
	buf   []byte
}

// iterateBytes is what a window reads at first; it doubles up to scanBytes, since many iterations end after a few frames.
const iterateBytes = 16 << 10

func (w *window) bytes(pos message.Position, n int) (b []byte, err error) {
	if pos >= w.at && pos+message.Position(n) <= w.at+message.Position(len(w.buf)) {
		return w.buf[pos-w.at:][:n], nil
	}
	if pos+message.Position(n) > w.limit {
		return nil, fmt.Errorf("%w: %d bytes at %d", ErrBeyondTail, n, pos)
	}
	want := min(scanBytes, max(iterateBytes, 2*len(w.buf)))
	want = int(min(int64(max(want, n)), int64(w.limit-pos)))
	w.at = pos
	if w.buf, err = w.log.read(w.buf[:0], pos, want); err != nil {
		return nil, err
	}
	return w.buf[:n], nil
}

func (w *window) frame(pos message.Position, remaining int64) (f Frame, why string, err error) {
	b, err := w.bytes(pos, HeaderSize)
	if err != nil {
		return f, "", err
	}
	h, why := checkHeader(b, pos, remaining)
	if why != "" {
		return f, why, nil
	}
	if h.Kind != KindPad {
		if h.end() > w.limit {
			return f, beyondTail, nil
		}
		if b, err = w.bytes(pos, h.Size); err != nil {
			return f, "", err
		}
	}
	if why = checkSum(&h, b); why == "" {
		why = checkSupported(&h, b)
	}
	return Frame{Header: h, Payload: b[HeaderSize:]}, why, nil
}

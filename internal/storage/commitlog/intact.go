package commitlog

import (
	"bytes"
	"encoding/binary"
	"errors"
	"slices"
	"sync"

	"github.com/metaqio/metaq/internal/base/buffers"
	"github.com/metaqio/metaq/internal/base/pagecache"
	"github.com/metaqio/metaq/message"
)

// Bytes from outside the ring are verified at each read, because the page cache may have read them from the disk again since the last one.

// readFunc appends n bytes from a position on, as [Log.Read] does.
type readFunc = func(dst []byte, pos message.Position, n int) ([]byte, error)

var (
	errNotResident = errors.New("not in memory")
	errBadFrame    = errors.New("no intact frame contains the position")
)

// readIntact appends verified bytes from a position on: n of them, or at least those up to the end of the frame.
func (l *Log) readIntact(dst []byte, pos message.Position, n int) ([]byte, error) {
	return l.readVerified(dst, pos, n, l.read)
}

// readResident is readIntact that fails if it would need the disk.
func (l *Log) readResident(dst []byte, pos message.Position, n int) ([]byte, error) {
	return l.readVerified(dst, pos, n, l.readCached)
}

// readCached is Log.read that fails if it would need the disk.
func (l *Log) readCached(dst []byte, pos message.Position, n int) ([]byte, error) {
	if !l.Resident(pos, n) {
		return dst, errNotResident
	}
	return l.read(dst, pos, n)
}

// readVerified is readIntact with a function that reads unverified bytes.
func (l *Log) readVerified(dst []byte, pos message.Position, n int, read readFunc) ([]byte, error) {
	if out, ok := l.ring.copyOut(dst, pos, n); ok {
		return out, nil
	}
	if err := l.readable(pos, n); err != nil || n == 0 {
		return dst, err
	}
	n = l.clip(pos, n)
	if out, ok, err := l.readSummed(dst, pos, n, read); ok || err != nil {
		return out, err
	}
	if err := l.pendingAt(pos); err != nil {
		return dst, err
	}
	if l.completeChunk(Span{pos, pos + message.Position(n)}, read) {
		if out, ok, err := l.readSummed(dst, pos, n, read); ok || err != nil {
			return out, err
		}
	}
	var out []byte
	var err error
	if lost := l.lossAt(pos); lost != nil {
		out, err = lost.read(dst, pos, n, read)
	} else {
		out, err = l.readFrame(dst, pos, n, read)
	}
	switch {
	case errors.Is(err, errBadFrame):
		return dst, l.suspect(pos)
	case err == nil:
		err = l.checkIntact(pos, 1) // the frame may stand for a lost entry
	}
	if err != nil {
		return dst, err
	}
	return out, nil
}

// completeChunk verifies the frame behind those that were verified last, if a span needs the chunk that they share, and reports success.
// Otherwise a sequential reader would verify each frame twice.
func (l *Log) completeChunk(s Span, read readFunc) bool {
	last := l.lastVerified.Load()
	if last == nil || last.pos <= s.From || chunkStart(last.pos) >= s.To || last.pos >= min(l.Tail(), l.segmentAfter(s.From+1)) {
		return false
	}
	_, err := l.readFrame(nil, last.pos, 1, read)
	return err == nil
}

// readSummed appends a range of one segment if the sums of its chunks are known and right.
func (l *Log) readSummed(dst []byte, pos message.Position, n int, read readFunc) (out []byte, ok bool, err error) {
	from, to := chunkStart(pos), min(chunkEnd(pos+message.Position(n)), l.Tail())
	if to < pos+message.Position(n) || l.sums.knownUntil(from, to) < chunkStart(to) {
		return dst, false, nil
	}
	take := func(b []byte) {
		if end := int(pos-from) + n; l.verifiedBytes(b, from) >= end {
			out, ok = append(dst, b[pos-from:end]...), true
		}
	}
	l.viewCached(from, to, take)
	if ok {
		return out, true, nil
	}
	var scratch buffers.Set
	defer scratch.Release()
	b, err := read(scratch.Take(int(to - from))[:0], from, int(to-from))
	if err != nil {
		return dst, false, err
	}
	take(b)
	if ok {
		return out, true, nil
	}
	return dst, false, nil
}

// verifiedBytes returns how many of the first bytes of b, which begins with a chunk at pos, are known to be intact without a look at frames.
func (l *Log) verifiedBytes(b []byte, pos message.Position) int {
	n := l.sums.match(b, pos)
	if rest := b[n:]; len(rest) > 0 && len(rest) < chunkBytes { // the log's last chunk has no sum yet
		var space [chunkBytes]byte
		if original, ok := l.ring.copyOut(space[:0], pos+message.Position(n), len(rest)); ok && bytes.Equal(rest, original) {
			return len(b)
		}
	}
	return n
}

// verifiedMemory verifies parts of a segment's memory, each only once.
type verifiedMemory struct {
	log    *Log
	mem    []byte
	origin int64 // the position of mem, where a chunk begins

	runs  [64]pagecache.Extent // the verified positions around the records, ascending
	count int                  // of runs
	other pagecache.Extent     // what covers has verified last
}

// verify verifies the chunks around a range, as far as the memory goes, and returns the intact beginning of those.
func (v *verifiedMemory) verify(from, to int64) pagecache.Extent {
	from = int64(chunkStart(message.Position(from)))
	b := v.mem[from-v.origin : min(int64(chunkEnd(message.Position(to)))-v.origin, int64(len(v.mem)))]
	return pagecache.Extent{From: from, To: from + int64(v.log.verifiedBytes(b, message.Position(from)))}
}

// records returns how many of the first records, which ascend and begin in the memory, are intact. Neighbours are verified in one piece.
func (v *verifiedMemory) records(records []pagecache.Extent) (n int) {
	end, loaded := v.origin+int64(len(v.mem)), 0
	for n < len(records) && v.count < len(v.runs) {
		next, to := n+1, records[n].To
		for ; next < len(records) && records[next].From < int64(chunkEnd(message.Position(to))); next++ {
			to = max(to, records[next].To)
		}
		if next > loaded && to-records[n].From < shortRunBytes {
			loaded = min(n+prefetched/2, len(records))
			v.prefetch(records[n:loaded])
		}
		run := v.verify(records[n].From, to)
		v.runs[v.count], v.count = run, v.count+1
		for ; n < next; n++ {
			if min(records[n].To, end) > run.To {
				return n
			}
		}
	}
	return n
}

// shortRunBytes is the length from which the processor loads the rest of a run by itself.
const shortRunBytes = 4 * chunkBytes

// prefetch loads the chunks of records into the processor's cache. A CRC would wait for the memory at each line. The sum is meaningless.
//
//go:noinline
func (v *verifiedMemory) prefetch(records []pagecache.Extent) (sum byte) {
	for _, r := range records {
		from, to := int64(chunkStart(message.Position(r.From)))-v.origin, int64(chunkEnd(message.Position(r.To)))-v.origin
		for b := v.mem[from:min(to, from+shortRunBytes, int64(len(v.mem)))]; len(b) >= 512; b = b[512:] {
			sum |= b[0] | b[64] | b[128] | b[192] | b[256] | b[320] | b[384] | b[448]
		}
	}
	return sum
}

// covers reports whether size bytes at an index of the memory are intact.
func (v *verifiedMemory) covers(at, size int) bool {
	from := v.origin + int64(at)
	to := from + int64(size)
	contains := func(e pagecache.Extent) bool { return e.From <= from && to <= e.To }
	if contains(v.other) || slices.ContainsFunc(v.runs[:v.count], contains) {
		return true
	}
	v.other = v.verify(from, to)
	return contains(v.other)
}

const (
	// resumeBytes is how far behind the frames that were verified last a position may lie for the verification to go on from there.
	resumeBytes = 256 << 10
	// frameReadBytes is how much is verified at once if the frames are small, and the page cache has that much.
	frameReadBytes = 32 << 10
)

// frameReader reads and verifies whole frames of one segment, and records the sums of their chunks.
type frameReader struct {
	summer
	log  *Log
	read readFunc
	end  message.Position // of the segment
	at   message.Position // of buf
	buf  []byte
}

var frameReaders = sync.Pool{New: func() any { return new(frameReader) }}

// readFrame verifies the frame that contains a position, and appends up to n of its bytes from there on. Damage is errBadFrame.
func (l *Log) readFrame(dst []byte, pos message.Position, n int, read readFunc) ([]byte, error) {
	r := frameReaders.Get().(*frameReader)
	defer func() {
		*r = frameReader{summer: summer{inner: r.inner}, buf: r.buf[:0]}
		frameReaders.Put(r)
	}()
	r.log, r.read, r.end = l, read, l.segmentAfter(pos+1)
	start := r.end - message.Position(l.opts.SegmentBytes)
	if last := l.lastVerified.Load(); last != nil && last.pos <= pos && last.pos >= max(start, pos-resumeBytes) {
		r.pos, r.crc, r.partial = last.pos, last.crc, last.partial
		if out, err := r.follow(dst, last.pos, pos, n); err == nil {
			return out, nil
		}
	}
	from, err := r.findHeader(max(start, pos-message.Position(l.limit)), pos)
	if err != nil {
		return dst, err
	}
	return r.follow(dst, from, pos, n)
}

// findHeader returns the position of the last header in [low, pos]. A body may imitate a header; Log.survey is not deceived by that.
func (r *frameReader) findHeader(low, pos message.Position) (message.Position, error) {
	for step := message.Position(pageBytes); pos >= low; step = min(4*step, scanBytes) {
		from := max(low, pos-step)
		b, err := r.bytes(from, int(min(pos+HeaderSize, r.end, r.log.Tail())-from))
		if err != nil {
			return 0, err
		}
		last := -1
		for at, ok := nextHeader(b, 0, from, r.end); ok; at, ok = nextHeader(b, at+1, from, r.end) {
			last = at
		}
		if last >= 0 {
			return from + message.Position(last), nil
		}
		pos = from - 1
	}
	return 0, errBadFrame
}

// follow verifies the frames from one on, and appends up to n bytes of the one that contains pos. It goes on until the sum of the last
// chunk of those is known, and through the frames that it has read anyway.
func (r *frameReader) follow(dst []byte, from, pos message.Position, n int) (out []byte, err error) {
	found := false
	for until := pos + 1; from < r.end && (from < until || r.hasFrame(from)); {
		var frame []byte
		var next message.Position
		if frame, next, err = r.frame(from); err != nil {
			break
		}
		if !found && pos < next {
			n = min(n, int(next-pos))
			stored := frame[min(int(pos-from), len(frame)):]
			stored = stored[:min(n, len(stored))]
			out, found = append(append(dst, stored...), make([]byte, n-len(stored))...), true // the body of a pad reads as zeros
			until = chunkEnd(pos + message.Position(n))
		}
		from = next
	}
	if !found {
		return dst, err
	}
	if r.pos == from {
		r.log.lastVerified.Store(&summer{pos: r.pos, crc: r.crc, partial: r.partial})
	}
	return out, nil
}

// hasFrame reports whether the buffer has all of the frame at a position.
func (r *frameReader) hasFrame(pos message.Position) bool {
	rest := r.at + message.Position(len(r.buf)) - pos
	return pos >= r.at && rest >= HeaderSize && int64(binary.BigEndian.Uint32(r.buf[pos-r.at+atLength:])) <= int64(rest)
}

// frame verifies the frame at a position, and returns its stored bytes and its end.
func (r *frameReader) frame(pos message.Position) (frame []byte, next message.Position, err error) {
	if r.end-pos < HeaderSize {
		if r.pos == pos {
			r.endSegment(r.log.sums)
		}
		return nil, r.end, nil
	}
	if frame, err = r.bytes(pos, HeaderSize); err != nil {
		return nil, 0, err
	}
	h, why := checkHeader(frame, pos, int64(r.end-pos))
	if why != "" || r.log.tooLong(&h) {
		return nil, 0, errBadFrame
	}
	if frame, err = r.bytes(pos, h.stored()); err != nil {
		return nil, 0, err
	}
	if !r.log.learn(&r.summer, &h, frame) {
		return nil, 0, errBadFrame
	}
	return frame, h.end(), nil
}

// learn reports whether a frame's CRC is right, and then records the sums of its chunks. Of a lost entry it marks what was not saved instead.
func (l *Log) learn(s *summer, h *Header, frame []byte) bool {
	if s.checksum(frame, h.Position) != binary.BigEndian.Uint32(frame[atCRC:]) {
		return false
	}
	if h.Flags&FlagLost != 0 {
		for _, span := range (&Frame{Header: *h, Payload: frame[HeaderSize:]}).unsaved() {
			l.MarkDamaged(span)
		}
		return true
	}
	s.record(l.sums, frame, h.Position)
	if h.Kind == KindPad {
		s.endSegment(l.sums)
	}
	return true
}

// bytes returns n bytes at a position. They are valid until the next call.
func (r *frameReader) bytes(pos message.Position, n int) (_ []byte, err error) {
	if pos >= r.at && pos+message.Position(n) <= r.at+message.Position(len(r.buf)) {
		return r.buf[pos-r.at:][:n], nil
	}
	rest := int(min(r.end, r.log.Tail()) - pos)
	if n < 0 || n > rest {
		return nil, errBadFrame
	}
	want := min(rest, max(n+HeaderSize, frameReadBytes))
	if !r.log.Resident(pos, want) {
		want = n
	}
	r.at = pos
	if r.buf, err = r.read(r.buf[:0], pos, want); err != nil {
		return nil, err
	}
	return r.buf[:n], nil
}

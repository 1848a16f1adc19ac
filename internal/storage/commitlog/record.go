package commitlog

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/metaqio/metaq/internal/base/buffers"
	"github.com/metaqio/metaq/internal/base/packed"
	"github.com/metaqio/metaq/message"
)

const (
	// MaxHead is how many bytes of a record can be read without knowing its size. Every record is longer.
	MaxHead = 90
	// sizeBytes is how much of a classic record message.RecordSize needs.
	sizeBytes = 8
)

// ReadRecord is Read for the record at a position, in the classic encoding. n is the size of that, or at most [MaxHead] for its beginning.
// Any goroutine may call it.
func (l *Log) ReadRecord(dst []byte, pos message.Position, n int) ([]byte, error) {
	if err := l.checkIntact(pos, 1); err != nil {
		return dst, err
	}
	out, err := l.readRecord(dst, pos, n, l.readIntact)
	if n > MaxHead && errors.Is(err, ErrDamaged) && !l.IsDamagedRecord(pos) { // its base is lost
		l.MarkDamaged(Span{pos, pos + 1})
	}
	if err != packed.ErrMalformed { //nolint:errorlint // it is not wrapped
		return out, err
	}
	return dst, fmt.Errorf("position %d of %s: %w", pos, l.pathOf(pos), err) // the bytes are intact, so the position or the size is wrong
}

// ResidentRecord reports whether the record at a position can be read without the disk. Any goroutine may call it.
func (l *Log) ResidentRecord(pos message.Position) bool {
	head, err := l.readRecord(nil, pos, 4, l.readResident)
	return err == nil && l.Resident(pos, l.clip(pos, int(binary.BigEndian.Uint32(head))))
}

// IsDamagedRecord reports whether the record at pos is marked as damaged. A damaged span covers a whole record or its first byte. Any
// goroutine may call it.
func (l *Log) IsDamagedRecord(pos message.Position) bool { return l.IsDamaged(pos, 1) }

// clip shortens a range to what can belong to the frame at its start.
func (l *Log) clip(pos message.Position, n int) int {
	return max(int(min(pos+message.Position(n), l.Tail(), l.segmentAfter(pos+1))-pos), 1)
}

// readRecord appends the first n bytes of a record, with a function that is like Log.readIntact.
func (l *Log) readRecord(dst []byte, pos message.Position, n int, read readFunc) ([]byte, error) {
	if n <= 0 {
		return read(dst, pos, n)
	}
	out, err := read(dst, pos, l.clip(pos, n))
	if err != nil {
		return dst, err
	}
	stored := out[len(dst):]
	if !packed.IsMember(stored) {
		if len(stored) < n {
			return dst, cmp.Or(l.readable(pos, n), packed.ErrMalformed) // no record exceeds its frame
		}
		return out, nil
	}
	var scratch buffers.Set
	defer scratch.Release()
	member := scratch.Take(packed.MaxBytes)[:0]
	if n > MaxHead {
		stored = append(member, stored[:min(len(stored), packed.MaxBytes)]...)
	} else if stored, err = read(member, pos, l.clip(pos, packed.MaxBytes)); err != nil {
		return dst, err
	}
	base, err := l.readBase(&scratch, pos, packed.Distance(stored), read)
	if err != nil {
		return dst, err
	}
	out, _ = base.Expand(dst, stored)
	if record := out[len(dst):]; n > MaxHead && len(record) != n || n <= MaxHead && !isWhole(record) {
		return dst, packed.ErrMalformed
	}
	return out[:len(dst)+n], nil
}

// isWhole reports whether the bytes expanded from a packed batch are a valid record with an intact body.
func isWhole(record []byte) bool {
	var r message.Record
	_, err := r.Parse(record)
	return err == nil && r.CheckBody() == nil
}

// readBase reads the base of the member at a position.
func (l *Log) readBase(scratch *buffers.Set, member message.Position, distance int, read readFunc) (base packed.Base, _ error) {
	if distance == 0 || int64(distance) > int64(member)%l.opts.SegmentBytes {
		return base, packed.ErrMalformed
	}
	pos := member - message.Position(distance)
	stored, err := read(scratch.Take(distance)[:0], pos, sizeBytes)
	if err != nil {
		return base, err
	}
	if len(stored) < sizeBytes {
		return base, packed.ErrMalformed
	}
	if stored, err = read(stored[:0], pos, int(min(binary.BigEndian.Uint32(stored), uint32(distance)))); err != nil {
		return base, err
	}
	if !base.Set(stored) || base.Position() != pos {
		return base, packed.ErrMalformed
	}
	return base, nil
}

package memory

import (
	"context"
	"errors"
	"io"

	"github.com/metaqio/metaq/internal/base/buffers"
)

// ErrShort ends a run of [Metered] that has to wait for more memory.
var ErrShort = errors.New("the work needs more memory")

// Meter counts the memory of work that must not wait halfway, because the work has a permit to read the disk, or has uncounted buffers. A
// nil Meter grants everything.
type Meter struct {
	reservation *Reservation
	used, paid  int64
	last        bool // the run gets what it needs
	short       bool
}

// Metered runs work that can be repeated. If a run is short of memory, its result is dropped. The request then waits for the next of the
// sizes, and the work runs again; the run after the last size gets whatever it needs. The memory of the final run stays in the context's
// reservation.
func Metered[T any](ctx context.Context, sizes []int64, work func(*Meter) (T, error)) (none T, _ error) {
	m := &Meter{reservation: From(ctx)}
	for i := 0; ; i++ {
		out, err := work(m)
		if !m.short {
			m.reservation.Give(m.paid - m.used)
			return out, err
		}
		m.reservation.Give(m.paid)
		if err := m.reservation.Take(ctx, sizes[i]); err != nil {
			return none, err
		}
		*m = Meter{reservation: m.reservation, paid: sizes[i], last: i == len(sizes)-1}
	}
}

// Use reports whether the work may allocate so many bytes. If not, the work should end soon.
func (m *Meter) Use(bytes int) bool {
	if m == nil {
		return true
	}
	switch more := m.used + int64(bytes) - m.paid; {
	case m.short:
		return false
	case more <= 0:
	case m.last:
		m.reservation.Add(more)
	case !m.reservation.TryTake(more):
		m.short = true
		return false
	}
	m.used += int64(bytes)
	m.paid = max(m.paid, m.used)
	return true
}

// Drop undoes Use for bytes that the work has discarded.
func (m *Meter) Drop(bytes int) {
	if m != nil {
		m.used -= int64(bytes)
	}
}

// Short reports whether Use has failed.
func (m *Meter) Short() bool { return m != nil && m.short }

// ReadAll reads to the end, but at most limit bytes. It counts its buffers while it reads; the caller counts the result. After an error it returns
// no data, but still the number of bytes read.
func (m *Meter) ReadAll(r io.Reader, limit int) (data []byte, read int, err error) {
	const firstPiece, largestPiece = 4 << 10, 1 << 20
	var pieces [][]byte
	var pooled buffers.Set
	defer pooled.Release()
	used := 0
	defer func() { m.Drop(used) }()
	for err == nil && read < limit {
		size, n := min(max(read, firstPiece), largestPiece, limit-read), 0
		if !m.Use(2 * size) { // the pieces are joined in the end
			return nil, read, ErrShort
		}
		piece := pooled.Take(size)
		for used += 2 * size; n < size && err == nil; { // io.ReadFull would hide the ErrUnexpectedEOF of a decompressor
			var more int
			more, err = r.Read(piece[n:])
			n += more
		}
		pieces, read = append(pieces, piece[:n]), read+n
	}
	if err != nil && !errors.Is(err, io.EOF) {
		return nil, read, err
	}
	if read == 0 {
		return nil, 0, nil
	}
	data = buffers.NewUncleared(read)[:0]
	for _, piece := range pieces {
		data = append(data, piece...)
	}
	return data, read, nil
}

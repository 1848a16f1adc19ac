package packed

import (
	"errors"

	"github.com/metaqio/metaq/message"
)

// ErrMalformed says that a member, or its base, cannot be read.
var ErrMalformed = errors.New("a packed record or its base is malformed")

// Expander expands members where they lie, and remembers the last base. The bytes must not change meanwhile. The zero value is ready.
type Expander struct {
	base  Base
	first *byte // of the base
}

// Expand is [Base.Expand] for the member at stored[at], whose base lies before it in stored.
func (e *Expander) Expand(dst, stored []byte, at int) (_ []byte, size int) {
	from := at - Distance(stored[at:])
	if from == at || from < 0 {
		return dst, 0
	}
	if e.first != &stored[from] {
		e.first = nil
		if !e.base.Set(stored[from:at]) {
			return dst, 0
		}
		e.first = &stored[from]
	}
	return e.base.Expand(dst, stored[at:])
}

// Reader reads a run of stored records from its start, in the classic encoding.
type Reader struct {
	stored   []byte
	at       int
	expander Expander
	expanded []byte
}

// NewReader begins a run.
func NewReader(stored []byte) *Reader { return &Reader{stored: stored} }

// Reset starts reading other stored records. Records that were returned before become invalid.
func (r *Reader) Reset(stored []byte) { *r = Reader{stored: stored, expanded: r.expanded[:0]} }

// Next returns the next record in the classic encoding. For a record that was not packed, only the size is checked.
func (r *Reader) Next() ([]byte, error) {
	rest := r.Rest()
	if len(rest) == 0 || !IsMember(rest) {
		size, err := message.RecordSize(rest)
		r.at += size
		return rest[:size], err
	}
	start, size := len(r.expanded), 0
	if r.expanded, size = r.expander.Expand(r.expanded, r.stored, r.at); size == 0 {
		return nil, ErrMalformed
	}
	r.at += size
	return r.expanded[start:len(r.expanded):len(r.expanded)], nil
}

// Parse is Next with [message.Record.Parse].
func (r *Reader) Parse(to *message.Record) error {
	record, err := r.Next()
	if err == nil {
		_, err = to.Parse(record)
	}
	return err
}

// Offset is how many stored bytes were read.
func (r *Reader) Offset() int { return r.at }

// Rest is the stored bytes that were not read.
func (r *Reader) Rest() []byte { return r.stored[r.at:] }

package packed

import (
	"math"

	"github.com/metaqio/metaq/message"
)

// A stream is what MetaQ's Go client gets for a pull: records as they are stored, where the base of each member is the last classic record before it.

// Extent has the sizes of the records of a stream that were measured so far.
type Extent struct {
	Records    int
	Stored     int // bytes
	Classic    int // bytes of the expanded records
	Properties int // bytes of the properties that a [Stream] has to copy
}

// Measurer adds up the sizes of a stream's records without expanding them. The zero value is at the start of a stream.
type Measurer struct {
	Extent
	base Base
	// Offset is the queue offset of the last record.
	Offset message.QueueOffset
}

// Next adds the record that stored bytes begin with, and reports whether that is well formed.
func (m *Measurer) Next(stored []byte) bool {
	if len(stored) == 0 || !IsMember(stored) {
		if !m.base.Set(stored) {
			return false
		}
		size := int(be.Uint32(stored))
		m.Records, m.Stored, m.Classic, m.Offset = m.Records+1, m.Stored+size, m.Classic+size, message.QueueOffset(be.Uint64(stored[offsetAt:]))
		return true
	}
	var d difference
	if m.Records == 0 || !d.read(&m.base, stored) {
		return false
	}
	m.Records, m.Stored, m.Classic = m.Records+1, m.Stored+d.size, m.Classic+d.classicSize(&m.base)
	if !m.base.differsOnlyInKey(&d) {
		m.Properties += d.properties()
	}
	m.Offset = message.QueueOffset(int64(be.Uint64(m.base.head[offsetAt:])) + d.offset)
	return true
}

// Stream parses a stream without expanding it: bodies stay where they are.
type Stream struct {
	// Patch belongs to the record that Next has returned last. If it is not zero, that record has the properties of its base.
	Patch KeyPatch

	rest       []byte
	properties []byte // of the members without a patch
	base       Base
	shared     []byte         // the base's properties, with the rest of the stream as their capacity
	first, own message.Record // the base, and the last member
}

// NewStream begins a stream, whose members' properties are appended to a slice.
func NewStream(stored, properties []byte) *Stream {
	return &Stream{rest: stored, properties: properties}
}

// More reports whether a further record follows.
func (s *Stream) More() bool { return len(s.rest) > 0 }

// Next returns the next record, whose slices stay valid. A member has the BodyCRC and the BornHost of its base. Its properties need
// [KeyPatch.Apply] before the unique key is read, and before they are extended.
func (s *Stream) Next() (*message.Record, error) {
	s.Patch = KeyPatch{}
	if len(s.rest) == 0 || !IsMember(s.rest) {
		return s.nextClassic()
	}
	var d difference
	if s.shared == nil || !d.read(&s.base, s.rest) {
		return nil, ErrMalformed
	}
	r, first := &s.own, &s.first
	if from := cap(s.shared) - cap(s.rest) + d.middleAt; from <= math.MaxUint16 && s.base.differsOnlyInKey(&d) {
		s.Patch, r.Properties = KeyPatch{to: uint16(d.prefix), from: uint16(from)}, s.shared
	} else {
		start := len(s.properties)
		s.properties = append(append(append(s.properties, s.shared[:d.prefix]...), d.middle...), s.shared[len(s.shared)-d.suffix:]...)
		r.Properties = s.properties[start:len(s.properties):len(s.properties)]
	}
	r.Body, s.rest = d.body, s.rest[d.size:]
	r.QueueID, r.Flag, r.BornTime = first.QueueID+int32(d.queue), first.Flag+int32(d.flag), first.BornTime+d.bornTime
	r.QueueOffset, r.Position = first.QueueOffset+message.QueueOffset(d.offset), first.Position+message.Position(d.distance)
	return r, nil
}

func (s *Stream) nextClassic() (*message.Record, error) {
	size, err := s.first.Parse(s.rest)
	if err != nil {
		return nil, err
	}
	if size < len(s.rest) && IsMember(s.rest[size:]) {
		if !s.base.Set(s.rest) {
			return nil, ErrMalformed
		}
		s.own, s.shared = s.first, s.rest[size-len(s.first.Properties):size]
	}
	s.rest = s.rest[size:]
	return &s.first, nil
}

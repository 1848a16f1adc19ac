package packed

import "github.com/metaqio/metaq/message"

// A stream is what MetaQ's Go client gets for a pull: records as they are stored, where the base of each member is the last classic record before it.

// Extent has the sizes of the records of a stream that were measured so far.
type Extent struct {
	Records    int
	Stored     int // bytes
	Classic    int // bytes of the expanded records
	Properties int // bytes of the members' properties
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
	m.Records, m.Stored, m.Classic, m.Properties = m.Records+1, m.Stored+d.size, m.Classic+d.classicSize(&m.base), m.Properties+d.properties()
	m.Offset = message.QueueOffset(int64(be.Uint64(m.base.head[offsetAt:])) + d.offset)
	return true
}

// Stream parses a stream without expanding it: bodies stay where they are.
type Stream struct {
	rest       []byte
	properties []byte // of the members
	base       Base
	first, own message.Record // the base, and the last member
}

// NewStream begins a stream, whose members' properties are appended to a slice.
func NewStream(stored, properties []byte) *Stream {
	return &Stream{rest: stored, properties: properties}
}

// Next returns the next record, whose slices stay valid. A member has the BodyCRC and the BornHost of its base.
func (s *Stream) Next() (*message.Record, error) {
	if len(s.rest) == 0 || !IsMember(s.rest) {
		size, err := s.first.Parse(s.rest)
		if err != nil {
			return nil, err
		}
		if size < len(s.rest) && IsMember(s.rest[size:]) {
			s.own = s.first
			if !s.base.Set(s.rest) {
				return nil, ErrMalformed
			}
		}
		s.rest = s.rest[size:]
		return &s.first, nil
	}
	var d difference
	if s.base.tail == nil || !d.read(&s.base, s.rest) {
		return nil, ErrMalformed
	}
	r, first, start := &s.own, &s.first, len(s.properties)
	s.properties = append(append(append(s.properties, first.Properties[:d.prefix]...), d.middle...), first.Properties[len(first.Properties)-d.suffix:]...)
	r.Body, r.Properties, s.rest = d.body, s.properties[start:len(s.properties):len(s.properties)], s.rest[d.size:]
	r.QueueID, r.Flag, r.BornTime = first.QueueID+int32(d.queue), first.Flag+int32(d.flag), first.BornTime+d.bornTime
	r.QueueOffset, r.Position = first.QueueOffset+message.QueueOffset(d.offset), first.Position+message.Position(d.distance)
	return r, nil
}

package entry

import (
	"encoding/binary"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/metaqio/metaq/message"
)

// Queued is a message that waits behind the earlier messages of its message group.
type Queued struct {
	Offset message.QueueOffset
	Place  Location
	Key    uint64 // hash of the message group; 0: the message has none
}

// PopFIFO is a pop by message group in one queue. It first appends the messages that were read to their message groups, then leases some.
type PopFIFO struct {
	Group, Topic string
	Queue        int32
	// The group's offset moves from From (-1: none) to Next. If the offset is elsewhere, the command has no effect. Equal values: nothing was read.
	From, Next message.QueueOffset
	Read       []Queued // by offset
	Filter     uint32   // hash of the filter that selected them; 0: no filter

	Leased          []message.QueueOffset // ascending
	Time, Invisible int64                 // ms
	Attempt         string                // names the request
	Repeat          bool                  // an earlier request with this name has leased the messages
}

// Kind implements Command.
func (*PopFIFO) Kind() Kind { return KindPopFIFO }

// AppendBody implements Command.
func (c *PopFIFO) AppendBody(dst []byte) []byte {
	dst = appendInt(appendString(appendString(dst, 1, c.Group), 2, c.Topic), 3, int64(c.Queue))
	dst = appendInt(appendInt(dst, 4, int64(c.From)), 5, int64(c.Next))
	if len(c.Read) > 0 {
		var read []byte
		var previous Queued
		for _, m := range c.Read {
			read = binary.BigEndian.AppendUint64(read, m.Key)
			read = AppendLocation(binary.AppendUvarint(read, uint64(m.Offset-previous.Offset)), previous.Place, m.Place)
			previous = m
		}
		dst = protowire.AppendBytes(protowire.AppendTag(dst, 6, protowire.BytesType), read)
	}
	dst = appendAscending(appendInt(dst, 7, int64(c.Filter)), 8, c.Leased)
	dst = appendInt(appendInt(dst, 9, c.Time), 10, c.Invisible)
	return appendBool(appendString(dst, 11, c.Attempt), 12, c.Repeat)
}

// ParseBody implements Command.
func (c *PopFIFO) ParseBody(b []byte) error {
	*c = PopFIFO{}
	var read, leased []byte
	err := fields(b, func(n protowire.Number, f field) {
		switch n {
		case 1:
			c.Group = f.str()
		case 2:
			c.Topic = f.str()
		case 3:
			c.Queue = f.int32()
		case 4:
			c.From = message.QueueOffset(f.num)
		case 5:
			c.Next = message.QueueOffset(f.num)
		case 6:
			read = f.bytes
		case 7:
			c.Filter = uint32(f.num)
		case 8:
			leased = f.bytes
		case 9:
			c.Time = f.int()
		case 10:
			c.Invisible = f.int()
		case 11:
			c.Attempt = f.str()
		case 12:
			c.Repeat = f.bool()
		}
	})
	if err == nil {
		c.Read, err = parseQueued(read)
	}
	if err == nil {
		c.Leased, err = parseAscending(leased)
	}
	return err
}

func parseQueued(b []byte) (list []Queued, err error) {
	for m := (Queued{}); len(b) > 0; list = append(list, m) {
		if len(b) < 8 {
			return nil, ErrMalformed
		}
		m.Key = binary.BigEndian.Uint64(b)
		if m.Offset, b, err = nextOffset(m.Offset, b[8:], len(list) == 0); err != nil {
			return nil, err
		}
		previous := m.Place
		if m.Place, b = previous.Next(b); b == nil || m.Place.Position < previous.Position {
			return nil, ErrMalformed
		}
	}
	return list, nil
}

// appendAscending writes offsets as their differences.
func appendAscending(dst []byte, n protowire.Number, offsets []message.QueueOffset) []byte {
	if len(offsets) == 0 {
		return dst
	}
	size, previous := 0, message.QueueOffset(0)
	for _, off := range offsets {
		size, previous = size+protowire.SizeVarint(uint64(off-previous)), off
	}
	dst, previous = protowire.AppendVarint(protowire.AppendTag(dst, n, protowire.BytesType), uint64(size)), 0
	for _, off := range offsets {
		dst, previous = protowire.AppendVarint(dst, uint64(off-previous)), off
	}
	return dst
}

func parseAscending(b []byte) (offsets []message.QueueOffset, err error) {
	for off := message.QueueOffset(0); len(b) > 0; offsets = append(offsets, off) {
		if off, b, err = nextOffset(off, b, len(offsets) == 0); err != nil {
			return nil, err
		}
	}
	return offsets, nil
}

// nextOffset reads the difference from the previous offset, which may be 0 only for the first.
func nextOffset(previous message.QueueOffset, b []byte, first bool) (next message.QueueOffset, rest []byte, err error) {
	d, n := binary.Uvarint(b)
	if next = previous + message.QueueOffset(d); n <= 0 || next < previous || next >= 1<<62 || d == 0 && !first {
		return 0, nil, ErrMalformed
	}
	return next, b[n:], nil
}

// RequeuePop returns a message whose lease has ended to its original position in its message group.
type RequeuePop struct {
	Group, Topic string
	Queue        int32
	Offset       message.QueueOffset
	Uncounted    bool // the delivery does not count as an attempt
}

// Kind implements Command.
func (*RequeuePop) Kind() Kind { return KindRequeuePop }

// AppendBody implements Command.
func (c *RequeuePop) AppendBody(dst []byte) []byte {
	dst = appendInt(appendString(appendString(dst, 1, c.Group), 2, c.Topic), 3, int64(c.Queue))
	return appendBool(appendInt(dst, 4, int64(c.Offset)), 5, c.Uncounted)
}

// ParseBody implements Command.
func (c *RequeuePop) ParseBody(b []byte) error {
	*c = RequeuePop{}
	return fields(b, func(n protowire.Number, f field) {
		switch n {
		case 1:
			c.Group = f.str()
		case 2:
			c.Topic = f.str()
		case 3:
			c.Queue = f.int32()
		case 4:
			c.Offset = message.QueueOffset(f.num)
		case 5:
			c.Uncounted = f.bool()
		}
	})
}

// FilterQueued records the result of a different filter for messages that wait in their message groups.
type FilterQueued struct {
	Group, Topic string
	Queue        int32
	Offsets      []message.QueueOffset // ascending
	Filter       uint32                // hash of the filter that selects them
	Drop         bool                  // no filter selects them: the group skips them
}

// Kind implements Command.
func (*FilterQueued) Kind() Kind { return KindFilterQueued }

// AppendBody implements Command.
func (c *FilterQueued) AppendBody(dst []byte) []byte {
	dst = appendInt(appendString(appendString(dst, 1, c.Group), 2, c.Topic), 3, int64(c.Queue))
	return appendBool(appendInt(appendAscending(dst, 4, c.Offsets), 5, int64(c.Filter)), 6, c.Drop)
}

// ParseBody implements Command.
func (c *FilterQueued) ParseBody(b []byte) error {
	*c = FilterQueued{}
	var offsets []byte
	err := fields(b, func(n protowire.Number, f field) {
		switch n {
		case 1:
			c.Group = f.str()
		case 2:
			c.Topic = f.str()
		case 3:
			c.Queue = f.int32()
		case 4:
			offsets = f.bytes
		case 5:
			c.Filter = uint32(f.num)
		case 6:
			c.Drop = f.bool()
		}
	})
	if err == nil {
		c.Offsets, err = parseAscending(offsets)
	}
	return err
}

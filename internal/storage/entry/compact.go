package entry

import (
	"encoding/binary"
	"fmt"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/metaqio/metaq/message"
)

// Compact removes superseded messages from a queue of a topic that keeps only the newest message of each key.
type Compact struct {
	Topic string
	Queue int32
	// Before is the offset up to which the queue is compacted with this, or earlier; Left is how many messages it has before that.
	Before message.QueueOffset
	Left   int64
	Gone   []Superseded // in ascending order
	// Marks is true if this entry starts the expiry time of the tombstones before the offset Tombstones, because no older message has their
	// keys. If Tombstones is 0, there are none.
	Marks      bool
	Tombstones message.QueueOffset
}

// Superseded identifies a message that compaction removes.
type Superseded struct {
	Offset   message.QueueOffset
	Position message.Position
}

// Kind implements Command.
func (*Compact) Kind() Kind { return KindCompact }

// AppendBody implements Command.
func (c *Compact) AppendBody(dst []byte) []byte {
	dst = appendString(dst, 2, c.Topic)
	dst = appendInt(dst, 3, int64(c.Queue))
	dst = appendInt(dst, 4, int64(c.Before))
	dst = appendInt(dst, 5, c.Left)
	dst = appendInt(appendBool(dst, 7, c.Marks), 8, int64(c.Tombstones))
	if len(c.Gone) == 0 {
		return dst
	}
	var packed []byte
	var last Superseded
	for _, g := range c.Gone {
		packed = binary.AppendUvarint(packed, uint64(g.Offset-last.Offset))
		packed = binary.AppendUvarint(packed, uint64(g.Position-last.Position))
		last = g
	}
	return protowire.AppendBytes(protowire.AppendTag(dst, 6, protowire.BytesType), packed)
}

// ParseBody implements Command.
func (c *Compact) ParseBody(b []byte) (err error) {
	*c = Compact{}
	malformed := fields(b, func(n protowire.Number, f field) {
		switch n {
		case 2:
			c.Topic = f.str()
		case 3:
			c.Queue = f.int32()
		case 4:
			c.Before = message.QueueOffset(f.int())
		case 5:
			c.Left = f.int()
		case 6:
			err = c.unpack(f.bytes)
		case 7:
			c.Marks = f.bool()
		case 8:
			c.Tombstones = message.QueueOffset(f.int())
		}
	})
	if malformed != nil {
		return malformed
	}
	return err
}

func (c *Compact) unpack(b []byte) error {
	var last Superseded
	for len(b) > 0 {
		off, n := binary.Uvarint(b)
		pos, m := binary.Uvarint(b[max(n, 0):])
		if n <= 0 || m <= 0 {
			return fmt.Errorf("%w: messages that are compacted", ErrMalformed)
		}
		last.Offset += message.QueueOffset(off)
		last.Position += message.Position(pos)
		c.Gone = append(c.Gone, last)
		b = b[n+m:]
	}
	return nil
}

package entry

import (
	"cmp"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/metaqio/metaq/message"
)

// Fence lists the members of a group that may continue from their own position in a queue after a reset, a seek or a subscription change.
type Fence struct {
	Queue int32
	// Version orders the fences of a queue: the event loops of a leader may append them in another order than they were made.
	Version int64
	// Until is where the queue ended at the last reset or seek, so no position from before that is further.
	Until   message.QueueOffset
	Members []Member
}

// Member is a client whose position is valid for the offset that is kept under a name: that of its group or subgroup.
type Member struct{ Client, Name string }

// Append appends the protobuf encoding.
func (c *Fence) Append(dst []byte) []byte {
	dst = appendInt(appendInt(appendInt(dst, 1, int64(c.Queue)), 2, c.Version), 3, int64(c.Until))
	for _, m := range c.Members {
		dst = protowire.AppendBytes(protowire.AppendTag(dst, 4, protowire.BytesType), appendString(appendString(nil, 1, m.Client), 2, m.Name))
	}
	return dst
}

// ParseFence reads what [Fence.Append] wrote.
func ParseFence(b []byte) (*Fence, error) {
	var c Fence
	var inner error
	err := fields(b, func(n protowire.Number, f field) {
		switch n {
		case 1:
			c.Queue = f.int32()
		case 2:
			c.Version = f.int()
		case 3:
			c.Until = message.QueueOffset(f.int())
		case 4:
			var m Member
			inner = cmp.Or(inner, fields(f.bytes, m.parse))
			c.Members = append(c.Members, m)
		}
	})
	return &c, cmp.Or(err, inner)
}

func (m *Member) parse(n protowire.Number, f field) {
	switch n {
	case 1:
		m.Client = f.str()
	case 2:
		m.Name = f.str()
	}
}

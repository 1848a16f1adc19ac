package entry

import (
	"cmp"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/metaqio/metaq/message"
)

// FormatBranches is the data format with XA branches.
const FormatBranches = 11

// Lease identifies a popped message that is leased to a group.
type Lease struct {
	Group, Topic string
	Queue        int32
	Offset       message.QueueOffset
	Time         int64 // ms, as its receipt says
}

// PrepareBranch stores the work of an XA branch until the branch ends. The commands that pin its leases are in the same entry.
type PrepareBranch struct {
	XID      string
	Digest   uint64   // of the work, to tell a repeated request from another one
	Owner    string   // the user; "": anonymous
	Messages [][]byte `json:"-"` // records with their topic and queue, and without offset or position
	Leases   []Lease
}

// Kind implements Command.
func (*PrepareBranch) Kind() Kind { return KindPrepareBranch }

// AppendBody implements Command.
func (c *PrepareBranch) AppendBody(dst []byte) []byte {
	dst = appendString(appendInt(appendString(dst, 1, c.XID), 2, int64(c.Digest)), 3, c.Owner)
	for _, m := range c.Messages {
		dst = protowire.AppendBytes(protowire.AppendTag(dst, 4, protowire.BytesType), m)
	}
	var b []byte
	for _, l := range c.Leases {
		b = appendString(appendString(b[:0], 1, l.Group), 2, l.Topic)
		b = appendInt(appendInt(appendInt(b, 3, int64(l.Queue)), 4, int64(l.Offset)), 5, l.Time)
		dst = protowire.AppendBytes(protowire.AppendTag(dst, 5, protowire.BytesType), b)
	}
	return dst
}

// ParseBody implements Command.
func (c *PrepareBranch) ParseBody(b []byte) error {
	*c = PrepareBranch{}
	var inner error
	err := fields(b, func(n protowire.Number, f field) {
		switch n {
		case 1:
			c.XID = f.str()
		case 2:
			c.Digest = f.num
		case 3:
			c.Owner = f.str()
		case 4:
			c.Messages = append(c.Messages, append([]byte{}, f.bytes...))
		case 5:
			var l Lease
			inner = cmp.Or(inner, l.parse(f.bytes))
			c.Leases = append(c.Leases, l)
		}
	})
	return cmp.Or(err, inner)
}

func (l *Lease) parse(b []byte) error {
	return fields(b, func(n protowire.Number, f field) {
		switch n {
		case 1:
			l.Group = f.str()
		case 2:
			l.Topic = f.str()
		case 3:
			l.Queue = f.int32()
		case 4:
			l.Offset = message.QueueOffset(f.num)
		case 5:
			l.Time = f.int()
		}
	})
}

// EndBranch commits an XA branch, prepared or not, or rolls it back. Its messages and the commands for its leases are in the same entry.
type EndBranch struct {
	XID      string
	Digest   uint64
	Decision Decision // Commit or Rollback
	// Heuristic is true if an operator has decided. The branch stays listed until it is ended again without this flag.
	Heuristic bool
	Actor     string // of a heuristic decision
}

// Kind implements Command.
func (*EndBranch) Kind() Kind { return KindEndBranch }

// AppendBody implements Command.
func (c *EndBranch) AppendBody(dst []byte) []byte {
	dst = appendInt(appendInt(appendString(dst, 1, c.XID), 2, int64(c.Digest)), 3, int64(c.Decision))
	return appendString(appendBool(dst, 4, c.Heuristic), 15, c.Actor)
}

// ParseBody implements Command.
func (c *EndBranch) ParseBody(b []byte) error {
	*c = EndBranch{}
	return fields(b, func(n protowire.Number, f field) {
		switch n {
		case 1:
			c.XID = f.str()
		case 2:
			c.Digest = f.num
		case 3:
			c.Decision = Decision(f.num)
		case 4:
			c.Heuristic = f.bool()
		case 15:
			c.Actor = f.str()
		}
	})
}

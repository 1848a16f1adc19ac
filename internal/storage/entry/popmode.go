package entry

import "google.golang.org/protobuf/encoding/protowire"

// PopMode says how the members of a group are to consume a topic when they ask the
// server (RocketMQ: setConsumeMode).
type PopMode struct {
	Group, Topic string
	Pop          bool  // else they pull
	Share        int32 // how many further members share the queues of one; 0 or less: all share all
	Actor        string
}

// Kind implements Command.
func (*PopMode) Kind() Kind { return KindPopMode }

// AppendBody implements Command.
func (c *PopMode) AppendBody(dst []byte) []byte {
	dst = appendString(appendString(dst, 1, c.Group), 2, c.Topic)
	dst = appendInt(appendBool(dst, 3, c.Pop), 4, int64(c.Share))
	return appendString(dst, 15, c.Actor)
}

// ParseBody implements Command.
func (c *PopMode) ParseBody(b []byte) error {
	*c = PopMode{}
	return fields(b, func(n protowire.Number, f field) {
		switch n {
		case 1:
			c.Group = f.str()
		case 2:
			c.Topic = f.str()
		case 3:
			c.Pop = f.bool()
		case 4:
			c.Share = f.int32()
		case 15:
			c.Actor = f.str()
		}
	})
}

package entry

import "google.golang.org/protobuf/encoding/protowire"

// OwnQueues records which client consumes queues of a topic in order for its group. An empty client releases the queues. The command is
// written when the owner changes, and in a cluster also when a lease is renewed.
type OwnQueues struct {
	Group, Topic string
	Queues       []int32
	Client       string
}

// Kind implements Command.
func (*OwnQueues) Kind() Kind { return KindOwnQueues }

// AppendBody implements Command.
func (c *OwnQueues) AppendBody(dst []byte) []byte {
	dst = appendString(appendString(dst, 1, c.Group), 2, c.Topic)
	if len(c.Queues) > 0 {
		size := 0
		for _, q := range c.Queues {
			size += protowire.SizeVarint(uint64(q))
		}
		dst = protowire.AppendVarint(protowire.AppendTag(dst, 3, protowire.BytesType), uint64(size))
		for _, q := range c.Queues {
			dst = protowire.AppendVarint(dst, uint64(q))
		}
	}
	return appendString(dst, 4, c.Client)
}

// ParseBody implements Command.
func (c *OwnQueues) ParseBody(b []byte) error {
	*c = OwnQueues{}
	return fields(b, func(n protowire.Number, f field) {
		switch n {
		case 1:
			c.Group = f.str()
		case 2:
			c.Topic = f.str()
		case 3:
			for b := f.bytes; len(b) > 0; {
				v, k := protowire.ConsumeVarint(b)
				if k < 0 {
					break
				}
				c.Queues, b = append(c.Queues, int32(v)), b[k:]
			}
		case 4:
			c.Client = f.str()
		}
	})
}

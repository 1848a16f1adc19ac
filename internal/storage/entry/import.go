package entry

import "google.golang.org/protobuf/encoding/protowire"

// FormatImport is the data format that is needed once another broker is imported.
const FormatImport = 9

// SkipOffsets makes queues continue at higher offsets. A queue that is not compacted drops its earlier messages.
type SkipOffsets struct {
	Topic string
	Items []QueueAt // the offsets of the next messages
}

// Kind implements Command.
func (*SkipOffsets) Kind() Kind { return KindSkipOffsets }

// AppendBody implements Command.
func (c *SkipOffsets) AppendBody(dst []byte) []byte { return appendOffsets(dst, "", c.Topic, c.Items) }

// ParseBody implements Command.
func (c *SkipOffsets) ParseBody(b []byte) error {
	*c = SkipOffsets{}
	var group string
	return fields(b, func(n protowire.Number, f field) { parseOffsets(n, f, &group, &c.Topic, &c.Items) })
}

// Backdate says that messages of its entry have older store times than the entry.
type Backdate struct {
	Oldest int64 // ms
}

// Kind implements Command.
func (*Backdate) Kind() Kind { return KindBackdate }

// AppendBody implements Command.
func (c *Backdate) AppendBody(dst []byte) []byte { return appendInt(dst, 1, c.Oldest) }

// ParseBody implements Command.
func (c *Backdate) ParseBody(b []byte) error {
	*c = Backdate{}
	return fields(b, func(n protowire.Number, f field) {
		if n == 1 {
			c.Oldest = f.int()
		}
	})
}

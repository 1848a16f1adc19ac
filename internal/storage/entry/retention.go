package entry

import (
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/metaqio/metaq/message"
)

// DropLog records that retention has expired the log before a position. Those segments may be deleted, and no queue refers to them.
type DropLog struct {
	Before message.Position
	Reason string
}

// Kind implements Command.
func (*DropLog) Kind() Kind { return KindDropLog }

// AppendBody implements Command.
func (c *DropLog) AppendBody(dst []byte) []byte {
	return appendString(appendInt(dst, 1, int64(c.Before)), 2, c.Reason)
}

// ParseBody implements Command.
func (c *DropLog) ParseBody(b []byte) error {
	*c = DropLog{}
	return fields(b, func(n protowire.Number, f field) {
		switch n {
		case 1:
			c.Before = message.Position(f.num)
		case 2:
			c.Reason = f.str()
		}
	})
}

// TrimQueues records that a topic's own retention has expired the messages before given offsets of its queues.
type TrimQueues struct {
	Topic  string
	Items  []QueueAt // the smallest offsets that are left
	Reason string
}

// Kind implements Command.
func (*TrimQueues) Kind() Kind { return KindTrimQueues }

// AppendBody implements Command.
func (c *TrimQueues) AppendBody(dst []byte) []byte {
	return appendString(appendOffsets(dst, "", c.Topic, c.Items), 5, c.Reason)
}

// ParseBody implements Command.
func (c *TrimQueues) ParseBody(b []byte) error {
	*c = TrimQueues{}
	var group string
	return fields(b, func(n protowire.Number, f field) {
		parseOffsets(n, f, &group, &c.Topic, &c.Items)
		if n == 5 {
			c.Reason = f.str()
		}
	})
}

// FormatRetention is the data format of a topic that outlives the log without an archive, has changed its cleanup policy, or has its own times for compaction.
const FormatRetention = 19

// FormatAwaited is the data format of a topic that is retained for awaited messages without [KeepUnconsumed]. Earlier releases would delete them.
const FormatAwaited = 20

// HasOwnRetention reports whether the attributes of a topic limit the age or the size of its messages.
func HasOwnRetention(attributes map[string]string) bool {
	return attributes[AttributeRetentionTime] != "" || LimitsSize(attributes)
}

// AttributeUnconsumed says whether retention deletes awaited messages; without it, only the topic's own retention does.
// KeepUnconsumed needs [FormatRouting].
const (
	AttributeUnconsumed = "retention.unconsumed"
	DeleteUnconsumed    = "delete"
	KeepUnconsumed      = "keep"
)

// KeepsUnconsumed reports whether even the topic's own retention spares the messages that a group has not finished.
func (t *Topic) KeepsUnconsumed() bool { return t.Attributes[AttributeUnconsumed] == KeepUnconsumed }

// RetainTopic sets whether a topic's messages survive a later [DropLog].
type RetainTopic struct {
	Topic string
	// Retained says that each replica copies the topic's messages before it deletes their segment.
	Retained bool
	// Start is the start of the log. Earlier messages of a topic that becomes retained stay deleted.
	Start message.Position
	// Compacted lets [Compact] remove messages from now on. It cannot be taken back.
	Compacted bool
}

// Kind implements Command.
func (*RetainTopic) Kind() Kind { return KindRetainTopic }

// AppendBody implements Command.
func (c *RetainTopic) AppendBody(dst []byte) []byte {
	return appendInt(appendBool(appendBool(appendString(dst, 1, c.Topic), 2, c.Retained), 3, c.Compacted), 4, int64(c.Start))
}

// ParseBody implements Command.
func (c *RetainTopic) ParseBody(b []byte) error {
	*c = RetainTopic{}
	return fields(b, func(n protowire.Number, f field) {
		switch n {
		case 1:
			c.Topic = f.str()
		case 2:
			c.Retained = f.bool()
		case 3:
			c.Compacted = f.bool()
		case 4:
			c.Start = message.Position(f.int())
		}
	})
}

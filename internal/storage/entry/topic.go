package entry

import (
	"maps"

	"google.golang.org/protobuf/encoding/protowire"
)

// Topic is the configuration of a topic (RocketMQ's TopicConfig).
type Topic struct {
	Name string
	// ID tells this topic from earlier and later ones of its name; 0: none. See [Recreated].
	ID          uint64 `json:",omitempty,string"`
	ReadQueues  int32
	WriteQueues int32
	// Perm has the bits 1 INHERIT, 2 WRITE, 4 READ.
	Perm       int32
	MultiTag   bool // topicFilterType MULTI_TAG
	SysFlag    int32
	Order      bool
	Attributes map[string]string
	// Shards has the configuration on each shard that has the topic, unless all shards have the same. The fields above are then those of the shard
	// that stores the row, and zero if that shard does not have the topic.
	Shards map[string]Topic `json:",omitempty"`
}

// AttributeCleanup is the topic attribute for the cleanup policy: delete all old messages, or only those superseded by a newer one with the
// same key. See RocketMQ's TopicAttributes.
const (
	AttributeCleanup = "cleanup.policy"
	Compaction       = "COMPACTION"
)

// Compacted reports whether the topic keeps the newest message of each key.
func (t *Topic) Compacted() bool { return t.Attributes[AttributeCleanup] == Compaction }

// AttributePartitioner names the function by which a key chooses its queue: see package orderkey. It needs FormatPartitioner, because earlier
// releases would choose other queues.
const (
	AttributePartitioner = "partitioner"
	FormatPartitioner    = 20
)

// AttributeTimestampType says which time Kafka's clients see as the timestamp of a topic's messages: the born time with CreateTime, which
// is the default, or the store time with LogAppendTime. LogAppendTime needs [FormatRetention], because earlier releases would ignore it.
const (
	AttributeTimestampType = "message.timestamp.type"
	CreateTime             = "CreateTime"
	LogAppendTime          = "LogAppendTime"
)

// UsesAppendTime reports whether Kafka's clients see the store times of the topic's messages.
func (t *Topic) UsesAppendTime() bool { return t.Attributes[AttributeTimestampType] == LogAppendTime }

// Equal reports whether both have the same configuration. The ID is no part of that.
func (t *Topic) Equal(o *Topic) bool {
	return t.Name == o.Name && t.ReadQueues == o.ReadQueues && t.WriteQueues == o.WriteQueues && t.Perm == o.Perm &&
		t.MultiTag == o.MultiTag && t.SysFlag == o.SysFlag && t.Order == o.Order && maps.Equal(t.Attributes, o.Attributes) &&
		maps.EqualFunc(t.Shards, o.Shards, func(a, b Topic) bool { return a.Equal(&b) })
}

// PutTopic creates a topic or replaces its configuration. Queues are never taken away.
type PutTopic struct {
	Topic Topic
	Actor string // who asked for it; empty for automatic creation
}

// Kind implements Command.
func (*PutTopic) Kind() Kind { return KindPutTopic }

// AppendBody implements Command.
func (c *PutTopic) AppendBody(dst []byte) []byte {
	dst = c.Topic.AppendFields(dst)
	return appendString(dst, 15, c.Actor)
}

// AppendFields appends the topic's fields 1 to 10; views store topics in this form.
func (t *Topic) AppendFields(dst []byte) []byte {
	dst = appendString(dst, 1, t.Name)
	dst = appendInt(dst, 2, int64(t.ReadQueues))
	dst = appendInt(dst, 3, int64(t.WriteQueues))
	dst = appendInt(dst, 4, int64(t.Perm))
	dst = appendBool(dst, 5, t.MultiTag)
	dst = appendInt(dst, 6, int64(t.SysFlag))
	dst = appendBool(dst, 7, t.Order)
	dst = t.appendShards(appendMap(dst, 8, t.Attributes))
	return appendInt(dst, 10, int64(t.ID))
}

func (t *Topic) set(n protowire.Number, f field) (err error) {
	switch n {
	case 1:
		t.setName(f.str())
	case 2:
		t.ReadQueues = f.int32()
	case 3:
		t.WriteQueues = f.int32()
	case 4:
		t.Perm = f.int32()
	case 5:
		t.MultiTag = f.bool()
	case 6:
		t.SysFlag = f.int32()
	case 7:
		t.Order = f.bool()
	case 8:
		if t.Attributes == nil {
			t.Attributes = map[string]string{}
		}
		err = parseMapEntry(t.Attributes, f.bytes)
	case 9:
		err = t.parseShard(f.bytes)
	case 10:
		t.ID = f.num
	}
	return err
}

// ParseFields reads what AppendFields wrote.
func (t *Topic) ParseFields(b []byte) error {
	*t = Topic{}
	return parse(b, t.set)
}

// ParseBody implements Command.
func (c *PutTopic) ParseBody(b []byte) error {
	*c = PutTopic{}
	return parse(b, func(n protowire.Number, f field) error {
		if n == 15 {
			c.Actor = f.str()
			return nil
		}
		return c.Topic.set(n, f)
	})
}

// parse is fields with setters that may fail.
func parse(b []byte, set func(protowire.Number, field) error) error {
	var first error
	err := fields(b, func(n protowire.Number, f field) {
		if e := set(n, f); e != nil && first == nil {
			first = e
		}
	})
	if err != nil {
		return err
	}
	return first
}

// DeleteTopic removes a topic with its queues and the offsets that groups have in it.
type DeleteTopic struct {
	Name  string
	Actor string
}

// Kind implements Command.
func (*DeleteTopic) Kind() Kind { return KindDeleteTopic }

// AppendBody implements Command.
func (c *DeleteTopic) AppendBody(dst []byte) []byte {
	return appendString(appendString(dst, 1, c.Name), 15, c.Actor)
}

// ParseBody implements Command.
func (c *DeleteTopic) ParseBody(b []byte) error {
	*c = DeleteTopic{}
	return fields(b, func(n protowire.Number, f field) {
		switch n {
		case 1:
			c.Name = f.str()
		case 15:
			c.Actor = f.str()
		}
	})
}

// PutLights creates light queues. A light queue stores no messages of its own, but indexes messages of other topics that name it.
type PutLights struct{ Names []string }

// Kind implements Command.
func (*PutLights) Kind() Kind { return KindPutLights }

// AppendBody implements Command.
func (c *PutLights) AppendBody(dst []byte) []byte {
	for _, name := range c.Names {
		dst = appendString(dst, 1, name)
	}
	return dst
}

// ParseBody implements Command.
func (c *PutLights) ParseBody(b []byte) error {
	*c = PutLights{}
	return fields(b, func(n protowire.Number, f field) {
		if n == 1 {
			c.Names = append(c.Names, f.str())
		}
	})
}

// The attribute of a topic that names the type of its messages, the type whose message groups are ordered, and that of a parent of lite topics.
const (
	AttributeMessageType = "message.type"
	TypeFIFO             = "FIFO"
	TypeLite             = "LITE"
)

// FIFO reports whether the topic has that type.
func (t *Topic) FIFO() bool { return t.Attributes[AttributeMessageType] == TypeFIFO }

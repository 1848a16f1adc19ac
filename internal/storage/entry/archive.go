package entry

import (
	"errors"
	"math"
	"time"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/metaqio/metaq/message"
)

// The data formats that the archive's commands and compressed segments need.
const (
	FormatArchive    = 16
	FormatCompressed = 17
)

// AttributeRetentionTime is how long a topic keeps its messages: a duration like 24h, or RetentionForever.
const (
	AttributeRetentionTime = "retention.time"
	RetentionForever       = "forever"
)

// AttributeRetentionBytes limits the size of a topic in a shard, for all its queues together.
const AttributeRetentionBytes = "retention.bytes"

// AttributeQueueBytes limits the size of each queue of a topic, as Kafka's retention.bytes limits each partition. It needs FormatQueueBytes.
const (
	AttributeQueueBytes = "retention.queue.bytes"
	FormatQueueBytes    = 20
)

// LimitsSize reports whether the attributes of a topic limit its size, or that of its queues.
func LimitsSize(attributes map[string]string) bool {
	return attributes[AttributeRetentionBytes] != "" || attributes[AttributeQueueBytes] != ""
}

// Forever is the duration of RetentionForever.
const Forever = time.Duration(math.MaxInt64)

// RetentionTime reads that attribute; 0 if it is missing, or no duration.
func RetentionTime(attributes map[string]string) time.Duration {
	text, ok := attributes[AttributeRetentionTime]
	if !ok {
		return 0
	}
	if text == RetentionForever {
		return Forever
	}
	d, _ := time.ParseDuration(text)
	return max(d, 0)
}

// Object describes an object of the archive. It has the messages of one topic between two positions.
type Object struct {
	Name           string
	Bytes          int64 // of the file
	TableBytes     int64 // of the file's end, from its table on
	Messages       int64
	First, Last    message.Position
	Oldest, Newest int64     // store times in ms
	Ends           []QueueAt // the offsets behind its messages
}

// Append appends the protobuf encoding.
func (o *Object) Append(dst []byte) []byte {
	dst = appendOffsets(dst, o.Name, "", o.Ends)
	for i, n := range [...]int64{o.Bytes, o.TableBytes, o.Messages, int64(o.First), int64(o.Last), o.Oldest, o.Newest} {
		dst = appendInt(dst, protowire.Number(5+i), n)
	}
	return dst
}

// Parse reads what Append wrote.
func (o *Object) Parse(b []byte) error {
	*o = Object{}
	numbers := [...]*int64{&o.Bytes, &o.TableBytes, &o.Messages, (*int64)(&o.First), (*int64)(&o.Last), &o.Oldest, &o.Newest}
	var unused string
	return fields(b, func(n protowire.Number, f field) {
		parseOffsets(n, f, &o.Name, &unused, &o.Ends)
		if i := int(n) - 5; i >= 0 && i < len(numbers) {
			*numbers[i] = f.int()
		}
	})
}

// PlanObject gives a topic a series of objects, unless it has one, and announces an upload. An object that is planned and never added is an orphan.
type PlanObject struct {
	Topic string
	Name  string // may be empty
	// Restart replaces the topic's series by an empty one, and deletes no object. It needs FormatRetention.
	Restart bool
}

// Kind implements Command.
func (*PlanObject) Kind() Kind { return KindPlanObject }

// AppendBody implements Command.
func (c *PlanObject) AppendBody(dst []byte) []byte {
	return appendBool(appendString(appendString(dst, 1, c.Topic), 2, c.Name), 3, c.Restart)
}

// ParseBody implements Command.
func (c *PlanObject) ParseBody(b []byte) error {
	*c = PlanObject{}
	return fields(b, func(n protowire.Number, f field) {
		switch n {
		case 1:
			c.Topic = f.str()
		case 2:
			c.Name = f.str()
		case 3:
			c.Restart = f.num != 0
		}
	})
}

// AddObject says that the archive has a planned object, the next of a series.
type AddObject struct {
	Series uint64
	Starts []QueueAt // the offsets of its first messages
	Object Object
}

// Kind implements Command.
func (*AddObject) Kind() Kind { return KindAddObject }

// AppendBody implements Command.
func (c *AddObject) AppendBody(dst []byte) []byte {
	return appendString(appendInt(appendOffsets(dst, "", "", c.Starts), 5, int64(c.Series)), 6, string(c.Object.Append(nil)))
}

// ParseBody implements Command.
func (c *AddObject) ParseBody(b []byte) error {
	*c = AddObject{}
	var bad error
	err := fields(b, func(n protowire.Number, f field) {
		switch n {
		case 3, 4:
			c.Starts = parseItems(n, f, c.Starts)
		case 5:
			c.Series = f.num
		case 6:
			bad = c.Object.Parse(f.bytes)
		}
	})
	return errors.Join(err, bad)
}

// ExpireObjects records that no queue refers to a range of a series' objects any more. Their grace period begins.
type ExpireObjects struct {
	Series          uint64
	From, Before    int64
	Bytes, Messages int64 // of these objects
}

// Kind implements Command.
func (*ExpireObjects) Kind() Kind { return KindExpireObjects }

// AppendBody implements Command.
func (c *ExpireObjects) AppendBody(dst []byte) []byte {
	for i, n := range [...]int64{int64(c.Series), c.From, c.Before, c.Bytes, c.Messages} {
		dst = appendInt(dst, protowire.Number(1+i), n)
	}
	return dst
}

// ParseBody implements Command.
func (c *ExpireObjects) ParseBody(b []byte) error {
	*c = ExpireObjects{}
	numbers := [...]*int64{&c.From, &c.Before, &c.Bytes, &c.Messages}
	return fields(b, func(n protowire.Number, f field) {
		if i := int(n) - 2; i == -1 {
			c.Series = f.num
		} else if i >= 0 && i < len(numbers) {
			*numbers[i] = f.int()
		}
	})
}

// ForgetObjects records that an orphan, or the expired objects of a series before a number, have been deleted.
type ForgetObjects struct {
	Series uint64
	Before int64
	Orphan string
}

// Kind implements Command.
func (*ForgetObjects) Kind() Kind { return KindForgetObjects }

// AppendBody implements Command.
func (c *ForgetObjects) AppendBody(dst []byte) []byte {
	return appendString(appendInt(appendInt(dst, 1, int64(c.Series)), 2, c.Before), 3, c.Orphan)
}

// ParseBody implements Command.
func (c *ForgetObjects) ParseBody(b []byte) error {
	*c = ForgetObjects{}
	return fields(b, func(n protowire.Number, f field) {
		switch n {
		case 1:
			c.Series = f.num
		case 2:
			c.Before = f.int()
		case 3:
			c.Orphan = f.str()
		}
	})
}

// DisownObjects records that all existing objects belong to the cluster from which this one was restored. They are read, but never deleted.
type DisownObjects struct{}

// Kind implements Command.
func (*DisownObjects) Kind() Kind { return KindDisownObjects }

// AppendBody implements Command.
func (*DisownObjects) AppendBody(dst []byte) []byte { return dst }

// ParseBody implements Command.
func (*DisownObjects) ParseBody(b []byte) error { return fields(b, func(protowire.Number, field) {}) }

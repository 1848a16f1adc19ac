package sending

import (
	"fmt"
	"strconv"

	"github.com/metaqio/metaq/internal/broker/flow/limitconfig"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/view/topic"
	"github.com/metaqio/metaq/message"
)

// AttributeMessageType is the attribute of a topic that says what its messages are like; see RocketMQ's TopicAttributes.
const AttributeMessageType = entry.AttributeMessageType

// Types of messages, as attribute message.type has them.
const (
	TypeNormal      = "NORMAL"
	TypeFIFO        = entry.TypeFIFO
	TypeDelay       = "DELAY"
	TypeTransaction = "TRANSACTION"
	TypePriority    = "PRIORITY"
	TypeLite        = entry.TypeLite
	TypeMixed       = "MIXED"       // of a topic: any
	TypeUnspecified = "UNSPECIFIED" // of a topic: any
)

// TopicTypes are the types that tools offer for a topic.
var TopicTypes = []string{TypeNormal, TypeFIFO, TypeDelay, TypeTransaction, TypePriority, TypeLite, TypeMixed}

// messageType derives the type of a message from its properties.
func (s *scanned) messageType() string {
	switch {
	case s.half:
		return TypeTransaction
	case s.delay > 0 || s.timer != 0:
		return TypeDelay
	case s.sharded:
		return TypeFIFO
	case s.priority:
		return TypePriority
	case s.lite:
		return TypeLite
	}
	return TypeNormal
}

// rules are what a topic's attributes ask of its messages. Most topics have none.
type rules struct {
	kind string // "": any
	keys bool   // they need KEYS
	size int64  // of a body at most; 0: any

	strictTags bool // ambiguous tags are refused
}

func rulesOf(t *topic.Topic) (r rules) {
	if len(t.Attributes) == 0 {
		return r
	}
	return rules{kind: RequiredType(&t.Topic), keys: t.Compacted(), size: limitconfig.SizeOf(t.Attributes), strictTags: t.Attributes[AttributeTagPolicy] == TagsStrict}
}

// RequiredType returns the type of the messages that a topic is for, or "" if it is for all.
func RequiredType(t *entry.Topic) string {
	if kind := t.Attributes[AttributeMessageType]; kind != TypeMixed && kind != TypeUnspecified {
		return kind
	}
	return ""
}

// checkSize refuses a body above the limit of a topic; 0 is no limit.
func checkSize(topic string, limit int64, body []byte) error {
	if limit == 0 || int64(len(body)) <= limit {
		return nil
	}
	return &refusal.Error{Reason: refusal.MessageIllegal, Limit: limitconfig.Size, Text: fmt.Sprintf("the message body has %d bytes, the limit of topic %s is %d (%s)",
		len(body), topic, limit, limitconfig.Size)}
}

// checkRules refuses a message that violates the rules of its topic.
func (p *Pass) checkRules(r *Request, d *destination, body, props []byte, info *scanned) error {
	if r.SentBytes == 0 || int64(r.SentBytes) > d.rules.size { // otherwise the whole batch is within the limit
		if err := checkSize(d.owner, d.rules.size, body); err != nil {
			return err
		}
	}
	if err := checkTag(r, d, info.tag(props)); err != nil {
		return err
	}
	if d.rules.keys && info.keysLen == 0 {
		return refusal.New(refusal.MessageIllegal, "topic %s keeps the newest message of each key (cleanup.policy=COMPACTION), so a message needs a key (KEYS)", d.topic.Name)
	}
	kind, next := info.messageType(), ""
	switch {
	case d.rules.kind == "" || kind == d.rules.kind:
		return nil
	case r.Caller != nil && r.Caller.Traits().ChecksMessageTypes: // as at RocketMQ's proxy
		next = fmt.Sprintf("send it to a topic of that type, or remove the topic's type with `metaq topic update %s --attribute message.type=`", d.topic.Name)
	case p.tx.Config.CheckTypes:
		next = "check-message-types looks at it"
	default:
		return nil
	}
	return &refusal.Error{
		Reason: refusal.MessageIllegal, Detail: refusal.WrongType,
		Text: fmt.Sprintf("topic %s is for messages of type %s (message.type), this one is %s; %s", d.topic.Name, d.rules.kind, kind, next),
	}
}

// rank returns the queue for a message's priority; a higher priority gets a higher queue number. For a message of another type it removes
// the priority, which means nothing there.
func (p *Pass) rank(r *Request, d *destination, queueID int32, info *scanned) int32 {
	if info.messageType() == TypePriority {
		value, _ := message.Property(r.Properties, message.PropertyPriority)
		if n, err := strconv.ParseInt(string(value), 10, 32); err == nil && n >= 0 && d.topic.WriteQueues > 0 {
			return min(int32(n), d.topic.WriteQueues-1)
		}
		return queueID
	}
	r.Properties = message.AppendWithout(nil, r.Properties, message.PropertyPriority)
	*info = scan(r.Properties)
	return queueID
}

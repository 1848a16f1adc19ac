package messaging

import (
	"context"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/delivery/sending"
	"github.com/metaqio/metaq/internal/broker/observe/search"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/gateway"
	"github.com/metaqio/metaq/internal/usecases/manage"
	"github.com/metaqio/metaq/message"
)

// Outgoing is a message that is to be sent.
type Outgoing struct {
	Body        *string           `json:"body,omitempty" doc:"Required, unless there is body_base64. It may be empty."`
	BodyBase64  []byte            `json:"body_base64,omitzero" doc:"Instead of body."`
	ID          string            `json:"id,omitempty" doc:"The unique key, for a topic that drops duplicates."`
	Tag         string            `json:"tag,omitempty"`
	Keys        []string          `json:"keys,omitempty" doc:"By which it can be found; they have no spaces."`
	OrderKey    string            `json:"order_key,omitempty" doc:"Messages with the same one go to the same queue."`
	Properties  map[string]string `json:"properties,omitempty"`
	DelayMillis int64             `json:"delay_ms,omitempty" minimum:"0"`
	DeliverAt   time.Time         `json:"deliver_at,omitzero"`
	Shard       string            `json:"shard,omitempty"`
	Queue       *int32            `json:"queue,omitempty" minimum:"0"`
}

// Sent is the location of a stored message. For a duplicate, it is the location of the original.
type Sent struct {
	manage.Ref
	ID     string `json:"id"`
	Queue  int32  `json:"queue"`
	Offset int64  `json:"offset" doc:"A delayed message gets another one when it is due."`
	Handle string `json:"recall_handle,omitempty" doc:"By which a delayed message can be recalled."`

	Spooled bool `json:"spooled,omitempty" doc:"The message waits on one node's disk for a leader. Position and offset are then -1."`
}

// properties encodes the properties of a message. The message's fields override entries of Properties.
func (o *Outgoing) properties() (all []byte, err error) {
	var delay, due string
	if o.DelayMillis != 0 {
		delay = strconv.FormatInt(o.DelayMillis, 10)
	}
	if !o.DeliverAt.IsZero() {
		due = strconv.FormatInt(o.DeliverAt.UnixMilli(), 10)
	}
	switch {
	case o.DelayMillis < 0 || delay != "" && due != "":
		return nil, invalid("a message has either a delay, which is not negative, or a time of delivery")
	case o.Properties[message.PropertyHalf] != "":
		return nil, refusal.New(refusal.Unsupported, "transactions (%s) need a client that the server can ask about them", message.PropertyHalf)
	}
	if err := search.CheckKeys(o.Keys...); err != nil {
		return nil, err
	}
	pairs := [][2]string{
		{message.PropertyUniqueKey, o.ID}, {message.PropertyTags, o.Tag}, {message.PropertyKeys, strings.Join(o.Keys, " ")},
		{message.PropertyShardingKey, o.OrderKey}, {message.PropertyTimerDelayMs, delay}, {message.PropertyTimerDeliverMs, due},
	}
	fields := pairs
	for name, value := range o.Properties {
		if !slices.ContainsFunc(fields, func(p [2]string) bool { return p[0] == name && p[1] != "" }) {
			pairs = append(pairs, [2]string{name, value})
		}
	}
	for _, p := range pairs {
		if p[1] != "" && !message.ValidProperty(p[0], p[1]) {
			return nil, refusal.New(refusal.MessageIllegal, "property %.100q has no name, or contains one of the bytes 1 and 2, which separate properties", p[0])
		}
		all = message.AppendProperty(all, p[0], p[1])
	}
	return all, nil
}

// SendRequest is the request for a message, or a batch of them, that has come over HTTP.
func SendRequest(topic string, queue int32, batch bool, properties, body []byte) *sending.Request {
	r := &sending.Request{
		Topic: []byte(topic), DefaultTopic: []byte(message.TopicAutoCreate), QueueID: queue, MaxReconsume: -1, Batch: batch, Properties: properties, Body: body,
	}
	r.AllowLargeProperties()
	return r
}

// encoded is a message with the queue that it is for.
type encoded struct {
	to               gateway.Queue
	properties, body []byte
}

// encode checks and encodes a message.
func (o *Outgoing) encode(maxBytes int) (e encoded, err error) {
	e = encoded{to: gateway.Queue{Shard: o.Shard, ID: queueOrAny(o.Queue)}, body: o.BodyBase64}
	hasText := o.Body != nil && *o.Body != ""
	if hasText {
		e.body = []byte(*o.Body)
	}
	switch {
	case hasText && len(o.BodyBase64) > 0:
		return e, invalid("a message has either body or body_base64")
	case len(e.body) > maxBytes:
		return e, refusal.New(refusal.MessageIllegal, "the body has %d bytes, the limit is %d (max-message-bytes)", len(e.body), maxBytes)
	}
	if e.properties, err = o.properties(); len(e.properties) > max(maxBytes-len(e.body), message.MaxProperties) {
		err = refusal.New(refusal.MessageIllegal, "the body and the properties have %d bytes, the limit is %d (max-message-bytes)", len(e.body)+len(e.properties), maxBytes)
	}
	return e, err
}

// Check refuses a message that is wrong whatever its topic, and returns its encoded properties.
func (o *Outgoing) Check(maxBytes int) (properties []byte, _ error) {
	e, err := o.encode(maxBytes)
	return e.properties, err
}

// Request checks a message, and returns its request for any queue of a topic.
func (o *Outgoing) Request(topic string, maxBytes int) (*sending.Request, error) {
	e, err := o.encode(maxBytes)
	return SendRequest(topic, -1, false, e.properties, e.body), err
}

// Send stores a message, and returns when it is safe.
func (s *Service) Send(ctx context.Context, c *broker.Caller, topic string, o Outgoing) (Sent, error) {
	session, err := s.producer(c, topic)
	if err != nil {
		return Sent{}, err
	}
	e, err := o.encode(s.catalog.Config().MaxMessageBytes)
	if err != nil {
		return Sent{}, err
	}
	route, err := session.Route(ctx, topic)
	if err == nil {
		e.to, err = route.Choose(e.to, route.KeyOf(e.properties))
	}
	if err != nil {
		return Sent{}, err
	}
	sent, err := session.Send(ctx, e.to.Shard, SendRequest(topic, e.to.ID, false, withUniqueKey(e.properties), e.body))
	if err != nil {
		return Sent{}, err
	}
	return sentOf(e.to.Shard, &sent, 0), nil
}

// withUniqueKey adds a key to properties that have none, unless they are large. The gateway sends identical messages one at a time.
func withUniqueKey(properties []byte) []byte {
	if _, ok := message.Property(properties, message.PropertyUniqueKey); ok || len(properties) > message.MaxProperties/2 {
		return properties
	}
	return message.AppendProperty(properties, message.PropertyUniqueKey, message.NewUniqueKey())
}

// sentOf is the result for one message of a request.
func sentOf(shard string, s *sending.Sent, i int) Sent {
	if s.Spooled {
		return Sent{Ref: manage.Ref{Shard: shard, Position: -1}, ID: string(s.Key), Queue: s.Queue, Offset: -1, Spooled: true}
	}
	return Sent{manage.Ref{Shard: shard, Position: int64(s.Positions[i])}, string(s.Key), s.Queue, int64(s.Offset) + int64(i), string(s.Handle), false}
}

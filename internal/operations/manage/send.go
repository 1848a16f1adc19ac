package manage

import (
	"cmp"
	"context"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/config"
	"github.com/metaqio/metaq/internal/broker/refusal"
	"github.com/metaqio/metaq/internal/broker/sending"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/message"
)

// clientRole is what a caller needs to send and consume. Without users that is as open as it is to classic clients.
func clientRole(c *broker.Caller) broker.Role {
	if c.User == "" {
		return broker.Viewer
	}
	return broker.Developer
}

// Outgoing is a message that is to be sent.
type Outgoing struct {
	Body        string            `json:"body,omitempty"`
	BodyBase64  []byte            `json:"body_base64,omitempty" doc:"Instead of body."`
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

// Sent says where a message is stored; of a duplicate, where the original is.
type Sent struct {
	Ref
	ID     string `json:"id"`
	Queue  int32  `json:"queue"`
	Offset int64  `json:"offset" doc:"A delayed message gets another one when it is due."`
	Handle string `json:"recall_handle,omitempty" doc:"By which a delayed message can be recalled."`
}

// parcel is a message, or a batch of them, for one queue.
type parcel struct {
	Topic, Shard     string
	Queue            int32 // negative: any
	Batch            bool
	Properties, Body []byte
}

// properties encodes those of a message. Its fields win over Properties.
func (o *Outgoing) properties() (encoded []byte, err error) {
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
	case slices.ContainsFunc(o.Keys, func(key string) bool { return strings.Contains(key, " ") }):
		return nil, invalid("a key has no spaces")
	case o.Properties[message.PropertyHalf] != "":
		return nil, refusal.New(refusal.Unsupported, "transactions (%s) need a client that the server can ask about them", message.PropertyHalf)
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
		encoded = message.AppendProperty(encoded, p[0], p[1])
	}
	if len(encoded) > message.MaxProperties {
		return nil, refusal.New(refusal.MessageIllegal, "the properties have %d bytes, the limit is %d", len(encoded), message.MaxProperties)
	}
	return encoded, nil
}

// parcel checks and encodes a message.
func (o *Outgoing) parcel(topic string, maxBytes int) (p parcel, err error) {
	p = parcel{Topic: topic, Shard: o.Shard, Queue: -1, Body: o.BodyBase64}
	if o.Body != "" {
		p.Body = []byte(o.Body)
	}
	switch set(&p.Queue, o.Queue); {
	case o.Body != "" && len(o.BodyBase64) > 0:
		return p, invalid("a message has either body or body_base64")
	case len(p.Body) > maxBytes:
		return p, refusal.New(refusal.MessageIllegal, "the body has %d bytes, the limit is %d (max-message-bytes)", len(p.Body), maxBytes)
	}
	p.Properties, err = o.properties()
	return p, err
}

var ensureTopicOp = defineChange("ensure-topic", func(ctx context.Context, s Shard, name string) (entry.Topic, error) {
	return s.admin().EnsureTopic(ctx, name)
})

// writable finds a topic that is sent to, and makes it if that is allowed. Classic clients learn from routes what may be written.
func (m *Service) writable(ctx context.Context, c *broker.Caller, name string) (t entry.Topic, err error) {
	t, ok := m.opts.Broker.CatalogTopic(name)
	switch {
	case ok:
	case strings.HasPrefix(name, "%") || message.ValidTopic(name) != nil || message.IsSystemTopic(name): // the broker has its rules for these
		t = entry.Topic{Name: name, WriteQueues: 1, Perm: config.PermWrite}
	default:
		t, err = ensureTopicOp.On(ctx, m, c, m.Control(), name)
	}
	if err == nil && !slices.ContainsFunc(m.shards(), func(shard string) bool { return m.writeQueues(&t, shard) > 0 }) {
		err = refusal.New(refusal.NoPermission, "topic %s takes no messages: it, or the broker, is not writable", name)
	}
	return t, err
}

// writeQueues is how many queues of a topic producers may write to on a shard.
func (m *Service) writeQueues(t *entry.Topic, shard string) int {
	own, ok := t.On(shard)
	if !ok || own.Perm&m.opts.Broker.Config().SettingsOf(shard).Permission&config.PermWrite == 0 {
		return 0
	}
	return int(own.WriteQueues)
}

// route chooses what a parcel leaves open. An order key goes where the Go client sends it, also while that shard is down.
func (m *Service) route(p *parcel, t *entry.Topic, orderKey string, turn int) error {
	all := m.shards()
	if p.Shard == "" && p.Queue >= 0 {
		p.Shard = all[max(slices.IndexFunc(all, func(shard string) bool { _, ok := t.On(shard); return ok }), 0)]
	}
	if p.Shard != "" && !slices.Contains(all, p.Shard) {
		return refusal.New(refusal.NotFound, "there is no shard %.100q, only %s", p.Shard, strings.Join(all, ", "))
	}
	closed := func(shard string) bool { return m.writeQueues(t, shard) == 0 }
	shards := slices.DeleteFunc(slices.Clone(m.choose(p.Shard)), closed)
	switch {
	case len(shards) == 0:
		return invalid("topic %s is written only in shard %s", t.Name, strings.Join(slices.DeleteFunc(slices.Clone(all), closed), ", "))
	case p.Queue >= 0:
	case orderKey != "":
		slices.Sort(shards)
		p.Shard, p.Queue = queueOfKey(t, shards, orderKey)
	case p.Shard == "":
		if led := slices.DeleteFunc(slices.Clone(m.led()), closed); len(led) > 0 {
			shards = led
		}
		p.Shard = shards[turn%len(shards)]
	}
	return nil
}

// queueOfKey picks one of the write queues of some shards by the hash of an order key.
func queueOfKey(t *entry.Topic, shards []string, orderKey string) (shard string, queue int32) {
	queuesOn := func(shard string) int { own, _ := t.On(shard); return int(own.WriteQueues) }
	total, hash := 0, message.TagHash([]byte(orderKey))
	for _, shard := range shards {
		total += queuesOn(shard)
	}
	i := int(max(hash, -hash, 0)) % total
	for ; i >= queuesOn(shards[0]); shards = shards[1:] {
		i -= queuesOn(shards[0])
	}
	return shards[0], int32(i)
}

var sendOp = Define("send", func(ctx context.Context, s Shard, p parcel) (sending.Sent, error) {
	c := &broker.Caller{Identity: broker.Identity{Protocol: s.Caller.Protocol, User: s.Caller.User, Role: s.Caller.Role, Token: s.Caller.Token, Addr: s.Caller.Addr}}
	if s.m.opts.Host != nil {
		c.Host = s.m.opts.Host(s.Name)
	}
	return s.Send(ctx, c, &sending.Request{
		Topic: []byte(p.Topic), DefaultTopic: []byte(message.TopicAutoCreate), QueueID: p.Queue, MaxReconsume: -1, Batch: p.Batch,
		Properties: p.Properties, Body: p.Body,
	})
})

// Send stores a message, and returns when it is safe.
func (m *Service) Send(ctx context.Context, c *broker.Caller, topic string, o Outgoing) (Sent, error) {
	p, err := o.parcel(topic, m.opts.Broker.Config().MaxMessageBytes)
	if err := cmp.Or(c.Require(clientRole(c)), err); err != nil {
		return Sent{}, err
	}
	t, err := m.writable(ctx, c, topic)
	if err == nil {
		err = m.route(&p, &t, o.OrderKey, rand.Int())
	}
	if err != nil {
		return Sent{}, err
	}
	sent, err := sendOp.On(ctx, m, c, p.Shard, p)
	if err != nil {
		return Sent{}, err
	}
	return sentOf(p.Shard, &sent, 0), nil
}

// sentOf is the result for a message of a parcel.
func sentOf(shard string, s *sending.Sent, i int) Sent {
	return Sent{Ref{shard, int64(s.Positions[i])}, string(s.Key), s.Queue, int64(s.Offset) + int64(i), string(s.Handle)}
}

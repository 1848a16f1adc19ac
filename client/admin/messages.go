package admin

import (
	"context"
	"fmt"
	"math"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/metaqio/metaq/internal/base/compress"
	"github.com/metaqio/metaq/internal/base/overflow"
	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/message"
)

// Outgoing is a message to be sent.
type Outgoing struct {
	Tag        string
	Keys       string // separated by spaces
	Properties [][2]string
	Body       []byte
	ID         string // the unique key; a new one if empty
	Flag       int32  // application-defined number
}

// encodeProperties returns the message's properties string and its unique key.
func (m *Outgoing) encodeProperties() (props []byte, key string, err error) {
	if key = m.ID; key == "" {
		key = message.NewUniqueKey()
	}
	add := func(name, value string) {
		if err == nil && !message.ValidProperty(name, value) {
			err = fmt.Errorf("property %q=%q: neither may be empty or contain the bytes 1 and 2", name, value)
		}
		props = message.AppendProperty(props, name, value)
	}
	for _, p := range m.Properties {
		add(p[0], p[1])
	}
	if m.Keys != "" {
		add(message.PropertyKeys, m.Keys)
	}
	add(message.PropertyUniqueKey, key)
	add(message.PropertyWait, "true")
	if m.Tag != "" {
		add(message.PropertyTags, m.Tag)
	}
	if err == nil && len(props) > protocol.MaxSentProperties {
		err = fmt.Errorf("the properties have %d bytes, more than %d", len(props), protocol.MaxSentProperties)
	}
	return props, key, err
}

// Sent is the result of sending one message.
type Sent struct {
	Queue
	Offset   int64  `json:"offset"`
	ID       string `json:"id"`                  // unique key
	OffsetID string `json:"offset_id,omitempty"` // ID that encodes the broker's address and the log position
	Status   string `json:"status"`              // SUCCESS, or the name of a problem that occurred after the message was stored
}

// ProducerGroup is the producer group under which this package sends.
const ProducerGroup = "metaq-cli"

// Send sends messages to a queue, as one batch if there are several, and returns a result for each. A response that a message is stored but
// not yet flushed or replicated is not an error; see Sent.Status.
func (c *Client) Send(ctx context.Context, q Queue, messages ...Outgoing) ([]Sent, error) {
	r, err := newSendRequest(q, messages)
	if err != nil {
		return nil, err
	}
	addr, err := c.queueAddr(ctx, q)
	if err != nil {
		return nil, err
	}
	answer, err := c.call(ctx, addr, r.code, r.header, r.body, storedWithWarningCodes...)
	if err != nil {
		return nil, err
	}
	return r.sent, fillSendResults(r.sent, q, answer)
}

// storedWithWarningCodes are the response codes for a message that is stored, but not yet flushed or replicated.
var storedWithWarningCodes = []int32{protocol.RespFlushDiskTimeout, protocol.RespFlushSlaveTimeout, protocol.RespSlaveNotAvailable}

// sendRequest is the request for a message or a batch.
type sendRequest struct {
	code   int32
	header requestHeader
	body   []byte
	sent   []Sent // one result per message; only ID is set until the response arrives
}

func newSendRequest(q Queue, messages []Outgoing) (sendRequest, error) {
	h := protocol.SendMessageRequest{
		ProducerGroup: []byte(ProducerGroup), Topic: []byte(q.Topic), DefaultTopic: []byte(message.TopicAutoCreate),
		DefaultTopicQueueNums: defaultTopicQueues, QueueId: q.ID, BornTimestamp: time.Now().UnixMilli(), Bname: []byte(q.Broker),
	}
	code := int32(protocol.ReqSendMessageV2)
	var body, props []byte
	sent := make([]Sent, len(messages))
	for i := range messages {
		var err error
		if props, sent[i].ID, err = messages[i].encodeProperties(); err != nil {
			return sendRequest{}, err
		}
		if len(messages) > 1 {
			body = message.AppendBatchMember(body, messages[i].Flag, messages[i].Body, props)
		} else {
			body, h.Flag = messages[i].Body, messages[i].Flag
		}
	}
	if len(messages) > 1 {
		code, h.Batch = protocol.ReqSendBatchMessage, true
		props = message.AppendProperty(nil, message.PropertyUniqueKey, message.NewUniqueKey())
		props = message.AppendProperty(props, message.PropertyWait, "true")
	}
	h.Properties = &protocol.Field{Value: props}
	return sendRequest{code, shortSendHeader{&h}, body, sent}, nil
}

// shortSendHeader encodes the header of a send with the one-letter field names of version 2.
type shortSendHeader struct{ h *protocol.SendMessageRequest }

func (s shortSendHeader) Encode(e *protocol.Ext) {
	s.h.EncodeShort(e)
	e.SetBool("m", s.h.Batch)
}

// fillSendResults completes the results in sent with the queue, offsets and status from the broker's response.
func fillSendResults(sent []Sent, q Queue, answer *protocol.Command) error {
	var r protocol.SendMessageResponse
	if err := r.Decode(&answer.Ext); err != nil {
		return err
	}
	ids := splitOffsetIDs(string(r.MsgId))
	q.ID = r.QueueId
	for i := range sent {
		s := &sent[i]
		// The offset is negative for a spooled message, which a node has accepted while the shard has no leader.
		if s.Queue, s.Offset, s.Status = q, r.QueueOffset, protocol.RespName(answer.Code); s.Offset >= 0 {
			s.Offset += int64(i)
		}
		if i < len(ids) {
			s.OffsetID = ids[i]
		}
	}
	return nil
}

// Message is a stored message.
type Message struct {
	Queue
	Offset     int64             `json:"offset"`
	ID         string            `json:"id,omitempty"` // unique key
	OffsetID   string            `json:"offset_id"`
	Tag        string            `json:"tag,omitempty"`
	Keys       string            `json:"keys,omitempty"`
	Properties map[string]string `json:"properties,omitempty"` // all properties, including the servers' own
	Body       []byte            `json:"-"`                    // decompressed, unless Packed is set
	Packed     string            `json:"packed,omitempty"`     // the compression algorithm, if Body is still compressed
	Born       int64             `json:"born"`                 // ms since 1970
	Stored     int64             `json:"stored"`               // ms since 1970
	BornHost   string            `json:"born_host"`
	StoreHost  string            `json:"store_host"`
	Reconsumed int32             `json:"reconsumed,omitempty"`
	Position   int64             `json:"position"` // position in the broker's log
	SysFlag    int32             `json:"sys_flag,omitempty"`
	Flag       int32             `json:"flag,omitempty"`
}

// ToMessage converts a record to a Message. The record may be modified afterwards.
func ToMessage(broker string, r *message.Record) Message {
	return toMessage(broker, r, new(decompressionBudgetBytes))
}

// decompressionBudgetBytes is the budget, in decompressed bytes, for the bodies of one response. Once it is used up, no more bodies are decompressed.
const decompressionBudgetBytes = compress.MaxSize / 2

func toMessage(broker string, r *message.Record, budget *int) Message {
	r = overflow.Whole(r)
	m := Message{
		Queue: Queue{Topic: string(r.Topic), Broker: broker, ID: r.QueueID}, Offset: int64(r.QueueOffset), Properties: map[string]string{},
		OffsetID: string(message.AppendOffsetID(nil, r.StoreHost, r.Position)), Born: r.BornTime, Stored: r.StoreTime,
		BornHost: r.BornHost.String(), StoreHost: r.StoreHost.String(), Reconsumed: r.ReconsumeTimes, Position: int64(r.Position),
		SysFlag: r.SysFlag, Flag: r.Flag,
	}
	for name, value := range message.Properties(r.Properties) {
		m.Properties[string(name)] = string(value)
	}
	m.ID, m.Tag, m.Keys = m.Properties[message.PropertyUniqueKey], m.Properties[message.PropertyTags], m.Properties[message.PropertyKeys]
	m.Body, m.Packed = decompressBody(r, budget)
	return m
}

// parseMessages decodes concatenated records. Once decompressionBudgetBytes bytes are decompressed, it stops and sets *next to the offset of the first
// omitted message. If next is nil, it continues and leaves the remaining bodies compressed.
func (c *Client) parseMessages(broker string, b []byte, next *int64) (messages []Message, err error) {
	var r message.Record
	for budget := decompressionBudgetBytes; len(b) > 0; {
		n, err := r.Parse(b)
		if err != nil {
			return messages, err
		}
		if err := r.CheckBody(); err != nil {
			return messages, fmt.Errorf("message %d of queue %d: %w", r.QueueOffset, r.QueueID, err)
		}
		if budget <= 0 && next != nil {
			*next = int64(r.QueueOffset)
			break
		}
		b = b[n:]
		m := toMessage(broker, &r, &budget)
		m.Topic = c.ns.Unwrap(m.Topic)
		messages = append(messages, m)
	}
	return messages, nil
}

// ConsumerGroup is the consumer group under which this package reads; it commits no offsets. RocketMQ's tools use the same group, so
// brokers know it.
const ConsumerGroup = "TOOLS_CONSUMER"

// Pulled is the result of [Client.Pull].
type Pulled struct {
	Messages []Message
	Next     int64 // offset for the next pull
	Min, Max int64 // offsets of the oldest message and of the next message to be stored
}

// Pull reads up to n messages of a queue, starting at offset. tags is a filter such as "a || b", or "*". If there are no messages, the
// broker waits for new ones for at most wait.
func (c *Client) Pull(ctx context.Context, q Queue, offset int64, n int, tags string, wait time.Duration) (Pulled, error) {
	r, err := c.pull(ctx, ConsumerGroup, q, offset, n, tags, wait)
	if err != nil {
		return Pulled{}, err
	}
	p := Pulled{Next: r.Next, Min: r.Min, Max: r.Max}
	p.Messages, err = c.parseMessages(q.Broker, r.Bytes, &p.Next)
	return p, err
}

// ByID finds a message by its offset ID. If id is not the offset ID of a known broker, it is looked up as a unique key in topic. Errors:
// ErrNotThere.
func (c *Client) ByID(ctx context.Context, topic, id string) (Message, error) {
	brokers, err := c.Brokers(ctx)
	if err != nil {
		return Message{}, err
	}
	host, position, err := message.ParseOffsetID(id)
	b, ok := brokerAt(brokers, host)
	if err != nil || !ok {
		return c.messageByUniqueKey(ctx, topic, id)
	}
	m, err := c.messageAt(ctx, b, topic, position)
	if topic == "" || err == nil && strings.EqualFold(m.OffsetID, id) {
		return m, err
	}
	keyed, keyErr := c.messageByUniqueKey(ctx, topic, id) // some clients generate unique keys that look like offset IDs
	switch {
	case keyErr == nil:
		return keyed, nil
	case err == nil:
		return m, nil
	}
	return Message{}, fmt.Errorf("%w; as an offset id: %w", keyErr, err)
}

func (c *Client) messageByUniqueKey(ctx context.Context, topic, id string) (Message, error) {
	if topic == "" {
		return Message{}, fmt.Errorf("%s is no offset id of a broker here; to find it as a unique key the topic is needed", id)
	}
	found, err := c.ByKey(ctx, topic, id, true, 1)
	if err != nil {
		return Message{}, err
	}
	if len(found) == 0 {
		return Message{}, fmt.Errorf("message %s in topic %s %w", id, topic, ErrNotThere)
	}
	return found[0], nil
}

// brokerAt finds the broker with the address from an offset ID. Because addresses may be translated, a matching port or a sole broker also
// counts.
func brokerAt(brokers []Broker, host netip.AddrPort) (Broker, bool) {
	if len(brokers) == 1 {
		return brokers[0], true
	}
	for _, b := range brokers {
		if b.Addr == host.String() {
			return b, true
		}
	}
	for _, b := range brokers {
		if _, port, err := net.SplitHostPort(b.Addr); err == nil && port == strconv.Itoa(int(host.Port())) {
			return b, true
		}
	}
	return Broker{}, false
}

// messageAt reads the message at a position of a broker's log.
func (c *Client) messageAt(ctx context.Context, b Broker, topic string, p message.Position) (Message, error) {
	answer, err := c.call(ctx, b.Addr, protocol.ReqViewMessageById, &protocol.ViewMessageRequest{Topic: topic, Offset: int64(p)}, nil)
	if err != nil {
		return Message{}, err
	}
	found, err := c.parseMessages(b.Name, answer.Body, nil)
	if err != nil {
		return Message{}, err
	}
	if len(found) == 0 {
		return Message{}, fmt.Errorf("message at position %d of %s %w", p, b.Name, ErrNotThere)
	}
	return found[0], nil
}

// ByKey returns the newest messages of a topic that have the given key, up to n from each broker. If unique is true, key is matched against
// the messages' unique keys instead of their index keys.
func (c *Client) ByKey(ctx context.Context, topic, key string, unique bool, n int) ([]Message, error) {
	r, err := c.Route(ctx, topic)
	if err != nil {
		return nil, err
	}
	var found []Message
	for _, b := range r.Brokers {
		answer, err := c.call(ctx, b.Addr, protocol.ReqQueryMessage, &protocol.QueryMessageRequest{
			Topic: topic, Key: key, MaxNum: int32(n), EndTimestamp: math.MaxInt64, UniqueKeyQuery: unique,
		}, nil, protocol.RespQueryNotFound)
		if err != nil {
			return nil, err
		}
		if answer.Code == protocol.RespQueryNotFound {
			continue
		}
		messages, err := c.parseMessages(b.Name, answer.Body, nil)
		if err != nil {
			return nil, err
		}
		for _, m := range messages {
			if !slices.ContainsFunc(found, func(o Message) bool { return o.Broker == m.Broker && o.Position == m.Position }) {
				found = append(found, m) // RocketMQ returns a message once per occurrence of the key in its keys
			}
		}
	}
	return found, nil
}

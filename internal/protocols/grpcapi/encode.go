package grpcapi

import (
	"bytes"
	"cmp"
	"compress/gzip"
	"encoding/binary"
	"io"
	"strconv"
	"strings"
	"sync"
	"time"
	"unicode"

	v2 "github.com/apache/rocketmq-clients/golang/v5/protocol/v2"

	"github.com/metaqio/metaq/internal/base/compress"
	"github.com/metaqio/metaq/internal/broker/delivery/sending"
	"github.com/metaqio/metaq/message"
)

// The limits of Apache's proxy.
const (
	maxUserProperties    = 128
	maxLabelBytes        = 16 << 10 // of tag and keys
	maxMessageGroupBytes = 63
	maxRecoveryTime      = time.Hour
)

// propertyID is the user property that replaces the ID of a message. The official clients make a new ID for each call, so without it a
// message that an outbox sends again could not be deduplicated.
const propertyID = "METAQ_ID"

func messageID(m *v2.Message) string {
	return cmp.Or(m.GetUserProperties()[propertyID], m.GetSystemProperties().GetMessageId())
}

var gzipMagic = []byte{0x1f, 0x8b}

// sendRequestWithin runs sendRequest for one of several messages. *budget is the remaining number of bytes that their bodies may be
// decompressed to.
func sendRequestWithin(budget *int, topic string, m *v2.Message, maxBodyBytes int) (*sending.Request, error) {
	if m.GetSystemProperties().GetBodyEncoding() != v2.Encoding_GZIP || !bytes.HasPrefix(m.GetBody(), gzipMagic) {
		return sendRequest(topic, m, maxBodyBytes)
	}
	if *budget <= 0 {
		return nil, refuse(v2.Code_MESSAGE_BODY_TOO_LARGE, "the request's earlier bodies decompress to %d bytes, which is the limit: send fewer messages at a time", compress.MaxSize)
	}
	r, err := sendRequest(topic, m, maxBodyBytes)
	if err != nil {
		*budget -= maxBodyBytes // as much may have been decompressed
		return nil, err
	}
	*budget -= len(r.Body)
	return r, nil
}

// sendRequest checks a message and translates it. The queue is left open.
func sendRequest(topic string, m *v2.Message, maxBodyBytes int) (*sending.Request, error) {
	r := &sending.Request{Topic: []byte(topic), DefaultTopic: autoCreateTopic, QueueID: anyQueue, MaxReconsume: -1}
	system := m.GetSystemProperties()
	if err := setBody(r, m.GetBody(), system.GetBodyEncoding(), maxBodyBytes); err != nil {
		return nil, err
	}
	if err := checkUserFields(m); err != nil {
		return nil, err
	}
	if err := checkSystemFields(system); err != nil {
		return nil, err
	}
	if born := system.GetBornTimestamp(); born.IsValid() {
		r.BornTime = max(born.AsTime().UnixMilli(), 0)
	}
	if system.GetMessageType() == v2.MessageType_TRANSACTION {
		r.SysFlag |= message.FlagTransactionPrepared
	}
	if r.Properties = encodeProperties(topic, m); len(r.Properties) > max(maxBodyBytes-len(r.Body), message.MaxProperties) {
		return nil, refuse(v2.Code_MESSAGE_PROPERTIES_TOO_LARGE, "the body and the properties have %d bytes, the limit is %d (max-message-bytes)",
			len(r.Body)+len(r.Properties), maxBodyBytes)
	}
	r.AllowLargeProperties()
	return r, nil
}

var autoCreateTopic = []byte(message.TopicAutoCreate)

// gunzipBuffers keep a request of many oversized bodies from allocating the limit for each.
var gunzipBuffers = sync.Pool{New: func() any { return new(bytes.Buffer) }}

// gunzip replaces the content of a buffer with at most limit bytes of a body.
func gunzip(plain *bytes.Buffer, body []byte, limit int) error {
	plain.Reset()
	r, err := gzip.NewReader(bytes.NewReader(body))
	if err != nil {
		return err
	}
	declared := int64(binary.LittleEndian.Uint32(body[len(body)-4:])) // gzip ends with the size; growing in steps would allocate four times as much
	plain.Grow(int(min(declared, int64(limit))) + bytes.MinRead)
	_, err = plain.ReadFrom(io.LimitReader(r, int64(limit)))
	return err
}

// setBody stores a body in a form that classic consumers read too. The encoding GZIP stands for zlib or for gzip, and they know only zlib.
func setBody(r *sending.Request, body []byte, encoding v2.Encoding, limit int) error {
	switch {
	case encoding != v2.Encoding_GZIP || len(body) == 0:
	case bytes.HasPrefix(body, gzipMagic):
		plain := gunzipBuffers.Get().(*bytes.Buffer) //nolint:forcetypeassert // nothing else is in the pool
		defer gunzipBuffers.Put(plain)
		err := gunzip(plain, body, limit+1)
		if body = plain.Bytes(); len(body) <= limit {
			body = bytes.Clone(body)
		}
		if err != nil {
			return refuse(v2.Code_MESSAGE_CORRUPTED, "the body's encoding is GZIP, but it cannot be decompressed: %v", err)
		}
	case len(body) > 2 && body[0]&0x0f == 8 && (int(body[0])<<8|int(body[1]))%31 == 0: // the header of RFC 1950
		r.SysFlag |= message.FlagCompressed | message.FlagCompressionZLIB
	default:
		return refuse(v2.Code_MESSAGE_CORRUPTED, "the body's encoding is GZIP, but it begins neither as gzip nor as zlib")
	}
	switch r.Body = body; {
	case len(body) == 0:
		return refuse(v2.Code_MESSAGE_BODY_EMPTY, "the body is empty: a message needs at least one byte")
	case len(body) > limit:
		return refuse(v2.Code_MESSAGE_BODY_TOO_LARGE, "the body has at least %d bytes, the limit is %d (max-message-bytes)", len(body), limit)
	}
	return nil
}

func hasControl(text string) bool {
	return strings.ContainsFunc(text, func(r rune) bool { return r < ' ' || r == unicode.MaxASCII })
}

// isBadLabel reports whether text, which may be empty, is blank or has a control character.
func isBadLabel(text string) bool {
	return text != "" && (strings.TrimSpace(text) == "" || hasControl(text))
}

func checkUserFields(m *v2.Message) error {
	if n := len(m.GetUserProperties()); n > maxUserProperties {
		return refuse(v2.Code_MESSAGE_PROPERTIES_TOO_LARGE, "the message has %d properties, the limit is %d", n, maxUserProperties)
	}
	tag := m.GetSystemProperties().GetTag()
	size := len(tag)
	for name, value := range m.GetUserProperties() {
		switch {
		case sending.Reserved(name):
			return refuse(v2.Code_ILLEGAL_MESSAGE_PROPERTY_KEY, "the property name %s is reserved: use another, or the message's field for it", name)
		case name == propertyID && strings.Contains(value, " "):
			return refuse(v2.Code_ILLEGAL_MESSAGE_ID, "the property %s is %.100q: an ID has no blank", name, value)
		case name == "" || hasControl(name) || hasControl(value):
			return refuse(v2.Code_ILLEGAL_MESSAGE_PROPERTY_KEY, "property %.100q has no name, or a control character in its name or value", name)
		}
	}
	if isBadLabel(tag) || strings.Contains(tag, "|") {
		return refuse(v2.Code_ILLEGAL_MESSAGE_TAG, "the tag %.100q is blank, or has | or a control character", tag)
	}
	for _, key := range m.GetSystemProperties().GetKeys() {
		size += len(key)
		if isBadLabel(key) {
			return refuse(v2.Code_ILLEGAL_MESSAGE_KEY, "the key %.100q is blank or has a control character", key)
		}
	}
	if size > maxLabelBytes {
		return refuse(v2.Code_MESSAGE_PROPERTIES_TOO_LARGE, "tag and keys have %d bytes, the limit is %d", size, maxLabelBytes)
	}
	return nil
}

func checkSystemFields(s *v2.SystemProperties) error {
	id, group, due, recovery := s.GetMessageId(), s.GetMessageGroup(), s.GetDeliveryTimestamp(), s.GetOrphanedTransactionRecoveryDuration()
	switch {
	case id == "" || isBadLabel(id):
		return refuse(v2.Code_ILLEGAL_MESSAGE_ID, "the message ID %.100q is blank or has a control character", id)
	case recovery.AsDuration() < 0 || recovery.AsDuration() > maxRecoveryTime:
		return refuse(v2.Code_BAD_REQUEST, "the transaction's recovery duration is %v: it is not negative, and the limit is %v", recovery.AsDuration(), maxRecoveryTime)
	case due != nil && !due.IsValid():
		return refuse(v2.Code_ILLEGAL_DELIVERY_TIME, "the delivery time of %d s since 1970 is not between the years 1 and 9999", due.GetSeconds())
	case due != nil && s.GetMessageType() == v2.MessageType_TRANSACTION:
		return refuse(v2.Code_MESSAGE_PROPERTY_CONFLICT_WITH_TYPE, "a transactional message cannot have a delivery time")
	case isBadLabel(group) || len(group) > maxMessageGroupBytes:
		return refuse(v2.Code_ILLEGAL_MESSAGE_GROUP, "the message group %.100q is blank, has a control character, or more than %d bytes", group, maxMessageGroupBytes)
	case s.GetPriority() < 0:
		return refuse(v2.Code_BAD_REQUEST, "the priority is %d: it is 0 or more", s.GetPriority())
	case isBadLabel(s.GetLiteTopic()):
		return refuse(v2.Code_ILLEGAL_LITE_TOPIC, "the lite topic %.100q is blank or has a control character", s.GetLiteTopic())
	case hasControl(s.GetTraceContext()) || hasControl(s.GetBornHost()):
		return refuse(v2.Code_BAD_REQUEST, "the trace context or the born host has a control character")
	}
	return nil
}

// encodeProperties makes the stored properties of a checked message. Empty values are left out, as classic clients cannot read them.
func encodeProperties(topic string, m *v2.Message) []byte {
	s, p := m.GetSystemProperties(), make([]byte, 0, 192)
	for _, field := range [...]struct{ name, value string }{
		{message.PropertyUniqueKey, messageID(m)},
		{message.PropertyTags, s.GetTag()},
		{message.PropertyKeys, strings.Join(s.GetKeys(), " ")},
		{message.PropertyShardingKey, s.GetMessageGroup()},
		{message.PropertyLiteTopic, s.GetLiteTopic()},
		{message.PropertyTraceContext, s.GetTraceContext()},
		{message.PropertyBornHost, s.GetBornHost()},
	} {
		p = message.AppendProperty(p, field.name, field.value)
	}
	if due := s.GetDeliveryTimestamp(); due != nil {
		p = message.AppendProperty(p, message.PropertyTimerDeliverMs, strconv.FormatInt(max(due.AsTime().UnixMilli(), 1), 10))
	}
	if s.Priority != nil {
		p = message.AppendProperty(p, message.PropertyPriority, strconv.Itoa(int(s.GetPriority())))
	}
	if s.GetMessageType() == v2.MessageType_TRANSACTION {
		p = message.AppendProperty(message.AppendProperty(p, message.PropertyHalf, "true"), message.PropertyProducerGroup, topic)
		if seconds := s.GetOrphanedTransactionRecoveryDuration().GetSeconds(); seconds > 0 {
			p = message.AppendProperty(p, message.PropertyCheckImmunityTime, strconv.FormatInt(seconds, 10))
		}
	}
	for name, value := range m.GetUserProperties() {
		if name != propertyID {
			p = message.AppendProperty(p, name, value)
		}
	}
	return p
}

package grpcapi

import (
	"cmp"
	"crypto/md5" //nolint:gosec // the only digest that all clients spell alike
	"encoding/hex"
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	v2 "github.com/apache/rocketmq-clients/golang/v5/protocol/v2"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/metaqio/metaq/internal/base/compress"
	"github.com/metaqio/metaq/internal/base/memory"
	"github.com/metaqio/metaq/internal/base/overflow"
	"github.com/metaqio/metaq/internal/broker/delivery/sending"
	"github.com/metaqio/metaq/message"
)

// propertyStillCompressed is the user property that says why a body is delivered as it is stored.
const propertyStillCompressed = "METAQ_STILL_COMPRESSED"

// messageOf translates a stored message. The body is decompressed, because no encoding but IDENTITY is read by all clients.
func messageOf(meter *memory.Meter, topic *v2.Resource, r *message.Record) *v2.Message {
	r = overflow.Whole(r)
	s := &v2.SystemProperties{
		BodyEncoding: v2.Encoding_IDENTITY, MessageType: v2.MessageType_NORMAL, QueueId: r.QueueID, QueueOffset: new(int64(r.QueueOffset)),
		BornTimestamp: timestampOf(r.BornTime), StoreTimestamp: timestampOf(r.StoreTime), StoreHost: r.StoreHost.String(),
		DeliveryAttempt: attemptOf(r.ReconsumeTimes),
	}
	m := &v2.Message{Topic: topic, SystemProperties: s, Body: r.Body}
	decodeProperties(m, r)
	if s.GetMessageId() == "" { // the ID of the first attempt stays the same over retries
		origin, _ := message.Property(r.Properties, message.PropertyOriginMessageID)
		s.MessageId = cmp.Or(validText(origin), string(message.AppendOffsetID(nil, r.StoreHost, r.Position)))
	}
	if s.GetBornHost() == "" {
		s.BornHost = r.BornHost.Addr().String()
	}
	if origin, ok := message.Property(r.Properties, message.PropertyRetryTopic); ok && message.IsDLQTopic(string(r.Topic)) {
		s.DeadLetterQueue = &v2.DeadLetterQueue{Topic: validText(origin), MessageId: s.GetMessageId()}
	}
	if r.SysFlag&message.FlagCompressed != 0 {
		if plain, err := unpack(meter, r); err == nil {
			m.Body = plain
		} else {
			setUserProperty(m, propertyStillCompressed, validText(err.Error()))
		}
	}
	sum := md5.Sum(m.GetBody()) //nolint:gosec // see the import
	s.BodyDigest = &v2.Digest{Type: v2.DigestType_MD5, Checksum: strings.ToUpper(hex.EncodeToString(sum[:]))}
	return m
}

func unpack(meter *memory.Meter, r *message.Record) ([]byte, error) {
	plain, size, err := compress.UnpackStart(meter, r.Body, r.SysFlag, compress.MaxSize+1, compress.MaxSize)
	if size > compress.MaxSize {
		return nil, fmt.Errorf("unpack body: it has more than %d bytes", compress.MaxSize)
	}
	meter.Use(bodyCopies * len(plain))
	return plain, err
}

// attemptOf counts from 1, whatever number of retries a classic producer has stated. Clients use it as an index.
func attemptOf(retries int32) *int32 { return new(min(max(retries, 0), math.MaxInt32-1) + 1) }

// timestampOf keeps a time within what protobuf allows: a classic producer may state any.
func timestampOf(ms int64) *timestamppb.Timestamp {
	if t := timestamppb.New(time.UnixMilli(ms)); t.IsValid() {
		return t
	}
	return new(timestamppb.Timestamp)
}

func setUserProperty(m *v2.Message, name, value string) {
	if m.UserProperties == nil {
		m.UserProperties = map[string]string{}
	}
	m.UserProperties[name] = value
}

func decodeProperties(m *v2.Message, r *message.Record) {
	s := m.GetSystemProperties()
	half, delayed := false, false
	for name, value := range message.Properties(r.Properties) {
		switch string(name) {
		case message.PropertyUniqueKey:
			s.MessageId = validText(value)
		case message.PropertyTags:
			s.Tag = new(validText(value))
		case message.PropertyKeys:
			s.Keys = strings.FieldsFunc(validText(value), func(c rune) bool { return c == ' ' })
		case message.PropertyShardingKey:
			s.MessageGroup = new(validText(value))
		case message.PropertyLiteTopic:
			s.LiteTopic = new(validText(value))
		case message.PropertyTraceContext:
			s.TraceContext = new(validText(value))
		case message.PropertyBornHost:
			s.BornHost = validText(value)
		case message.PropertyHalf:
			half = string(value) == "true"
		case message.PropertyPriority:
			if n, err := strconv.ParseInt(string(value), 10, 32); err == nil {
				s.Priority = new(int32(n))
			}
		case message.PropertyTimerDeliverMs, message.PropertyTimerOutMs:
			if ms, err := strconv.ParseInt(string(value), 10, 64); err == nil && (s.DeliveryTimestamp == nil || string(name) == message.PropertyTimerDeliverMs) {
				s.DeliveryTimestamp, delayed = timestampOf(ms), true
			}
		case message.PropertyTimerDelayMs, message.PropertyTimerDelaySec:
			delayed = true
		default:
			if !sending.Reserved(name) {
				setUserProperty(m, validText(name), validText(value))
			}
		}
	}
	switch {
	case half:
		s.MessageType = v2.MessageType_TRANSACTION
	case delayed:
		s.MessageType = v2.MessageType_DELAY
	case s.MessageGroup != nil:
		s.MessageType = v2.MessageType_FIFO
	case s.Priority != nil:
		s.MessageType = v2.MessageType_PRIORITY
	case s.LiteTopic != nil:
		s.MessageType = v2.MessageType_LITE
	}
}

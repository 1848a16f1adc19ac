package grpcapi

import (
	"maps"
	"strings"
	"testing"

	v2 "github.com/apache/rocketmq-clients/golang/v5/protocol/v2"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/metaqio/metaq/internal/broker/delivery/sending"
	"github.com/metaqio/metaq/internal/testing/conformance"
	"github.com/metaqio/metaq/message"
)

// A message is refused with a code for the sender's faults, or a consumer gets its fields back.
func FuzzSentFieldsComeBack(f *testing.F) {
	for _, m := range []*v2.Message{
		{Body: []byte("x"), SystemProperties: &v2.SystemProperties{MessageId: "id", Tag: new("a"), Keys: []string{"k 1", "", "2"}, MessageGroup: new("g")}},
		{Body: []byte("x"), UserProperties: map[string]string{"a": "b", "empty": ""}, SystemProperties: &v2.SystemProperties{MessageId: "id", Priority: new(int32(0))}},
		{Body: []byte("x"), UserProperties: map[string]string{"a": "b\x02TAGS\x01c"}, SystemProperties: &v2.SystemProperties{MessageId: "id"}},
		{Body: []byte("x"), SystemProperties: &v2.SystemProperties{MessageId: "id", DeliveryTimestamp: &timestamppb.Timestamp{Seconds: 9, Nanos: 7e6}, TraceContext: new("t")}},
		{Body: []byte("x"), SystemProperties: &v2.SystemProperties{MessageId: "id", MessageType: v2.MessageType_TRANSACTION, BornHost: "h", LiteTopic: new("l")}},
		{Body: []byte("\x1f\x8bx"), SystemProperties: &v2.SystemProperties{MessageId: "id", BodyEncoding: v2.Encoding_GZIP}},
	} {
		wire, err := proto.Marshal(m)
		require.NoError(f, err)
		f.Add(wire)
	}
	f.Fuzz(func(t *testing.T, wire []byte) {
		sent := new(v2.Message)
		if proto.Unmarshal(wire, sent) != nil {
			return
		}
		r, err := sendRequest("T", sent, 1<<10)
		if err != nil {
			require.EqualValues(t, 4, statusOf(err).GetCode()/10000, "%v", err)
			return
		}
		got := messageOf(nil, resourceOf("T"), &message.Record{Topic: r.Topic, Body: r.Body, SysFlag: r.SysFlag, Properties: r.Properties, BornTime: r.BornTime})
		in, out := sent.GetSystemProperties(), got.GetSystemProperties()
		fields := func(s *v2.SystemProperties) []any {
			keys := strings.FieldsFunc(strings.Join(s.GetKeys(), " "), func(c rune) bool { return c == ' ' })
			return []any{s.GetMessageId(), s.GetTag(), keys, s.GetMessageGroup(), s.GetTraceContext(), s.GetLiteTopic(), s.Priority, s.GetMessageType() == v2.MessageType_TRANSACTION}
		}
		require.Equal(t, fields(in), fields(out))
		maps.DeleteFunc(sent.UserProperties, func(_, value string) bool { return value == "" })
		delete(got.UserProperties, propertyStillCompressed)
		delete(sent.UserProperties, propertyStillCompressed)
		require.True(t, maps.Equal(sent.GetUserProperties(), got.GetUserProperties()), "sent %v, got %v", sent, got)
		if due := in.GetDeliveryTimestamp(); due.GetSeconds() > 0 {
			require.Equal(t, due.AsTime().UnixMilli(), out.GetDeliveryTimestamp().AsTime().UnixMilli())
		}
		if in.GetBodyEncoding() != v2.Encoding_GZIP {
			require.Equal(t, sent.GetBody(), got.GetBody())
		}
	})
}

// Whatever a classic producer has stored, the delivery can be encoded and has what the clients require.
func FuzzStoredMessagesAreDeliverable(f *testing.F) {
	f.Add([]byte("TAGS\x01a\x02KEYS\x01k l\x02UNIQ_KEY\x01id\x02mine\x01\xff\xfe\x02"), []byte("body"), int32(0), int64(1), int32(0))
	f.Add([]byte("\x01\x02\x02UNIQ_KEY\x01\x02TIMER_DELIVER_MS\x019223372036854775807"), []byte("no zlib"), int32(0x301), int64(-1<<63), int32(1<<31-1))
	f.Add([]byte("_SYS_MSG_PRIORITY_\x01-1\x02__SHARDINGKEY\x01\xc0"), []byte{}, int32(-1), int64(1<<63-1), int32(-5))
	f.Fuzz(func(t *testing.T, properties, body []byte, flags int32, born int64, retries int32) {
		m := messageOf(nil, resourceOf("T"), &message.Record{
			Topic: []byte("T"), Properties: properties, Body: body, SysFlag: flags, BornTime: born, ReconsumeTimes: retries,
			BornHost: conformance.StoreHost, StoreHost: conformance.StoreHost,
		})
		_, err := proto.Marshal(m)
		require.NoError(t, err)
		s := m.GetSystemProperties()
		require.NotEmpty(t, s.GetMessageId())
		require.NotEmpty(t, s.GetBornHost())
		require.Positive(t, s.GetDeliveryAttempt())
		require.Len(t, s.GetBodyDigest().GetChecksum(), 32)
		require.NoError(t, s.GetBornTimestamp().CheckValid())
		require.True(t, s.DeliveryTimestamp == nil || s.GetDeliveryTimestamp().IsValid())
		for name := range m.GetUserProperties() {
			require.False(t, sending.Reserved(name), name)
		}
	})
}

func FuzzTransactionIDs(f *testing.F) {
	f.Add("4096:7:true:broker-a")
	f.Add("-1:0:false:a:b")
	f.Fuzz(func(t *testing.T, text string) {
		if id, err := parseTransactionID(text); err == nil {
			require.Equal(t, text, id.String())
		} else {
			require.Equal(t, v2.Code_INVALID_TRANSACTION_ID, statusOf(err).GetCode())
		}
	})
}

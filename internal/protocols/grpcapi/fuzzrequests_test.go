package grpcapi_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	v2 "github.com/apache/rocketmq-clients/golang/v5/protocol/v2"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/metaqio/metaq/internal/testing/fuzzinput"
	"github.com/metaqio/metaq/metaqtest"
)

// No series of requests is answered with an internal error, or harms another client. The server then starts again with what it has stored.
func FuzzRequests(f *testing.F) {
	methods := v2.File_apache_rocketmq_v2_service_proto.Services().ByName("MessagingService").Methods()
	fuzzinput.Series{Inputs: 512, MaxBytes: 128, Start: func(t testing.TB) (func([]byte), func()) {
		srv := metaqtest.Start(t, metaqtest.Logger(fuzzinput.Logger(t)))
		srv.CreateTopic("T", 2)
		srv.CreateTopic("fifo", 1, "message.type=FIFO")
		srv.CreateTopic("chat", 1, "message.type=LITE")
		srv.CreateTopic("other", 1)
		c, in := dial(t, srv.Addr()), fuzzinput.New()
		in.Learn("topic", "T", "fifo", "chat")
		in.Learn("group", "G", "H")
		in.Learn("body", "body")
		in.Learn("expression", "*", "a || b", "a > 1")
		in.Learn("lite_topic_set", "room")
		for _, field := range []string{"tag", "keys", "message_group", "lite_topic", "message_id", "attempt_id", "key", "value"} {
			in.Learn(field, "a", "room")
		}
		c.sendEachKind(in)
		play := func(input []byte) {
			for in.Use(input); in.More(); {
				c.callWithFuzzedRequest(in, methods.Get(in.Below(methods.Len())))
				if in.OneIn(64) {
					srv.Advance(time.Minute)
				}
			}
		}
		return play, func() {
			c.conn.Close()
			srv.Restart()
			other := dial(t, srv.Addr())
			other.telemetry(consumerSettings("others", "other"))
			other.requireEmpty("others", "other")
			other.send(newMessage("other", "afterwards"))
			require.Equal(t, []string{"afterwards"}, bodiesOf(other.receive(receiving("others", "other"), 1)))
		}
	}}.FuzzRandom(f)
}

// sendEachKind gives the fuzzer messages to receive, and valid handles.
func (c *rawClient) sendEachKind(in *fuzzinput.Source) {
	c.requireEmpty("G", "T")
	ordered, half, delayed := newMessage("fifo", "ordered"), newMessage("T", "half"), newMessage("T", "delayed")
	ordered.SystemProperties.MessageType, ordered.SystemProperties.MessageGroup = v2.MessageType_FIFO, new("a")
	half.SystemProperties.MessageType = v2.MessageType_TRANSACTION
	delayed.SystemProperties.MessageType, delayed.SystemProperties.DeliveryTimestamp = v2.MessageType_DELAY, timestamppb.New(time.Now().Add(time.Hour))
	for _, m := range []*v2.Message{newMessage("T", "plain"), ordered, half, delayed, liteMessage("chat", "room", "lite")} {
		learn(in, c.send(m).ProtoReflect())
	}
	learn(in, c.receive(receiving("G", "T"), 1)[0].ProtoReflect())
}

// longPollTime ends the calls that wait for messages or commands.
const longPollTime = 10 * time.Millisecond

func (c *rawClient) callWithFuzzedRequest(in *fuzzinput.Source, method protoreflect.MethodDescriptor) {
	ctx, cancel := context.WithCancel(c.ctx())
	defer cancel()
	if method.IsStreamingServer() {
		defer time.AfterFunc(longPollTime, cancel).Stop()
	}
	request := c.emptyMessage(method.Input())
	fill(in, request.ProtoReflect(), "")
	about := shortened{request}
	stream, err := c.conn.NewStream(ctx, &grpc.StreamDesc{ClientStreams: true, ServerStreams: true}, fmt.Sprintf("/%s/%s", method.Parent().FullName(), method.Name()))
	if err == nil {
		if err = stream.SendMsg(request); errors.Is(err, io.EOF) { // the status follows
			err = nil
		}
	}
	if err == nil && (!method.IsStreamingClient() || !in.Unusual()) { // an open stream waits for longPollTime
		err = stream.CloseSend()
	}
	for err == nil {
		answer := c.emptyMessage(method.Output())
		if err = stream.RecvMsg(answer); err == nil {
			learn(in, answer.ProtoReflect())
			require.NotContains(c.t, fmt.Sprint(answer), "INTERNAL_", "%s", about)
		}
	}
	if !errors.Is(err, io.EOF) {
		require.NotContains(c.t, []codes.Code{codes.Internal, codes.Unknown, codes.Unavailable, codes.DeadlineExceeded}, status.Code(err), "%v: %s", err, about)
	}
}

func (c *rawClient) emptyMessage(of protoreflect.MessageDescriptor) proto.Message {
	generated, err := protoregistry.GlobalTypes.FindMessageByName(of.FullName())
	require.NoError(c.t, err)
	return generated.New().Interface()
}

// shortened prints a request only if a test fails.
type shortened struct{ proto.Message }

func (s shortened) String() string {
	return fmt.Sprintf("%s{%.2000s}", s.ProtoReflect().Descriptor().Name(), strings.ReplaceAll(fmt.Sprint(s.Message), strings.Repeat("a", 100), ""))
}

// fill sets the fields of a message, which is the value of a field named outer.
func fill(in *fuzzinput.Source, m protoreflect.Message, outer protoreflect.Name) {
	fields := m.Descriptor().Fields()
	for i := range fields.Len() {
		field := fields.Get(i)
		name := field.Name()
		if name == "name" { // of a resource
			name = protoreflect.Name(strings.TrimSuffix(string(outer), "s"))
		}
		switch oneof := field.ContainingOneof(); {
		case in.Unusual(), oneof != nil && !in.OneIn(max(2, oneof.Fields().Len()/2)):
		case field.IsMap():
			m.Mutable(field).Map().Set(value(in, field.MapKey(), "key", nil).MapKey(), value(in, field.MapValue(), "value", m.Mutable(field).Map().NewValue))
		case field.IsList():
			for list := m.Mutable(field).List(); list.Len() == 0 || in.OneIn(4); {
				list.Append(value(in, field, name, list.NewElement))
			}
		default:
			m.Set(field, value(in, field, name, func() protoreflect.Value { return m.NewField(field) }))
		}
	}
}

func value(in *fuzzinput.Source, field protoreflect.FieldDescriptor, name protoreflect.Name, empty func() protoreflect.Value) protoreflect.Value {
	switch field.Kind() {
	case protoreflect.MessageKind:
		v := empty()
		fill(in, v.Message(), name)
		return v
	case protoreflect.EnumKind:
		if in.Unusual() {
			return protoreflect.ValueOfEnum(protoreflect.EnumNumber(in.Number(32)))
		}
		values := field.Enum().Values()
		return protoreflect.ValueOfEnum(values.Get(in.Below(values.Len())).Number())
	case protoreflect.StringKind:
		return protoreflect.ValueOfString(strings.ToValidUTF8(in.Text(string(name)), "?"))
	case protoreflect.BytesKind:
		return protoreflect.ValueOfBytes([]byte(in.Text(string(name))))
	case protoreflect.BoolKind:
		return protoreflect.ValueOfBool(in.OneIn(2))
	case protoreflect.Int32Kind:
		return protoreflect.ValueOfInt32(int32(in.Number(32)))
	case protoreflect.Int64Kind:
		return protoreflect.ValueOfInt64(in.Number(64))
	case protoreflect.FloatKind:
		return protoreflect.ValueOfFloat32(float32(in.Number(32)))
	default:
		panic(fmt.Sprint("no value for a field of the kind ", field.Kind()))
	}
}

// learn keeps the handles and IDs of an answer for later requests.
func learn(in *fuzzinput.Source, m protoreflect.Message) {
	for field, v := range m.Range {
		switch name := string(field.Name()); {
		case name == "receipt_handle", name == "recall_handle", name == "transaction_id", name == "message_id":
			in.Learn(name, v.String())
		case field.Message() == nil, field.IsMap():
		case field.IsList():
			for i := range v.List().Len() {
				learn(in, v.List().Get(i).Message())
			}
		default:
			learn(in, v.Message())
		}
	}
}

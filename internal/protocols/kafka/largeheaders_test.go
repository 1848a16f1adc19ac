package kafka_test

import (
	"bytes"
	"fmt"
	"net"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/internal/base/overflow"
	"github.com/metaqio/metaq/internal/testing/kafkatest"
	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/internal/usecases/browse"
	"github.com/metaqio/metaq/message"
)

var trace = bytes.Repeat([]byte("\tat com.example.Orders.handle(Orders.java:17)\n"), 2000)

func TestLargeHeadersAndKeysComeBackExactlyFromAnyLeader(t *testing.T) {
	t.Parallel()
	r := newRig(t, 3, nil)
	c, _ := r.leader("t", -1)
	c.create("t", 1)
	headers := []kmsg.Header{{Key: "a", Value: []byte("1")}, {Key: "trace", Value: trace}, {Key: "a", Value: []byte("2")}, {Key: "null"}}
	b := numbered(0, 0, "plain", "failed", "large key", "")
	b.Records[1].Headers, b.Records[2].Key = headers, trace
	b.Records[3] = kmsg.Record{Key: []byte("deleted"), Headers: headers}
	c, node := r.leader("t", 0)
	c.send("t", 0, b)
	r.restart(node)
	c, _ = r.leader("t", 0)
	untilEqual(t, len(b.Records), func() int { return len(c.fetch("t", 0, 0).records) })
	want, _, err := kafkatest.Parse(b.Bytes())
	require.NoError(t, err)
	require.Equal(t, want, c.fetch("t", 0, 0).records)
}

// classic asks as a client does that knows only RocketMQ's format.
func (r *rig) classic(code int32, h interface{ Encode(*protocol.Ext) }, body []byte) *protocol.Command {
	conn, err := net.Dial("tcp", r.nodes[0].Addr())
	require.NoError(r.t, err)
	defer conn.Close()
	request := &protocol.Command{Code: code, Version: protocol.ServerVersion, Body: body}
	h.Encode(&request.Ext)
	_, err = conn.Write(request.Append(nil))
	require.NoError(r.t, err)
	for got, part := []byte(nil), make([]byte, 64<<10); ; {
		n, err := conn.Read(part)
		require.NoError(r.t, err)
		got = append(got, part[:n]...)
		if size, _ := protocol.FrameSize(got, 1<<30); size > 0 && size <= len(got) {
			answer := new(protocol.Command)
			require.NoError(r.t, answer.Decode(got[:size]))
			return answer
		}
	}
}

func TestAClassicClientIsToldWhatWasLeftOut(t *testing.T) {
	t.Parallel()
	r := newRig(t, 1, nil)
	large := strings.Repeat("b", 100_000) // the kernel would send such records straight from the log
	b := kafkatest.Values(large, large, large)
	b.Records[1].Headers = []kmsg.Header{{Key: "small", Value: []byte("1")}, {Key: "trace", Value: bytes.Repeat([]byte("x"), 40_000)}}
	r.dial().create("t", 1).send("t", 0, b)
	require.NoError(t, r.api(http.MethodPost, "/topics/t/batch", map[string]any{"messages": []any{
		map[string]any{"body": large}, map[string]any{"body": large, "properties": map[string]string{"small": "1", "trace": string(trace)}},
	}}, nil))

	var second message.Record
	requireStripped := func(answer *protocol.Command, want ...string) {
		t.Helper()
		var omitted []string
		for rest := answer.Body; len(rest) > 0; {
			var rec message.Record
			n, err := rec.Parse(rest)
			require.NoError(t, err)
			require.NoError(t, rec.CheckBody())
			require.Equal(t, large, string(rec.Body))
			names, _ := message.Property(rec.Properties, overflow.Property)
			small, _ := message.Property(rec.Properties, "small")
			omitted, rest = append(omitted, string(small)+string(names)), rest[n:]
			if rec.QueueOffset == 1 {
				second = rec
			}
		}
		require.Equal(t, want, omitted, answer.Remark)
	}
	pull := &protocol.PullMessageRequest{ConsumerGroup: []byte("g"), Topic: []byte("t"), MaxMsgNums: 2, SysFlag: 4, Subscription: []byte("*"), ExpressionType: []byte("TAG")}
	requireStripped(r.classic(protocol.ReqPullMessage, pull, nil), "", "1trace")
	pull.QueueOffset = 4
	requireStripped(r.classic(protocol.ReqPullMessage, pull, nil), "1trace")
	requireStripped(r.classic(protocol.ReqPopMessage, &protocol.PopMessageRequest{ConsumerGroup: []byte("p"), Topic: []byte("t"), MaxMsgNums: 2, InvisibleTime: 60_000}, nil), "", "1trace")
	requireStripped(r.classic(protocol.ReqViewMessageById, &protocol.ViewMessageRequest{Offset: int64(second.Position)}, nil), "1trace")

	tool, err := r.rocket().Admin(t.Context())
	require.NoError(t, err)
	pulled, err := tool.Pull(t.Context(), admin.Queue{Topic: "t", Broker: "broker-a"}, 4, 1, "*", 0)
	require.NoError(t, err)
	require.Equal(t, string(trace), pulled.Messages[0].Properties["trace"])
	var shown browse.Message
	require.NoError(t, r.api(http.MethodGet, fmt.Sprint("/messages/broker-a/", second.Position), nil, &shown))
	require.Equal(t, []int{len(large), 40_000}, []int{shown.Size, len(shown.Properties["trace"])})

	body, properties := overflow.Split(nil, message.AppendProperty(nil, message.PropertyPopReceipt, string(trace)), func([]byte) bool { return false })
	forged := &protocol.SendMessageRequest{ProducerGroup: []byte("p"), Topic: []byte("t"), DefaultTopic: []byte("TBW102"), Properties: &protocol.Field{Value: properties}}
	require.Contains(t, r.classic(protocol.ReqSendMessage, forged, body).Remark, "the server's own form")
}

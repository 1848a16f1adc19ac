package wire

import (
	"testing"

	"github.com/stretchr/testify/require"
)

type operation struct {
	name   string
	allocs float64
	run    func()
}

// hotPath returns what a server or a client does for each message.
func hotPath() []operation {
	var d Decoder
	decode := func(methods ...Method) func() {
		var frames [][]byte
		for _, m := range methods {
			frames = append(frames, must(AppendMethod(nil, 1, m)))
		}
		turn := 0
		return func() {
			turn = (turn + 1) % len(frames)
			must(d.Method(must(ParseFrame(frames[turn])).Payload))
		}
	}
	p := must(Properties{}.With(ContentType, StringValue("application/json")))
	p = must(p.With(DeliveryMode, Uint8Value(2)))
	p = must(p.With(MessageID, StringValue("0123456789abcdef")))
	p = must(p.With(Headers, table(Field{"tenant", StringValue("acme")}, Field{"attempt", Int32Value(1)}, Field{"urgent", BoolValue(true)})))
	header := AppendContentHeader(nil, 1, ContentHeader{BodySize: 1024, Properties: p})
	buf, body := make([]byte, 0, 2048), make([]byte, 1024)
	return []operation{
		{"DecodePublish", 0, decode(&BasicPublish{Exchange: "orders", RoutingKey: "eu.created"})},
		{"DecodePublishWithNewKey", 1, decode(&BasicPublish{RoutingKey: "eu.created"}, &BasicPublish{RoutingKey: "us.created"})},
		{"DecodeDeliver", 0, decode(&BasicDeliver{ConsumerTag: "worker", Exchange: "orders", RoutingKey: "eu.created"})},
		{"DecodeAck", 0, decode(&BasicAck{DeliveryTag: 1})},
		{"DecodeContentHeader", 0, func() { must(ParseContentHeader(must(ParseFrame(header)).Payload)) }},
		{"ReadHeader", 0, func() { present(p.Headers().Get("urgent").Bool()) }},
		{"EncodePublish", 0, func() { must((&BasicPublish{Exchange: "orders", RoutingKey: "eu.created"}).Append(buf, 1)) }},
		{"EncodeAck", 0, func() { (&BasicAck{DeliveryTag: 1}).Append(buf, 1) }},
		{"EncodeDeliverWithContent", 0, func() {
			m := BasicDeliver{ConsumerTag: "worker", DeliveryTag: 1, Exchange: "orders", RoutingKey: "eu.created"}
			AppendContent(must(m.Append(buf, 1)), 1, p, body, DefaultFrameMax)
		}},
	}
}

func TestAllocationsForEachMessage(t *testing.T) {
	for _, op := range hotPath() {
		require.LessOrEqual(t, testing.AllocsPerRun(100, op.run), op.allocs, op.name)
	}
}

func BenchmarkHotPath(b *testing.B) {
	for _, op := range hotPath() {
		b.Run(op.name, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				op.run()
			}
		})
	}
}

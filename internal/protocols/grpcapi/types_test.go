package grpcapi_test

import (
	"strings"
	"testing"
	"time"

	v2 "github.com/apache/rocketmq-clients/golang/v5/protocol/v2"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/metaqio/metaq/metaqtest"
)

func TestATopicTakesOnlyItsType(t *testing.T) {
	t.Parallel()
	marks := map[string]func(*v2.SystemProperties){
		"NORMAL":      func(*v2.SystemProperties) {},
		"FIFO":        func(s *v2.SystemProperties) { s.MessageGroup = new("a") },
		"DELAY":       func(s *v2.SystemProperties) { s.DeliveryTimestamp = timestamppb.New(time.Now().Add(time.Hour)) },
		"TRANSACTION": func(s *v2.SystemProperties) { s.MessageType = v2.MessageType_TRANSACTION },
		"PRIORITY":    func(s *v2.SystemProperties) { s.Priority = new(int32(0)) },
		"LITE":        func(s *v2.SystemProperties) { s.LiteTopic = new("a") },
	}
	server := metaqtest.Start(t, metaqtest.Setting("mixed-message-types", "true"))
	server.CreateTopic("MIXED", 1, "message.type=MIXED")
	for topic := range marks {
		server.CreateTopic(topic, 1, "message.type="+topic)
	}
	c := dial(t, server.Addr())
	for kind, mark := range marks {
		for topic := range strings.FieldsSeq("NORMAL FIFO DELAY TRANSACTION PRIORITY LITE MIXED untyped") {
			m := newMessage(topic, "x")
			mark(m.GetSystemProperties())
			status := c.trySend(m).GetStatus()
			if topic == kind || marks[topic] == nil {
				requireStatus(t, status, v2.Code_OK)
			} else {
				requireStatus(t, status, v2.Code_MESSAGE_PROPERTY_CONFLICT_WITH_TYPE, "of type "+topic, "this one is "+kind)
			}
		}
	}
	server.Send(metaqtest.Message{Topic: "FIFO", Body: []byte("other protocols are not checked")})
}

// priorities is a backlog in the order of its sends.
const priorities = "012301230123"

func sendPriorities(c *rawClient, topic string) {
	for _, digit := range priorities {
		m := newMessage(topic, string(digit))
		m.SystemProperties.MessageType, m.SystemProperties.Priority = v2.MessageType_PRIORITY, new(digit-'0')
		c.send(m)
	}
}

// requireMostUrgentFirst receives the backlog of sendPriorities as a simple consumer, and as a push consumer that asks each shard in turn.
func requireMostUrgentFirst(t *testing.T, c *rawClient, topic string, shards []string) {
	const want = "333222111000"
	simple := receiving("simple", topic)
	simple.BatchSize = 2
	require.Equal(t, want, strings.Join(bodiesOf(c.receive(simple, len(want))), ""))

	push, got := receiving("push", topic), ""
	push.BatchSize, push.AutoRenew, push.LongPollingTimeout = 2, true, durationpb.New(0)
	for i, began := 0, time.Now(); len(got) < len(want) && time.Since(began) < limit; i++ {
		push.MessageQueue.Broker = &v2.Broker{Name: shards[i%len(shards)]}
		_, messages := c.tryReceive(push)
		got += strings.Join(bodiesOf(messages), "")
	}
	require.Equal(t, want, got)
}

func TestAStrictTopicRefusesATagWithABlank(t *testing.T) {
	t.Parallel()
	server := metaqtest.Start(t)
	server.CreateTopic("strict", 1, "tag.policy=strict")
	server.CreateTopic("plain", 1)
	c := dial(t, server.Addr())
	send := func(topic, tag string) *v2.Status {
		m := newMessage(topic, "x")
		m.GetSystemProperties().Tag = &tag
		return c.trySend(m).GetStatus()
	}
	requireStatus(t, send("strict", "new paid"), v2.Code_ILLEGAL_MESSAGE_TAG, `"new paid"`, "tag.policy=strict")
	requireStatus(t, send("strict", "paid"), v2.Code_OK)
	requireStatus(t, send("plain", "new paid"), v2.Code_OK)
}

package remotingdoor_test

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/protocol"
	"github.com/metaqio/metaq/message"
)

// The limits of a rig, whose ring has 4 MiB.
const (
	largestBody       = 4<<20/8 - 64<<10
	largestProperties = 31 << 10
)

// filled are properties of so many bytes.
func filled(base string, size int) string {
	return base + props("big", strings.Repeat("v", size-len(base)-len("big\x01\x02")))
}

// However it comes in, the largest message with the longest names goes every way to the dead letters, and loses nothing.
func TestTheLargestMessageGoesEveryWay(t *testing.T) {
	topic, group := strings.Repeat("T", message.MaxTopic), strings.Repeat("G", message.MaxGroup)
	for name, base := range map[string]string{
		"plain": props("KEYS", "k"), "batch": props("KEYS", "k"), "level": props("KEYS", "k", "DELAY", "18"),
		"timer": props("KEYS", "k", "TIMER_DELAY_SEC", "60"), "transaction": halfProps(strings.Repeat("K", 56), "TIMER_DELAY_SEC", "60"),
	} {
		t.Run(name, func(t *testing.T) {
			r, pass := popRig(t, func(c *broker.Config) { c.MaxMessageBytes = largestBody })
			c := r.client(t)
			c.makeTopic(topic, 1)
			c.makeGroup(group, func(g *protocol.SubscriptionGroupConfig) { g.RetryMaxTimes = 2 })
			c.produce("p", "PG")
			body := strings.Repeat("b", largestBody)
			send := func(size int) *protocol.Command { return c.send(topic, 0, body, filled(base, size)) }
			if name == "batch" {
				body = body[largestProperties+23:]
				send = func(size int) *protocol.Command {
					return c.call(protocol.ReqSendBatchMessage, batchFields(topic, 0, ""), batch(batchMember{0, body, filled(base, size)}))
				}
			}
			require.Contains(t, send(largestProperties+1).Remark, "31745 bytes, the limit is 31744")
			a := send(largestProperties)
			require.Zero(t, a.Code, a.Remark)
			big, _ := message.Property([]byte(filled(base, largestProperties)), "big")
			whole := func(rec message.Record) message.Record {
				t.Helper()
				require.Len(t, rec.Body, len(body))
				require.Len(t, properties(rec)["big"], len(big))
				return rec
			}
			if name == "transaction" {
				pass(time.Minute)
				whole(records(t, wait(t, c.checks).Body)[0])
				c.mustEnd(c.sent(a), commitIt)
			}
			pass(2 * time.Hour)
			rec := whole(c.await(topic, 0, 0))
			for attempt := range int64(2) {
				c.ok(protocol.ReqConsumerSendMsgBack, backFields(group, rec.Position, 0, nil), nil)
				pass(time.Minute)
				rec = whole(c.await(message.RetryTopic(group), 0, attempt))
			}
			c.ok(protocol.ReqConsumerSendMsgBack, backFields(group, rec.Position, 0, nil), nil)
			own := string(rec.Properties) + props("MIN_OFFSET", "0", "MAX_OFFSET", "2", "RECONSUME_TIME", "3") // as consumers in order give up
			c.ok(protocol.ReqSendMessage, sendFields(message.RetryTopic(group), 0, own, ext{"reconsumeTimes": 3}), rec.Body)
			for range 3 {
				require.Equal(t, topic, string(whole(c.popSoon(group, topic, ext{"invisibleTime": 1000})[0].Record).Topic))
				pass(time.Minute)
			}
			for i := range int64(3) {
				letter := properties(whole(c.await(message.DLQTopic(group), 0, i)))
				require.Equal(t, topic, letter["RETRY_TOPIC"])
				require.Equal(t, "MAX_ATTEMPTS", letter["DLQ_REASON"])
			}
			require.Len(t, c.bodies(topic, "k", 32, nil), 1)
			require.Len(t, c.bodies(message.DLQTopic(group), "k", 32, nil), 3)
		})
	}
}

// Their copies are many times as large as their bodies.
func TestManySmallMessagesWithLongNamesComeAgain(t *testing.T) {
	topic, group := strings.Repeat("T", message.MaxTopic), strings.Repeat("G", message.MaxGroup)
	r, pass := popRig(t, nil)
	c := r.client(t)
	c.makeTopic(topic, 1)
	c.ok(protocol.ReqSendBatchMessage, batchFields(topic, 0, ""), batch(make([]batchMember, 1024)...))
	for range 32 {
		require.Len(t, c.pop(group, topic, ext{"maxMsgNums": 32, "invisibleTime": 1000}), 32)
	}
	pass(time.Minute)
	require.Equal(t, int64(1024), r.b.Stats.PopRetries.Load())
}

// Clients take no frame of more than 16 MiB.
func TestALargeMessageIsPoppedAlone(t *testing.T) {
	r, _ := popRig(t, func(c *broker.Config) { c.MaxPullBytes = 10_000 })
	c := r.client(t)
	c.makeTopic("T", 2)
	c.mustSend("T", 0, strings.Repeat("x", 9000), "")
	c.mustSend("T", 1, strings.Repeat("x", 9000), "")
	require.Len(t, c.pop("G", "T", nil), 1)
	require.Len(t, c.pop("G", "T", nil), 1)
}

func TestWhatCanHaveNoRetryTopicIsADeadLetter(t *testing.T) {
	topic := message.DLQTopic(strings.Repeat("T", 250))
	r, pass := popRig(t, nil)
	c := r.client(t)
	c.makeTopic(topic, 1)
	c.mustSend(topic, 0, "x", "")
	require.Len(t, c.pop("G", topic, ext{"invisibleTime": 1000}), 1)
	pass(time.Minute)
	require.Equal(t, "NO_ROOM", properties(c.await("%DLQ%G", 0, 0))["DLQ_REASON"])
}

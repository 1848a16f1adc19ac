package conformance

import (
	"math"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admin"
	"github.com/metaqio/metaq/internal/broker/observe/search"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/message"
)

// twoSubscriptions is a broker for two pairs of group and topic, with groups A, B, C and a topic T.
func (s suite) twoSubscriptions(t *testing.T) (r *rig, c *client) {
	r, c = s.start(t, options{queues: 1, stopped: true, config: func(c *broker.Config) { c.MaxSubscriptions = 2 }})
	for _, group := range []string{"A", "B", "C"} {
		r.makeGroup(group, nil)
	}
	return r, c
}

func (s suite) TestPairsOfGroupAndTopicHaveALimit(t *testing.T) {
	r, c := s.twoSubscriptions(t)
	c.mustSend("T", 0, "x", "")
	c.mustSend("T", 0, "y", "")
	c.commit("A", "T", 0, 1)
	require.Len(t, c.pop("B", "T", invisible(time.Second)), 2)
	c = r.restart()
	_, cloning := r.admin().CloneOffsets(t.Context(), &admin.CloneRequest{From: "A", To: "C", Topic: "T", Offline: true})
	for _, err := range []error{c.tryCommit("C", "T", 0, 1), c.pull("C", "T", 0, 1, committing(1)).err, c.tryPop("C", "T").err, r.reset("C", "T", 0, 1), cloning} {
		requireRefused(t, err, refusal.Internal, "max-subscriptions")
	}
	require.Empty(t, r.admin().TopicsOf("C"))
	require.Len(t, c.read("T", 0, 0), 2, "who commits nothing may read")

	c.commit("A", "T", 0, 2)
	c.mustSend("%RETRY%A", 0, "again", "")
	c.commit("A", "%RETRY%A", 0, 1)
	r.pass(time.Minute)
	require.Len(t, c.pop("B", "T"), 2, "from its retry topic")

	r.deleteTopic("T")
	r.makeTopic("U", 1)
	c.mustSend("U", 0, "x", "")
	c.commit("C", "U", 0, 1)
}

func (s suite) TestPairsWithoutOffsetsHaveALimitToo(t *testing.T) {
	r, c := s.twoSubscriptions(t)
	for _, group := range []string{"A", "B", "A"} {
		require.NoError(t, r.popMode(group, true))
		c.popLater(group, "T")
		eventually(t, func() bool { return r.popsWaiting(group, "T") > 0 }, "a pop that waits")
	}
	require.ErrorContains(t, r.popMode("C", true), "max-subscriptions")
	require.ErrorContains(t, c.tryPop("C", "T").err, "max-subscriptions")
}

// The limits of a rig, whose ring has 4 MiB.
const (
	largestBody       = 4<<20/8 - 64<<10
	largestProperties = 31 << 10 // that leave space for all that the broker adds
)

// filled are properties of so many bytes.
func filled(base string, size int) string {
	return base + props("big", strings.Repeat("v", size-len(base)-len("big\x01\x02")))
}

// However it comes in, the largest message with the longest names goes every way to the dead letters, and loses nothing.
func (s suite) TestTheLargestMessageGoesEveryWay(t *testing.T) {
	topic, group := strings.Repeat("T", message.MaxTopic), strings.Repeat("G", message.MaxGroup)
	for name, base := range map[string]string{
		"plain": props("KEYS", "k"), "batch": props("KEYS", "k"), "level": props("KEYS", "k", "DELAY", "18"),
		"timer": props("KEYS", "k", "TIMER_DELAY_SEC", "60"), "transaction": halfProps(strings.Repeat("K", 56), "TIMER_DELAY_SEC", "60"),
	} {
		t.Run(name, func(t *testing.T) {
			r, c := s.start(t, options{stopped: true, config: func(c *broker.Config) { c.MaxMessageBytes = largestBody }})
			r.makeTopic(topic, 1)
			r.makeGroup(group, func(g *entry.Group) { g.RetryMaxTimes = 2 })
			c.produce("p", "PG")
			body := strings.Repeat("b", largestBody)
			send := func(size int) sent { return c.send(topic, 0, body, filled(base, size)) }
			if name == "batch" {
				body = body[largestProperties+23:]
				send = func(size int) sent {
					return c.send(topic, 0, batch(batchMember{0, body, filled(base, size)}), "", asBatch)
				}
			}
			a := send(largestProperties)
			require.NoError(t, a.err)
			big, _ := message.Property([]byte(filled(base, largestProperties)), "big")
			whole := func(rec message.Record) message.Record {
				t.Helper()
				require.Len(t, rec.Body, len(body))
				require.Len(t, properties(rec)["big"], len(big))
				return rec
			}
			if name == "transaction" {
				r.pass(time.Minute)
				whole(shown(t, wait(t, c.checks)))
				c.mustEnd(a, entry.Commit)
			}
			r.pass(2 * time.Hour)
			rec := whole(c.await(topic, 0, 0))
			for attempt := range int64(2) {
				require.NoError(t, c.sendBack(group, rec.Position, 0))
				r.pass(time.Minute)
				rec = whole(c.await(message.RetryTopic(group), 0, attempt))
			}
			require.NoError(t, c.sendBack(group, rec.Position, 0))
			c.commit(group, message.RetryTopic(group), 0, 2)                                                   // else the pops would get these retries too
			own := string(rec.Properties) + props("MIN_OFFSET", "0", "MAX_OFFSET", "2", "RECONSUME_TIME", "3") // as consumers in order give up
			c.mustSend(message.RetryTopic(group), 0, string(rec.Body), own, retried(3))
			for range 3 {
				require.Equal(t, topic, string(whole(c.popSoon(group, topic, invisible(time.Second))[0].Record).Topic))
				r.pass(time.Minute)
			}
			for i := range int64(3) {
				letter := properties(whole(c.await(message.DLQTopic(group), 0, i)))
				require.Equal(t, topic, letter["RETRY_TOPIC"])
				require.Equal(t, "MAX_ATTEMPTS", letter["DLQ_REASON"])
			}
			for topic, want := range map[string]int{topic: 1, message.DLQTopic(group): 3} {
				found, err := r.admin().Query(t.Context(), &search.Query{Topic: topic, Key: "k", End: math.MaxInt64, Max: 32})
				require.NoError(t, err)
				require.Equal(t, want, found.Count)
			}
		})
	}
}

// With full properties a retry does not fit. The message is delivered whole, and a failure makes it a dead letter.
func (s suite) TestFullPropertiesAreStoredWholeAndDelivered(t *testing.T) {
	for name, base := range map[string]string{"with a key": props("UNIQ_KEY", "K1", "CLUSTER", "mine"), "without a key": "", "batch": props("KEYS", "k")} {
		t.Run(name, func(t *testing.T) {
			r, c := s.start(t, options{queues: 1, stopped: true})
			r.makeGroup("G", nil)
			r.makeGroup("P", func(g *entry.Group) { g.RetryMaxTimes = 1 })
			send := func(size int) sent {
				if name == "batch" {
					return c.send("T", 0, batch(batchMember{0, "x", filled(base, size)}), "", asBatch)
				}
				return c.send("T", 0, "x", filled(base, size))
			}
			if name != "batch" { // the length of a member's properties has 15 bits
				require.ErrorContains(t, send(message.MaxProperties+1).err, "32768 bytes, the limit is 32767")
			}
			require.NoError(t, send(message.MaxProperties).err)
			full := filled(base, message.MaxProperties)
			rec := c.await("T", 0, 0)
			require.Equal(t, full, string(rec.Properties))

			require.NoError(t, c.sendBack("G", rec.Position, 0))
			require.Equal(t, full, string(c.await(message.DLQTopic("G"), 0, 0).Properties))

			for range 2 {
				require.Equal(t, properties(rec)["big"], properties(c.popSoon("P", "T", invisible(time.Second))[0].Record)["big"])
				r.pass(time.Minute)
			}
			require.Equal(t, properties(rec)["big"], properties(c.await(message.DLQTopic("P"), 0, 0))["big"])
		})
	}
}

// A message that waits needs some broker properties. The largest one that is accepted must also arrive.
func (s suite) TestTheLargestWaitingMessageIsDelivered(t *testing.T) {
	for name, base := range map[string]string{
		"level": props("DELAY", "1"), "timer": props("TIMER_DELAY_SEC", "60"), "transaction": halfProps("K"), "delayed transaction": halfProps("K", "TIMER_DELAY_SEC", "60"),
	} {
		t.Run(name, func(t *testing.T) {
			r, c := s.start(t, options{queues: 1, stopped: true})
			c.produce("p", "PG")
			var a sent
			size := message.MaxProperties
			for ; ; size-- {
				if a = c.send("T", 0, "x", filled(base, size)); a.err == nil {
					break
				}
				requireRefused(t, a.err, refusal.MessageIllegal, "shorten them by")
				require.Greater(t, size, message.MaxProperties-128)
			}
			if strings.HasSuffix(name, "transaction") {
				r.pass(time.Minute)
				wait(t, c.checks)
				c.mustEnd(a, entry.Commit)
			}
			r.pass(2 * time.Minute)
			big, _ := message.Property([]byte(filled(base, size)), "big")
			require.Equal(t, string(big), properties(c.await("T", 0, 0))["big"])
		})
	}
}

// Their copies are many times as large as their bodies.
func (s suite) TestManySmallMessagesWithLongNamesComeAgain(t *testing.T) {
	topic, group := strings.Repeat("T", message.MaxTopic), strings.Repeat("G", message.MaxGroup)
	r, c := s.start(t, options{stopped: true})
	r.makeTopic(topic, 1)
	c.mustSend(topic, 0, batch(make([]batchMember, 1024)...), "", asBatch)
	for range 32 {
		require.Len(t, c.pop(group, topic, popAtMost(32), invisible(time.Second)), 32)
	}
	r.pass(time.Minute)
	require.Equal(t, int64(1024), r.b.Stats.PopRetries.Load())
}

// Clients take no frame of more than 16 MiB.
func (s suite) TestALargeMessageIsPoppedAlone(t *testing.T) {
	_, c := s.start(t, options{queues: 2, stopped: true, config: func(c *broker.Config) { c.MaxPullBytes = 10_000 }})
	c.mustSend("T", 0, strings.Repeat("x", 9000), "")
	c.mustSend("T", 1, strings.Repeat("x", 9000), "")
	require.Len(t, c.pop("G", "T"), 1)
	require.Len(t, c.pop("G", "T"), 1)
}

func (s suite) TestWhatCanHaveNoRetryTopicIsADeadLetter(t *testing.T) {
	topic := message.DLQTopic(strings.Repeat("T", 250))
	r, c := s.start(t, options{stopped: true})
	r.makeTopic(topic, 1)
	c.mustSend(topic, 0, "x", "")
	require.Len(t, c.pop("G", topic, invisible(time.Second)), 1)
	r.pass(time.Minute)
	require.Equal(t, "NO_ROOM", properties(c.await("%DLQ%G", 0, 0))["DLQ_REASON"])
}

package conformance

import (
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/message"
)

func (s suite) TestPopModeIsSetBeforeTheFirstMember(t *testing.T) {
	r, _ := s.start(t, options{queues: 1})
	require.NoError(t, r.popMode("G", true))
	r.restart()
	require.True(t, r.hasGroup("G"))
	require.Equal(t, []entry.PopMode{{Group: "G", Topic: "T", Pop: true}}, r.admin().PopModes())
	r.configure(func(c *broker.Config) { c.AutoCreateGroups = false })
	requireRefused(t, r.popMode("H", true), refusal.GroupNotFound)
}

func (s suite) TestAGroupWithoutRetryQueuesHasItsRetryTopic(t *testing.T) {
	r, c := s.start(t, options{queues: 1})
	r.makeGroup("G", func(g *entry.Group) { g.RetryQueues = 0 })
	require.Len(t, r.queues("%RETRY%G"), 1)
	r.deleteTopic("%RETRY%G")
	c.join("me", "G", "T")
	require.Len(t, r.queues("%RETRY%G"), 1)
}

func (s suite) TestATopicNeverHasNoQueues(t *testing.T) {
	r, c := s.start(t, options{queues: 2})
	for topic, n := range map[string]int32{"Zero": 0, "Negative": -1} {
		c.mustSend(topic, 0, "x", "", templateQueues(n))
		require.Len(t, r.queues(topic), 8)
	}
	for _, topic := range []entry.Topic{{Name: "New"}, {Name: "T"}, {Name: "New", ReadQueues: 2}, {Name: "New", WriteQueues: 2}} {
		requireRefused(t, r.admin().PutTopic(t.Context(), topic), refusal.InvalidParameter, "readQueueNums", "writeQueueNums")
	}
	r.putTopic("T", 2, 0, 6) // to drain it
}

func (s suite) TestTheTemplateIsKnownByItsOldName(t *testing.T) {
	const old = "AUTO_CREATE_TOPIC_KEY"
	r, c := s.start(t, options{})
	c.mustSend("A", 0, "x", "", template(old))
	require.Len(t, r.queues("A"), 4)
	r.configure(func(c *broker.Config) { c.AutoCreateTopics = false })
	requireRefused(t, c.send("B", 0, "x", "", template(old)).err, refusal.TopicNotFound)
	r.putTopic(old, 2, 2, 7)
	requireRefused(t, c.send("B", 0, "x", "", template(old)).err, refusal.TopicNotFound)
	r.configure(func(c *broker.Config) { c.AutoCreateTopics = true })
	c.mustSend("B", 0, "x", "", template(old))
	require.Len(t, r.queues("B"), 2, "an operator's own template counts")
}

func (s suite) TestStartDeliverTimeDelaysAMessage(t *testing.T) {
	const name = "__STARTDELIVERTIME"
	r, c := s.start(t, options{queues: 1, stopped: true})
	due := strconv.FormatInt(epoch+5000, 10)
	c.mustSend("T", 0, "later", props(name, due))
	c.mustSend("T", 0, "sooner", props(message.PropertyTimerDelayMs, "1000", name, due))
	c.mustSend("T", 0, "past", props(name, "0"))
	requireRefused(t, c.send("T", 0, "x", props("a", "b", name, "noon")).err, refusal.MessageIllegal, "("+name+")")
	requireRefused(t, c.send("T", 0, "x", props(name, due+"000")).err, refusal.MessageIllegal, "max-delay")
	c = r.restart()
	r.pass(4999 * time.Millisecond)
	require.Equal(t, []string{"past", "sooner"}, bodies(c.read("T", 0, 0)))
	r.pass(2 * time.Millisecond)
	require.NoError(t, c.sendBack("G", c.await("T", 0, 2).Position, 1))
	r.pass(2 * time.Second)
	require.Equal(t, due, properties(c.await("%RETRY%G", 0, 0))[name])
}

func (s suite) TestUnnameableTagsAreStoredAndReported(t *testing.T) {
	r, c := s.start(t, options{queues: 1, stopped: true})
	c.mustSend("T", 0, "plain", props("TAGS", "A"))
	c.mustSend("T", 0, "two", props("TAGS", "A||B"))
	c.stored("T", 0, batch(batchMember{0, "blank", props("TAGS", "A ")}), "", asBatch)
	c.mustSend("T", 0, "delayed", props("TAGS", "*", "DELAY", "1"))
	r.pass(2 * time.Second)
	require.Equal(t, []string{"plain", "two", "blank", "delayed"}, bodies(c.read("T", 0, 0)))
	require.Equal(t, []string{"plain"}, bodies(c.pull("G", "T", 0, 0, byTags("A||B")).records))
	require.EqualValues(t, 3, r.b.Stats.UnnameableTags.Load())
	require.Contains(t, r.log.all(), "topic=T tag=A||B client=")
	for range 100 {
		c.mustSend("T", 0, "x", props("TAGS", "A||B"))
	}
	require.Less(t, strings.Count(r.log.all(), "tag=A||B"), 50)
}

func (s suite) TestToolsNameAMessageByEitherID(t *testing.T) {
	r, c := s.start(t, options{queues: 1})
	c.mustSend("T", 0, "x", props("UNIQ_KEY", "order-17"))
	want := c.await("T", 0, 0).Position
	for id, topic := range map[string]string{"order-17": "T", string(message.AppendOffsetID(nil, StoreHost, want)): ""} {
		got, err := r.admin().Locate(t.Context(), topic, id)
		require.NoError(t, err)
		require.Equal(t, want, got)
	}
	_, err := r.admin().Locate(t.Context(), "T", "order-18")
	requireRefused(t, err, refusal.InvalidParameter, "msgId")
}

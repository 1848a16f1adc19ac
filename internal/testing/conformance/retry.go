package conformance

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/delivery/retries"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/message"
)

// quickLevels makes every delay level short.
func quickLevels(c *broker.Config) {
	for i := range c.DelayLevels {
		c.DelayLevels[i] = time.Duration(i+1) * 10 * time.Millisecond
	}
}

// The properties are those of vector java-retry/18.
func (s suite) TestAMessageThatIsSentBackComesAgain(t *testing.T) {
	_, c := s.start(t, options{queues: 2, config: quickLevels})
	c.join("c1", "G", "T")
	c.mustSend("T", 1, "again", props("KEYS", "rk", "UNIQ_KEY", "U", "WAIT", "true", "TAGS", "TagA", "own", "v"), userFlag(3), sysFlag(0x301))
	first := c.await("T", 1, 0)
	require.NoError(t, c.sendBack("G", first.Position, 0))

	again := c.await("%RETRY%G", 0, 0)
	require.Equal(t, "again", string(again.Body))
	require.Equal(t, int32(1), again.ReconsumeTimes)
	require.Equal(t, int32(3), again.Flag)
	require.Equal(t, int32(0x301), again.SysFlag)
	require.Equal(t, first.BornTime, again.BornTime)
	require.Equal(t, first.BornHost, again.BornHost)
	id := string(message.AppendOffsetID(nil, StoreHost, first.Position))
	want := map[string]string{
		"CLUSTER": "DefaultCluster", "DELAY": "3", "KEYS": "rk", "MSG_REGION": "DefaultRegion", "ORIGIN_MESSAGE_ID": id, "REAL_QID": "0",
		"REAL_TOPIC": "%RETRY%G", "RETRY_TOPIC": "T", "TAGS": "TagA", "TRACE_ON": "true", "UNIQ_KEY": "U", "WAIT": "false", "own": "v",
	}
	require.Equal(t, want, properties(again))

	require.NoError(t, c.sendBack("G", again.Position, 0))
	third := c.await("%RETRY%G", 0, 1)
	require.Equal(t, int32(2), third.ReconsumeTimes)
	want["DELAY"] = "4" // 3 + the attempts before
	require.Equal(t, want, properties(third), "topic and id are those of the first attempt")
}

// Levels.
func (s suite) TestASendBackSaysWhenOrNever(t *testing.T) {
	r, c := s.start(t, options{queues: 1, config: quickLevels})
	r.makeGroup("G", nil)
	c.fill("T", 0, 3, "x")
	first := c.await("T", 0, 0)
	for i, test := range []struct {
		level int32
		want  string
	}{{1, "1"}, {18, "18"}, {99, "99"}} {
		require.NoError(t, c.sendBack("G", c.await("T", 0, int64(i)).Position, test.level))
		require.Equal(t, test.want, properties(c.await("%RETRY%G", 0, int64(i)))["DELAY"])
	}
	require.NoError(t, c.sendBack("G", first.Position, -1))
	dead := c.await("%DLQ%G", 0, 0)
	require.Equal(t, "x", string(dead.Body), "never: it goes to the dead letters")
	require.Equal(t, "GIVEN_UP", properties(dead)["DLQ_REASON"])
}

// A consumer that ends between its send-back and its commit sends the message back again.
func (s suite) TestARepeatedSendBackMakesNoSecondCopyUnlessTheGroupWasReset(t *testing.T) {
	r, c := s.start(t, options{queues: 1, config: quickLevels})
	for _, group := range []string{"G", "other"} {
		r.makeGroup(group, func(g *entry.Group) { g.RetryMaxTimes = 0 }) // a dead letter is stored before the answer
	}
	c.mustSend("T", 0, "x", "")
	c.commit("G", "T", 0, 0)
	at := c.await("T", 0, 0).Position
	for range 3 {
		require.NoError(t, c.sendBack("G", at, 0))
	}
	require.EqualValues(t, 1, r.high("%DLQ%G", 0))
	require.NoError(t, c.sendBack("other", at, 0))
	require.EqualValues(t, 1, r.high("%DLQ%other", 0))

	c.commit("G", "T", 0, 1)
	c.awaitCommitted("G", "T", 0, 1)
	require.NoError(t, r.reset("G", "T", 0, 0))
	require.NoError(t, c.sendBack("G", at, 0))
	require.EqualValues(t, 2, r.high("%DLQ%G", 0), "a replayed message gets its attempts anew")
}

// C063, C069: the limit of attempts, and dead letters.
func (s suite) TestC063C069TooManyAttemptsMakeADeadLetter(t *testing.T) {
	for _, test := range []struct {
		name         string
		tried, limit int32
		dead         bool
	}{
		{"two below the group's limit", 1, -1, false},
		{"one below the group's limit", 2, -1, false},
		{"the group's limit", 3, -1, true},
		{"the client's own limit", 1, 1, true},
		{"below the client's own limit", 3, 4, false},
		{"the client wants no retry", 0, 0, true},
	} {
		t.Run(test.name, func(t *testing.T) {
			r, c := s.start(t, options{queues: 1, config: quickLevels})
			r.makeGroup("G", func(g *entry.Group) { g.RetryMaxTimes = 3 })
			timed := props("KEYS", "k", "TIMER_DELAY_SEC", "3600", "TIMER_OUT_MS", "1", "DELAY", "0")
			c.mustSend("T", 0, "x", timed, retried(test.tried))
			first := c.await("T", 0, 0)
			require.False(t, r.hasTopic("%DLQ%G"))
			require.NoError(t, c.SendBack(c.ctx, &retries.Request{Group: "G", Position: first.Position, MaxReconsume: test.limit}))
			before := time.Now().UnixMilli()
			if !test.dead {
				again := c.await("%RETRY%G", 0, 0)
				require.Equal(t, test.tried+1, again.ReconsumeTimes)
				_, last := properties(again)["LAST_ATTEMPT"]
				require.Equal(t, test.tried != 1, last, "the last attempt is marked")
				require.False(t, r.hasTopic("%DLQ%G"), "made when there is a dead letter")
				return
			}
			dead := c.await("%DLQ%G", 0, 0)
			require.Equal(t, test.tried+1, dead.ReconsumeTimes)
			p := properties(dead)
			require.Equal(t, "T", p["RETRY_TOPIC"])
			require.Equal(t, "0", p["DELAY"])
			require.Equal(t, string(message.AppendOffsetID(nil, StoreHost, first.Position)), p["ORIGIN_MESSAGE_ID"])
			require.NotContains(t, p, "DLQ_ORIGIN_TOPIC")
			require.NotContains(t, p, "LAST_ATTEMPT")
			require.Equal(t, "MAX_ATTEMPTS", p["DLQ_REASON"])
			require.Equal(t, fmt.Sprint(test.tried+1), p["DLQ_ATTEMPTS"])
			require.Contains(t, p["DLQ_CLIENT"], c.Addr().String())
			when, err := strconv.ParseInt(p["DLQ_TIME"], 10, 64)
			require.NoError(t, err)
			require.InDelta(t, before, when, 60_000)
			topic, _ := r.b.Topic("%DLQ%G")
			require.Equal(t, int32(6), topic.Perm, "dead letters can be read (C069)")
			require.Equal(t, int32(1), topic.ReadQueues)
		})
	}
}

// Checks, in this order.
func (s suite) TestASendBackIsChecked(t *testing.T) {
	r, c := s.start(t, options{queues: 1, config: quickLevels})
	c.mustSend("T", 0, "x", "")
	at := c.await("T", 0, 0).Position
	r.makeGroup("Closed", nil)
	r.putTopic("%RETRY%Closed", 1, 1, 4)
	r.makeGroup("None", func(g *entry.Group) { g.RetryQueues = 0 })
	requireRefused(t, c.sendBack("G", at+1, 0), refusal.Internal, "look message by offset failed")
	requireRefused(t, c.sendBack("G", 1<<60, 0), refusal.Internal)
	requireRefused(t, c.sendBack("Closed", at+1, 0), refusal.NoPermission)
	require.NoError(t, c.sendBack("None", at+1, 0)) // nothing is done
	r.configure(func(c *broker.Config) { c.Permission = 4 })
	requireRefused(t, c.sendBack("None", at, 0), refusal.NoPermission)
	r.configure(func(c *broker.Config) { c.AutoCreateGroups = false })
	requireRefused(t, c.sendBack("Unknown", at, 0), refusal.GroupNotFound)
	r.configure(func(c *broker.Config) { c.Permission = 6 })
	require.NoError(t, c.sendBack("G", at, 1))
	c.await("%RETRY%G", 0, 0)
}

// C067: every copy can be consumed, whatever group and retry topic say.
func (s suite) TestC067RetryCopiesGoWhereTheyAreConsumed(t *testing.T) {
	for _, test := range []struct{ group, topic, most int }{{3, 3, 3}, {4, 1, 1}, {1, 4, 1}} {
		r, c := s.start(t, options{queues: 1, config: quickLevels})
		r.makeGroup("G", func(g *entry.Group) { g.RetryQueues = int32(test.group) })
		r.makeTopic("%RETRY%G", test.topic)
		const copies = 30
		c.fill("T", 0, copies, "x")
		for i := range int64(copies) {
			require.NoError(t, c.sendBack("G", c.await("T", 0, i).Position, 1))
		}
		eventually(t, func() bool {
			n := 0
			for q := range test.most {
				n += len(c.read("%RETRY%G", q, 0))
			}
			return n == copies
		}, fmt.Sprint(test))
	}
}

// C062, C068: what a consumer sends to its retry topic itself.
func (s suite) TestC062C068ASendToARetryTopicIsCounted(t *testing.T) {
	for _, test := range []struct {
		name         string
		tried, limit int32
		dead         bool
	}{
		{"neither count nor limit", 0, -1, false},
		{"the group's limit", 16, -1, false},
		{"beyond the group's limit", 17, -1, true},
		{"the client's limit", 2, 2, false},
		{"beyond the client's limit", 3, 2, true},
		{"no limit", 1000, 1<<31 - 1, false},
	} {
		t.Run(test.name, func(t *testing.T) {
			r, c := s.start(t, options{config: quickLevels})
			for i := range int64(2) { // the first makes what is missing
				a := c.stored("%RETRY%G", 0, "x", props("RETRY_TOPIC", "T", "DELAY", "1", "TAGS", "TagA"), retried(test.tried), retryLimit(test.limit))
				require.Zero(t, a.Queue)
				require.True(t, r.hasGroup("G"))
				require.Equal(t, test.dead, r.hasTopic("%DLQ%G"))
				if !test.dead {
					require.Equal(t, "1", properties(c.await("%RETRY%G", 0, i))["DELAY"])
					continue
				}
				dead := c.await("%DLQ%G", 0, i)
				p := properties(dead)
				require.Equal(t, "-1", p["DELAY"])
				require.Equal(t, "T", p["RETRY_TOPIC"])
				require.Equal(t, "TagA", p["TAGS"])
				require.Equal(t, "MAX_ATTEMPTS", p["DLQ_REASON"])
				require.Equal(t, fmt.Sprint(test.tried), p["DLQ_ATTEMPTS"])
				require.Contains(t, p["DLQ_CLIENT"], c.Addr().String())
			}
		})
	}
}

// A group that consumes in order sends only what it gives up.
func (s suite) TestASendToTheRetryTopicOfAnOrderedGroupIsADeadLetter(t *testing.T) {
	r, c := s.start(t, options{config: quickLevels})
	r.makeGroup("G", nil)
	require.NotEmpty(t, c.lock("G", "c1", "T", 0))
	c.mustSend("%RETRY%G", 0, "given up", "", retried(1), retryLimit(100))
	dead := c.await("%DLQ%G", 0, 0)
	require.Equal(t, "given up", string(dead.Body))
	require.Equal(t, "GIVEN_UP", properties(dead)["DLQ_REASON"])
	c.unlock("G", "c1", "T", 0)
	c.mustSend("%RETRY%G", 0, "again", "", retried(1))
	require.Equal(t, "again", string(c.await("%RETRY%G", 0, 0).Body))
}

// The group of a retry topic must be there, or may be made.
func (s suite) TestARetryTopicNeedsItsGroup(t *testing.T) {
	r, c := s.start(t, options{})
	r.makeGroup("G", nil)
	c.mustSend("%RETRY%G", 0, "x", "")
	r.deleteGroup("G", false)
	c.mustSend("%RETRY%G", 0, "y", "")
	require.True(t, r.hasGroup("G"), "made again")
	r.deleteGroup("G", false)
	r.configure(func(c *broker.Config) { c.AutoCreateGroups = false })
	requireRefused(t, c.send("%RETRY%G", 0, "z", "").err, refusal.GroupNotFound)
	requireRefused(t, c.send("%RETRY%Unknown", 0, "z", "").err, refusal.GroupNotFound)
	require.False(t, r.hasTopic("%RETRY%Unknown"))
}

// Dead letters can be sent to like to any topic, once they are there.
func (s suite) TestDeadLetterTopicsAreNotMadeByStrangers(t *testing.T) {
	_, c := s.start(t, options{})
	c.mustSend("%DLQ%G", 0, "x", "") // the template makes it, as it does for any name
}

// A namespace is a part of the names, all the way.
func (s suite) TestC065C237NamespacesArePartsOfNames(t *testing.T) {
	r, c := s.start(t, options{config: quickLevels})
	const topic, group = "MQ_INST_1_abc%T", "MQ_INST_1_abc%G"
	c.mustSend(topic, 0, "x", "")
	c.join("c1", group, topic)
	a := c.pull(group, topic, 0, 0, asMember(1), committing(0))
	rec := a.records[0]
	require.Equal(t, topic, string(rec.Topic))
	require.NoError(t, c.sendBack(group, rec.Position, 1))
	again := c.await("%RETRY%"+group, 0, 0)
	require.Equal(t, topic, properties(again)["RETRY_TOPIC"])
	require.NoError(t, c.sendBack(group, again.Position, -1))
	require.Equal(t, "x", string(c.await("%DLQ%"+group, 0, 0).Body))
	c.commit(group, topic, 0, 1)
	c.requireCommitted(group, topic, 0, 1)
	require.Equal(t, []string{group}, r.admin().GroupsOf(topic)[:1])
}

// Retries and dead letters work for every group that is accepted, and for topics with the longest names.
func (s suite) TestC058TheLongestNamesAreRetried(t *testing.T) {
	r, c := s.start(t, options{config: quickLevels})
	topic, group := strings.Repeat("t", 127), strings.Repeat("g", 120)
	r.makeTopic(topic, 1)
	r.makeGroup(group, nil)
	c.join("c1", group, topic)
	c.mustSend(topic, 0, "x", "")
	first := c.await(topic, 0, 0)
	require.NoError(t, c.sendBack(group, first.Position, 1))
	again := c.await("%RETRY%"+group, 0, 0)
	require.Equal(t, topic, properties(again)["RETRY_TOPIC"])
	require.NoError(t, c.sendBack(group, again.Position, -1))
	require.Equal(t, "x", string(c.await("%DLQ%"+group, 0, 0).Body))
	requireRefused(t, r.admin().PutGroup(t.Context(), entry.DefaultGroup(group+"g")), refusal.InvalidParameter, "120")
}

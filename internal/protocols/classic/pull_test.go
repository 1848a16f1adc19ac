package classic_test

import (
	"fmt"
	"maps"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/message"
)

// requirePulled checks code, remark and offsets of a pull's answer.
func requirePulled(t testing.TB, a *protocol.Command, code int32, remark string, next, low, high int64) {
	t.Helper()
	require.Equal(t, code, a.Code, a.Remark)
	require.Equal(t, remark, a.Remark)
	require.Equal(t, next, number(t, a, "nextBeginOffset"), "nextBeginOffset")
	require.Equal(t, low, number(t, a, "minOffset"), "minOffset")
	require.Equal(t, high, number(t, a, "maxOffset"), "maxOffset")
	require.Equal(t, "0", value(a, "suggestWhichBrokerId"))
	require.NotEmpty(t, value(a, "topicSysFlag"))
	require.NotEmpty(t, value(a, "groupSysFlag"))
	if code != 0 {
		require.Empty(t, a.Body)
	}
}

// Code 33 gives the stored bytes, as a pull does.
func TestAMessageIsFoundByItsPosition(t *testing.T) {
	everyWay(t, rigOptions{}, func(t *testing.T, _ *rig, c *client) {
		c.makeTopic("T", 1)
		for i := range 3 {
			c.mustSend("T", 0, strings.Repeat(fmt.Sprint(i), 100), props("TAGS", "TagA"))
		}
		for _, rec := range c.read("T", 0, 0) {
			a := c.ok(protocol.ReqViewMessageById, ext{"topic": "T", "offset": int64(rec.Position)}, nil)
			require.Equal(t, message.AppendRecord(nil, &rec), a.Body)
			for _, off := range []int64{1, -1, 20} {
				a := c.call(protocol.ReqViewMessageById, ext{"topic": "T", "offset": int64(rec.Position) + off}, nil)
				require.Equal(t, int32(1), a.Code)
				require.Contains(t, a.Remark, "can not find message by the offset")
			}
		}
		for _, off := range []int64{-1, 1 << 62, -1 << 63} {
			require.Equal(t, int32(1), c.call(protocol.ReqViewMessageById, ext{"offset": off}, nil).Code)
		}
	})
}

// A one-way pull is not answered.
func TestAOnewayPullIsNotAnswered(t *testing.T) {
	r := start(t, rigOptions{})
	c := r.client(t)
	c.makeTopic("T", 1)
	c.mustSend("T", 0, "x", "")
	c.makeGroup("G", nil)
	c.oneway(protocol.ReqPullMessage, pullFields("G", "T", 0, 0, ext{"sysFlag": flagSubscription | flagCommit, "commitOffset": 1}), nil)
	c.oneway(protocol.ReqPullMessage, pullFields("G", "T", 0, 1, ext{"sysFlag": flagSubscription | flagSuspend}), nil)
	c.oneway(protocol.ReqPullMessage, pullFields("G", "Nothing", 0, 1, nil), nil)
	eventually(t, func() bool { return c.committed("G", "T", 0).Code == 0 }, "it commits all the same")
	require.NoError(t, c.Err())
	require.Zero(t, r.b.Info().Waiting)
}

// untilWaiting waits until so many pulls are parked.
func (r *rig) untilWaiting(n int64) {
	r.t.Helper()
	eventually(r.t, func() bool { return r.b.Info().Waiting == n }, fmt.Sprint(n, " waiting pulls"))
}

// bySQL is a subscription by a condition.
func bySQL(topic, condition string, version int64) protocol.SubscriptionData {
	return protocol.SubscriptionData{
		Topic: topic, SubString: condition, SubVersion: version, ExpressionType: protocol.ExpressionSQL92, TagsSet: []string{}, CodeSet: []int32{},
	}
}

// sqlFields is a pull that brings its condition along, as pull consumers send it.
func sqlFields(condition string) ext {
	return ext{"subscription": condition, "expressionType": "SQL92"}
}

func (c *client) check(s protocol.SubscriptionData) *protocol.Command {
	c.t.Helper()
	return c.call(protocol.ReqCheckClientConfig, nil, protocol.AppendJSON(nil, &protocol.CheckClientRequest{ClientId: "c1", Group: "G", SubscriptionData: s}))
}

func with(f, change ext) ext {
	out := ext{}
	for _, m := range []ext{f, change} {
		maps.Copy(out, m)
	}
	return out
}

// sendMany puts messages into a queue, hundreds at a time; properties says what each has.
func (c *client) sendMany(topic string, n int, body string, properties func(i int) string) {
	c.t.Helper()
	for from := 0; from < n; from += 500 {
		var members []batchMember
		for i := from; i < min(from+500, n); i++ {
			members = append(members, batchMember{0, body, properties(i)})
		}
		c.ok(protocol.ReqSendBatchMessage, batchFields(topic, 0, ""), batch(members...))
	}
}

// When many scans come in one pass, those that would keep the others waiting go to the pool; they are answered the same.
func TestScansOfOnePassShareABudget(t *testing.T) {
	r := start(t, rigOptions{config: func(c *broker.Config) { c.MaxScan, c.MaxScanBytes = 100, 500<<10 }})
	c := r.client(t)
	c.makeTopic("T", 1)
	c.sendMany("T", 100, "x", func(i int) string { return props("n", fmt.Sprint(i)) })
	c.makeGroup("G", nil)
	var answers []<-chan *protocol.Command
	for range 200 {
		answers = append(answers, c.later(protocol.ReqPullMessage, pullFields("G", "T", 0, 0, sqlFields("n = 77")), nil))
	}
	for _, ch := range answers {
		a := wait(t, ch)
		requirePulled(t, a, 0, "FOUND", 100, 0, 100)
		require.Equal(t, int64(77), int64(records(t, a.Body)[0].QueueOffset))
	}
	t.Logf("%d of 200 on the pool", r.b.Stats.ColdPulls.Load())
	r.configure(func(c *broker.Config) { c.MaxScanBytes = 1 }) // four records a pass
	answers = nil
	before := r.b.Stats.ColdPulls.Load()
	for range 200 {
		answers = append(answers, c.later(protocol.ReqPullMessage, pullFields("G", "T", 0, 0, sqlFields("n = 0")), nil))
	}
	for _, ch := range answers {
		requirePulled(t, wait(t, ch), 0, "FOUND", 1, 0, 100)
	}
	require.Positive(t, r.b.Stats.ColdPulls.Load()-before)
}

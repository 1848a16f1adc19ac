package remotingdoor_test

import (
	"bytes"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admin"
	"github.com/metaqio/metaq/internal/protocol"
	"github.com/metaqio/metaq/internal/shard"
	"github.com/metaqio/metaq/message"
)

// Tests named after the reports of internal/archtest/testdata/cases.md that no other test of this package proves.

// logged is a log that a test can read.
type logged struct {
	mu   sync.Mutex // guards the following
	text bytes.Buffer
}

func (l *logged) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(p)
}

func (l *logged) has(text string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return strings.Contains(l.text.String(), text)
}

func (l *logged) all() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.String()
}

func (l *logged) logger() *slog.Logger { return slog.New(slog.NewTextHandler(l, nil)) }

func TestC013ProducersThatComeAndGoLeaveNothing(t *testing.T) {
	for _, noLoop := range []bool{false, true} {
		r := start(t, rigOptions{noLoop: noLoop})
		base := r.b.Gauges()
		for i := range 300 {
			c := r.client(t)
			h := heartbeat(fmt.Sprint("c", i))
			h.ProducerDataSet = []protocol.ProducerData{{GroupName: fmt.Sprint("P-", rand.Int64())}}
			c.beat(h)
			c.close()
		}
		eventually(t, func() bool {
			g := r.b.Gauges()
			return g.Clients == 0 && g.ProducerGroups == 0
		}, "nobody is left")
		g := r.b.Gauges()
		require.Equal(t, [3]int{base.Topics, base.Groups, base.Queues}, [3]int{g.Topics, g.Groups, g.Queues}, "nothing was made for them")
	}
}

// Traces are messages like others: too many keys are refused by name of the limit, and nobody else notices.
func TestC023TraceWithTooManyKeys(t *testing.T) {
	r := start(t, rigOptions{})
	c := r.client(t)
	c.makeTopic("T", 1)
	id := strings.Repeat("A", 32)
	keys := strings.TrimSpace(strings.Repeat(id+" ", 1100))
	a := c.send(message.TopicTrace, 0, "Pub", props("KEYS", keys))
	require.Equal(t, int32(13), a.Code)
	require.Contains(t, a.Remark, "32767")
	c.mustSend("T", 0, "x", "")
	c.mustSend(message.TopicTrace, 0, "Pub", props("KEYS", strings.TrimSpace(strings.Repeat(id+" ", 900))))
	require.Equal(t, []string{"Pub"}, c.bodies(message.TopicTrace, id, 32, nil), "once, though the key is there many times")
}

// The clock is set back and forth while messages are sent: none is refused, and an offset is found for any time.
func TestC029TheClockIsSet(t *testing.T) {
	clock := new(settableClock)
	clock.set(1_700_000_000_000)
	r := start(t, rigOptions{shard: func(o *shard.Options) { o.Now = clock.now }})
	c := r.client(t)
	c.makeTopic("T", 1)
	for _, minutes := range []int64{0, -10, 10, -10, 20} {
		clock.set(1_700_000_000_000 + minutes*60_000)
		for range 5 {
			c.mustSend("T", 0, "x", "")
		}
	}
	require.Len(t, c.read("T", 0, 0), 25)
	for minutes := int64(-20); minutes <= 30; minutes += 5 {
		found := c.ok(protocol.ReqSearchOffsetByTimestamp, ext{"topic": "T", "queueId": 0, "timestamp": 1_700_000_000_000 + minutes*60_000}, nil)
		require.LessOrEqual(t, number(t, found, "offset"), int64(25))
	}
	require.Equal(t, int64(25), c.mustSend("T", 0, "x", ""))
}

// One client waits on eight queues; a flood in one of them does not keep it from the others.
func TestC042AFullQueueStarvesNoOther(t *testing.T) {
	everyWay(t, rigOptions{}, func(t *testing.T, r *rig, c *client) {
		c.makeTopic("T", 8)
		c.makeGroup("G", nil)
		var small []<-chan *protocol.Command
		for q := 1; q < 8; q++ {
			small = append(small, c.pullLater("G", "T", q, 0, nil))
		}
		r.untilWaiting(7)
		producer := r.client(t)
		var flood []<-chan *protocol.Command
		for range 3000 {
			flood = append(flood, producer.later(protocol.ReqSendMessage, sendFields("T", 0, "", nil), make([]byte, 200)))
		}
		for q := 1; q < 8; q++ {
			producer.later(protocol.ReqSendMessage, sendFields("T", q, "", nil), []byte("small"))
		}
		next := int64(0)
		for _, s := range small {
			a := c.pull("G", "T", 0, next, nil) // it is busy with the large queue
			next = number(t, a, "nextBeginOffset")
			require.Equal(t, []string{"small"}, bodies(records(t, wait(t, s).Body)))
		}
		require.Less(t, next, int64(3000), "the large queue was not drained first")
		for _, f := range flood {
			require.Equal(t, int32(0), wait(t, f).Code)
		}
	})
}

// A new group asks where to begin in an empty queue, and asks again when the first message has come: it begins with that one.
func TestC050AMessageBetweenTwoQuestionsIsConsumed(t *testing.T) {
	everyWay(t, rigOptions{}, func(t *testing.T, _ *rig, c *client) {
		c.makeTopic("T", 1)
		c.join("c1", "G", "T")
		ask := func() (offset int64, known bool) {
			a := c.call(protocol.ReqQueryConsumerOffset, ext{"consumerGroup": "G", "topic": "T", "queueId": 0}, nil)
			if a.Code == protocol.RespQueryNotFound {
				return number(t, c.ok(protocol.ReqGetMaxOffset, ext{"topic": "T", "queueId": 0}, nil), "offset"), false
			}
			return number(t, a, "offset"), true
		}
		at, known := ask()
		require.True(t, known)
		require.Zero(t, at)
		c.mustSend("T", 0, "between", "")
		at, known = ask()
		require.True(t, known)
		a := c.pull("G", "T", 0, at, ext{"sysFlag": 0, "subVersion": 1})
		require.Equal(t, []string{"between"}, bodies(records(t, a.Body)))
	})
}

// Retries and dead letters work for every group that is accepted, and for topics with the longest names.
func TestC058TheLongestNamesAreRetried(t *testing.T) {
	r := start(t, rigOptions{config: quickLevels})
	c := r.client(t)
	topic, group := strings.Repeat("t", 127), strings.Repeat("g", 120)
	c.makeTopic(topic, 1)
	c.makeGroup(group, nil)
	c.join("c1", group, topic)
	c.mustSend(topic, 0, "x", "")
	first := c.await(topic, 0, 0)
	require.Equal(t, int32(0), c.sendBack(group, first.Position, 1, nil).Code)
	again := c.await("%RETRY%"+group, 0, 0)
	require.Equal(t, topic, properties(again)["RETRY_TOPIC"])
	require.Equal(t, int32(0), c.sendBack(group, again.Position, -1, nil).Code)
	require.Equal(t, "x", string(c.await("%DLQ%"+group, 0, 0).Body))
	longer := protocol.NewSubscriptionGroupConfig(group + "g")
	a := c.call(protocol.ReqUpdateAndCreateSubscriptiongroup, nil, protocol.AppendJSON(nil, &longer))
	require.Equal(t, int32(29), a.Code)
	require.Contains(t, a.Remark, "120")
}

// crash cuts the power: of what was not synced, a part is there. The rig goes on with that.
func (r *rig) crash(rng *rand.Rand) {
	disk := r.fs.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: rng.IntN(101), RNG: rng})
	r.stop()
	r.fs = disk
	r.open()
}

// The power is cut while offsets, timers and messages are newer than what is synced. Progress is never beyond the end, new
// messages are consumed, timers that are there fire once, and those that are not stop nobody.
func TestC076C206PowerCutsTakeOffsetsAndTimersWithTheLog(t *testing.T) {
	for seed := range uint64(8) {
		rng := rand.New(rand.NewPCG(seed, 1))
		const begin = 1_700_000_000_000
		clock := new(settableClock)
		clock.set(begin)
		r := &rig{t: t, fs: vfs.NewCrashableMem(), opts: rigOptions{shard: func(o *shard.Options) { o.Now = clock.now }}}
		r.open()
		c := r.client(t)
		c.makeTopic("T", 1)
		c.makeTopic("Later", 1)
		r.b.Shard().CheckpointNow()
		sent := 20 + rng.IntN(200)
		for i := range sent {
			c.mustSend("T", 0, "x", "")
			require.Equal(t, int32(0), c.commit("G", "T", 0, int64(i+1)).Code)
			if i%10 == 0 {
				require.Equal(t, int32(0), c.send("Later", 0, fmt.Sprint(i), props("TIMER_DELAY_MS", "1200")).Code)
			}
		}
		r.crash(rng)
		c = r.client(t)
		if _, ok := r.b.Topic("T"); !ok {
			r.stop()
			continue // all is gone, consistently
		}
		high := number(t, c.ok(protocol.ReqGetMaxOffset, ext{"topic": "T", "queueId": 0}, nil), "offset")
		committed := int64(0)
		if a := c.committed("G", "T", 0); a.Code == 0 {
			committed = number(t, a, "offset")
		}
		require.LessOrEqual(t, committed, high)
		require.LessOrEqual(t, high-committed, int64(1), "nothing is consumed again but what the last commit lacks")
		require.Equal(t, high, c.mustSend("T", 0, "new", ""))
		require.Contains(t, bodies(c.read("T", 0, committed)), "new")

		pending := r.b.Info().Timers
		require.Equal(t, int32(0), c.send("Later", 0, "new", props("TIMER_DELAY_MS", "100")).Code)
		clock.set(begin + 1200)
		eventually(t, func() bool { return r.b.Info().Timers == 0 }, "all have fired")
		got := map[string]int{}
		for _, b := range bodies(c.read("Later", 0, 0)) {
			got[b]++
			require.Equal(t, 1, got[b], "once")
		}
		require.Len(t, got, int(pending)+1)
		r.stop()
	}
}

func TestC084TheBacklogOfTimersIsExact(t *testing.T) {
	r := start(t, rigOptions{})
	c := r.client(t)
	c.makeTopic("T", 1)
	for i := range 200 {
		delay := "4"
		if i%2 == 0 {
			delay = "3600000"
		}
		require.Equal(t, int32(0), c.send("T", 0, "x", props("TIMER_DELAY_MS", delay)).Code)
		pending := r.b.Info().Timers
		require.GreaterOrEqual(t, pending, int64(i/2+1))
		require.LessOrEqual(t, pending, int64(i+1))
	}
	eventually(t, func() bool { return r.b.Info().Timers == 100 }, "those that are due have fired")
	require.Equal(t, 100, r.b.Gauges().Timers)
	r.restart()
	require.Equal(t, int64(100), r.b.Info().Timers)
}

// A timer far ahead is delivered once and not early, whatever happens to server and clock meanwhile.
func TestC085C203TimersOverRestartsAndClockJumps(t *testing.T) {
	const begin, day = 1_700_000_000_000, 24 * 3600_000
	clock := new(settableClock)
	clock.set(begin)
	r := start(t, rigOptions{shard: func(o *shard.Options) { o.Now = clock.now }})
	c := r.client(t)
	c.makeTopic("T", 1)
	for i := range 10 {
		due := fmt.Sprint(int64(begin + 20*day + int64(i)))
		require.Equal(t, int32(0), c.send("T", 0, fmt.Sprint(i), props("TIMER_DELIVER_MS", due)).Code)
	}
	for _, days := range []int64{3, 6, 1, 12, -3650, 19} { // also back
		clock.set(begin + days*day)
		r.restart()
		c = r.client(t)
		require.Equal(t, int64(10), r.b.Info().Timers)
		require.Empty(t, c.read("T", 0, 0), "nothing is early")
	}
	clock.set(begin + 3650*day)
	r.restart()
	c = r.client(t)
	c.await("T", 0, 9)
	for range 2 {
		r.restart()
		c = r.client(t)
		require.Equal(t, []string{"0", "1", "2", "3", "4", "5", "6", "7", "8", "9"}, bodies(c.read("T", 0, 0)), "each once")
		require.Zero(t, r.b.Info().Timers)
	}
	clock.set(begin - day)
	r.restart()
	c = r.client(t)
	require.Equal(t, int64(10), c.mustSend("T", 0, "on", ""), "the server serves with a clock that was set back")
}

// A group with two tags gets exactly what has one of them, each once, while its clients come and go.
func TestC103TwoTagsOverRestartsOfTheClient(t *testing.T) {
	r := start(t, rigOptions{})
	c := r.client(t)
	c.makeTopic("T", 1)
	var want []string
	for i := range 300 {
		tag := []string{"TagA", "TagB", "TagC"}[i%3]
		c.mustSend("T", 0, fmt.Sprint(i), props("TAGS", tag))
		if tag != "TagC" {
			want = append(want, fmt.Sprint(i))
		}
	}
	var got []string
	next := int64(0)
	for round := 0; next < 300; round++ {
		member := r.client(t)
		member.beat(heartbeat(fmt.Sprint("c", round), consumer("G", subscription("T", "TagA || TagB", int64(round)))))
		for range 3 {
			a := member.pull("G", "T", 0, next, ext{"sysFlag": flagCommit, "commitOffset": next, "subVersion": round, "maxMsgNums": 17})
			if a.Code == 0 {
				got = append(got, bodies(records(t, a.Body))...)
			}
			next = number(t, a, "nextBeginOffset")
		}
		require.Equal(t, int32(0), member.commit("G", "T", 0, next).Code)
		member.close()
	}
	require.Equal(t, want, got)
}

// Three resets one after the other: the last one counts, and each message is given once from there.
func TestC143ManyResetsOfAGroupOnline(t *testing.T) {
	everyWay(t, rigOptions{}, func(t *testing.T, r *rig, c *client) {
		c.makeTopic("T", 1)
		c.join("c1", "G", "T")
		for i := range 20 {
			c.mustSend("T", 0, fmt.Sprint(i), "")
		}
		require.Equal(t, int32(0), c.commit("G", "T", 0, 20).Code)
		waits := c.pullLater("G", "T", 0, 20, ext{"sysFlag": flagSuspend | flagCommit, "commitOffset": 20, "subVersion": 1})
		r.untilWaiting(1)
		tool := r.client(t)
		for _, to := range []int64{10, 3, 15} {
			tool.ok(protocol.ReqInvokeBrokerToResetOffset, resetFields("G", "T", 0, to, 0), nil)
		}
		var got []string
		next := number(t, wait(t, waits), "nextBeginOffset") // told of one of them
		for range 10 {
			a := c.pull("G", "T", 0, next, ext{"sysFlag": flagCommit, "commitOffset": next, "subVersion": 1, "maxMsgNums": 2})
			next = number(t, a, "nextBeginOffset")
			if a.Code == 0 {
				got = append(got, bodies(records(t, a.Body))...)
			}
		}
		c.requireCommitted("G", "T", 0, 20)
		require.Equal(t, []string{"15", "16", "17", "18", "19"}, got[max(len(got)-5, 0):])
		require.LessOrEqual(t, len(got), 7, "one pull may have been answered before")
	})
}

// The switch of the classic rule for new groups: without it they begin where they ask to.
func TestC147TheRuleForNewGroupsCanBeSwitchedOff(t *testing.T) {
	for _, test := range []struct {
		young int64
		code  int32
	}{{0, 0}, {-1, protocol.RespQueryNotFound}} {
		r := start(t, rigOptions{broker: func(o *broker.Options) { o.YoungBytes = test.young }})
		c := r.client(t)
		c.makeTopic("T", 1)
		for range 10 {
			c.mustSend("T", 0, "x", "")
		}
		a := c.call(protocol.ReqQueryConsumerOffset, ext{"consumerGroup": "New", "topic": "T", "queueId": 0}, nil)
		require.Equal(t, test.code, a.Code)
	}
}

func TestC161KeysWithOneHashAreToldApart(t *testing.T) {
	r := start(t, rigOptions{})
	c := r.client(t)
	c.makeTopic("AaTopic", 1)
	c.makeTopic("BBTopic", 1)
	c.mustSend("AaTopic", 0, "a", props("KEYS", "Aa"))
	c.mustSend("BBTopic", 0, "b", props("KEYS", "BB"))
	require.Empty(t, c.bodies("AaTopic", "BB", 32, nil))
	require.Empty(t, c.bodies("BBTopic", "Aa", 32, nil))
	require.Equal(t, []string{"a"}, c.bodies("AaTopic", "Aa", 32, nil))
}

func TestC162EachCopyOfAMessageIsFound(t *testing.T) {
	r := start(t, rigOptions{})
	c := r.client(t)
	c.makeTopic("T", 2)
	for q := range 2 {
		c.mustSend("T", q, fmt.Sprint("copy ", q), props("UNIQ_KEY", "AA01"))
	}
	require.Equal(t, []string{"copy 0", "copy 1"}, c.bodies("T", "AA01", 32, ext{"_UNIQUE_KEY_QUERY": true}))
}

func TestC163AKeyTwiceInAMessageFindsItOnce(t *testing.T) {
	everyWay(t, rigOptions{}, func(t *testing.T, r *rig, c *client) {
		c.makeTopic("T", 1)
		c.mustSend("T", 0, "x", props("KEYS", "k1 k1 k2 k1", "UNIQ_KEY", "k2"))
		for range 2 {
			require.Equal(t, []string{"x"}, c.bodies("T", "k1", 32, nil))
			require.Equal(t, []string{"x"}, c.bodies("T", "k2", 32, nil))
			encoding := c.encoding
			r.restart()
			c = r.client(t)
			c.encoding = encoding
		}
	})
}

// Queues that are not read any more and hold messages, and queues that are written and not read, are told in the log.
func TestC168UnreadQueuesAreTold(t *testing.T) {
	log := &logged{}
	r := start(t, rigOptions{broker: func(o *broker.Options) { o.Log = log.logger() }})
	c := r.client(t)
	c.makeTopic("T", 10)
	for q := range 10 {
		c.mustSend("T", q, "x", "")
	}
	require.Equal(t, int32(0), c.commit("G", "T", 9, 1).Code)
	c.putTopic("T", 5, 5, 6)
	require.True(t, log.has("queues of a topic are not read any more and hold messages"))
	require.True(t, log.has("read_queues=5 messages=4"), "all but the one that is consumed: %s", log.text.String())
	require.False(t, log.has("producers write to queues"))
	c.putTopic("T", 10, 12, 6)
	require.True(t, log.has("producers write to queues of a topic that consumers do not read"))
}

// What retention takes from a group that has not consumed it is no lag any more, but is told per group and in the log.
func TestC180C202WhatAGroupLosesIsTold(t *testing.T) {
	const segment = 128 << 10
	log := &logged{}
	r := start(t, rigOptions{
		broker: func(o *broker.Options) { o.Log = log.logger() },
		shard:  func(o *shard.Options) { o.SegmentBytes, o.RingBytes, o.CheckpointBytes = segment, 1<<20, 20_000 },
		config: func(c *broker.Config) { c.RetentionBytes, c.RetentionPeriod = 2*segment, 10*time.Millisecond },
	})
	c := r.client(t)
	c.makeTopic("T", 1)
	c.mustSend("T", 0, "first", "")
	require.Equal(t, int32(0), c.commit("Late", "T", 0, 1).Code)
	for range 400 {
		c.mustSend("T", 0, strings.Repeat("x", 2000), "")
	}
	low := func() int64 {
		return number(t, c.ok(protocol.ReqGetMinOffset, ext{"topic": "T", "queueId": 0}, nil), "offset")
	}
	eventually(t, func() bool { return low() > 100 && log.has("event=group-overtaken group=Late topic=T messages=") }, "it is told")
	require.NotZero(t, r.b.Stats.Overtaken.Load())
	eventually(t, func() bool {
		before := low()
		lags, _ := r.b.Admin(tester).Lags(10)
		return low() == before && len(lags) == 1 && lags[0] == admin.GroupLag{Group: "Late", Topic: "T", Messages: 401 - before, Lost: before - 1}
	}, "the lag is what is there, and no more")
}

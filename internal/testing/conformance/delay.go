package conformance

import (
	"fmt"
	"math"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/storage/shard"
)

// The properties are those of vector java-delay/15.
func (s suite) TestAMessageIsDelayedByLevel(t *testing.T) {
	r, c := s.start(t, options{queues: 2, config: quickLevels})
	began := time.Now().UnixMilli()
	a := c.stored("T", 1, "later", props("UNIQ_KEY", "U", "WAIT", "true", "DELAY", "2", "TAGS", "L1"))
	require.EqualValues(t, 1, a.Queue, "the one that was asked for")
	require.Zero(t, a.Offset, "that of the place where it is parked")
	require.Equal(t, "U", string(a.Key))
	parked := c.read("SCHEDULE_TOPIC_XXXX", 1, 0)
	require.Len(t, parked, 1)
	require.Equal(t, "T", properties(parked[0])["REAL_TOPIC"])

	got := c.await("T", 1, 0)
	require.GreaterOrEqual(t, got.StoreTime, began+20, "never early")
	require.Equal(t, map[string]string{
		"CLUSTER": "DefaultCluster", "DELAY": "2", "MSG_REGION": "DefaultRegion", "REAL_QID": "1", "REAL_TOPIC": "T", "TAGS": "L1",
		"TRACE_ON": "true", "UNIQ_KEY": "U", "WAIT": "true",
	}, properties(got))
	require.Equal(t, "later", string(got.Body))
	require.Equal(t, int64(1700000000000), got.BornTime)
	require.Equal(t, parked[0].BornHost, got.BornHost)
	require.NotEqual(t, parked[0].Position, got.Position)
	require.Equal(t, []string{"later"}, bodies(c.pull("G", "T", 1, 0, byTags("L1")).records), "found by its tag again")
	require.Zero(t, r.b.Info().Timers)
}

// Levels beyond the largest count as it; 0 and less are none; what is no level is refused.
func (s suite) TestC089LevelsAreBounded(t *testing.T) {
	_, c := s.start(t, options{queues: 1, config: func(c *broker.Config) { c.DelayLevels = []time.Duration{10 * time.Millisecond, 20 * time.Millisecond} }})
	for i, level := range []string{"0", "-3"} {
		c.mustSend("T", 0, fmt.Sprint(i), props("DELAY", level))
	}
	require.Len(t, c.read("T", 0, 0), 2, "not delayed")
	c.mustSend("T", 0, "big", props("DELAY", "3"))
	require.Len(t, c.read("SCHEDULE_TOPIC_XXXX", 1, 0), 1)
	require.Equal(t, "3", properties(c.await("T", 0, 2))["DELAY"])
	for _, level := range []string{"x", "1.5", "99999999999999999999"} { // C089: never made immediate
		requireRefused(t, c.send("T", 0, "x", props("DELAY", level)).err, refusal.MessageIllegal)
	}
}

// The properties are those of vector java-delay/14.
func (s suite) TestAMessageIsTimed(t *testing.T) {
	r, c := s.start(t, options{queues: 4, stopped: true})
	now := int64(epoch)
	due := strconv.FormatInt(now+100, 10)
	for queue, p := range []string{
		props("TIMER_DELIVER_MS", due), props("TIMER_DELAY_MS", "100"),
		props("TIMER_DELIVER_MS", "1", "TIMER_DELAY_MS", "100"), // milliseconds beat the time
		props("TIMER_DELIVER_MS", "1", "TIMER_DELAY_MS", "1", "TIMER_DELAY_SEC", "1"),
	} {
		a := c.stored("T", queue, "later", p+props("UNIQ_KEY", "U", "WAIT", "true", "TAGS", "T"))
		require.EqualValues(t, queue, a.Queue)
		require.EqualValues(t, queue, a.Offset, "all are parked in one queue")
	}
	r.pass(99 * time.Millisecond)
	require.Equal(t, int64(4), r.b.Info().Timers)
	r.pass(time.Millisecond)
	got := c.await("T", 0, 0)
	require.GreaterOrEqual(t, got.StoreTime, now+100, "never early")
	p := properties(got)
	require.Equal(t, due, p["TIMER_OUT_MS"])
	enqueued, err := strconv.ParseInt(p["TIMER_ENQUEUE_MS"], 10, 64)
	require.NoError(t, err)
	require.GreaterOrEqual(t, enqueued, now)
	dequeued, err := strconv.ParseInt(p["TIMER_DEQUEUE_MS"], 10, 64)
	require.NoError(t, err)
	require.GreaterOrEqual(t, dequeued, now+100)
	for _, name := range []string{"TIMER_OUT_MS", "TIMER_ENQUEUE_MS", "TIMER_DEQUEUE_MS"} {
		delete(p, name)
	}
	require.Equal(t, map[string]string{
		"CLUSTER": "DefaultCluster", "MSG_REGION": "DefaultRegion", "REAL_QID": "0", "REAL_TOPIC": "T", "TAGS": "T", "TIMER_DELIVER_MS": due,
		"TRACE_ON": "true", "UNIQ_KEY": "U", "WAIT": "true",
	}, p)
	require.GreaterOrEqual(t, c.await("T", 1, 0).StoreTime, now+100)
	require.GreaterOrEqual(t, c.await("T", 2, 0).StoreTime, now+100)
	r.pass(900 * time.Millisecond)
	require.GreaterOrEqual(t, c.await("T", 3, 0).StoreTime, now+1000)
	require.Zero(t, r.b.Info().Timers)
}

// A level beats a timer, whose properties go; one that was timed before is not timed again.
func (s suite) TestALevelBeatsATimer(t *testing.T) {
	_, c := s.start(t, options{queues: 1, config: quickLevels})
	c.mustSend("T", 0, "x", props("DELAY", "1", "TIMER_DELAY_SEC", "3600", "TIMER_DELAY_MS", "5", "TIMER_DELIVER_MS", "7"))
	p := properties(c.await("T", 0, 0))
	require.Equal(t, "1", p["DELAY"])
	for name := range p {
		require.False(t, strings.HasPrefix(name, "TIMER_"), name)
	}
	c.mustSend("T", 0, "y", props("TIMER_DELAY_SEC", "3600", "TIMER_OUT_MS", "7"))
	require.Len(t, c.read("T", 0, 0), 2)
}

// C072, C073: times that are past, too far, or no times at all.
func (s suite) TestC072C073TimesHaveLimits(t *testing.T) {
	r, c := s.start(t, options{queues: 1, stopped: true, config: func(c *broker.Config) { c.MaxTimer = 30 * 24 * time.Hour }})
	now := int64(epoch)
	maxSec := int64(30 * 24 * 3600)
	delivered := 0
	for _, test := range []struct {
		name, value string
		refused     bool
		delayed     bool
	}{
		{"TIMER_DELAY_SEC", "0", false, false},
		{"TIMER_DELAY_SEC", "-1", false, false},
		{"TIMER_DELAY_SEC", strconv.FormatInt(math.MinInt64, 10), false, false},
		{"TIMER_DELAY_SEC", strconv.FormatInt(maxSec, 10), false, true},
		{"TIMER_DELAY_SEC", strconv.FormatInt(maxSec+1, 10), true, false},
		{"TIMER_DELAY_SEC", strconv.FormatInt(math.MaxInt64, 10), true, false},
		{"TIMER_DELAY_SEC", strconv.FormatInt(math.MaxInt64/1000+1, 10), true, false},
		{"TIMER_DELAY_MS", "-5", false, false},
		{"TIMER_DELAY_MS", strconv.FormatInt(math.MinInt64, 10), false, false},
		{"TIMER_DELAY_MS", strconv.FormatInt(maxSec*1000, 10), false, true},
		{"TIMER_DELAY_MS", strconv.FormatInt(maxSec*1000+1, 10), true, false},
		{"TIMER_DELAY_MS", strconv.FormatInt(math.MaxInt64, 10), true, false},
		{"TIMER_DELIVER_MS", "-5", false, false},
		{"TIMER_DELIVER_MS", strconv.FormatInt(now, 10), false, false},
		{"TIMER_DELIVER_MS", strconv.FormatInt(now+3600_000, 10), false, true},
		{"TIMER_DELIVER_MS", strconv.FormatInt(now+maxSec*1000+60_000, 10), true, false},
		{"TIMER_DELIVER_MS", strconv.FormatInt(math.MaxInt64, 10), true, false},
		{"TIMER_DELAY_SEC", "soon", true, false},
		{"TIMER_DELAY_MS", "1.5", true, false},
		{"TIMER_DELIVER_MS", "99999999999999999999", true, false},
	} {
		before := r.b.Info().Timers
		a := c.send("T", 0, "x", props(test.name, test.value))
		if test.refused {
			requireRefused(t, a.err, refusal.MessageIllegal)
		} else {
			require.NoError(t, a.err)
		}
		if test.refused && test.value[0] != 's' && !strings.Contains(test.value, ".") && len(test.value) < 20 {
			require.ErrorContains(t, a.err, fmt.Sprint("max delay ", maxSec*1000, "ms"), "the true limit is named")
		}
		if !test.refused && !test.delayed {
			delivered++
		}
		pending := r.b.Info().Timers - before
		require.Equal(t, test.delayed, pending == 1, "%s=%s", test.name, test.value)
		require.Len(t, c.read("T", 0, 0), delivered)
	}
}

// C088, C216: delays are in the log, so they outlive restarts, and each ends once.
func (s suite) TestC088C216DelaysOutliveARestart(t *testing.T) {
	r, c := s.start(t, options{queues: 1, stopped: true})
	now := time.UnixMilli(epoch)
	for i := range 40 {
		due := now.Add(time.Duration(100+i*20) * time.Millisecond)
		c.mustSend("T", 0, fmt.Sprint(i), props("TIMER_DELIVER_MS", fmt.Sprint(due.UnixMilli())))
	}
	for range 3 {
		next := r.high("T", 0)
		r.pass(200 * time.Millisecond)
		c.await("T", 0, next)
		c = r.restart()
	}
	r.pass(time.Second)
	c.await("T", 0, 39)
	eventually(t, func() bool { return r.b.Info().Timers == 0 }, "none is pending")
	c = r.restart()
	rs := c.pull("G", "T", 0, 0, atMost(100)).records
	require.Len(t, rs, 40, "each once")
	for i, rec := range rs {
		require.Equal(t, fmt.Sprint(i), string(rec.Body), "in the order of their times")
	}
}

// C077, C081 in small: many that are due at once, of any size.
func (s suite) TestC081ManyThatAreDueAtOnceAreDelivered(t *testing.T) {
	r, c := s.start(t, options{queues: 1, stopped: true, shard: func(o *shard.Options) { o.RingBytes, o.SegmentBytes = 4<<20, 8<<20 }})
	due := fmt.Sprint(int64(epoch + 1000))
	var members []<-chan sent
	for range 600 {
		members = append(members, c.sendLater("T", 0, "small", props("TIMER_DELIVER_MS", due)))
	}
	for range 10 { // together more than an entry of the log may have
		members = append(members, c.sendLater("T", 0, strings.Repeat("x", 200<<10), props("TIMER_DELIVER_MS", due)))
	}
	for _, m := range members {
		require.NoError(t, wait(t, m).err)
	}
	r.pass(time.Second)
	c.await("T", 0, 609)
	eventually(t, func() bool { return r.b.Info().Timers == 0 }, "none is pending")
	require.Equal(t, int64(610), r.high("T", 0))
}

// C168: a topic that shrinks while messages are delayed loses none of them; one that is gone takes them along.
func (s suite) TestATopicMayChangeWhileMessagesAreDelayed(t *testing.T) {
	r, c := s.start(t, options{queues: 8, stopped: true})
	r.makeTopic("Gone", 1)
	due := props("TIMER_DELAY_MS", "150")
	c.mustSend("Gone", 0, "gone", due)
	c.mustSend("T", 7, "x", due)
	r.makeTopic("T", 2)
	r.deleteTopic("Gone")
	r.pass(time.Second)
	require.Equal(t, "x", string(c.await("T", 1, 0).Body), "queue 7 of 2 is queue 1")
	eventually(t, func() bool { return r.b.Info().Timers == 0 }, "none is pending")
	require.False(t, r.hasTopic("Gone"))
}

func (s suite) TestADelayedMessageNeverEntersTheSuccessorOfItsTopic(t *testing.T) {
	r, c := s.start(t, options{queues: 1, stopped: true})
	c.mustSend("T", 0, "old", props("TIMER_DELAY_MS", "150"))
	r.deleteTopic("T")
	r.makeTopic("T", 1)
	c.mustSend("T", 0, "new", props("TIMER_DELAY_MS", "300"))
	c = r.restart()
	r.pass(time.Second)
	require.Equal(t, "new", string(c.await("T", 0, 0).Body))
	require.Equal(t, "old", string(c.await("TIMER_UNDELIVERED_TOPIC", 0, 0).Body))
}

// A delivered message wakes who waits for it.
func (s suite) TestADelayedMessageWakesTheWaitingPull(t *testing.T) {
	r, c := s.start(t, options{queues: 1, config: quickLevels})
	r.makeGroup("G", nil)
	waits := c.pullLater("G", "T", 0, 0)
	r.untilWaiting(1)
	r.client().mustSend("T", 0, "later", props("DELAY", "3"))
	a := wait(t, waits)
	require.Equal(t, []string{"later"}, bodies(a.records))
}

// A batch is not delayed (clients refuse to make such).
func (s suite) TestMembersOfABatchAreNotDelayed(t *testing.T) {
	_, c := s.start(t, options{queues: 1})
	c.mustSend("T", 0, batch(batchMember{0, "a", props("DELAY", "3")}), props("DELAY", "3"), asBatch)
	require.Len(t, c.read("T", 0, 0), 1)
}

// The delays of levels may change while the broker runs. What waits already is delivered when it was to be.
func (s suite) TestDelayLevelsMayChange(t *testing.T) {
	r, c := s.start(t, options{queues: 1, stopped: true, config: func(c *broker.Config) { c.DelayLevels = []time.Duration{time.Hour, 50 * time.Millisecond} }})
	c.mustSend("T", 0, "hour", props("DELAY", "1"))
	c.mustSend("T", 0, "old", props("DELAY", "2"))
	r.configure(func(c *broker.Config) {
		c.DelayLevels = []time.Duration{time.Millisecond, time.Hour, 100 * time.Millisecond}
	})
	c.mustSend("T", 0, "short", props("DELAY", "1"))
	c.mustSend("T", 0, "hour", props("DELAY", "2"))
	c.mustSend("T", 0, "new", props("DELAY", "3"))
	r.pass(99 * time.Millisecond)
	require.Equal(t, "short", string(c.await("T", 0, 0).Body))
	require.Equal(t, "old", string(c.await("T", 0, 1).Body))
	r.pass(time.Millisecond)
	got := c.await("T", 0, 2)
	require.Equal(t, "new", string(got.Body), "a level that was not there at the start")
	require.GreaterOrEqual(t, got.StoreTime, int64(epoch+100))
	require.Equal(t, 2, r.b.Gauges().Timers)
}

// The number of waiting messages is limited. Retries are always accepted, and each delivery frees capacity.
func (s suite) TestTheNumberOfTimersIsLimited(t *testing.T) {
	r, c := s.start(t, options{queues: 1, stopped: true, config: func(c *broker.Config) { c.MaxTimers = 2 }})
	r.makeGroup("G", nil)
	c.mustSend("T", 0, "x", props("TIMER_DELAY_SEC", "3600"))
	c.mustSend("T", 0, "soon", props("TIMER_DELAY_MS", "100"))
	for _, p := range []string{props("TIMER_DELAY_SEC", "3600"), props("DELAY", "2")} {
		a := c.send("T", 0, "x", p)
		requireRefused(t, a.err, refusal.Busy)
		require.EqualError(t, a.err, "[OVERLOAD]system busy: 2 messages wait for their time, the limit is 2 (max-timers)")
	}
	c.mustSend("T", 0, "now", props("TIMER_DELAY_MS", "0"))
	require.NoError(t, c.sendBack("G", c.read("T", 0, 0)[0].Position, 3))
	r.pass(100 * time.Millisecond)
	c.await("T", 0, 1)
	r.configure(func(c *broker.Config) { c.MaxTimers = 3 })
	c.mustSend("T", 0, "x", props("TIMER_DELAY_SEC", "3600"))
}

func (s suite) TestC084TheBacklogOfTimersIsExact(t *testing.T) {
	r, c := s.start(t, options{queues: 1})
	for i := range 200 {
		delay := "4"
		if i%2 == 0 {
			delay = "3600000"
		}
		c.mustSend("T", 0, "x", props("TIMER_DELAY_MS", delay))
		pending := r.b.Info().Timers
		require.GreaterOrEqual(t, pending, int64(i/2+1))
		require.LessOrEqual(t, pending, int64(i+1))
	}
	eventually(t, func() bool { return r.b.Info().Timers == 100 }, "those that are due have fired")
	require.Equal(t, 100, r.b.Gauges().Timers)
	r.restart()
	require.Equal(t, int64(100), r.b.Info().Timers)
}

package remotingdoor_test

import (
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/protocol"
	"github.com/metaqio/metaq/internal/shard"
	"github.com/metaqio/metaq/message"
)

// makeOnce makes a topic whose messages are stored once.
func (c *client) makeOnce(name string, queues int, attributes string) {
	c.t.Helper()
	c.ok(protocol.ReqUpdateAndCreateTopic, topicFields(name, queues, queues, 6, ext{"attributes": attributes}), nil)
}

// answerOf is what a sender is told.
func answerOf(a *protocol.Command) string {
	return fmt.Sprint(a.Code, value(a, "msgId"), value(a, "queueId"), value(a, "queueOffset"))
}

func TestADuplicateIsAnsweredWithTheFirst(t *testing.T) {
	everyWay(t, rigOptions{}, func(t *testing.T, r *rig, c *client) {
		c.makeOnce("T", 4, "+dedup=unique-key")
		require.JSONEq(t, `{"attributes":{"dedup":"unique-key"},"order":false,"perm":6,"readQueueNums":4,"topicFilterType":"SINGLE_TAG","topicName":"T","topicSysFlag":0,"writeQueueNums":4}`, c.topicConfig("T"))
		c.mustSend("T", 3, "before", props("UNIQ_KEY", "K0"))
		first := c.send("T", 3, "hello", props("UNIQ_KEY", "K1"))
		require.Equal(t, "1", value(first, "queueOffset"))
		again := c.send("T", 2, "hello", props("UNIQ_KEY", "K1")) // Java tries another queue
		require.Equal(t, answerOf(first), answerOf(again))
		require.Equal(t, "K1", value(again, "transactionId"))
		r.restart()
		c2 := r.client(t)
		c2.encoding = c.encoding
		require.Equal(t, answerOf(first), answerOf(c2.send("T", 0, "hello", props("UNIQ_KEY", "K1"))))
		require.Equal(t, []string{"before", "hello"}, bodies(c2.read("T", 3, 0)))
		require.Empty(t, c2.read("T", 2, 0))
		require.Equal(t, int64(1), r.b.Shard().Stats.Duplicates.Load())
		require.Equal(t, 2, r.b.Gauges().Dedup)
		c2.oneway(protocol.ReqSendMessage, sendFields("T", 1, props("UNIQ_KEY", "K1"), nil), nil)
		eventually(t, func() bool { return r.b.Shard().Stats.Duplicates.Load() == 2 }, "a one-way duplicate is left out")
		require.Equal(t, int64(0), c2.mustSend("T", 1, "other", props("UNIQ_KEY", "K2")))
		c2.makeTopic("U", 1)
		require.Equal(t, int64(0), c2.mustSend("U", 0, "twice", props("UNIQ_KEY", "K1")))
		require.Equal(t, int64(1), c2.mustSend("U", 0, "twice", props("UNIQ_KEY", "K1")), "another topic is not asked")
	})
}

// Many send the same at the same time, over both event loops and pipelined: one is stored, all get its place.
func TestManySendTheSameAtOnce(t *testing.T) {
	r := start(t, rigOptions{shard: func(o *shard.Options) { o.Durability = shard.Sync }})
	r.client(t).makeOnce("T", 4, "+dedup=unique-key")
	const clients, rounds = 8, 200
	var told [clients][rounds]string
	var all sync.WaitGroup
	for i := range clients {
		c := r.client(t)
		all.Go(func() {
			var answers []<-chan *protocol.Command
			for k := range rounds {
				answers = append(answers, c.later(protocol.ReqSendMessage, sendFields("T", i%4, props("UNIQ_KEY", fmt.Sprint("K", k)), nil), []byte("x")))
			}
			for k, answer := range answers {
				told[i][k] = answerOf(<-answer)
			}
		})
	}
	all.Wait()
	for i := range clients {
		require.Equal(t, told[0], told[i])
	}
	require.Equal(t, int64(rounds), r.b.Shard().Stats.Messages.Load())
	require.Equal(t, int64(rounds*(clients-1)), r.b.Shard().Stats.Duplicates.Load())
	require.True(t, strings.HasPrefix(told[0][0], "0C0000207"), told[0][0])
}

// Of a batch, the members that are there already are left out; the answer has an id for each of them, in their order.
func TestABatchWithDuplicates(t *testing.T) {
	everyWay(t, rigOptions{}, func(t *testing.T, r *rig, c *client) {
		c.makeOnce("T", 2, "+dedup=unique-key")
		b := c.send("T", 0, "b", props("UNIQ_KEY", "B"))
		member := func(key string) batchMember { return batchMember{0, strings.ToLower(key), props("UNIQ_KEY", key)} }
		send := func(queue int, keys ...string) *protocol.Command {
			var members []batchMember
			for _, key := range keys {
				members = append(members, member(key))
			}
			return c.ok(protocol.ReqSendBatchMessage, batchFields("T", queue, ""), batch(members...))
		}
		a := send(1, "A", "B", "C", "A", "D")
		ids := strings.Split(value(a, "msgId"), ",")
		require.Len(t, ids, 5)
		require.Equal(t, value(b, "msgId"), ids[1])
		require.Equal(t, ids[0], ids[3])
		require.Equal(t, []string{"1", "0"}, []string{value(a, "queueId"), value(a, "queueOffset")})
		rs := c.read("T", 1, 0)
		require.Equal(t, []string{"a", "c", "d"}, bodies(rs))
		for i, id := range []string{ids[0], ids[2], ids[4]} {
			require.Equal(t, id, string(message.AppendOffsetID(nil, storeHost, rs[i].Position)))
			require.Equal(t, message.QueueOffset(i), rs[i].QueueOffset)
		}
		again := send(0, "A", "B", "C", "A", "D")
		require.Equal(t, answerOf(a), answerOf(again), "also the queue of its first member")
		mixed := send(0, "B", "E")
		require.Equal(t, []string{"0", "0"}, []string{value(mixed, "queueId"), value(mixed, "queueOffset")})
		require.Equal(t, []string{"b", "e"}, bodies(c.read("T", 0, 0)))
	})
}

// The key can be a property of the business; messages without it are stored as they come.
func TestABusinessKey(t *testing.T) {
	r := start(t, rigOptions{})
	c := r.client(t)
	c.makeOnce("T", 1, "+dedup=key:ORDER_ID,+dedup.window.time=1h,+dedup.window.count=2000")
	first := c.send("T", 0, "1", props("UNIQ_KEY", "A", "ORDER_ID", "7"))
	require.Equal(t, answerOf(first), answerOf(c.send("T", 0, "2", props("UNIQ_KEY", "B", "ORDER_ID", "7"))))
	require.Equal(t, int64(1), c.mustSend("T", 0, "3", props("UNIQ_KEY", "A")))
	require.Equal(t, int64(2), c.mustSend("T", 0, "4", props("UNIQ_KEY", "A")))
	require.Equal(t, int64(3), c.mustSend("T", 0, "5", props("UNIQ_KEY", "A", "ORDER_ID", "8")))
	require.Equal(t, []string{"1", "3", "4", "5"}, bodies(c.read("T", 0, 0)))
}

func TestTheWindowHasAnEnd(t *testing.T) {
	var clock settableClock
	clock.set(1_700_000_000_000)
	r := start(t, rigOptions{shard: func(o *shard.Options) { o.Now = clock.now }})
	c := r.client(t)
	c.makeOnce("T", 1, "+dedup=unique-key,+dedup.window.time=80s,+dedup.window.count=1000")
	require.Equal(t, int64(0), c.mustSend("T", 0, "x", props("UNIQ_KEY", "K")))
	clock.set(1_700_000_079_999)
	require.Equal(t, int64(0), c.mustSend("T", 0, "x", props("UNIQ_KEY", "K")))
	clock.set(1_700_000_080_000)
	require.Equal(t, int64(1), c.mustSend("T", 0, "x", props("UNIQ_KEY", "K")), "it counts from the first")
	require.Equal(t, int64(1), c.mustSend("T", 0, "x", props("UNIQ_KEY", "K")))
	for i := range 10 {
		var members []batchMember
		for k := range 100 {
			members = append(members, batchMember{0, "x", props("UNIQ_KEY", fmt.Sprint(i, "-", k))})
		}
		c.ok(protocol.ReqSendBatchMessage, batchFields("T", 0, ""), batch(members...))
	}
	require.Equal(t, int64(1002), c.mustSend("T", 0, "x", props("UNIQ_KEY", "K")), "1,000 others have come since")
}

// A delayed message is there when it is accepted; its delivery is no duplicate.
func TestADelayedDuplicate(t *testing.T) {
	for name, delay := range map[string][]string{"level": {"DELAY", "1"}, "timer": {"TIMER_DELAY_MS", "300"}} {
		t.Run(name, func(t *testing.T) {
			r := start(t, rigOptions{config: func(c *broker.Config) { c.DelayLevels[0] = 300 * time.Millisecond }})
			c := r.client(t)
			c.makeOnce("T", 2, "+dedup=unique-key")
			p := props(append([]string{"UNIQ_KEY", "K"}, delay...)...)
			first := c.send("T", 1, "later", p)
			require.Equal(t, int32(0), first.Code, first.Remark)
			require.Equal(t, answerOf(first), answerOf(c.send("T", 0, "later", p)))
			eventually(t, func() bool { return len(c.read("T", 1, 0)) == 1 }, "it is delivered")
			require.Equal(t, answerOf(first), answerOf(c.send("T", 0, "later", p)))
			require.Equal(t, answerOf(first), answerOf(c.send("T", 0, "at once", props("UNIQ_KEY", "K"))))
			require.Equal(t, int64(1), r.b.Stats.Delivered.Load())
			require.Zero(t, r.b.Gauges().Timers)
			require.Equal(t, []string{"later"}, bodies(c.read("T", 1, 0)))
			require.Empty(t, c.read("T", 0, 0))
		})
	}
}

// Half messages are not compared: what is rolled back was never sent. Commits are.
func TestACommitOfADuplicate(t *testing.T) {
	r := start(t, rigOptions{})
	c := r.client(t)
	c.makeOnce("T", 1, "+dedup=unique-key")
	c.mustEnd(c.half("T", 0, "never", "K"), rollItBack)
	h1, h2 := c.half("T", 0, "first", "K"), c.half("T", 0, "second", "K")
	require.NotEqual(t, h1.position, h2.position)
	c.mustEnd(h1, commitIt)
	c.mustEnd(h2, commitIt)
	require.Equal(t, []string{"first"}, bodies(c.read("T", 0, 0)))
	require.Zero(t, r.b.Gauges().Transactions, "both have ended")
	require.Equal(t, int64(0), c.mustSend("T", 0, "third", props("UNIQ_KEY", "K")), "what was committed counts")
	require.Len(t, c.read("T", 0, 0), 1)
}

// What a group could not consume comes again, whatever the topic's window says.
func TestRetriesAreNoDuplicates(t *testing.T) {
	r := start(t, rigOptions{config: quickLevels})
	c := r.client(t)
	c.makeOnce("T", 1, "+dedup=unique-key")
	a := c.send("T", 0, "again", props("UNIQ_KEY", "K"))
	_, at, err := message.ParseOffsetID(value(a, "msgId"))
	require.NoError(t, err)
	for range 2 {
		c.ok(protocol.ReqConsumerSendMsgBack, ext{"offset": int64(at), "group": "G", "delayLevel": 1, "originMsgId": "", "originTopic": "T", "unitMode": false, "maxReconsumeTimes": 16}, nil)
	}
	eventually(t, func() bool { return len(c.read("%RETRY%G", 0, 0)) == 2 }, "both copies come")
}

// The record of the first is not in the ring any more.
func TestAFirstThatIsOnTheDisk(t *testing.T) {
	r := start(t, rigOptions{shard: func(o *shard.Options) { o.RingBytes, o.SegmentBytes = 256<<10, 1<<20 }})
	c := r.client(t)
	c.makeOnce("T", 1, "+dedup=unique-key")
	first := c.send("T", 0, "first", props("UNIQ_KEY", "K"))
	for i := range 200 {
		c.mustSend("T", 0, strings.Repeat("x", 10_000), props("UNIQ_KEY", fmt.Sprint(i)))
	}
	require.Equal(t, answerOf(first), answerOf(c.send("T", 0, "first", props("UNIQ_KEY", "K"))))
	require.Equal(t, answerOf(first), answerOf(c.ok(protocol.ReqSendBatchMessage, batchFields("T", 0, ""), batch(batchMember{0, "first", props("UNIQ_KEY", "K")}))))
	require.Equal(t, int64(201), r.b.Shard().Stats.Messages.Load())
}

func TestBadDedupAttributesAreRefused(t *testing.T) {
	r := start(t, rigOptions{config: func(c *broker.Config) { c.MaxDedup = 5000 }})
	c := r.client(t)
	for attributes, remark := range map[string]string{
		"+dedup=yes":                              "attribute dedup is \"yes\": it is off, unique-key or key:PROPERTY",
		"+dedup=key:":                             "key:PROPERTY",
		"+dedup=unique-key,+dedup.window.time=5":  "attribute dedup.window.time is \"5\": it is a duration from 1s to 168h0m0s",
		"+dedup.window.count=10":                  "attribute dedup.window.count is \"10\": it is a number of messages from 1000 to 16777216",
		"+dedup=unique-key":                       "the limit is 5000 (max-dedup-messages)",
		"+dedup=off,+dedup.window.count=99999999": "dedup.window.count",
	} {
		a := c.call(protocol.ReqUpdateAndCreateTopic, topicFields("T", 1, 1, 6, ext{"attributes": attributes}), nil)
		require.Equal(t, int32(29), a.Code, attributes)
		require.Contains(t, a.Remark, remark)
	}
	c.makeGroup("G", nil)
	a := c.call(protocol.ReqUpdateAndCreateTopic, topicFields("%RETRY%G", 1, 1, 6, ext{"attributes": "+dedup=unique-key"}), nil)
	require.Equal(t, int32(29), a.Code)
	require.Contains(t, a.Remark, "retries")
	c.makeOnce("T", 1, "+dedup=unique-key,+dedup.window.count=5000")
	c.makeOnce("T", 2, "+dedup.window.count=4000")
	a = c.call(protocol.ReqUpdateAndCreateTopic, topicFields("U", 1, 1, 6, ext{"attributes": "+dedup=unique-key,+dedup.window.count=1001"}), nil)
	require.Contains(t, a.Remark, "5001 messages with the 1001 of topic U")
	c.makeOnce("T", 2, "+dedup=off")
	c.makeOnce("U", 1, "+dedup=unique-key,+dedup.window.count=5000")
}

// Topics are switched, deleted and made again while others send: nothing is lost, and views stay what the log says.
func TestTheSwitchIsTurnedWhileOthersSend(t *testing.T) {
	r := start(t, rigOptions{})
	admin := r.client(t)
	admin.makeOnce("T", 1, "+dedup=unique-key")
	var all sync.WaitGroup
	stop := make(chan struct{})
	for range 3 {
		c := r.client(t)
		all.Go(func() {
			for i := 0; ; i++ {
				select {
				case <-stop:
					return
				default:
				}
				a := c.send("T", 0, "x", props("UNIQ_KEY", fmt.Sprint(i/3), "ID", fmt.Sprint(i/5)))
				if a.Code != 0 && a.Code != 17 {
					panic(a.Remark)
				}
			}
		})
	}
	for i := range 60 {
		switch i % 4 {
		case 0:
			admin.makeOnce("T", 1, "+dedup=key:ID")
		case 1:
			admin.makeOnce("T", 1, "+dedup=off")
		case 2:
			admin.ok(protocol.ReqDeleteTopicInBroker, ext{"topic": "T"}, nil)
		default:
			admin.makeOnce("T", 1, "+dedup=unique-key")
		}
	}
	close(stop)
	all.Wait()
	want := r.b.Gauges().Dedup
	r.restart()
	require.Equal(t, want, r.b.Gauges().Dedup)
}

package conformance

import (
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/shard"
	"github.com/metaqio/metaq/message"
)

// locationOf formats the result of a send: its error, log positions, queue and offset.
func locationOf(a sent) string { return fmt.Sprint(a.err, a.Positions, a.Queue, a.Offset) }

func (s suite) TestADuplicateIsAnsweredWithTheFirst(t *testing.T) {
	r, c := s.start(t, options{})
	r.makeWith("T", 4, "+dedup=unique-key")
	c.mustSend("T", 3, "before", props("UNIQ_KEY", "K0"))
	first := c.send("T", 3, "hello", props("UNIQ_KEY", "K1"))
	require.EqualValues(t, 1, first.Offset)
	again := c.send("T", 2, "hello", props("UNIQ_KEY", "K1")) // Java tries another queue
	require.Equal(t, locationOf(first), locationOf(again))
	require.Equal(t, "K1", string(again.Key))
	c2 := r.restart()
	require.Equal(t, locationOf(first), locationOf(c2.send("T", 0, "hello", props("UNIQ_KEY", "K1"))))
	require.Equal(t, []string{"before", "hello"}, bodies(c2.read("T", 3, 0)))
	require.Empty(t, c2.read("T", 2, 0))
	require.Equal(t, int64(1), r.b.Shard().Stats.Duplicates.Load())
	require.Equal(t, 2, r.b.Gauges().Dedup)
	require.Equal(t, int64(0), c2.mustSend("T", 1, "other", props("UNIQ_KEY", "K2")))
	r.makeTopic("U", 1)
	require.Equal(t, int64(0), c2.mustSend("U", 0, "twice", props("UNIQ_KEY", "K1")))
	require.Equal(t, int64(1), c2.mustSend("U", 0, "twice", props("UNIQ_KEY", "K1")), "another topic is not asked")
}

// Many clients send the same message at once: one copy is stored, and all clients get its location.
func (s suite) TestManySendTheSameAtOnce(t *testing.T) {
	r, _ := s.start(t, options{shard: func(o *shard.Options) { o.Durability = shard.Sync }})
	r.makeWith("T", 4, "+dedup=unique-key")
	const clients, rounds = 8, 200
	var told [clients][rounds]string
	var all sync.WaitGroup
	for i := range clients {
		c := r.client()
		all.Go(func() {
			var answers []<-chan sent
			for k := range rounds {
				answers = append(answers, c.sendLater("T", i%4, "x", props("UNIQ_KEY", fmt.Sprint("K", k))))
			}
			for k, answer := range answers {
				told[i][k] = locationOf(<-answer)
			}
		})
	}
	all.Wait()
	for i := range clients {
		require.Equal(t, told[0], told[i])
	}
	require.Equal(t, int64(rounds), r.b.Shard().Stats.Messages.Load())
	require.Equal(t, int64(rounds*(clients-1)), r.b.Shard().Stats.Duplicates.Load())
	require.Contains(t, told[0][0], "<nil>", "no error")
}

// Of a batch, the members that are there already are left out; the answer has an id for each of them, in their order.
func (s suite) TestABatchWithDuplicates(t *testing.T) {
	r, c := s.start(t, options{})
	r.makeWith("T", 2, "+dedup=unique-key")
	b := c.send("T", 0, "b", props("UNIQ_KEY", "B"))
	member := func(key string) batchMember { return batchMember{0, strings.ToLower(key), props("UNIQ_KEY", key)} }
	send := func(queue int, keys ...string) sent {
		var members []batchMember
		for _, key := range keys {
			members = append(members, member(key))
		}
		return c.stored("T", queue, batch(members...), "", asBatch)
	}
	a := send(1, "A", "B", "C", "A", "D")
	ids := a.Positions
	require.Len(t, ids, 5)
	require.Equal(t, b.Positions[0], ids[1])
	require.Equal(t, ids[0], ids[3])
	require.Equal(t, "1 0", fmt.Sprint(a.Queue, a.Offset))
	rs := c.read("T", 1, 0)
	require.Equal(t, []string{"a", "c", "d"}, bodies(rs))
	for i, id := range []message.Position{ids[0], ids[2], ids[4]} {
		require.Equal(t, id, rs[i].Position)
		require.Equal(t, message.QueueOffset(i), rs[i].QueueOffset)
	}
	again := send(0, "A", "B", "C", "A", "D")
	require.Equal(t, locationOf(a), locationOf(again), "also the queue of its first member")
	mixed := send(0, "B", "E")
	require.Equal(t, "0 0", fmt.Sprint(mixed.Queue, mixed.Offset))
	require.Equal(t, []string{"b", "e"}, bodies(c.read("T", 0, 0)))
}

// The key can be a property of the business; messages without it are stored as they come.
func (s suite) TestABusinessKey(t *testing.T) {
	r, c := s.start(t, options{})
	r.makeWith("T", 1, "+dedup=key:ORDER_ID,+dedup.window.time=1h,+dedup.window.count=2000")
	first := c.send("T", 0, "1", props("UNIQ_KEY", "A", "ORDER_ID", "7"))
	require.Equal(t, locationOf(first), locationOf(c.send("T", 0, "2", props("UNIQ_KEY", "B", "ORDER_ID", "7"))))
	require.Equal(t, int64(1), c.mustSend("T", 0, "3", props("UNIQ_KEY", "A")))
	require.Equal(t, int64(2), c.mustSend("T", 0, "4", props("UNIQ_KEY", "A")))
	require.Equal(t, int64(3), c.mustSend("T", 0, "5", props("UNIQ_KEY", "A", "ORDER_ID", "8")))
	require.Equal(t, []string{"1", "3", "4", "5"}, bodies(c.read("T", 0, 0)))
}

func (s suite) TestTheWindowHasAnEnd(t *testing.T) {
	r, c := s.start(t, options{stopped: true})
	r.makeWith("T", 1, "+dedup=unique-key,+dedup.window.time=80s,+dedup.window.count=1000")
	require.Equal(t, int64(0), c.mustSend("T", 0, "x", props("UNIQ_KEY", "K")))
	r.clock.Store(1_700_000_079_999)
	require.Equal(t, int64(0), c.mustSend("T", 0, "x", props("UNIQ_KEY", "K")))
	r.clock.Store(1_700_000_080_000)
	require.Equal(t, int64(1), c.mustSend("T", 0, "x", props("UNIQ_KEY", "K")), "it counts from the first")
	require.Equal(t, int64(1), c.mustSend("T", 0, "x", props("UNIQ_KEY", "K")))
	for i := range 10 {
		var members []batchMember
		for k := range 100 {
			members = append(members, batchMember{0, "x", props("UNIQ_KEY", fmt.Sprint(i, "-", k))})
		}
		c.mustSend("T", 0, batch(members...), "", asBatch)
	}
	require.Equal(t, int64(1002), c.mustSend("T", 0, "x", props("UNIQ_KEY", "K")), "1,000 others have come since")
}

// A delayed message is there when it is accepted; its delivery is no duplicate.
func (s suite) TestADelayedDuplicate(t *testing.T) {
	for name, delay := range map[string][]string{"level": {"DELAY", "1"}, "timer": {"TIMER_DELAY_MS", "300"}} {
		t.Run(name, func(t *testing.T) {
			r, c := s.start(t, options{config: func(c *broker.Config) { c.DelayLevels[0] = 300 * time.Millisecond }})
			r.makeWith("T", 2, "+dedup=unique-key")
			p := props(append([]string{"UNIQ_KEY", "K"}, delay...)...)
			first := c.stored("T", 1, "later", p)
			require.Equal(t, locationOf(first), locationOf(c.send("T", 0, "later", p)))
			eventually(t, func() bool { return len(c.read("T", 1, 0)) == 1 }, "it is delivered")
			require.Equal(t, locationOf(first), locationOf(c.send("T", 0, "later", p)))
			require.Equal(t, locationOf(first), locationOf(c.send("T", 0, "at once", props("UNIQ_KEY", "K"))))
			eventually(t, func() bool { return r.b.Stats.Delivered.Load() == 1 }, "once")
			require.Zero(t, r.b.Gauges().Timers)
			require.Equal(t, []string{"later"}, bodies(c.read("T", 1, 0)))
			require.Empty(t, c.read("T", 0, 0))
		})
	}
}

// Half messages are not compared: what is rolled back was never sent. Commits are.
func (s suite) TestACommitOfADuplicate(t *testing.T) {
	r, c := s.start(t, options{})
	r.makeWith("T", 1, "+dedup=unique-key")
	c.mustEnd(c.half("T", 0, "never", "K"), entry.Rollback)
	h1, h2 := c.half("T", 0, "first", "K"), c.half("T", 0, "second", "K")
	require.NotEqual(t, h1.Positions[0], h2.Positions[0])
	c.mustEnd(h1, entry.Commit)
	c.mustEnd(h2, entry.Commit)
	require.Equal(t, []string{"first"}, bodies(c.read("T", 0, 0)))
	require.Zero(t, r.b.Gauges().Transactions, "both have ended")
	require.Equal(t, int64(0), c.mustSend("T", 0, "third", props("UNIQ_KEY", "K")), "what was committed counts")
	require.Len(t, c.read("T", 0, 0), 1)
}

// What a group could not consume comes again, whatever the topic's window says.
func (s suite) TestRetriesAreNoDuplicates(t *testing.T) {
	r, c := s.start(t, options{config: quickLevels})
	r.makeWith("T", 1, "+dedup=unique-key")
	a := c.stored("T", 0, "again", props("UNIQ_KEY", "K"))
	require.NoError(t, c.sendBack("G", a.Positions[0], 1))
	require.NoError(t, c.sendBack("G", c.await("%RETRY%G", 0, 0).Position, 1))
	eventually(t, func() bool { return len(c.read("%RETRY%G", 0, 0)) == 2 }, "both copies come")
}

// The record of the first is not in the ring any more.
func (s suite) TestAFirstThatIsOnTheDisk(t *testing.T) {
	r, c := s.start(t, options{shard: func(o *shard.Options) { o.RingBytes, o.SegmentBytes = 256<<10, 1<<20 }})
	r.makeWith("T", 1, "+dedup=unique-key")
	first := c.send("T", 0, "first", props("UNIQ_KEY", "K"))
	for i := range 200 {
		c.mustSend("T", 0, strings.Repeat("x", 10_000), props("UNIQ_KEY", fmt.Sprint(i)))
	}
	require.Equal(t, locationOf(first), locationOf(c.send("T", 0, "first", props("UNIQ_KEY", "K"))))
	require.Equal(t, locationOf(first), locationOf(c.stored("T", 0, batch(batchMember{0, "first", props("UNIQ_KEY", "K")}), "", asBatch)))
	require.Equal(t, int64(201), r.b.Shard().Stats.Messages.Load())
}

// Topics are switched, deleted and made again while others send: nothing is lost, and views stay what the log says.
func (s suite) TestTheSwitchIsTurnedWhileOthersSend(t *testing.T) {
	r, _ := s.start(t, options{})
	r.makeWith("T", 1, "+dedup=unique-key")
	var all sync.WaitGroup
	var stop atomic.Bool
	for range 3 {
		c := r.client()
		all.Go(func() {
			for i := 0; !stop.Load(); i++ {
				a := c.send("T", 0, "x", props("UNIQ_KEY", fmt.Sprint(i/3), "ID", fmt.Sprint(i/5)))
				if a.err != nil && !refusedFor(a.err, refusal.TopicNotFound) {
					t.Error(a.err)
					return
				}
			}
		})
	}
	for i := range 60 {
		switch i % 4 {
		case 0:
			r.makeWith("T", 1, "+dedup=key:ID")
		case 1:
			r.makeWith("T", 1, "+dedup=off")
		case 2:
			r.deleteTopic("T")
		default:
			r.makeWith("T", 1, "+dedup=unique-key")
		}
	}
	stop.Store(true)
	all.Wait()
	want := r.b.Gauges().Dedup
	r.restart()
	require.Equal(t, want, r.b.Gauges().Dedup)
}

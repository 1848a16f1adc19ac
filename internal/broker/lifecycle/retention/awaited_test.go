package retention

import (
	"context"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker/lifecycle/holding"
	"github.com/metaqio/metaq/internal/broker/observe/sample"
	"github.com/metaqio/metaq/internal/broker/support/config"
	"github.com/metaqio/metaq/internal/storage/commitlog"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/message"
)

// join creates a group with an offset in queue 0.
func (r *rig) join(group, topic string, at message.QueueOffset, attributes ...string) {
	g := entry.DefaultGroup(group)
	for _, a := range attributes {
		key, value, _ := strings.Cut(a, "=")
		g.Attributes = map[string]string{key: value}
	}
	r.do(&entry.PutGroup{Group: g})
	r.commit(group, topic, at)
}

// lead runs the leader's count of absences for a time.
func (r *rig) lead(d time.Duration) {
	ctx, cancel := context.WithTimeout(r.t.Context(), d)
	defer cancel()
	var running sync.WaitGroup
	running.Go(func() { _ = r.holding.Lead(ctx) })
	running.Wait()
}

// fill sends some segments of messages to a topic.
func (r *rig) fill(topic string, segments int) {
	for range segments * testSegment / (16 << 10) {
		r.send(topic, 0, "k", string(make([]byte, 16<<10)))
	}
}

// limitLog runs retention with a retention-bytes of two segments, until the segments that it gives up are deleted.
func (r *rig) limitLog() (start message.Position) {
	r.configure(func(c *config.Config) { c.RetentionBytes = 2 * testSegment })
	rounds := retention{s: r.Service, laggards: laggingFollowers{}}
	for range 5 {
		rounds.runOnce(r.t.Context())
		r.checkpoint()
	}
	return r.store.Shard.Log().Start()
}

func (r *rig) lostBy(group, topic string) int64 {
	w, _ := r.store.Window(topic, 0)
	r.store.Shard.RLock()
	defer r.store.Shard.RUnlock()
	return r.missed.Of(group, w.Queue, r.store.Offsets.Named(group, topic).At(0))
}

func TestWhoHoldsMessagesByDefault(t *testing.T) {
	const all, some, none = 4, 2, 0
	queueOf := func(adopted bool) func(*rig) {
		return func(r *rig) {
			r.routes["T"] = holding.Routes{Queue: true, Adopted: adopted}
			r.join("T", "T", 2)
			r.join("Reader", "T", 0)
		}
	}
	for name, c := range map[string]struct {
		topic, attribute string
		left             int
		play             func(*rig)
	}{
		"nobody":              {"T", "", none, func(*rig) {}},
		"the slowest group":   {"T", "", some, func(r *rig) { r.join("Fast", "T", 4); r.join("Slow", "T", 2) }},
		"a broadcast member":  {"T", "", some, func(r *rig) { r.join("G", "T", 4); r.commit("G@client", "T", 2) }},
		"a deleted group":     {"T", "", none, func(r *rig) { r.commit("Deleted", "T", 2) }},
		"a group of commands": {"T", "", none, func(r *rig) { r.join("G", "T", 2, "commands.only=true") }},
		"a group of tools":    {"T", "", none, func(r *rig) { r.join("TOOLS_CONSUMER", "T", 2) }},
		"the attribute":       {"T", "retention.unconsumed=delete", none, func(r *rig) { r.join("G", "T", 2) }},
		"the setting": {"T", "", none, func(r *rig) {
			r.join("G", "T", 2)
			r.configure(func(c *config.Config) { c.DeleteUnconsumed = true })
		}},
		"a binding": {"T", "", some, func(r *rig) {
			r.join("G", "T", 4)
			r.routes["T"] = holding.Routes{Bindings: map[string][]message.QueueOffset{"copy": {2}}}
		}},
		"a binding that has not started": {"T", "", all, func(r *rig) { r.routes["T"] = holding.Routes{Bindings: map[string][]message.QueueOffset{"copy": nil}} }},
		"another group, in a queue":      {"T", keepAttribute, all, queueOf(false)},
		"a group of commands, in a queue": {"T", keepAttribute, some, func(r *rig) {
			queueOf(false)(r)
			r.join("Reader", "T", 0, "commands.only=true")
		}},
		"all groups, in an adopted topic":   {"T", "", all, queueOf(true)},
		"an adopted queue without consumer": {"T", "", all, func(r *rig) { r.routes["T"] = holding.Routes{Queue: true, Adopted: true} }},
		"retries before the first commit":   {"%RETRY%G", "", all, func(r *rig) { r.do(&entry.PutGroup{Group: entry.DefaultGroup("G")}) }},
		"retries of pops":                   {"%RETRY%G_1+T", "", all, func(r *rig) { r.do(&entry.PutGroup{Group: entry.DefaultGroup("G_1")}) }},
		"retries of a deleted group":        {"%RETRY%G", "", none, func(*rig) {}},
		"new dead letters":                  {"%DLQ%G", "", some, func(r *rig) { r.join("Reader", "%DLQ%G", 4); r.firstNewLetter = 2 }},
		"dead letters beyond their topic's time": {"%DLQ%G", "", all, func(r *rig) {
			r.put("T", 1, "retention.time=80h")
			r.join("G", "T", 0)
			r.pass(100 * time.Hour)
			r.trimmer()()
		}},
		"abandoned transactions":          {message.TopicTransactionStale, "", all, func(*rig) {}},
		"undeliverable timers":            {message.TopicUndelivered, "", all, func(r *rig) { r.join("G", message.TopicUndelivered, 4, "commands.only=true") }},
		"timers that a program has taken": {message.TopicUndelivered, "", some, func(r *rig) { r.join("G", message.TopicUndelivered, 2) }},
	} {
		for _, way := range []string{"with the log", "on time"} {
			t.Run(name+", "+way, func(t *testing.T) {
				inBubble(t, func(t *testing.T, r *rig) {
					r.put(c.topic, 1, strings.Fields(c.attribute)...)
					r.sendSome(c.topic, all)
					c.play(r)
					if way == "on time" && !message.IsSystemTopic(c.topic) {
						r.configure(func(c *config.Config) { c.ExpireOnTime = true })
						r.pass(100 * time.Hour)
						require.NoError(t, (&expiry{s: r.Service}).runOnce(t.Context()))
					} else {
						r.passLog()
					}
					require.Len(t, r.offsets(c.topic), c.left)
				})
			})
		}
	}
}

func TestATopicIsRetainedOnlyWhileItsMessagesAreAwaited(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		r.put("T", 1)
		positions := r.sendSome("T", 3)
		r.join("G", "T", 1)
		r.passLog()
		require.Equal(t, entry.FormatAwaited, r.format)
		r.close()
		require.NoError(t, r.fs.RemoveAll("shard/views"))
		r.open()
		r.restore()
		require.Equal(t, []message.QueueOffset{1, 2}, r.offsets("T"))
		require.Zero(t, r.measureShare(r.sharing()).bytes, "retained-max-use is for the topics that ask for more than the log")

		r.commit("G", "T", 3)
		r.trimmer()()
		require.Empty(t, r.offsets("T"))
		r.passLog()
		require.False(t, r.retained("T"))
		_, err := r.store.Shard.ReadKept(nil, positions[2])
		require.ErrorIs(t, err, commitlog.ErrDropped)

		r.sendSome("T", 1)
		r.passLog()
		require.Equal(t, []message.QueueOffset{3}, r.offsets("T"))
	})
}

func TestOnlyATopicsOwnRetentionDeletesAwaitedMessages(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		r.put("Timed", 1, "retention.time=1h")
		r.put("Sized", 1, "retention.bytes=1000000")
		r.put("Flood", 1)
		for _, topic := range []string{"Timed", "Sized"} {
			r.sendSome(topic, 4)
			r.join("G", topic, 3)
		}
		r.fill("Flood", 6)
		require.Positive(t, r.limitLog())
		require.Equal(t, "more than retention-bytes", r.Holding().Early)
		require.Len(t, r.offsets("Timed"), 4, "the size of the log takes nothing within a topic's own retention")
		require.Len(t, r.offsets("Sized"), 4)

		r.pass(100 * time.Hour)
		r.trimmer()()
		require.Empty(t, r.offsets("Timed"))
		require.Equal(t, []message.QueueOffset{3}, r.offsets("Sized"), "retention-time is the server's")
		require.Empty(t, r.Holding().Early)

		require.EqualValues(t, 1, r.lostBy("G", "Timed"))
		r.sendSome("Timed", 1)
		r.commit("G", "Timed", 5)
		r.close()
		r.open()
		require.EqualValues(t, 1, r.lostBy("G", "Timed"), "the count outlasts the gap")
		r.do(&entry.DeleteOffsets{Group: "G", Topic: "Timed"})
		r.lead(time.Second)
		r.commit("G", "Timed", 5)
		require.Zero(t, r.lostBy("G", "Timed"))
	})
}

func TestABacklogStaysInTheLogUntilDeletingItsSegmentsGainsSpace(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		r.put("Backlog", 1)
		r.put("Flood", 1)
		r.join("G", "Backlog", 0)
		r.fill("Backlog", 4)
		messages := len(r.offsets("Backlog"))
		r.fill("Flood", 2)
		require.Zero(t, r.limitLog())
		require.False(t, r.retained("Backlog"))
		held := r.holding.Measure("").Holders
		require.Equal(t, []sample.Holder{{Topic: "Backlog", Kind: sample.HeldByGroup, Name: "G", Messages: int64(messages), Bytes: held[0].Bytes}}, held)
		require.InEpsilon(t, 4*testSegment, held[0].Bytes, 0.05)

		r.fill("Flood", 8)
		require.Greater(t, r.limitLog(), message.Position(8*testSegment))
		require.Len(t, r.offsets("Backlog"), messages)
	})
}

func TestSegmentsStayForWhatCannotBeCopied(t *testing.T) {
	const light = message.LightPrefix + "phone"
	for name, topic := range map[string]string{"a light queue": light, "an older node": "T"} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T, r *rig) {
				r.put("T", 1)
				r.put("Flood", 1)
				r.do(&entry.PutLights{Names: []string{light}})
				r.fill("Flood", 2)
				r.sendWith("T", 0, message.PropertyMultiDispatch+"\x01"+light+"\x02", "x")
				r.join("G", topic, 0)
				r.hasOlderNode = topic == "T"
				r.fill("Flood", 6)
				require.Less(t, r.limitLog(), message.Position(3*testSegment))
				require.Len(t, r.offsets(topic), 1)

				r.commit("G", topic, 1)
				require.Greater(t, r.limitLog(), message.Position(3*testSegment))
			})
		})
	}
}

func TestAShortAbsenceIsKnownAndAHoldIsNone(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		r.put("T", 1)
		r.join("G", "T", 0)
		r.sendSome("T", 3)
		absent := make(chan time.Duration, 1)
		time.AfterFunc(2*time.Minute, func() { absent <- r.holding.Measure("T").Holders[0].Absent })
		r.lead(3 * time.Minute)
		require.Greater(t, <-absent, time.Minute, "although it is not stored yet")

		held := entry.DefaultGroup("G")
		held.ConsumeEnable = false
		r.do(&entry.PutGroup{Group: held})
		r.configure(func(c *config.Config) { c.GroupAbsence = time.Minute })
		r.lead(5 * time.Minute)
		r.passLog()
		require.Len(t, r.offsets("T"), 3)
	})
}

func TestAnAbsentGroupStopsHoldingByRunningTime(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		limit := func() { r.configure(func(c *config.Config) { c.GroupAbsence = 10 * time.Minute }) }
		limit()
		for _, topic := range []string{"T", "Kept"} {
			r.put(topic, 1, strings.Fields(map[string]string{"Kept": keepAttribute}[topic])...)
			r.join("G", topic, 0)
		}
		r.lead(time.Hour) // nothing waits
		r.sendSome("T", 3)
		r.sendSome("Kept", 3)
		r.lead(6 * time.Minute)
		r.close()
		r.pass(1000 * time.Hour) // a stop, an old backup, or a wrong clock
		r.open()
		limit()
		r.lead(time.Minute)
		r.passLog()
		require.Len(t, r.offsets("T"), 3)
		require.InDelta(t, 0.7, r.holding.Measure("T").Holders[0].AbsenceUse, 0.05)

		r.commit("G", "T", 1)
		r.lead(9 * time.Minute)
		r.trimmer()()
		require.Len(t, r.offsets("T"), 2, "a commit begins the time anew")
		r.lead(2 * time.Minute)
		r.trimmer()()
		require.Empty(t, r.offsets("T"))
		require.Len(t, r.offsets("Kept"), 3)
		require.EqualValues(t, 2, r.lostBy("G", "T"))

		r.lead(time.Minute)
		r.sendSome("T", 1)
		r.passLog()
		require.Empty(t, r.offsets("T"), "the group holds no later message either")
		r.lead(time.Second)
		r.commit("G", "T", 4)
		r.sendSome("T", 1)
		r.passLog()
		require.Len(t, r.offsets("T"), 1, "until it returns")
		require.EqualValues(t, 3, r.lostBy("G", "T"))
	})
}

func TestAGroupThatWasIdleForAWeekAtTheUpgradeHoldsNothing(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		for topic, days := range map[string]int{"Abandoned": 8, "Paused": 5} {
			r.put(topic, 1)
			r.join("G", topic, 0)
			for range days {
				r.sendSome(topic, 1)
				r.pass(24 * time.Hour)
			}
			r.sendSome(topic, 1)
		}
		r.close()
		r.pass(1000 * time.Hour) // as in a backup
		r.open()
		r.lead(time.Second)
		r.passLog()
		require.Empty(t, r.offsets("Abandoned"))
		require.Len(t, r.offsets("Paused"), 6)

		r.commit("G", "Paused", 1)
		r.pass(1000 * time.Hour)
		r.sendSome("Paused", 1)
		r.close()
		r.open()
		r.lead(time.Second)
		r.passLog()
		require.Len(t, r.offsets("Paused"), 6, "only the first start estimates")
	})
}

func TestChoosingTheSegmentsToDelete(t *testing.T) {
	for name, c := range map[string]struct {
		copies              []int64 // for each segment of 100 bytes
		wanted, limit, room int
		want                int
	}{
		"nothing is awaited":          {[]int64{0, 0, 0, 0}, 3, 4, 0, 3},
		"a little is awaited":         {[]int64{10, 0, 0, 0}, 1, 4, 0, 1},
		"a backlog":                   {[]int64{200, 200, 200, 200}, 2, 4, 1000, 0},
		"a backlog behind the first":  {[]int64{0, 200, 200, 0}, 3, 4, 1000, 1},
		"gain behind a backlog":       {[]int64{200, 0, 0, 0, 0}, 1, 5, 1000, 3},
		"gain that is not due":        {[]int64{200, 0, 0, 0, 0}, 1, 1, 1000, 0},
		"no room to pass the backlog": {[]int64{200, 0, 0, 0, 0}, 1, 5, 150, 0},
	} {
		var segments []commitlog.SegmentInfo
		for i := range len(c.copies) + 1 {
			segments = append(segments, commitlog.SegmentInfo{Start: message.Position(i), DiskBytes: 100})
		}
		got, err := choosePrefix(segments, c.wanted, c.limit, int64(c.room), func(before message.Position) (bytes int64, _ error) {
			for _, n := range c.copies[:before] {
				bytes += n
			}
			return bytes, nil
		})
		require.NoError(t, err)
		require.Equal(t, c.want, got, name)
	}
}

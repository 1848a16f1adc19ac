package conformance

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/delivery/pulling"
	"github.com/metaqio/metaq/internal/broker/flow/diskbudget"
	"github.com/metaqio/metaq/internal/broker/state/clients"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/storage/entry"
)

// What a pull finds by the bounds of the queue.
func (s suite) TestAPullIsAnsweredByTheBoundsOfTheQueue(t *testing.T) {
	_, c := s.start(t, options{queues: 2})
	for i := range 3 {
		c.mustSend("T", 0, fmt.Sprint(i), props("TAGS", "TagA"))
	}
	for _, test := range []struct {
		queue  int
		offset int64
		change pullOption
		status pulling.Status
		next   int64
	}{
		{0, 0, nil, pulling.Found, 3},
		{0, 2, nil, pulling.Found, 3},
		{0, 0, atMost(2), pulling.Found, 2},
		{0, 0, atMost(0), pulling.Found, 1},
		{0, 0, atMost(-5), pulling.Found, 1},
		{0, 3, nil, pulling.OffsetOverflowOne, 3},
		{0, 4, nil, pulling.OffsetOverflowBadly, 3},
		{0, 1 << 62, nil, pulling.OffsetOverflowBadly, 3},
		{0, -1, nil, pulling.OffsetTooSmall, 0},
		{0, -1 << 63, nil, pulling.OffsetTooSmall, 0},
		{0, 0, byTags("TagNone"), pulling.NoMatchedMessage, 3},
		{0, 1, byTags("TagNone || TagA"), pulling.Found, 3},
		{1, 0, nil, pulling.NoMessageInQueue, 0},
		{1, 5, nil, pulling.NoMessageInQueue, 0},
		{1, -1, nil, pulling.NoMessageInQueue, 0},
	} {
		high := int64(3)
		if test.queue == 1 {
			high = 0
		}
		a := c.pull("G", "T", test.queue, test.offset, test.change)
		requirePulled(t, a, test.status, test.next, 0, high)
		if test.status == pulling.Found {
			require.Len(t, a.records, int(test.next-test.offset))
		}
	}
}

// What is checked, in that order, before anything is looked up.
func (s suite) TestAPullIsCheckedInOrder(t *testing.T) {
	r, c := s.start(t, options{})
	r.putTopic("T", 2, 4, 6)
	r.putTopic("Hidden", 1, 1, 2)
	r.makeGroup("G", nil)
	r.makeGroup("Off", func(g *entry.Group) { g.ConsumeEnable = false })
	requireRefused(t, c.pull("Off", "Nothing", 0, 0).err, refusal.NoPermission, "Off")
	requireRefused(t, c.pull("G", "Nothing", 0, 0).err, refusal.TopicNotFound, "Nothing")
	requireRefused(t, c.pull("G", "Hidden", 0, 0).err, refusal.NoPermission, "Hidden")
	requireRefused(t, c.pull("G", "T", 2, 0).err, refusal.InvalidQueue, "queueId[2]") // it may only be written
	requireRefused(t, c.pull("G", "T", -1, 0).err, refusal.InvalidQueue, "queueId[-1]")
	requireRefused(t, c.pull("G", "T", 0, 0, byTags("||")).err, refusal.BadExpression, "subscription")
	requireRefused(t, c.pull("G", "T", 0, 0, byTags("a > 1"), filterType("XPATH")).err, refusal.Internal, "does not support consumer to filter message by XPATH")
	requireRefused(t, c.pull("G", "T", 0, 0, asMember(0)).err, refusal.NotSubscribed, "group info not exist")
	requireRefused(t, c.pull("a.b", "T", 0, 0).err, refusal.GroupNotFound, "a.b")
	r.configure(func(c *broker.Config) { c.AutoCreateGroups = false })
	requireRefused(t, c.pull("New", "T", 0, 0).err, refusal.GroupNotFound, "New")
	requireRefused(t, c.pull("CID_RMQ_SYS_own", "Nothing", 0, 0).err, refusal.TopicNotFound, "Nothing") // groups of the system may be made
	r.configure(func(c *broker.Config) { c.AutoCreateGroups, c.Permission = true, 2 })
	requireRefused(t, c.pull("New", "Nothing", 0, 0).err, refusal.NoPermission, "broker-a")
}

// A pull makes the group that it is for.
func (s suite) TestAPullMakesItsGroup(t *testing.T) {
	r, c := s.start(t, options{queues: 1})
	c.mustSend("T", 0, "x", "")
	requireStatus(t, c.pull("New", "T", 0, 0), pulling.Found)
	g, ok := r.b.Group("New")
	require.True(t, ok)
	require.Equal(t, int32(16), g.RetryMaxTimes)
}

// Limits of an answer; one message at least.
func (s suite) TestAnAnswerHasLimits(t *testing.T) {
	r, c := s.start(t, options{queues: 2, config: func(c *broker.Config) { c.MaxPullMessages, c.MaxPullBytes = 40, 4000 }})
	big := strings.Repeat("x", 1500)
	c.fill("T", 0, 5, big)
	c.fill("T", 1, 60, "")
	a := c.pull("G", "T", 0, 0)
	requirePulled(t, a, pulling.Found, 2, 0, 5)
	require.Len(t, a.records, 2)
	r.configure(func(c *broker.Config) { c.MaxPullBytes = 100 })
	a = c.pull("G", "T", 0, 3)
	requirePulled(t, a, pulling.Found, 4, 0, 5)
	r.configure(func(c *broker.Config) { c.MaxPullBytes = 1 << 20 })
	require.Len(t, c.pull("G", "T", 1, 0, atMost(1000)).records, 40)
}

// When nothing matches, the scan is bounded and goes on where it ended.
func (s suite) TestAScanThatFindsNothingIsBounded(t *testing.T) {
	_, c := s.start(t, options{queues: 1, config: func(c *broker.Config) { c.MaxScan = 100 }})
	for i := range 250 {
		tag := "Other"
		if i == 240 {
			tag = "TagA"
		}
		c.mustSend("T", 0, fmt.Sprint(i), props("TAGS", tag))
	}
	only := byTags("TagA")
	requirePulled(t, c.pull("G", "T", 0, 0, only), pulling.NoMatchedMessage, 100, 0, 250)
	requirePulled(t, c.pull("G", "T", 0, 100, only), pulling.NoMatchedMessage, 200, 0, 250)
	a := c.pull("G", "T", 0, 200, only)
	requirePulled(t, a, pulling.Found, 250, 0, 250)
	require.Equal(t, []string{"240"}, bodies(a.records))
	more := combine(byTags("TagA"), atMost(240))
	requirePulled(t, c.pull("G", "T", 0, 0, more), pulling.NoMatchedMessage, 240, 0, 250)
}

// A pull that brings no subscription is filtered by the client's heartbeat.
func (s suite) TestAPullWithoutSubscriptionIsFilteredByTheHeartbeat(t *testing.T) {
	r, c := s.start(t, options{queues: 1})
	r.makeTopic("Other", 1)
	c.mustSend("T", 0, "a", props("TAGS", "TagA"))
	c.mustSend("T", 0, "b", props("TAGS", "TagB"))
	bare := asMember(5)
	requireRefused(t, c.pull("G", "T", 0, 0, bare).err, refusal.NotSubscribed) // the group was made, but nobody is in it
	c.beat("c1", consumer("G", subscription("T", "TagB", 5)))
	require.Equal(t, []string{"b"}, bodies(c.pull("G", "T", 0, 0, bare).records))
	requireRefused(t, c.pull("G", "Other", 0, 0, bare).err, refusal.NotSubscribed, "subscription not exist")
	// A member that has not said who it is is served by what another one subscribes.
	stranger := r.client()
	require.Equal(t, []string{"b"}, bodies(stranger.pull("G", "T", 0, 0, bare).records))
}

// quirk 1: a pull that overtakes the heartbeat with its version is served.
func (s suite) TestAPullThatOvertakesItsHeartbeatIsServed(t *testing.T) {
	_, c := s.start(t, options{queues: 1})
	c.mustSend("T", 0, "a", props("TAGS", "TagA"))
	c.mustSend("T", 0, "b", props("TAGS", "TagB"))
	c.beat("c1", consumer("G", subscription("T", "TagA", 5)))
	a := c.pull("G", "T", 0, 0, asMember(6))
	requireStatus(t, a, pulling.Found)
	require.Equal(t, []string{"a", "b"}, bodies(a.records), "what the new subscription wants is not known yet: the client filters")
	a = c.pull("G", "T", 0, 0, asMember(4))
	require.Equal(t, []string{"a"}, bodies(a.records))
}

// C040: members of a group with different subscriptions do not spoil each other's.
func (s suite) TestC040EachMemberIsServedByItsOwnSubscription(t *testing.T) {
	r, one := s.start(t, options{})
	two := r.client()
	r.makeTopic("T1", 1)
	r.makeTopic("T2", 1)
	for _, topic := range []string{"T1", "T2"} {
		one.mustSend(topic, 0, "a", props("TAGS", "a"))
		one.mustSend(topic, 0, "b", props("TAGS", "b"))
	}
	narrow, wide := consumer("G", subscription("T1", "a", 1)), consumer("G", subscription("T1", "*", 2), subscription("T2", "b", 2))
	narrow.Type, wide.Type = clients.ConsumeActively, clients.ConsumeActively // of push consumers, only one would get a
	one.beat("c1", narrow)
	two.beat("c2", wide)
	one.beat("c1", narrow)
	pull := func(c *client, topic string) []string {
		return bodies(c.pull("G", topic, 0, 0, asMember(1)).records)
	}
	require.Equal(t, []string{"a"}, pull(one, "T1"))
	require.Equal(t, []string{"a", "b"}, pull(two, "T1"))
	require.Equal(t, []string{"b"}, pull(two, "T2"))
}

// A group that may not broadcast.
func (s suite) TestABroadcastGroupThatMayNotIsRefused(t *testing.T) {
	r, c := s.start(t, options{queues: 1})
	r.makeGroup("G", func(g *entry.Group) { g.BroadcastEnable = false })
	d := consumer("G", subscription("T", "*", 1))
	d.Model = clients.Broadcasting
	c.beat("c1", d)
	requireRefused(t, c.pull("G", "T", 0, 0, asMember(1)).err, refusal.NoPermission, "broadcast")
	r.makeGroup("G", nil)
	requireStatus(t, c.pull("G", "T", 0, 0, asMember(1)), pulling.NoMessageInQueue)
}

// With the first look, whatever that finds.
func (s suite) TestAPullCommitsWhatWasConsumed(t *testing.T) {
	r, c := s.start(t, options{queues: 2})
	r.makeGroup("G", nil)
	c.fill("T", 0, 5, "x")
	commit := func(at, offset int64) pulled {
		return c.pull("G", "T", 0, offset, committing(at))
	}
	commit(2, 2)
	c.requireCommitted("G", "T", 0, 2)
	requireStatus(t, commit(3, 5), pulling.OffsetOverflowOne)
	c.awaitCommitted("G", "T", 0, 3)
	requireStatus(t, commit(4, 99), pulling.OffsetOverflowBadly)
	c.awaitCommitted("G", "T", 0, 4)
	commit(1, 0)
	c.requireCommitted("G", "T", 0, 4)
	commit(-1, 0)
	c.requireCommitted("G", "T", 0, 4)
}

// C206, C221: progress never gets beyond the end of a queue, where new messages would be passed over.
func (s suite) TestC206C221ACommitBeyondTheEndCountsAsTheEnd(t *testing.T) {
	r, c := s.start(t, options{queues: 1})
	r.makeGroup("G", nil)
	c.mustSend("T", 0, "x", "")
	c.pull("G", "T", 0, 1, committing(1000))
	c.requireCommitted("G", "T", 0, 1)
	c.commit("G", "T", 0, 1<<62)
	c.requireCommitted("G", "T", 0, 1)
}

// coldIndex keeps next to nothing of the queue index in memory.
func coldIndex(o *broker.Options) {
	o.IndexMemory = 1
	o.Shard.CheckpointBytes = 20_000
}

// untilCold waits until a pull of a queue's beginning has to read the disk.
func (r *rig) untilCold(c *client, topic string) {
	r.t.Helper()
	eventually(r.t, func() bool {
		r.b.Shard().CheckpointNow()
		before := r.b.Stats.ColdPulls.Load()
		c.pull("READER", topic, 0, 0)
		return r.b.Stats.ColdPulls.Load() > before
	}, "the index has left the memory")
}

// What is not in memory is answered like what is.
func (s suite) TestAColdPullIsAnsweredLikeAHotOne(t *testing.T) {
	r, c := s.start(t, options{queues: 1, broker: coldIndex, config: func(c *broker.Config) { c.MaxScan = 100 }})
	const n = 1000
	for i := range n / 10 {
		var members []batchMember
		for k := range 10 {
			tag := "Odd"
			if k%2 == 0 {
				tag = "Even"
			}
			members = append(members, batchMember{0, fmt.Sprint(10*i + k), props("TAGS", tag)})
		}
		c.mustSend("T", 0, batch(members...), "", asBatch)
	}
	r.untilCold(c, "T")
	read := func(subscription string, each int) (got []string) {
		for at := int64(0); at < n; {
			a := c.pull("G", "T", 0, at, byTags(subscription), atMost(each))
			requireStatus(t, a, pulling.Found, pulling.NoMatchedMessage)
			next := a.next()
			require.Greater(t, next, at)
			require.Zero(t, a.Min)
			require.EqualValues(t, n, a.Max)
			require.LessOrEqual(t, len(a.records), each)
			got = append(got, bodies(a.records)...)
			at = next
		}
		return got
	}
	all, even := make([]string, n), []string(nil)
	for i := range all {
		all[i] = fmt.Sprint(i)
		if i%2 == 0 {
			even = append(even, all[i])
		}
	}
	for _, each := range []int{1 << 10, 32, 7} {
		require.Equal(t, all, read("*", each))
		require.Equal(t, even, read("Even", each))
	}
	require.Empty(t, read("Nothing", 32))
	requirePulled(t, c.pull("G", "T", 0, 0, byTags("Nothing")), pulling.NoMatchedMessage, 100, 0, n)
	require.Positive(t, r.b.Stats.ColdPulls.Load())

	require.Zero(t, r.search("T", 1))
	earliest, err := r.admin().EarliestTime(t.Context(), "T", 0)
	require.NoError(t, err)
	require.Positive(t, earliest)
	require.Zero(t, c.begin("New", "T", 0))
	c.commit("G", "T", 0, 500)
	require.Equal(t, int64(500), c.committed("G", "T", 0).at)
	require.Positive(t, r.progress().LastConsumed)
}

// Cold reads are limited, and answered all the same.
func (s suite) TestManyColdPullsAreAnswered(t *testing.T) {
	r, c := s.start(t, options{queues: 1, broker: func(o *broker.Options) { coldIndex(o); o.Budget = diskbudget.New(diskbudget.Options{Slots: 1}) }})
	c.fill("T", 0, 200, strings.Repeat("x", 300))
	r.untilCold(c, "T")
	var answers []<-chan pulled
	for i := range 100 {
		answers = append(answers, c.pullLater("READER", "T", 0, int64(i), waitFor(0)))
	}
	for i, a := range answers {
		got := wait(t, a)
		require.NoError(t, got.err)
		require.Equal(t, int64(i), int64(got.records[0].QueueOffset))
	}
}

package conformance

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker/delivery/pulling"
	"github.com/metaqio/metaq/internal/broker/state/clients"
	"github.com/metaqio/metaq/message"
)

// subscriber connects a member of group G that wants tags of topic T.
func (r *rig) subscriber(id, tags string) *client {
	c := r.client()
	c.beat(id, consumer("G", subscription("T", tags, 1)))
	c.partners()
	return c
}

// tagged sends a message for each tag to the first queue of T; its body is the tag.
func (c *client) tagged(tags ...string) {
	for _, tag := range tags {
		c.mustSend("T", 0, tag, props("TAGS", tag))
	}
}

// gets is what a member of G gets of a topic's first queue.
func (c *client) gets(topic string, offset int64) []string {
	return bodies(c.pull("G", topic, 0, offset, asMember(1)).records)
}

func (s suite) TestC040EachSubscriptionOfAGroupGetsItsMessages(t *testing.T) {
	r, _ := s.start(t, options{})
	old := r.subscriber("c1", "a")
	r.makeTopic("T", 1)
	old.commit("G", "T", 0, 0)
	r.subscriber("c2", " a ||a")
	next := r.subscriber("c3", "b")
	require.Equal(t, []string{"c1", "c2"}, old.partners())
	require.Equal(t, []string{"c3"}, next.partners())
	old.tagged("a", "b", "x", "a", "b")
	require.Equal(t, []string{"a", "a"}, old.gets("T", 0))
	old.commit("G", "T", 0, 5)
	r.client().requireCommitted("G", "T", 0, 0) // as far as the slowest

	r.restart()
	old = r.subscriber("c1", "a")
	old.requireCommitted("G", "T", 0, 5)
	old.commit("G", "T", 0, 5)
	unknown := r.client().pull("G", "T", 0, 0, asMember(0))
	require.Len(t, unknown.records, 5, "who has not sent its heartbeat yet is not filtered by another one's tags")
	next = r.subscriber("c3", "b")
	next.requireCommitted("G", "T", 0, 0)
	require.Equal(t, []string{"b", "b"}, next.gets("T", 0))
}

func (s suite) TestAMessageThatTwoSubscriptionsWantGoesToOne(t *testing.T) {
	for _, dies := range []bool{false, true} {
		r, _ := s.start(t, options{})
		old := r.subscriber("c1", "a")
		r.makeTopic("T", 1)
		old.tagged("a", "b")
		require.Equal(t, []string{"a"}, old.gets("T", 0))
		waiting := r.subscriber("c2", "a||b").pullLater("G", "T", 0, 0, asMember(1))
		eventually(t, func() bool { return r.b.Gauges().Waiting == 1 }, "it waits for what becomes of the first")
		want := []string{"b"}
		if dies {
			old.close()
			want = []string{"a", "b"}
		} else {
			old.commit("G", "T", 0, 2)
		}
		require.Equal(t, want, bodies(wait(t, waiting).records))
	}
}

// The group has no offset yet, and its only pull has waited since before the second subscription came.
func (s suite) TestANewSubscriptionBeginsWhereTheGroupWasWaiting(t *testing.T) {
	r, _ := s.start(t, options{})
	old := r.subscriber("c1", "a")
	r.makeTopic("T", 1)
	old.tagged("x")
	waiting := old.pullLater("G", "T", 0, 1, asMember(1))
	r.untilWaiting(1)
	next := r.subscriber("c2", "a||b")
	next.tagged("b", "a")
	require.Equal(t, []string{"a"}, bodies(wait(t, waiting).records))
	old.commit("G", "T", 0, 3)
	next.requireCommitted("G", "T", 0, 1)
	require.Equal(t, []string{"b"}, next.gets("T", 1))
}

func (s suite) TestAnOrderedQueueKeepsWhatTheNextHolderWants(t *testing.T) {
	r, _ := s.start(t, options{})
	old, next := r.subscriber("c1", "a"), r.subscriber("c2", "a||b")
	r.makeTopic("T", 1)
	old.commit("G", "T", 0, 0)
	old.lock("G", "c1", "T", 0)
	old.tagged("a", "b", "a", "b")
	require.Equal(t, []string{"a", "a"}, old.gets("T", 0))
	old.commit("G", "T", 0, 2)
	old.unlock("G", "c1", "T", 0)
	next.lock("G", "c2", "T", 0)
	next.requireCommitted("G", "T", 0, 0)
	require.Equal(t, []string{"b", "a", "b"}, next.gets("T", 0))
}

func (s suite) TestC040MembersWithOtherTopicsLeaveTheQueuesAndRetriesToThoseWhoSubscribe(t *testing.T) {
	r, one, two := s.twoMembers(t)
	require.Equal(t, []string{"c1", "c2"}, one.partners())
	two.join("c2", "G", "U")
	require.Equal(t, []string{"c1"}, one.partners())
	require.Equal(t, []string{"c2"}, two.partners())
	retry := message.RetryTopic("G")
	for _, topic := range []string{"T", "U", "T"} {
		one.mustSend(retry, 0, topic, props("RETRY_TOPIC", topic))
	}
	require.Equal(t, []string{"U"}, two.gets(retry, 0))
	require.Equal(t, []string{"T", "T"}, one.gets(retry, 0))
	one.commit("G", "T", 0, 3)
	r.deleteGroup("G", true)
	require.Empty(t, r.admin().Offsets())
}

func (s suite) TestAPopLeavesWhatAnotherMemberWants(t *testing.T) {
	for _, cold := range []bool{false, true} {
		r, c := s.start(t, options{queues: 1})
		c.tagged("a", "x", "b", "a")
		if cold {
			r.restart()
		}
		old, next := r.subscriber("c1", "a"), r.subscriber("c2", "b")
		require.Len(t, old.pop("G", "T", popTags("a")), 1)
		waiting := old.popLater("G", "T", popTags("a"))
		r.untilWaiting(1)
		require.Len(t, next.pop("G", "T", popTags("b")), 1)
		got := poppedOf(t, wait(t, waiting))
		if len(got) == 0 { // it is told to ask again: it needs the disk, or its entry has reached the log before that of the other member
			got = old.pop("G", "T", popTags("a"))
		}
		require.Len(t, got, 1)
		require.EqualValues(t, 3, got[0].Record.QueueOffset)
	}
}

func (s suite) TestConflictsAreTold(t *testing.T) {
	for kind, test := range map[string]struct {
		join func(c *client)
		text string
	}{
		clients.ConflictTopics:   {func(c *client) { c.join("c2", "G", "U") }, "c1: T (a); c2: U (*)"},
		clients.ConflictFilters:  {func(c *client) { c.join("c2", "G", "T") }, "c1: T (a); c2: T (*)"},
		clients.ConflictModel:    {func(c *client) { c.joinBroadcast("c2", "G", "T") }, "some members broadcast (c2)"},
		clients.ConflictClientID: {func(c *client) { c.beat("c1", consumer("G", subscription("T", "a", 1))) }, "delivered to both"},
	} {
		r, two := s.start(t, options{})
		r.subscriber("c1", "a")
		test.join(two)
		require.Len(t, r.b.Clients.Conflicts("G"), 1)
		require.Contains(t, r.b.Clients.Conflicts("G")[0].Text, test.text)
		require.Contains(t, r.log.all(), test.text)
		require.Equal(t, kind, r.b.Clients.AllConflicts()[0].Kind)
		two.close()
		eventually(t, func() bool { return r.log.has("agree again") && r.b.Clients.AllConflicts() == nil }, "it is over")
	}
}

func (s suite) TestSubgroupsHaveALimit(t *testing.T) {
	r, _ := s.start(t, options{})
	var last *client
	for i := range 65 {
		last = r.subscriber(fmt.Sprint("c", i), fmt.Sprint("tag", i))
	}
	require.Len(t, last.partners(), 65)
	require.Contains(t, r.b.Clients.Conflicts("G")[0].Text, "only 64 different subscriptions")
}

func (s suite) TestWhatTheHolderOfALockConsumesIsDoneForAllWhoWantIt(t *testing.T) {
	r, one, two := s.twoMembers(t)
	one.commit("G", "T", 0, 0)
	two.join("c2", "G", "T", "U")
	one.lock("G", "c1", "T", 0)
	one.gets("T", 0)
	one.commit("G", "T", 0, 7)
	two = r.restart()
	two.requireCommitted("G", "T", 0, 7)
	two.join("c2", "G", "T", "U")
	two.requireCommitted("G", "T", 0, 7)
}

func (s suite) TestAMemberThatConnectsAgainCommitsNothingForAnotherSubscription(t *testing.T) {
	r, _ := s.start(t, options{})
	quick, slow := r.subscriber("c1", "a"), r.subscriber("c2", "b")
	r.makeTopic("T", 1)
	quick.tagged("b", "a")
	slow.commit("G", "T", 0, 0)
	quick.gets("T", 0)
	quick.close()
	eventually(t, func() bool { return len(r.b.Clients.Members("G")) == 1 }, "it is gone")
	require.Equal(t, pulling.CommitUnknown, r.client().commit("G", "T", 0, 2))
	slow.requireCommitted("G", "T", 0, 0)
}

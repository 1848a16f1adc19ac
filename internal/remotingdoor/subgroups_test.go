package remotingdoor_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/clients"
	"github.com/metaqio/metaq/internal/protocol"
	"github.com/metaqio/metaq/message"
)

// subscriber connects a member of group G that wants tags of topic T.
func (r *rig) subscriber(id, tags string) *client {
	c := r.client(r.t)
	c.beat(heartbeat(id, consumer("G", subscription("T", tags, 1))))
	c.partners()
	return c
}

// tagged sends a message for each tag to the first queue of T; its body is the tag.
func (c *client) tagged(tags ...string) {
	for _, tag := range tags {
		c.mustSend("T", 0, tag, props("TAGS", tag))
	}
}

func (c *client) partners() []string {
	var list protocol.ConsumerIdList
	require.NoError(c.t, protocol.ParseJSON(c.ok(protocol.ReqGetConsumerListByGroup, ext{"consumerGroup": "G"}, nil).Body, &list))
	return list.ConsumerIdList
}

// gets is what a member of G gets of a topic's first queue.
func (c *client) gets(topic string, offset int64) []string {
	return bodies(records(c.t, c.pull("G", topic, 0, offset, plain).Body))
}

func TestC040EachSubscriptionOfAGroupGetsItsMessages(t *testing.T) {
	r := start(t, rigOptions{})
	old := r.subscriber("c1", "a")
	old.makeTopic("T", 1)
	old.commit("G", "T", 0, 0)
	r.subscriber("c2", " a ||a")
	next := r.subscriber("c3", "b")
	require.Equal(t, []string{"c1", "c2"}, old.partners())
	require.Equal(t, []string{"c3"}, next.partners())
	old.tagged("a", "b", "x", "a", "b")
	require.Equal(t, []string{"a", "a"}, old.gets("T", 0))
	old.commit("G", "T", 0, 5)
	r.client(t).requireCommitted("G", "T", 0, 0) // as far as the slowest

	r.restart()
	old = r.subscriber("c1", "a")
	old.requireCommitted("G", "T", 0, 5)
	old.commit("G", "T", 0, 5)
	unknown := r.client(t).pull("G", "T", 0, 0, ext{"sysFlag": 0, "subVersion": 0})
	require.Len(t, records(t, unknown.Body), 5, "who has not sent its heartbeat yet is not filtered by another one's tags")
	next = r.subscriber("c3", "b")
	next.requireCommitted("G", "T", 0, 0)
	require.Equal(t, []string{"b", "b"}, next.gets("T", 0))
}

func TestAMessageThatTwoSubscriptionsWantGoesToOne(t *testing.T) {
	for _, dies := range []bool{false, true} {
		r := start(t, rigOptions{})
		old := r.subscriber("c1", "a")
		old.makeTopic("T", 1)
		old.tagged("a", "b")
		require.Equal(t, []string{"a"}, old.gets("T", 0))
		waiting := r.subscriber("c2", "a||b").pullLater("G", "T", 0, 0, ext{"sysFlag": flagSuspend, "subVersion": 1})
		eventually(t, func() bool { return r.b.Gauges().Waiting == 1 }, "it waits for what becomes of the first")
		want := []string{"b"}
		if dies {
			old.close()
			want = []string{"a", "b"}
		} else {
			old.commit("G", "T", 0, 2)
		}
		require.Equal(t, want, bodies(records(t, wait(t, waiting).Body)))
	}
}

func TestAnOrderedQueueKeepsWhatTheNextHolderWants(t *testing.T) {
	r := start(t, rigOptions{})
	old, next := r.subscriber("c1", "a"), r.subscriber("c2", "a||b")
	old.makeTopic("T", 1)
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

func TestC040MembersWithOtherTopicsLeaveTheQueuesAndRetriesToThoseWhoSubscribe(t *testing.T) {
	r, one, two := twoMembers(t)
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
	one.ok(protocol.ReqDeleteSubscriptiongroup, ext{"groupName": "G", "cleanOffset": true}, nil)
	require.Empty(t, r.b.Admin(tester).Offsets())
}

func TestAPopLeavesWhatAnotherMemberWants(t *testing.T) {
	for _, cold := range []bool{false, true} {
		r := start(t, rigOptions{})
		c := r.client(t)
		c.makeTopic("T", 1)
		c.tagged("a", "x", "b", "a")
		if cold {
			r.restart()
		}
		old, next := r.subscriber("c1", "a"), r.subscriber("c2", "b")
		require.Len(t, old.pop("G", "T", ext{"exp": "a"}), 1)
		waiting := old.later(protocol.ReqPopMessage, popFields("G", "T", ext{"exp": "a", "pollTime": 15_000}), nil)
		eventually(t, func() bool { return r.b.Gauges().Waiting == 1 }, "it waits")
		require.Len(t, next.pop("G", "T", ext{"exp": "b"}), 1)
		got := poppedOf(t, wait(t, waiting))
		if cold && got == nil { // it is told to ask again
			got = old.pop("G", "T", ext{"exp": "a"})
		}
		require.Len(t, got, 1)
		require.EqualValues(t, 3, got[0].QueueOffset)
	}
}

func TestConflictsAreTold(t *testing.T) {
	for kind, test := range map[string]struct {
		join func(c *client)
		text string
	}{
		clients.ConflictTopics:   {func(c *client) { c.join("c2", "G", "U") }, "c1: T (a); c2: U (*)"},
		clients.ConflictFilters:  {func(c *client) { c.join("c2", "G", "T") }, "c1: T (a); c2: T (*)"},
		clients.ConflictModel:    {func(c *client) { c.joinBroadcast("c2", "G", "T") }, "some members broadcast (c2)"},
		clients.ConflictClientID: {func(c *client) { c.beat(heartbeat("c1", consumer("G", subscription("T", "a", 1)))) }, "delivered to both"},
	} {
		var log logged
		r := start(t, rigOptions{broker: func(o *broker.Options) { o.Log = log.logger() }})
		one, two := r.subscriber("c1", "a"), r.client(t)
		test.join(two)
		var body protocol.ConsumerConnection
		require.NoError(t, protocol.ParseJSON(one.ok(protocol.ReqGetConsumerConnectionList, ext{"consumerGroup": "G"}, nil).Body, &body))
		require.Len(t, body.Conflicts, 1)
		require.Contains(t, body.Conflicts[0], test.text)
		require.Contains(t, log.all(), test.text)
		require.Equal(t, kind, r.b.Clients.AllConflicts()[0].Kind)
		two.close()
		eventually(t, func() bool { return log.has("agree again") && r.b.Clients.AllConflicts() == nil }, "it is over")
	}
}

func TestSubgroupsHaveALimit(t *testing.T) {
	r := start(t, rigOptions{})
	var last *client
	for i := range 65 {
		last = r.subscriber(fmt.Sprint("c", i), fmt.Sprint("tag", i))
	}
	require.Len(t, last.partners(), 65)
	require.Contains(t, r.b.Clients.Conflicts("G")[0].Text, "only 64 different subscriptions")
}

func TestWhatTheHolderOfALockConsumesIsDoneForAllWhoWantIt(t *testing.T) {
	r, one, two := twoMembers(t)
	one.commit("G", "T", 0, 0)
	two.join("c2", "G", "T", "U")
	one.lock("G", "c1", "T", 0)
	one.gets("T", 0)
	one.commit("G", "T", 0, 7)
	r.restart()
	two = r.client(t)
	two.requireCommitted("G", "T", 0, 7)
	two.join("c2", "G", "T", "U")
	two.requireCommitted("G", "T", 0, 7)
}

func TestAMemberThatConnectsAgainCommitsNothingForAnotherSubscription(t *testing.T) {
	r := start(t, rigOptions{})
	quick, slow := r.subscriber("c1", "a"), r.subscriber("c2", "b")
	quick.makeTopic("T", 1)
	quick.tagged("b", "a")
	slow.commit("G", "T", 0, 0)
	quick.gets("T", 0)
	quick.close()
	eventually(t, func() bool { return len(r.b.Clients.Members("G")) == 1 }, "it is gone")
	require.Contains(t, r.client(t).commit("G", "T", 0, 2).Remark, "no heartbeat")
	slow.requireCommitted("G", "T", 0, 0)
}

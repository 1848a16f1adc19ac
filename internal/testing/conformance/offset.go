package conformance

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admin"
	"github.com/metaqio/metaq/internal/broker/delivery/pulling"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
)

func (s suite) TestAnOffsetIsKept(t *testing.T) {
	r, c := s.start(t, options{queues: 3})
	c.fill("T", 2, 9, "x")
	c.commit("G", "T", 2, 4) // the group is made
	require.True(t, r.hasGroup("G"))
	c.requireCommitted("G", "T", 2, 4)
	requireRefused(t, c.committed("G", "T", 0).err, refusal.NoOffset) // not in other queues
	requireRefused(t, c.committed("H", "T", 2).err, refusal.NoOffset) // not for other groups
	c.commit("G", "T", 2, 7)
	c.commit("G", "T", 2, 7) // the same again is answered
	r.restart().requireCommitted("G", "T", 2, 7)
}

// What is refused.
func (s suite) TestACommitIsChecked(t *testing.T) {
	r, c := s.start(t, options{queues: 2})
	for _, group := range []string{"New", "Known"} {
		if group == "Known" {
			r.makeGroup(group, nil)
		}
		requireRefused(t, c.tryCommit(group, "Nothing", 0, 1), refusal.TopicNotFound)
		requireRefused(t, c.tryCommit(group, "T", 2, 1), refusal.InvalidParameter)
		requireRefused(t, c.tryCommit(group, "T", -1, 1), refusal.InvalidParameter)
		c.commit(group, "T", 0, -1) // so Go clients say that there is nothing
	}
	r.configure(func(c *broker.Config) { c.AutoCreateGroups = false })
	requireRefused(t, c.tryCommit("Newer", "T", 0, 1), refusal.GroupNotFound)
	require.Empty(t, r.admin().Offsets())
}

// C146, C213: an offset never goes back because of what comes late.
func (s suite) TestC146C213AnOffsetNeverGoesBackByItself(t *testing.T) {
	r, c := s.start(t, options{queues: 1})
	c.fill("T", 0, 9, "x")
	c.join("c1", "G", "T")
	late := r.client()
	late.join("c2", "G", "T")
	late.commit("G", "T", 0, 4)
	c.commit("G", "T", 0, 5)
	late.commit("G", "T", 0, 3) // it comes late, which is no error
	c.requireCommitted("G", "T", 0, 5)
	c.pull("G", "T", 0, 2, asMember(1), committing(2))
	c.requireCommitted("G", "T", 0, 5)
	second := r.client() // of the same client, as old ones have for the other port
	second.commit("G", "T", 0, 2)
	c.requireCommitted("G", "T", 0, 2)
	second.commit("G", "T", 0, 6)
	c.requireCommitted("G", "T", 0, 6)
}

// A pull consumer that seeks back commits what it then consumes.
func (s suite) TestTheClientThatCommittedLastMayTakeItsOffsetBack(t *testing.T) {
	_, c := s.start(t, options{queues: 1})
	c.fill("T", 0, 9, "x")
	c.join("c1", "G", "T")
	c.commit("G", "T", 0, 5)
	c.commit("G", "T", 0, 3)
	c.requireCommitted("G", "T", 0, 3)
	for at := range int64(4) { // what a pull commits is known at once
		c.pull("G", "T", 0, 5+at, asMember(1), committing(5+at))
		c.requireCommitted("G", "T", 0, 5+at)
		c.pull("G", "T", 0, 6+at, asMember(1), committing(6+at))
		c.commit("G", "T", 0, 4)
		c.requireCommitted("G", "T", 0, 4)
	}
}

// Tools write offsets while consumers are stopped.
func (s suite) TestAToolTakesAnOffsetBackWhileNobodyConsumes(t *testing.T) {
	r, c := s.start(t, options{queues: 1})
	c.fill("T", 0, 9, "x")
	c.join("c1", "G", "T")
	c.commit("G", "T", 0, 5)
	c.close()
	eventually(t, func() bool { return len(r.b.Clients.Members("G")) == 0 }, "nobody is left")
	tool := r.client()
	tool.commit("G", "T", 0, 2)
	tool.requireCommitted("G", "T", 0, 2)
	r.restart().requireCommitted("G", "T", 0, 2)
}

// A new group begins at 0 in a young queue.
func (s suite) TestANewGroupBeginsAtTheStartOfAYoungQueue(t *testing.T) {
	r, c := s.start(t, options{queues: 2, broker: func(o *broker.Options) { o.YoungBytes = 200_000 }})
	require.Zero(t, c.begin("G", "T", 0), "in an empty queue it begins with what comes")
	none := c.committed("G", "T", 0)
	requireRefused(t, none.err, refusal.NoOffset)
	require.EqualError(t, none.err, "Not found, V3_0_6_SNAPSHOT maybe this group consumer boot first")
	c.mustSend("T", 0, "first", "")
	require.Zero(t, c.begin("G", "T", 0))
	requireRefused(t, c.committed("G", "T", 0).err, refusal.NoOffset)
	require.Zero(t, c.begin("G", "T", 1))
	requireRefused(t, c.begin("G", "T", 9).err, refusal.NoOffset)
	requireRefused(t, c.begin("G", "T", -1).err, refusal.NoOffset)
	c = r.restart()
	require.Zero(t, c.begin("G", "T", 0), "also when its index is not in memory")
	c.fill("T", 0, 5, strings.Repeat("x", 50_000))
	requireRefused(t, c.begin("G", "T", 0).err, refusal.NoOffset) // it is not young any more
}

// A reset, and what it does to the group's next requests.
func (s suite) TestC305AResetBindsTheGroup(t *testing.T) {
	r, c := s.start(t, options{queues: 1})
	c.join("c1", "G", "T")
	c.fill("T", 0, 9, "x")
	c.commit("G", "T", 0, 8)
	require.NoError(t, r.reset("G", "T", 0, 2))
	c.requireCommitted("G", "T", 0, 2)
	c.commit("G", "T", 0, 9) // a commit that does not know of it is void
	c.requireCommitted("G", "T", 0, 2)
	r.restart() // it is in the log
	c = r.client()
	c.join("c1", "G", "T")
	c.requireCommitted("G", "T", 0, 2)
	pull := c.pull("G", "T", 0, 8, asMember(1), committing(8), waitFor(patience))
	requirePulled(t, pull, pulling.OffsetReset, 2, 0, 9)
	c.requireCommitted("G", "T", 0, 2)
	requireStatus(t, c.pull("G", "T", 0, 2, asMember(1)), pulling.Found) // once is enough
	c.commit("G", "T", 0, 4)
	c.requireCommitted("G", "T", 0, 4)
}

// C156, C157: offsets of all kinds go with the topic.
func (s suite) TestC156C157C158OffsetsGoWithTheirTopic(t *testing.T) {
	r, c := s.start(t, options{queues: 1})
	c.fill("T", 0, 100, "x")
	c.commit("G", "T", 0, 100)
	require.NoError(t, r.reset("G", "T", 0, 50))
	r.deleteTopic("T")
	r.makeTopic("T", 1)
	requireRefused(t, c.committed("G", "T", 0).err, refusal.NoOffset)
	for i := range 5 {
		require.Equal(t, int64(i), c.mustSend("T", 0, "y", ""))
	}
	requireStatus(t, c.pull("G", "T", 0, 0), pulling.Found) // no reset is left
	require.Equal(t, admin.QueueProgress{Topic: "T", Max: 5, Lag: 5}, r.progress())
	r.restart() // C158
	require.Len(t, r.client().read("T", 0, 0), 5)
}

// java49 is the version that Java 4.9.8 sends.
const java49 = 409

// twoMembers has group G with two members, and ten messages in the one queue of topic T.
func (s suite) twoMembers(t *testing.T) (r *rig, one, two *client) {
	r, one = s.start(t, options{queues: 1})
	two = r.client()
	one.numbered("T", 10)
	one.join("c1", "G", "T")
	two.join("c2", "G", "T")
	return r, one, two
}

func (s suite) TestWhoReadsAQueueSetsItsOffset(t *testing.T) {
	r, one, two := s.twoMembers(t)
	one.pull("G", "T", 0, 0, asMember(1))
	one.commit("G", "T", 0, 6)
	two.pull("G", "T", 0, 6, asMember(1))
	one.commit("G", "T", 0, 7)
	two.requireCommitted("G", "T", 0, 7) // its last word saves repeats

	two.commit("G", "T", 0, 2)
	two.requireCommitted("G", "T", 0, 2)
	one.pull("G", "T", 0, 10, asMember(1), committing(9)) // it does not know yet
	for _, late := range []int64{1, 9} {
		require.Equal(t, pulling.CommitLate, one.commit("G", "T", 0, late))
		two.requireCommitted("G", "T", 0, 2)
	}
	two.pull("G", "T", 0, 1, asMember(1), committing(1))
	two.requireCommitted("G", "T", 0, 1)

	one.pull("G", "T", 0, 1, asMember(1)) // it has the queue again
	one.commit("G", "T", 0, 5)
	two.unregister("c2", "", "G")
	two.commit("G", "T", 0, 3)
	one.requireCommitted("G", "T", 0, 5)

	admin := r.client()
	admin.beat("admin")
	admin.commit("G", "T", 0, 4)
	one.requireCommitted("G", "T", 0, 4)
}

func (s suite) TestAPullAtMinusOneGoesOnAtTheCommittedOffset(t *testing.T) {
	r, one, _ := s.twoMembers(t)
	requirePulled(t, one.pull("G", "T", 0, -1, asMember(1)), pulling.OffsetTooSmall, 0, 0, 10)
	one.commit("G", "T", 0, 8)
	require.Equal(t, []string{"8", "9"}, bodies(one.pull("G", "T", 0, -1, asMember(1)).records))
	require.Equal(t, []string{"8", "9"}, bodies(r.restart().pull("G", "T", 0, -1).records))
}

// Clients of version 4 go on committing their old offset for ten seconds after they were told, and the answer may be lost.
func (s suite) TestAResetBindsUntilItIsFollowed(t *testing.T) {
	r, one, two := s.twoMembers(t)
	two.pull("G", "T", 0, 0, asMember(1))
	one.pull("G", "T", 0, 0, asMember(1))
	one.commit("G", "T", 0, 10)
	require.NoError(t, r.reset("G", "T", 0, 2))
	requirePulled(t, one.pull("G", "T", 0, 10, asMember(1), committing(10)), pulling.OffsetReset, 2, 0, 10)
	one.commit("G", "T", 0, 10)
	one.close()
	one = r.client()
	one.join("c1", "G", "T")
	requirePulled(t, one.pull("G", "T", 0, 10, asMember(1), committing(10)), pulling.OffsetReset, 2, 0, 10)
	require.Len(t, one.pull("G", "T", 0, 2, asMember(1)).records, 8)
	two.commit("G", "T", 0, 10)
	requirePulled(t, two.pull("G", "T", 0, 10, asMember(1), committing(10)), pulling.OffsetReset, 2, 0, 10)
	one.requireCommitted("G", "T", 0, 2)
}

func (s suite) TestPushConsumersWhoseOffsetIsGoneGetWhatIsLeft(t *testing.T) {
	r, late := s.start(t, options{stopped: true, config: func(c *broker.Config) { c.RetentionPeriod = 2 * time.Millisecond }})
	all := r.client()
	late.version, all.version = java49, java49
	r.makeWith("T", 1, "+retention.time=1h")
	r.broadcastGroup("B", map[string]string{"broadcast.progress": "server"})
	for range 3 {
		late.mustSend("T", 0, "gone", "")
	}
	r.pass(2 * time.Hour)
	eventually(t, func() bool { return r.low("T", 0) == 3 }, "all are old")
	require.EqualValues(t, 3, late.begin("New", "T", 0).at)
	late.join("c1", "G", "T")
	all.joinBroadcast("c2", "B", "T")
	waiting := late.pullLater("G", "T", 0, 0)
	late.mustSend("T", 0, "left", "")
	require.Equal(t, []string{"left"}, bodies(wait(t, waiting).records))
	require.Equal(t, []string{"left"}, bodies(all.pullBroadcast("B", "T", 1).records))
	requirePulled(t, all.pullBroadcast("B", "T", 99), pulling.NoMatchedMessage, 4, 3, 4)
	requirePulled(t, late.pull("Other", "T", 0, 0), pulling.OffsetTooSmall, 3, 3, 4)

	require.NoError(t, r.reset("B@c2", "T", 0, 3))
	requirePulled(t, all.pullBroadcast("B", "T", 4), pulling.OffsetReset, 3, 3, 4)
	requirePulled(t, all.pullBroadcast("B", "T", 0), pulling.NoMatchedMessage, 3, 3, 4) // it has forgotten
	require.Equal(t, []string{"left"}, bodies(all.pullBroadcast("B", "T", 3).records))
}

// A new group asks where to begin in an empty queue, and asks again when the first message has come: it begins with that one.
func (s suite) TestC050AMessageBetweenTwoQuestionsIsConsumed(t *testing.T) {
	_, c := s.start(t, options{queues: 1})
	c.join("c1", "G", "T")
	require.Zero(t, c.begin("G", "T", 0))
	c.mustSend("T", 0, "between", "")
	require.Zero(t, c.begin("G", "T", 0))
	a := c.pull("G", "T", 0, 0, asMember(1))
	require.Equal(t, []string{"between"}, bodies(a.records))
}

// Three resets one after the other: the last one counts, and each message is given once from there.
func (s suite) TestC143ManyResetsOfAGroupOnline(t *testing.T) {
	r, c := s.start(t, options{queues: 1})
	c.join("c1", "G", "T")
	c.numbered("T", 20)
	c.commit("G", "T", 0, 20)
	waits := c.pullLater("G", "T", 0, 20, asMember(1), committing(20))
	r.untilWaiting(1)
	for _, to := range []int64{10, 3, 15} {
		require.NoError(t, r.reset("G", "T", 0, to))
	}
	var got []string
	next := wait(t, waits).next() // told of one of them
	for range 10 {
		a := c.pull("G", "T", 0, next, asMember(1), committing(next), atMost(2))
		next = a.next()
		got = append(got, bodies(a.records)...)
	}
	c.requireCommitted("G", "T", 0, 20)
	require.Equal(t, []string{"15", "16", "17", "18", "19"}, got[max(len(got)-5, 0):])
	require.LessOrEqual(t, len(got), 7, "one pull may have been answered before")
}

// The switch of the classic rule for new groups: without it they begin where they ask to.
func (s suite) TestC147TheRuleForNewGroupsCanBeSwitchedOff(t *testing.T) {
	_, on := s.start(t, options{queues: 1})
	_, off := s.start(t, options{queues: 1, broker: func(o *broker.Options) { o.YoungBytes = -1 }})
	on.fill("T", 0, 10, "x")
	off.fill("T", 0, 10, "x")
	require.Zero(t, on.begin("New", "T", 0))
	requireRefused(t, off.begin("New", "T", 0).err, refusal.NoOffset)
}

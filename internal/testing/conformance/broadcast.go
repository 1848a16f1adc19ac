package conformance

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/delivery/pulling"
	"github.com/metaqio/metaq/internal/broker/state/clients"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
)

// joinBroadcast makes the client a member that gets everything.
func (c *client) joinBroadcast(id, group string, topics ...string) {
	member := consumer(group, whole(topics)...)
	member.Model = clients.Broadcasting
	c.beat(id, member)
}

// as an unmodified client pulls in broadcast mode (vector java-broadcast/4): it commits nothing.
func (c *client) pullBroadcast(group, topic string, offset int64) pulled {
	c.t.Helper()
	return c.pull(group, topic, 0, offset, asMember(1))
}

func (s suite) TestAFormerConnectionDoesNotUndoTheResetOfABroadcastMember(t *testing.T) {
	r, former := s.start(t, options{queues: 1})
	r.broadcastGroup("G", map[string]string{"broadcast.progress": "server"})
	former.fill("T", 0, 9, "x")
	former.joinBroadcast("c1", "G", "T")
	former.commit("G", "T", 0, 7)
	require.NoError(t, r.reset("G", "T", 0, 1))
	current, next := r.client(), r.client()
	current.joinBroadcast("c1", "G", "T")
	current.pullBroadcast("G", "T", 1)

	former.pull("G", "T", 0, 8, asMember(1), committing(8))
	require.Equal(t, pulling.CommitLate, former.commit("G", "T", 0, 8))
	current.commit("G", "T", 0, 3)
	current.requireCommitted("G", "T", 0, 3)

	next.joinBroadcast("c1", "G", "T") // the member starts again before the server misses its connection
	next.pullBroadcast("G", "T", 3)
	next.commit("G", "T", 0, 5)
	next.requireCommitted("G", "T", 0, 5)

	next.close()
	eventually(t, func() bool { return former.commit("G", "T", 0, 8) != pulling.CommitLate }, "the commit of a member that has connected anew")
}

func (s suite) TestC038ProgressOfBroadcastMembers(t *testing.T) {
	r, c := s.start(t, options{queues: 1})
	r.broadcastGroup("G", map[string]string{"broadcast.progress": "server"})
	c.fill("T", 0, 9, "x")
	two := r.client()
	c.joinBroadcast("c1", "G", "T")
	two.joinBroadcast("c2", "G", "T")
	requireRefused(t, two.committed("G", "T", 0).err, refusal.NoOffset) // nothing is known of it
	requirePulled(t, c.pullBroadcast("G", "T", 4), pulling.Found, 9, 0, 9)
	requirePulled(t, c.pullBroadcast("G", "T", 9), pulling.OffsetOverflowOne, 9, 0, 9)
	two.commit("G", "T", 0, 5) // our own clients say what they have consumed
	two.requireCommitted("G", "T", 0, 5)
	requirePulled(t, two.pullBroadcast("G", "T", 8), pulling.Found, 9, 0, 9)

	if s.replicated { // a stopping leader may have no majority, so it stores the tracked progress only every few seconds
		c.commit("G", "T", 0, 9)
	}
	r.restart() // the tracked progress is written to the log now at the latest
	tool := r.client()
	tool.requireCommitted("G@c1", "T", 0, 9)
	tool.requireCommitted("G@c2", "T", 0, 5)
	requireRefused(t, tool.committed("G", "T", 0).err, refusal.NoOffset) // the group itself has none
	require.Empty(t, r.admin().GroupsOf("T"), "members are no groups")

	// A reset counts for a member that is away, and binds its first pull; nobody else notices.
	require.NoError(t, r.reset("G@c1", "T", 0, 2))
	one, two := r.client(), r.client()
	one.joinBroadcast("c1", "G", "T")
	two.joinBroadcast("c2", "G", "T")
	one.requireCommitted("G", "T", 0, 2)
	for range 2 { // until it follows
		requirePulled(t, one.pullBroadcast("G", "T", 9), pulling.OffsetReset, 2, 0, 9)
	}
	requirePulled(t, one.pullBroadcast("G", "T", 2), pulling.Found, 9, 0, 9)
	requirePulled(t, one.pullBroadcast("G", "T", 9), pulling.OffsetOverflowOne, 9, 0, 9)
	requirePulled(t, two.pullBroadcast("G", "T", 9), pulling.OffsetOverflowOne, 9, 0, 9)

	// A reset of the group counts for all of them, also for one that waits.
	waits := two.pullLater("G", "T", 0, 9, asMember(1))
	r.untilWaiting(1)
	require.NoError(t, r.reset("G", "T", 0, 1))
	requirePulled(t, wait(t, waits), pulling.OffsetReset, 1, 0, 9)
	requirePulled(t, one.pullBroadcast("G", "T", 9), pulling.OffsetReset, 1, 0, 9)

	// Members go with their group.
	one.close()
	two.close()
	r.deleteGroup("G", true)
	require.Empty(t, r.admin().Offsets())
}

func (s suite) TestMembersKeepTheirProgressUnlessTheGroupSaysOtherwise(t *testing.T) {
	r, c := s.start(t, options{queues: 1})
	c.mustSend("T", 0, "x", "")
	c.joinBroadcast("c1", "G", "T")
	c.pullBroadcast("G", "T", 1)
	c.commit("G", "T", 0, 1)
	tool := r.restart()
	tool.requireCommitted("G", "T", 0, 1)
	requireRefused(t, tool.committed("G@c1", "T", 0).err, refusal.NoOffset)
	requireRefused(t, r.reset("G@c1", "T", 0, 0), refusal.InvalidParameter, "broadcast.progress")
	requireRefused(t, r.reset("H@c1", "T", 0, 0), refusal.GroupNotFound)
	// Members that share the queues have the group's offsets in any case.
	r.broadcastGroup("G", map[string]string{"broadcast.progress": "server"})
	tool.join("c2", "G", "T")
	tool.requireCommitted("G", "T", 0, 1)
}

// What a member sends back comes again to it, and to nobody else.
func (s suite) TestRetriesOfOneBroadcastMember(t *testing.T) {
	r, c := s.start(t, options{queues: 1, config: quickLevels})
	r.broadcastGroup("G", map[string]string{"broadcast.progress": "server", "broadcast.retry": "member"})
	two := r.client()
	c.joinBroadcast("it's me", "G", "T", "%RETRY%G")
	two.joinBroadcast("c2", "G", "T", "%RETRY%G")
	c.mustSend("T", 0, "again", props("UNIQ_KEY", "K"))
	waits := two.pullLater("G", "%RETRY%G", 0, 0, asMember(1))
	r.untilWaiting(1)
	m := c.read("T", 0, 0)[0]
	require.NoError(t, c.sendBack("G", m.Position, 1))
	c.await("%RETRY%G", 0, 0)
	mine := c.pullBroadcast("G", "%RETRY%G", 0).records
	require.Equal(t, []string{"again"}, bodies(mine))
	requirePulled(t, two.pullBroadcast("G", "%RETRY%G", 0), pulling.NoMatchedMessage, 1, 0, 1)
	require.NoError(t, two.sendBack("G", m.Position, 1))
	a := wait(t, waits)
	requireStatus(t, a, pulling.Found)
	require.Len(t, a.records, 1, "only its own")
	requireStatus(t, c.pullBroadcast("G", "%RETRY%G", 1), pulling.NoMatchedMessage)

	// Sent back once more, it stays the first one's.
	require.NoError(t, c.sendBack("G", mine[0].Position, 1))
	c.await("%RETRY%G", 0, 2)
	third := c.pullBroadcast("G", "%RETRY%G", 2).records
	require.Len(t, third, 1)
	require.Equal(t, int32(2), third[0].ReconsumeTimes)

	require.ErrorContains(t, r.client().sendBack("G", m.Position, 1), "has not joined it", "no member would get that retry")
}

// Without broadcast.progress, a reset still reaches every connected member once, and leaves the group no offsets that would count as lag.
func (s suite) TestAResetReachesEveryConnectedBroadcastMember(t *testing.T) {
	r, one := s.start(t, options{queues: 1})
	one.fill("T", 0, 9, "x")
	two := r.client()
	one.joinBroadcast("c1", "G", "T")
	two.joinBroadcast("c2", "G", "T")
	require.Zero(t, r.progress().Lag, "nobody knows where the members start")
	requirePulled(t, one.pullBroadcast("G", "T", 9), pulling.OffsetOverflowOne, 9, 0, 9)
	requirePulled(t, two.pullBroadcast("G", "T", 6), pulling.Found, 9, 0, 9)
	require.EqualValues(t, 3, r.progress().Lag, "the slowest member's")

	follows := func(c *client, to int64) {
		requirePulled(t, c.pullBroadcast("G", "T", 9), pulling.OffsetReset, to, 0, 9)
		requirePulled(t, c.pullBroadcast("G", "T", to), pulling.Found, 9, 0, 9)
		requirePulled(t, c.pullBroadcast("G", "T", 9), pulling.OffsetOverflowOne, 9, 0, 9)
	}
	require.NoError(t, r.reset("G", "T", 0, 2))
	require.EqualValues(t, 7, r.progress().Lag)
	follows(one, 2)
	follows(two, 2)
	require.NoError(t, r.reset("G@c2", "T", 0, 4))
	requirePulled(t, one.pullBroadcast("G", "T", 9), pulling.OffsetOverflowOne, 9, 0, 9)
	follows(two, 4)
	require.Zero(t, r.progress().Lag)
	for _, o := range r.admin().Offsets() {
		require.NotEqual(t, "G", o.Group)
	}
}

// Offsets that a group had before its members began to broadcast are no lag, whether members are connected or not.
func (s suite) TestOldOffsetsOfABroadcastGroupAreNoLag(t *testing.T) {
	r, c := s.start(t, options{queues: 1})
	r.broadcastGroup("G", map[string]string{"broadcast.progress": "server"})
	c.fill("T", 0, 9, "x")
	c.commit("G", "T", 0, 1)
	member := r.client()
	member.joinBroadcast("c1", "G", "T")
	member.commit("G", "T", 0, 7)
	require.EqualValues(t, 2, r.progress().Lag)
	member.close()
	eventually(t, func() bool { return r.admin().Backlog("G", "T")[0].Messages == 0 }, "no lag without members")
	require.EqualValues(t, 2, r.admin().Backlog("G@c1", "T")[0].Messages)
}

// A client that commits in one group may only pull in another.
func (s suite) TestCommitsInOneBroadcastGroupDoNotHoldBackAnother(t *testing.T) {
	r, c := s.start(t, options{queues: 1})
	var members []*clients.Consumer
	for _, group := range []string{"G", "H"} {
		r.broadcastGroup(group, map[string]string{"broadcast.progress": "server"})
		member := consumer(group, whole([]string{"T"})...)
		member.Model = clients.Broadcasting
		members = append(members, member)
	}
	c.fill("T", 0, 9, "x")
	c.beat("c1", members...)
	require.NoError(t, r.reset("G", "T", 0, 2))
	c.commit("H", "T", 0, 1)
	requirePulled(t, c.pullBroadcast("G", "T", 2), pulling.Found, 9, 0, 9)
	for group, lag := range map[string]int64{"G": 0, "H": 8} {
		requirePulled(t, c.pullBroadcast(group, "T", 9), pulling.OffsetOverflowOne, 9, 0, 9)
		require.Equal(t, lag, r.admin().Backlog(group, "T")[0].Messages, group)
	}
}

// Retention that passes the unused offsets of a broadcast group has overtaken nobody.
func (s suite) TestRetentionDoesNotOvertakeTheOldOffsetsOfABroadcastGroup(t *testing.T) {
	r, c := s.start(t, options{stopped: true, config: func(c *broker.Config) { c.RetentionPeriod = 2 * time.Millisecond }})
	r.makeWith("T", 1, "+retention.time=1m")
	c.fill("T", 0, 9, "x")
	c.commit("G", "T", 0, 1)
	c.commit("Late", "T", 0, 4)
	c.joinBroadcast("c1", "G", "T")
	r.clock.Store(epoch + 90_000)
	r.trustClock()
	eventually(t, func() bool { return r.log.has("event=group-overtaken group=Late") }, "a clustering group is overtaken")
	require.False(t, r.log.has("event=group-overtaken group=G"), "its line would come first")
}

package remotingdoor_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/protocol"
)

// broadcastGroup makes a group with attributes of its broadcast mode.
func (c *client) broadcastGroup(name string, attributes map[string]string) {
	c.makeGroup(name, func(g *protocol.SubscriptionGroupConfig) { g.Attributes = attributes })
}

// joinBroadcast makes the client a member that gets everything.
func (c *client) joinBroadcast(id, group string, topics ...string) {
	c.t.Helper()
	var subscriptions []protocol.SubscriptionData
	for _, topic := range topics {
		subscriptions = append(subscriptions, subscription(topic, "*", 1))
	}
	member := consumer(group, subscriptions...)
	member.MessageModel = protocol.Broadcasting
	c.beat(heartbeat(id, member))
}

// as an unmodified client pulls in broadcast mode (vector java-broadcast/4): it commits nothing.
func (c *client) pullBroadcast(group, topic string, offset int64) *protocol.Command {
	c.t.Helper()
	return c.pull(group, topic, 0, offset, ext{"sysFlag": 0, "subVersion": 1})
}

func TestC038ProgressOfBroadcastMembers(t *testing.T) {
	everyWay(t, rigOptions{}, func(t *testing.T, r *rig, c *client) {
		c.makeTopic("T", 1)
		c.broadcastGroup("G", map[string]string{"broadcast.progress": "server"})
		for range 9 {
			c.mustSend("T", 0, "x", "")
		}
		two := r.client(t)
		two.encoding = c.encoding
		c.joinBroadcast("c1", "G", "T")
		two.joinBroadcast("c2", "G", "T")
		require.Equal(t, int32(22), two.committed("G", "T", 0).Code, "nothing is known of it")
		requirePulled(t, c.pullBroadcast("G", "T", 4), 0, "FOUND", 9, 0, 9)
		requirePulled(t, c.pullBroadcast("G", "T", 9), 19, "OFFSET_OVERFLOW_ONE", 9, 0, 9)
		require.Equal(t, int32(0), two.commit("G", "T", 0, 5).Code) // our own clients say what they have consumed
		two.requireCommitted("G", "T", 0, 5)
		requirePulled(t, two.pullBroadcast("G", "T", 8), 0, "FOUND", 9, 0, 9)

		encoding := c.encoding
		r.restart() // what was noted is put into the log at the latest
		tool := r.client(t)
		tool.encoding = encoding
		tool.requireCommitted("G@c1", "T", 0, 9)
		tool.requireCommitted("G@c2", "T", 0, 5)
		require.Equal(t, int32(22), tool.committed("G", "T", 0).Code, "the group itself has none")
		require.Empty(t, r.b.Admin(tester).GroupsOf("T"), "members are no groups")

		// A reset counts for a member that is away, and binds its first pull; nobody else notices.
		tool.ok(protocol.ReqInvokeBrokerToResetOffset, resetFields("G@c1", "T", 0, 2, 0), nil)
		one, two := r.client(t), r.client(t)
		one.encoding, two.encoding = encoding, encoding
		one.joinBroadcast("c1", "G", "T")
		two.joinBroadcast("c2", "G", "T")
		one.requireCommitted("G", "T", 0, 2)
		for range 2 { // until it follows
			requirePulled(t, one.pullBroadcast("G", "T", 9), 21, "OFFSET_RESET", 2, 0, 9)
		}
		requirePulled(t, one.pullBroadcast("G", "T", 2), 0, "FOUND", 9, 0, 9)
		requirePulled(t, one.pullBroadcast("G", "T", 9), 19, "OFFSET_OVERFLOW_ONE", 9, 0, 9)
		requirePulled(t, two.pullBroadcast("G", "T", 9), 19, "OFFSET_OVERFLOW_ONE", 9, 0, 9)

		// A reset of the group counts for all of them, also for one that waits.
		waits := two.pullLater("G", "T", 0, 9, ext{"sysFlag": flagSuspend, "subVersion": 1})
		eventually(t, func() bool { return r.b.Gauges().Waiting == 1 }, "it waits")
		tool.ok(protocol.ReqInvokeBrokerToResetOffset, resetFields("G", "T", 0, 1, 0), nil)
		requirePulled(t, wait(t, waits), 21, "OFFSET_RESET", 1, 0, 9)
		requirePulled(t, one.pullBroadcast("G", "T", 9), 21, "OFFSET_RESET", 1, 0, 9)

		// Members go with their group.
		one.close()
		two.close()
		tool.ok(protocol.ReqDeleteSubscriptiongroup, ext{"groupName": "G", "cleanOffset": true}, nil)
		require.Empty(t, r.b.Admin(tester).Offsets())
	})
}

func TestMembersKeepTheirProgressUnlessTheGroupSaysOtherwise(t *testing.T) {
	r := start(t, rigOptions{})
	c := r.client(t)
	c.makeTopic("T", 1)
	c.mustSend("T", 0, "x", "")
	c.joinBroadcast("c1", "G", "T")
	c.pullBroadcast("G", "T", 1)
	require.Equal(t, int32(0), c.commit("G", "T", 0, 1).Code)
	r.restart()
	tool := r.client(t)
	tool.requireCommitted("G", "T", 0, 1)
	require.Equal(t, int32(22), tool.committed("G@c1", "T", 0).Code)
	a := tool.call(protocol.ReqInvokeBrokerToResetOffset, resetFields("G@c1", "T", 0, 0, 0), nil)
	require.Equal(t, int32(29), a.Code)
	require.Contains(t, a.Remark, "broadcast.progress")
	require.Equal(t, int32(26), tool.call(protocol.ReqInvokeBrokerToResetOffset, resetFields("H@c1", "T", 0, 0, 0), nil).Code)

	// Members that share the queues have the group's offsets in any case.
	tool.broadcastGroup("G", map[string]string{"broadcast.progress": "server"})
	tool.join("c2", "G", "T")
	tool.requireCommitted("G", "T", 0, 1)
}

func TestBadAttributesOfAGroupAreRefused(t *testing.T) {
	r := start(t, rigOptions{})
	c := r.client(t)
	config := protocol.NewSubscriptionGroupConfig("G")
	for name, value := range map[string]string{"broadcast.progress": "on", "+broadcast.retry": "all"} {
		config.Attributes = map[string]string{name: value}
		a := c.call(protocol.ReqUpdateAndCreateSubscriptiongroup, nil, protocol.AppendJSON(nil, &config))
		require.Equal(t, int32(29), a.Code)
		require.Contains(t, a.Remark, "is not possible for attribute broadcast.")
	}
	c.broadcastGroup("G", map[string]string{"+broadcast.retry": "member", "+other": "x"})
	c.broadcastGroup("G", map[string]string{"-other": "", "+broadcast.progress": "server"})
	g, _ := r.b.Group("G")
	require.Equal(t, map[string]string{"broadcast.retry": "member", "broadcast.progress": "server"}, g.Attributes)
}

// What a member sends back comes again to it, and to nobody else.
func TestRetriesOfOneBroadcastMember(t *testing.T) {
	everyWay(t, rigOptions{config: quickLevels}, func(t *testing.T, r *rig, c *client) {
		c.makeTopic("T", 1)
		c.broadcastGroup("G", map[string]string{"broadcast.progress": "server", "broadcast.retry": "member"})
		two := r.client(t)
		two.encoding = c.encoding
		c.joinBroadcast("it's me", "G", "T", "%RETRY%G")
		two.joinBroadcast("c2", "G", "T", "%RETRY%G")
		c.mustSend("T", 0, "again", props("UNIQ_KEY", "K"))
		waits := two.pullLater("G", "%RETRY%G", 0, 0, ext{"sysFlag": flagSuspend, "subVersion": 1})
		m := c.read("T", 0, 0)[0]
		require.Equal(t, int32(0), c.sendBack("G", m.Position, 1, nil).Code)
		c.await("%RETRY%G", 0, 0)
		mine := records(t, c.pullBroadcast("G", "%RETRY%G", 0).Body)
		require.Equal(t, []string{"again"}, bodies(mine))
		requirePulled(t, two.pullBroadcast("G", "%RETRY%G", 0), 20, "NO_MATCHED_MESSAGE", 1, 0, 1)
		require.Equal(t, int32(0), two.sendBack("G", m.Position, 1, nil).Code)
		a := wait(t, waits)
		require.Equal(t, int32(0), a.Code, a.Remark)
		require.Len(t, records(t, a.Body), 1, "only its own")
		require.Equal(t, int32(20), c.pullBroadcast("G", "%RETRY%G", 1).Code)

		// Sent back once more, it stays the first one's.
		require.Equal(t, int32(0), c.sendBack("G", mine[0].Position, 1, nil).Code)
		c.await("%RETRY%G", 0, 2)
		third := records(t, c.pullBroadcast("G", "%RETRY%G", 2).Body)
		require.Len(t, third, 1)
		require.Equal(t, int32(2), third[0].ReconsumeTimes)
	})
}

package classic

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/transport/protocol"
)

// members lists the client ID of every connection in group G, after the nodes have replayed their heartbeats.
func (c *trio) members() (ids []string) {
	leader := c.leader()
	<-time.After(time.Second)
	for _, m := range leader.b.Clients.Members("G") {
		ids = append(ids, m.Client.ID)
	}
	return ids
}

func TestAClientThatFollowsTheLeadIsOneMember(t *testing.T) {
	withTrio(t, func(t *testing.T, c *trio) {
		conns := map[*testNode]*rawClient{}
		for _, n := range c.nodes {
			conns[n] = c.raw(n)
		}
		conns[c.leader()].join("a", "*")
		for _, tags := range []string{"x", "y", "z", "x"} {
			old := c.leader()
			c.moveTo(c.follower())
			require.Equal(t, []string{"a"}, c.members(), "replayed")
			conns[old].join("a", "*") // its route is still the old one
			conns[c.leader()].join("a", tags)
			require.Equal(t, []string{"a"}, c.members())
			require.Equal(t, tags, c.leader().b.Clients.SubscriptionOf("G", "T").Expression)
			require.Empty(t, c.leader().b.Clients.Conflicts("G"))
		}
	})
}

func TestAMemberThatHasLeftIsNotReplayed(t *testing.T) {
	for name, beats := range map[string]bool{"after a heartbeat": true, "over a new connection": false} {
		t.Run(name, func(t *testing.T) {
			withTrio(t, func(t *testing.T, c *trio) {
				c.raw(c.leader()).join("a", "*")
				c.raw(c.leader()).join("stays", "*")
				c.moveTo(c.follower())
				require.Equal(t, []string{"a", "stays"}, c.members())
				r := c.raw(c.leader())
				if beats {
					r.join("a", "*")
				}
				r.ok(protocol.ReqUnregisterClient, "", "clientID", "a", "consumerGroup", "G")
				for range c.nodes {
					require.Equal(t, []string{"stays"}, c.members())
					c.moveTo(c.follower())
				}
			})
		})
	}
}

func TestANodeThatWasCutOffReplaysNoMemberThatHasLeft(t *testing.T) {
	withTrio(t, func(t *testing.T, c *trio) {
		old := c.leader()
		c.raw(old).join("a", "*")
		c.raw(old).join("stays", "*")
		old.cut(true)
		c.raw(c.leader()).ok(protocol.ReqUnregisterClient, "", "clientID", "a", "consumerGroup", "G")
		old.cut(false)
		c.until("the replay", func() bool { return len(c.members()) > 0 })
		require.Equal(t, []string{"stays"}, c.members())
	})
}

func TestProcessesWithOneClientIDAreStillReported(t *testing.T) {
	withTrio(t, func(t *testing.T, c *trio) {
		first := c.raw(c.leader()).join("a", "*")
		c.raw(c.leader()).join("a", "*")
		c.moveTo(c.follower())
		require.Equal(t, []string{"a", "a"}, c.members(), "one process has one connection to an address")

		moved := c.raw(c.leader()).join("a", "*")
		for range 2 {
			first.join("a", "*")
			moved.join("a", "*")
			require.Equal(t, []string{"a", "a"}, c.members())
		}
		require.Len(t, c.leader().b.Clients.Conflicts("G"), 1)
	})
}

func TestALateCommitOfAFormerMemberDoesNotMoveTheOffsetBack(t *testing.T) {
	withTrio(t, func(t *testing.T, c *trio) {
		commit := func(r *rawClient, offset string) (remark string) {
			return r.ok(protocol.ReqUpdateConsumerOffset, "", "consumerGroup", "G", "topic", "T", "queueId", "0", "commitOffset", offset).Remark
		}
		offset := func(r *rawClient) string {
			at, _ := r.ok(protocol.ReqQueryConsumerOffset, "", "consumerGroup", "G", "topic", "T", "queueId", "0").Ext.Get("offset")
			return string(at)
		}
		abandoned := c.raw(c.leader()).join("a", "*")
		for range 3 {
			abandoned.succeeds(abandoned.later(sendOf("T", "x")))
		}
		c.moveTo(c.follower())
		require.Equal(t, []string{"a"}, c.members())
		r := c.raw(c.leader()).join("a", "*")
		require.Empty(t, commit(r, "3"))
		r.ok(protocol.ReqUnregisterClient, "", "clientID", "a", "consumerGroup", "G")
		require.Contains(t, commit(abandoned, "1"), "not stored")
		require.Equal(t, "3", offset(r))
		require.Empty(t, commit(r, "1"))
		require.Equal(t, "1", offset(r))
	})
}

func TestAReplacedConnectionGetsNoMessageOfAnotherSubgroup(t *testing.T) {
	withTrio(t, func(t *testing.T, c *trio) {
		c.topic("T", nil)
		other, old := c.raw(c.leader()).join("other", "*"), c.raw(c.follower()).join("a", "x")
		ofOther, parked := other.later(longPoll()), old.later(longPoll())
		synctest.Wait()
		current := c.raw(c.leader()).join("a", "x")
		send := sendOf("T", "wanted by both")
		send.Ext.Set("i", "TAGS\x01x\x02")
		other.succeeds(other.later(send))
		require.EqualValues(t, protocol.RespPullRetryImmediately, (<-parked).Code)
		require.EqualValues(t, protocol.RespSubscriptionNotExist, (<-old.later(longPoll())).Code)
		codes := []int32{(<-current.later(longPoll())).Code, (<-ofOther).Code}
		require.ElementsMatch(t, []int32{protocol.RespSuccess, protocol.RespPullNotFound}, codes)
	})
}

// Until a subgroup commits behind such a message, the group has lag, and a new leader delivers the message to that subgroup too.
func TestASubgroupLearnsAtOnceThatAnotherHasConsumedItsMessage(t *testing.T) {
	withTrio(t, func(t *testing.T, c *trio) {
		c.topic("T", nil)
		members := []*rawClient{c.raw(c.leader()).join("a", "*"), c.raw(c.leader()).join("b", "x")}
		first, second := members[0].later(longPoll()), members[1].later(longPoll())
		synctest.Wait()
		send := sendOf("T", "wanted by both")
		send.Ext.Set("i", "TAGS\x01x\x02")
		members[0].succeeds(members[0].later(send))
		consumer, waiting := members[0], second
		select {
		case <-first:
		case <-second:
			consumer, waiting = members[1], first
		}

		committed := time.Now()
		consumer.ok(protocol.ReqUpdateConsumerOffset, "", "consumerGroup", "G", "topic", "T", "queueId", "0", "commitOffset", "1")
		answer := <-waiting
		require.Less(t, time.Since(committed), time.Second, "on the virtual clock")
		require.EqualValues(t, protocol.RespPullRetryImmediately, answer.Code)
		next, _ := answer.Ext.Get("nextBeginOffset")
		require.Equal(t, "1", string(next))
	})
}

func TestAReplacedConnectionOfABroadcastMemberDoesNotUseTheGroupsOffset(t *testing.T) {
	withTrio(t, func(t *testing.T, c *trio) {
		join := func(n *testNode) *rawClient {
			r := c.raw(n)
			r.ok(protocol.ReqHeartBeat, `{"clientID":"a","consumerDataSet":[{"groupName":"G","consumeType":"CONSUME_PASSIVELY",`+
				`"messageModel":"BROADCASTING","subscriptionDataSet":[{"topic":"T","subString":"*","expressionType":"TAG","subVersion":1}]}]}`)
			return r
		}
		commit := func(r *rawClient, offset string) (remark string) {
			return r.ok(protocol.ReqUpdateConsumerOffset, "", "consumerGroup", "G", "topic", "T", "queueId", "0", "commitOffset", offset).Remark
		}
		offset := func(r *rawClient) string {
			at, _ := r.ok(protocol.ReqQueryConsumerOffset, "", "consumerGroup", "G", "topic", "T", "queueId", "0").Ext.Get("offset")
			return string(at)
		}
		tool := c.raw(c.leader())
		tool.ok(protocol.ReqUpdateAndCreateSubscriptiongroup,
			`{"groupName":"G","consumeEnable":true,"consumeBroadcastEnable":true,"attributes":{"+broadcast.progress":"server"}}`)
		for range 3 {
			tool.succeeds(tool.later(sendOf("T", "x")))
		}
		old := join(c.follower())
		require.Empty(t, commit(old, "2"))
		current := join(c.leader())

		require.EqualValues(t, protocol.RespSubscriptionNotExist, (<-old.later(longPoll())).Code)
		require.Equal(t, "2", offset(old))
		require.Contains(t, commit(old, "3"), "not stored")
		require.Equal(t, "2", offset(current))
		require.Equal(t, "0", offset(tool))
	})
}

func TestAClientThatFollowsTheLeadStillBalances(t *testing.T) {
	withTrio(t, func(t *testing.T, c *trio) {
		c.raw(c.follower()).join("a", "*").ok(protocol.ReqGetConsumerListByGroup, "", "consumerGroup", "G")
		c.raw(c.leader()).join("a", "*")
		require.Equal(t, []string{"a"}, c.members())
		require.True(t, c.leader().b.Clients.Newest("G", "a").Balances.Load())
	})
}

func TestAPullOfAReplacedConnectionDoesNotReachTheNextLeader(t *testing.T) {
	withTrio(t, func(t *testing.T, c *trio) {
		c.topic("T", nil)
		old, pull := c.raw(c.follower()).join("a", "*"), longPoll()
		pull.Ext.Set("sysFlag", "6") // with its own subscription, it needs no member
		pull.Ext.Set("subscription", "*")
		parked := old.later(pull)
		synctest.Wait()
		c.raw(c.leader()).join("a", "*")
		c.moveTo(c.follower())
		require.EqualValues(t, protocol.RespSubscriptionNotExist, (<-parked).Code)
		require.EqualValues(t, protocol.RespPullNotFound, (<-old.later(pull)).Code, "the client may return to the connection")
	})
}

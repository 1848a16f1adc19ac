package remotingdoor_test

import (
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/protocol"
	"github.com/metaqio/metaq/internal/shard"
)

// java49 is the version that Java 4.9.8 sends.
const java49 = 409

// twoMembers has group G with two members, and ten messages in the one queue of topic T.
func twoMembers(t *testing.T) (r *rig, one, two *client) {
	r = start(t, rigOptions{})
	one, two = r.client(t), r.client(t)
	one.makeTopic("T", 1)
	for i := range 10 {
		one.mustSend("T", 0, fmt.Sprint(i), "")
	}
	one.join("c1", "G", "T")
	two.join("c2", "G", "T")
	return r, one, two
}

func committing(offset int) ext {
	return ext{"sysFlag": flagCommit, "commitOffset": offset, "subVersion": 1}
}

func TestWhoReadsAQueueSetsItsOffset(t *testing.T) {
	r, one, two := twoMembers(t)
	one.pull("G", "T", 0, 0, plain)
	one.commit("G", "T", 0, 6)
	two.pull("G", "T", 0, 6, plain)
	one.commit("G", "T", 0, 7)
	two.requireCommitted("G", "T", 0, 7) // its last word saves repeats

	two.commit("G", "T", 0, 2)
	two.requireCommitted("G", "T", 0, 2)
	one.pull("G", "T", 0, 10, committing(9)) // it does not know yet
	for _, late := range []int64{1, 9} {
		a := one.commit("G", "T", 0, late)
		require.Zero(t, a.Code)
		require.Contains(t, a.Remark, "not stored")
		two.requireCommitted("G", "T", 0, 2)
	}
	two.pull("G", "T", 0, 1, committing(1))
	two.requireCommitted("G", "T", 0, 1)

	one.pull("G", "T", 0, 1, plain) // it has the queue again
	one.commit("G", "T", 0, 5)
	two.ok(protocol.ReqUnregisterClient, ext{"clientID": "c2", "consumerGroup": "G"}, nil)
	two.commit("G", "T", 0, 3)
	one.requireCommitted("G", "T", 0, 5)

	admin := r.client(t)
	admin.beat(heartbeat("admin"))
	admin.commit("G", "T", 0, 4)
	one.requireCommitted("G", "T", 0, 4)
}

func TestCommitsCountInTheOrderOfTheirConnection(t *testing.T) {
	r, one, _ := twoMembers(t)
	for _, offset := range []int{9, 2, 8, 1, 7, 3} {
		one.oneway(protocol.ReqUpdateConsumerOffset, ext{"consumerGroup": "G", "topic": "T", "queueId": 0, "commitOffset": offset}, nil)
	}
	one.mustSend("T", 0, "behind them", "")
	r.restart()
	r.client(t).requireCommitted("G", "T", 0, 3)
}

// A client that stops commits one-way and closes at once, which resets the connection if an answer is unread.
func TestTheLastCommitOfAConnectionThatIsResetCounts(t *testing.T) {
	everyWay(t, rigOptions{}, func(t *testing.T, r *rig, c *client) {
		c.makeTopic("T", 1)
		c.makeGroup("G", nil)
		for i := range 20 {
			c.mustSend("T", 0, strings.Repeat("x", 10_000), "")
			conn, err := net.Dial("tcp", r.addr)
			require.NoError(t, err)
			pull := c.command(protocol.ReqPullMessage, pullFields("G", "T", 0, 0, nil), nil).Append(nil)
			_, err = conn.Write(pull)
			require.NoError(t, err)
			_, err = conn.Read(make([]byte, 1))
			require.NoError(t, err)
			last := c.command(protocol.ReqUpdateConsumerOffset, ext{"consumerGroup": "G", "topic": "T", "queueId": 0, "commitOffset": i + 1}, nil)
			_, err = conn.Write(last.Append([]byte(strings.Repeat(string(pull), 5))))
			require.NoError(t, err)
			conn.Close()
			eventually(t, func() bool { return value(c.committed("G", "T", 0), "offset") == fmt.Sprint(i+1) }, "it is read although no answer can be written")
		}
	})
}

func TestAPullAtMinusOneGoesOnAtTheCommittedOffset(t *testing.T) {
	r, one, _ := twoMembers(t)
	requirePulled(t, one.pull("G", "T", 0, -1, plain), 21, "OFFSET_TOO_SMALL", 0, 0, 10)
	one.commit("G", "T", 0, 8)
	require.Equal(t, []string{"8", "9"}, bodies(records(t, one.pull("G", "T", 0, -1, plain).Body)))
	r.restart()
	require.Equal(t, []string{"8", "9"}, bodies(records(t, r.client(t).pull("G", "T", 0, -1, nil).Body)))
}

// Clients of version 4 go on committing their old offset for ten seconds after they were told, and the answer may be lost.
func TestAResetBindsUntilItIsFollowed(t *testing.T) {
	r, one, two := twoMembers(t)
	two.pull("G", "T", 0, 0, plain)
	one.pull("G", "T", 0, 0, plain)
	one.commit("G", "T", 0, 10)
	one.ok(protocol.ReqInvokeBrokerToResetOffset, resetFields("G", "T", 0, 2, 0), nil)
	requirePulled(t, one.pull("G", "T", 0, 10, committing(10)), 21, "OFFSET_RESET", 2, 0, 10)
	one.commit("G", "T", 0, 10)
	one.close()
	one = r.client(t)
	one.join("c1", "G", "T")
	requirePulled(t, one.pull("G", "T", 0, 10, committing(10)), 21, "OFFSET_RESET", 2, 0, 10)
	require.Len(t, records(t, one.pull("G", "T", 0, 2, plain).Body), 8)
	two.commit("G", "T", 0, 10)
	requirePulled(t, two.pull("G", "T", 0, 10, committing(10)), 21, "OFFSET_RESET", 2, 0, 10)
	one.requireCommitted("G", "T", 0, 2)
}

func TestPushConsumersWhoseOffsetIsGoneGetWhatIsLeft(t *testing.T) {
	var clock settableClock
	clock.set(1_700_000_000_000)
	r := start(t, rigOptions{shard: func(o *shard.Options) { o.Now = clock.now }})
	late, all := r.client(t), r.client(t)
	late.version, all.version = java49, java49
	late.makeWith("T", 1, "+retention.time=1h")
	late.broadcastGroup("B", map[string]string{"broadcast.progress": "server"})
	for range 3 {
		late.mustSend("T", 0, "gone", "")
	}
	clock.set(clock.now() + 2*time.Hour.Milliseconds())
	require.NoError(t, r.b.ClockSet(t.Context()))
	eventually(t, func() bool { return late.low("T", 0) == 3 }, "all are old")
	require.Equal(t, "3", value(late.ok(protocol.ReqQueryConsumerOffset, ext{"consumerGroup": "New", "topic": "T", "queueId": 0}, nil), "offset"))
	late.join("c1", "G", "T")
	all.joinBroadcast("c2", "B", "T")
	waiting := late.pullLater("G", "T", 0, 0, nil)
	late.mustSend("T", 0, "left", "")
	require.Equal(t, []string{"left"}, bodies(records(t, wait(t, waiting).Body)))
	require.Equal(t, []string{"left"}, bodies(records(t, all.pullBroadcast("B", "T", 1).Body)))
	requirePulled(t, all.pullBroadcast("B", "T", 99), 20, "NO_MATCHED_MESSAGE", 4, 3, 4)
	requirePulled(t, late.pull("Other", "T", 0, 0, nil), 21, "OFFSET_TOO_SMALL", 3, 3, 4)

	late.ok(protocol.ReqInvokeBrokerToResetOffset, resetFields("B@c2", "T", 0, 3, 0), nil)
	requirePulled(t, all.pullBroadcast("B", "T", 4), 21, "OFFSET_RESET", 3, 3, 4)
	requirePulled(t, all.pullBroadcast("B", "T", 0), 20, "NO_MATCHED_MESSAGE", 3, 3, 4) // it has forgotten
	require.Equal(t, []string{"left"}, bodies(records(t, all.pullBroadcast("B", "T", 3).Body)))
}

package classic

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/message"
)

// depose returns a node that believes that it leads, and has the first of three messages of topic T.
func (c *trio) depose() *testNode {
	old := c.leader()
	c.raw(old).succeeds(c.raw(old).later(sendOf("T", "one")))
	old.cut(true)
	sender := c.raw(c.leader())
	sender.succeeds(sender.later(sendOf("T", "two")))
	sender.succeeds(sender.later(sendOf("T", "three")))
	require.True(c.t, old.b.Leader().Here)
	return old
}

func pullAt(offset string) *protocol.Command {
	return command(protocol.ReqPullMessage, "", "consumerGroup", "TOOLS_CONSUMER", "topic", "T", "queueId", "0", "queueOffset", offset, "maxMsgNums", "32",
		"sysFlag", "4", "subscription", "*", "commitOffset", "0", "suspendTimeoutMillis", "0", "subVersion", "1")
}

func TestADeposedLeaderCorrectsNoPull(t *testing.T) {
	withTrio(t, func(t *testing.T, c *trio) {
		old := c.depose()
		f := flight{r: c.raw(old)}
		f.send(pullAt("2"))
		old.cut(false)
		require.Equal(t, "3", f.land()[0].Ext.Text("nextBeginOffset"))

		answer := <-f.r.later(pullAt("4"))
		require.EqualValues(t, protocol.RespPullOffsetMoved, answer.Code)
		require.Equal(t, "3", answer.Ext.Text("nextBeginOffset"))
	})
}

func TestADeposedLeaderSkipsNoChange(t *testing.T) {
	withTrio(t, func(t *testing.T, c *trio) {
		update := func(retries string) *protocol.Command {
			return command(protocol.ReqUpdateAndCreateSubscriptiongroup, `{"groupName":"G","retryMaxTimes":`+retries+`}`)
		}
		first := c.raw(c.leader())
		first.succeeds(first.later(update("1")))
		old := c.depose()
		successor := c.leader()
		second := c.raw(successor)
		second.succeeds(second.later(update("2")))

		f := flight{r: c.raw(old)}
		f.send(update("1"))
		old.cut(false)
		require.EqualValues(t, protocol.RespSuccess, f.land()[0].Code)
		group, _ := successor.b.Group("G")
		require.EqualValues(t, 1, group.RetryMaxTimes)
	})
}

func TestADeposedLeaderRefusesNoRecall(t *testing.T) {
	withTrio(t, func(t *testing.T, c *trio) {
		old := c.depose()
		send := sendOf("T", "later")
		send.Ext.Set("i", "TIMER_DELAY_SEC\x013600\x02UNIQ_KEY\x01K\x02")
		sent := <-c.raw(c.leader()).later(send)

		f := flight{r: c.raw(old)}
		f.send(command(protocol.ReqRecallMessage, "", "producerGroup", "P", "topic", "T", "recallHandle", sent.Ext.Text("recallHandle")))
		old.cut(false)
		answer := f.land()[0]
		require.EqualValues(t, protocol.RespSuccess, answer.Code, answer.Remark)
	})
}

func TestADeposedLeaderCorrectsNoFetch(t *testing.T) {
	withTrio(t, func(t *testing.T, c *trio) {
		fetch := func(n *testNode, offset message.QueueOffset) ([]broker.Fetched, error) {
			topic, _ := n.b.CatalogTopic("T")
			read := broker.QueueRead{QueueRef: broker.QueueRef{Topic: "T", TopicID: topic.ID}, Offset: offset}
			return n.b.Fetch(t.Context(), broker.ServerCaller(), &broker.FetchRequest{Reads: []broker.QueueRead{read}, MaxBytes: 1})
		}
		old := c.depose()
		time.AfterFunc(time.Second, func() { old.cut(false) })
		_, err := fetch(old, 2)
		require.Error(t, err)
		require.Equal(t, refusal.NoLeader, refusal.Of(err).Detail)

		got, err := fetch(c.leader(), 4)
		require.NoError(t, err)
		require.Equal(t, []broker.Fetched{{End: 3, Next: 4}}, got)
	})
}

package remotingdoor_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/entry"
	"github.com/metaqio/metaq/internal/protocol"
)

// twoSubscriptions is a broker for two pairs of group and topic, with groups A, B, C and a topic T.
func twoSubscriptions(t *testing.T) (r *rig, c *client, pass func(time.Duration)) {
	r, pass = popRig(t, func(c *broker.Config) { c.MaxSubscriptions = 2 })
	c = r.client(t)
	c.makeTopic("T", 1)
	for _, group := range []string{"A", "B", "C"} {
		c.makeGroup(group, nil)
	}
	return r, c, pass
}

func TestPairsOfGroupAndTopicHaveALimit(t *testing.T) {
	r, c, pass := twoSubscriptions(t)
	c.mustSend("T", 0, "x", "")
	c.mustSend("T", 0, "y", "")
	require.Zero(t, c.commit("A", "T", 0, 1).Code)
	require.Len(t, c.pop("B", "T", ext{"invisibleTime": 1000}), 2)
	r.restart()
	c = r.client(t)
	for way, a := range map[string]*protocol.Command{
		"commit": c.commit("C", "T", 0, 1),
		"pull":   c.pull("C", "T", 0, 1, ext{"sysFlag": 5, "commitOffset": 1}),
		"pop":    c.call(protocol.ReqPopMessage, popFields("C", "T", nil), nil),
		"reset":  c.call(protocol.ReqInvokeBrokerToResetOffset, resetFields("C", "T", 0, 1, 0), nil),
		"clone":  c.call(protocol.ReqCloneGroupOffset, ext{"srcGroup": "A", "destGroup": "C", "topic": "T", "offline": true}, nil),
	} {
		require.Equal(t, int32(1), a.Code, way)
		require.Contains(t, a.Remark, "max-subscriptions", way)
	}
	require.Empty(t, r.b.Admin(tester).TopicsOf("C"))
	require.Len(t, c.read("T", 0, 0), 2, "who commits nothing may read")

	require.Zero(t, c.commit("A", "T", 0, 2).Code)
	c.mustSend("%RETRY%A", 0, "again", "")
	require.Zero(t, c.commit("A", "%RETRY%A", 0, 1).Code)
	pass(time.Minute)
	require.Len(t, c.pop("B", "T", nil), 2, "from its retry topic")

	require.NoError(t, r.b.Admin(tester).DeleteTopic(t.Context(), "T"))
	c.makeTopic("U", 1)
	c.mustSend("U", 0, "x", "")
	require.Zero(t, c.commit("C", "U", 0, 1).Code)
}

func TestPairsWithoutOffsetsHaveALimitToo(t *testing.T) {
	r, c, _ := twoSubscriptions(t)
	mode := func(group string) error {
		return r.b.Admin(tester).SetPopMode(t.Context(), &entry.PopMode{Group: group, Topic: "T", Pop: true})
	}
	for _, group := range []string{"A", "B", "A"} {
		require.NoError(t, mode(group))
		c.later(protocol.ReqPopMessage, popFields(group, "T", ext{"pollTime": 60_000}), nil)
		eventually(t, func() bool { return r.b.Admin(tester).PopsWaiting(group, "T", -1) > 0 }, "a pop that waits")
	}
	require.ErrorContains(t, mode("C"), "max-subscriptions")
	require.Contains(t, c.call(protocol.ReqPopMessage, popFields("C", "T", nil), nil).Remark, "max-subscriptions")
}

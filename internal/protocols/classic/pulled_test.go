package classic_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/transport/protocol"
)

// What members have pulled and not committed is on its way.
func TestC144WhatIsOnItsWayIsTold(t *testing.T) {
	r := start(t, rigOptions{})
	c, tool := r.client(t), r.client(t)
	c.makeTopic("T", 1)
	for range 9 {
		c.mustSend("T", 0, "x", "")
	}
	progress := func() protocol.OffsetWrapper {
		body := parse[protocol.ConsumeStats](t, tool.call(protocol.ReqGetConsumeStats, ext{"consumerGroup": "G", "topic": "T"}, nil))
		w := body.OffsetTable[queueOf("T", 0)]
		w.LastTimestamp = 0
		return w
	}
	c.join("c1", "G", "T")
	pull := func(at int64) { c.pull("G", "T", 0, at, ext{"sysFlag": 0, "subVersion": 1, "maxMsgNums": 3}) }
	pull(0)
	require.Equal(t, protocol.OffsetWrapper{BrokerOffset: 9}, progress())
	pull(3)
	pull(6)
	require.Equal(t, protocol.OffsetWrapper{BrokerOffset: 9, PullOffset: 6}, progress())
	require.Equal(t, int32(0), c.commit("G", "T", 0, 4).Code)
	require.Equal(t, protocol.OffsetWrapper{BrokerOffset: 9, ConsumerOffset: 4, PullOffset: 6}, progress())
	require.Equal(t, int32(0), c.commit("G", "T", 0, 7).Code)
	require.Equal(t, protocol.OffsetWrapper{BrokerOffset: 9, ConsumerOffset: 7, PullOffset: 7}, progress())
	pull(100)
	require.Equal(t, protocol.OffsetWrapper{BrokerOffset: 9, ConsumerOffset: 7, PullOffset: 9}, progress(), "never beyond the end")
	tool.pull("G", "T", 0, 2, nil)
	require.Equal(t, int64(9), progress().PullOffset, "a tool is no member")
	tool.ok(protocol.ReqInvokeBrokerToResetOffset, resetFields("G", "T", 0, 1, 0), nil)
	require.Equal(t, protocol.OffsetWrapper{BrokerOffset: 9, ConsumerOffset: 1, PullOffset: 1}, progress(), "a reset forgets it")

	tool.ok(protocol.ReqDeleteTopicInBroker, ext{"topic": "T"}, nil)
	tool.makeTopic("T", 1)
	tool.mustSend("T", 0, "x", "")
	require.Equal(t, protocol.OffsetWrapper{BrokerOffset: 1}, progress(), "so does the topic's end")
}

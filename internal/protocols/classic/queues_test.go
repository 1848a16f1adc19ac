package classic_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/message"
)

func TestTheMembersOfABatchNameTheirQueues(t *testing.T) {
	c := start(t, rigOptions{}).client(t)
	c.encoding = protocol.Binary
	c.makeTopic("T", 3)
	var body []byte
	for _, text := range []string{"a", "b", "c"} {
		body = message.AppendBatchMember(body, 0, []byte(text), nil)
	}
	send := func(queues string) *protocol.Command {
		fields := sendFields("T", protocol.NoQueue, "", ext{"batch": true, protocol.FieldMerge: true, protocol.FieldQueues: queues})
		return c.call(protocol.ReqSendMessage, fields, body)
	}
	for queues, why := range map[string]string{
		"0,1":                              "the batch has 3 messages, and names queues for 2",
		"0,1,2,0":                          "the batch has 3 messages, and names queues for 4",
		"0,3,1":                            "queueId[3] is illegal",
		"0,-1,1":                           "element 2 of the list is no number",
		strings.Repeat("0,", 10_000) + "0": "the limit is 16384",
	} {
		require.Contains(t, send(queues).Remark, why)
	}
	c.encoding = protocol.JSON
	require.Contains(t, send("0,1,2").Remark, "needs a binary header")

	c.encoding = protocol.Binary
	require.Equal(t, "0,0,1", value(send("2,0,2"), protocol.FieldOffsets))
	require.Equal(t, "1,0,2", value(send("0,1,2"), protocol.FieldOffsets))
	for queue, want := range []string{"ba", "b", "acc"} {
		got := ""
		for _, r := range c.read("T", queue, 0) {
			require.EqualValues(t, queue, r.QueueID)
			got += string(r.Body)
		}
		require.Equal(t, want, got)
	}
}

// pullQueues describes each part of the answer as "index code next bodies".
func (c *client) pullQueues(change ext, pulls ...protocol.QueuePull) (parts []string) {
	var body []byte
	for _, q := range pulls {
		body = q.Append(body)
	}
	for rest := c.ok(protocol.ReqPullQueues, pullFields("G", "T", 0, 0, change), body).Body; len(rest) > 0; {
		q, after, err := protocol.CutPulledQueue(rest)
		require.NoError(c.t, err)
		part := fmt.Sprint(q.Index, q.Code, q.Next, " ")
		for _, r := range records(c.t, q.Records) {
			part += string(r.Body[:1])
		}
		parts, rest = append(parts, part), after
	}
	return parts
}

func TestOneRequestPullsManyQueues(t *testing.T) {
	everyWay(t, rigOptions{}, func(t *testing.T, r *rig, c *client) {
		c.makeTopic("T", 4)
		first := []protocol.QueuePull{{QueueID: 0, Max: 9}, {QueueID: 2, Max: 9}}
		c.mustSend("T", 0, "a"+strings.Repeat(" ", 400), props("TAGS", "A"))
		c.mustSend("T", 2, "b"+strings.Repeat(" ", 400), props("TAGS", "B"))
		c.mustSend("T", 2, "c", props("TAGS", "A"))
		require.Empty(t, c.pullQueues(nil, first...), "an ordinary pull makes the group")
		c.makeGroup("G", nil)

		require.Equal(t, []string{"0 0 1 a", "1 0 2 bc"}, c.pullQueues(nil, first...))
		require.Equal(t, []string{"0 20 1 ", "1 0 2 b"}, c.pullQueues(ext{"subscription": "B"}, first...))
		require.Equal(t, []string{"2 0 1 b", "4 21 1 "}, c.pullQueues(ext{"sysFlag": flagSubscription | flagSuspend},
			protocol.QueuePull{QueueID: 1, Max: 9}, protocol.QueuePull{QueueID: 4, Max: 9}, protocol.QueuePull{QueueID: 2, Max: 1},
			protocol.QueuePull{QueueID: -1, Max: 9}, protocol.QueuePull{QueueID: 0, Max: 9, Offset: 7}))

		c.pullQueues(ext{"sysFlag": flagSubscription | flagCommit}, protocol.QueuePull{QueueID: 0, Offset: 1, Commit: 1}, protocol.QueuePull{QueueID: 2, Offset: 2, Commit: 2})
		for queue, want := range map[int]int64{0: 1, 2: 2} {
			require.Equal(t, want, number(t, c.ok(protocol.ReqQueryConsumerOffset, ext{"consumerGroup": "G", "topic": "T", "queueId": queue}, nil), "offset"))
		}

		r.configure(func(conf *broker.Config) { conf.MaxPullBytes = 1024 })
		require.Equal(t, []string{"0 0 1 a"}, c.pullQueues(nil, first...))

		for _, size := range []int{0, 23, 24 * (protocol.MaxQueuePulls + 1)} {
			a := c.call(protocol.ReqPullQueues, pullFields("G", "T", 0, 0, nil), make([]byte, size))
			require.EqualValues(t, protocol.RespInvalidParameter, a.Code)
			require.Contains(t, a.Remark, "1 to 256 queues")
		}
	})
}

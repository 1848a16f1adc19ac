package classic_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/transport/protocol"
)

func lockBody(group, client, topic string, queues ...int32) []byte {
	b := protocol.LockBatchRequest{ClientId: client, ConsumerGroup: group, MqSet: []protocol.MessageQueue{}}
	for _, q := range queues {
		b.MqSet = append(b.MqSet, protocol.MessageQueue{BrokerName: "broker-a", QueueId: q, Topic: topic})
	}
	return protocol.AppendJSON(nil, &b)
}

func (c *client) lock(group, client, topic string, queues ...int32) (got []int32) {
	c.t.Helper()
	a := c.ok(protocol.ReqLockBatchMq, nil, lockBody(group, client, topic, queues...))
	var body protocol.LockBatchResponse
	require.NoError(c.t, protocol.ParseJSON(a.Body, &body))
	for _, q := range body.LockOKMQSet {
		require.Equal(c.t, protocol.MessageQueue{BrokerName: "broker-a", QueueId: q.QueueId, Topic: topic}, q, "in the form in which it was asked for")
		got = append(got, q.QueueId)
	}
	return got
}

func TestBadLockRequestsAreRefused(t *testing.T) {
	r := start(t, rigOptions{})
	c := r.client(t)
	for _, code := range []int32{protocol.ReqLockBatchMq, protocol.ReqUnlockBatchMq} {
		for _, body := range []string{"", "{", `{"clientId":"c"}`, `{"consumerGroup":"G"}`, `{"clientId":"c","consumerGroup":"G","mqSet":5}`} {
			require.Equal(t, int32(1), c.call(code, nil, []byte(body)).Code, body)
		}
	}
	a := c.ok(protocol.ReqLockBatchMq, nil, []byte(`{"clientId":"c","consumerGroup":"G"}`))
	require.JSONEq(t, `{"lockOKMQSet":[]}`, string(a.Body))
}

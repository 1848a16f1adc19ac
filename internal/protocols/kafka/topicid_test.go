package kafka_test

import (
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/metaqio/metaq/internal/protocols/apiclient"
	"github.com/metaqio/metaq/internal/protocols/kafka/code"
	"github.com/metaqio/metaq/internal/testing/kafkatest"
	"github.com/metaqio/metaq/internal/testing/testcluster"
)

func (c conn) topicID(topic string) [16]byte { return c.metadata(topic).Topics[0].TopicID }

func fetchOfID(version int16, id [16]byte) *kmsg.FetchRequest {
	request := kafkatest.Fetch("", 0, 0)
	request.Version, request.Topics[0].TopicID = version, id
	return request
}

func (c conn) fetchByID(id [16]byte) code.Code {
	return code.Code(c.parse(do[*kmsg.FetchResponse](c, fetchOfID(0, id))).ErrorCode)
}

func (c conn) produceByID(id [16]byte, b kafkatest.Batch) code.Code {
	request := kafkatest.Produce("", 0, b.Bytes())
	request.Topics[0].TopicID = id
	answer := do[*kmsg.ProduceResponse](c, request).Topics[0]
	require.Equal(c.t, id, answer.TopicID)
	return code.Code(answer.Partitions[0].ErrorCode)
}

func TestATopicThatIsMadeAgainHasAnotherID(t *testing.T) {
	t.Parallel()
	r := newRig(t, 1, nil)
	c := r.dial().create("shop.orders", 1)
	first := c.topicID("shop.orders")
	require.Zero(t, c.produceByID(first, kafkatest.Values("old")))
	for version := int16(13); version <= 18; version++ {
		answer := do[*kmsg.FetchResponse](c, fetchOfID(version, first))
		require.Equal(t, first, answer.Topics[0].TopicID)
		require.Equal(t, []string{"old"}, c.parse(answer).values())
	}
	require.Equal(t, code.UnknownTopicID, c.fetchByID([16]byte{}))

	waiting, wait := r.dial(), fetchOfID(0, first)
	wait.MaxWaitMillis, wait.Topics[0].Partitions[0].FetchOffset = 300_000, 1
	require.NoError(t, waiting.Send(wait))
	require.NoError(t, r.api(http.MethodDelete, "/topics/shop.orders", nil, nil))
	second := c.create("shop.orders", 1).topicID("shop.orders")
	require.NotEqual(t, first, second)
	require.Zero(t, c.produceByID(second, kafkatest.Values("new", "newer")))
	answer, err := waiting.Receive(wait)
	require.NoError(t, err)
	require.Contains(t, []code.Code{code.UnknownTopicOrPartition, code.UnknownTopicID}, code.Code(c.parse(answer).ErrorCode), "the first if it was waiting")
	require.Equal(t, code.UnknownTopicID, c.fetchByID(first))
	require.Equal(t, code.UnknownTopicID, c.produceByID(first, kafkatest.Values("lost")))

	r.restart(0)
	c = r.dial()
	require.Equal(t, []string{"new", "newer"}, c.parse(do[*kmsg.FetchResponse](c, fetchOfID(0, second))).values())
}

func TestANodeCallsAnIDUnknownOnlyIfTheControlShardDoes(t *testing.T) {
	t.Parallel()
	r := newRig(t, 3, nil)
	controller, at := r.leader("t", -1)
	follower := r.dialAt(r.servers[(at+1)%3].Addresses()["kafka"])
	for _, name := range []string{"a", "b", "c", "d"} {
		require.Contains(t, []code.Code{code.None, code.NotLeaderOrFollower, code.UnknownTopicOrPartition}, follower.fetchByID(controller.tryCreate(name, 1).TopicID))
	}
	stranger := [16]byte{1}
	untilEqual(t, code.UnknownTopicID, func() code.Code { return follower.fetchByID(stranger) })
	r.nodes[at].Stop()
	r.nodes[(at+2)%3].Stop()
	require.Equal(t, code.NotLeaderOrFollower, follower.fetchByID(stranger))
	require.Equal(t, code.NotLeaderOrFollower, follower.produceByID(stranger, kafkatest.Values("v")))
}

func TestAnIDNeedsTheRightsOfItsName(t *testing.T) {
	t.Parallel()
	const secret = "the long secret of this test"
	r := newRig(t, 1, map[string]string{"require-authentication": "true", "initial-user": `{"username":"root","password":"` + secret + `"}`})
	root := &apiclient.Client{Address: r.nodes[0].Addr(), AccessKey: "root", SecretKey: secret}
	testcluster.Until(t, func() error {
		return root.Do(t.Context(), http.MethodPost, "/topics", map[string]any{"name": "t"}, nil)
	})
	rules := []map[string]any{{"resource": "Topic:t", "actions": []string{"Pub"}}}
	require.NoError(t, root.Do(t.Context(), http.MethodPost, "/services", map[string]any{"name": "shop", "secret": secret, "rules": rules}, nil))
	c := r.dial()
	require.NoError(t, c.SignIn("shop", secret))
	id := c.topicID("t")
	require.Zero(t, c.produceByID(id, kafkatest.Values("v")))
	require.Equal(t, code.TopicAuthorizationFailed, c.fetchByID(id))
	require.Equal(t, code.TopicAuthorizationFailed, r.dial().produceByID(id, kafkatest.Values("v")))
}

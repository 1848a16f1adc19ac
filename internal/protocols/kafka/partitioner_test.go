package kafka_test

import (
	"fmt"
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/client"
	"github.com/metaqio/metaq/internal/base/orderkey"
	"github.com/metaqio/metaq/internal/usecases/manage"
	"github.com/metaqio/metaq/internal/usecases/messaging"
)

// test/kafka compares the partitioners with Kafka's clients, on three nodes.
func TestKeysChooseThePartitionWhereTheTopicDependsOnThem(t *testing.T) {
	t.Parallel()
	r := newRig(t, 1, nil)
	c := r.dial().create("of-kafka", 5)
	compacted := manage.TopicChange{Queues: new(int32(5)), Attributes: map[string]string{"cleanup.policy": "COMPACTION"}}
	require.NoError(t, r.api(http.MethodPost, "/topics", manage.NewTopic{Name: "compacted", TopicChange: compacted}, nil))
	producer, err := r.rocket().Producer()
	require.NoError(t, err)
	for topic, partitioner := range map[string]orderkey.Partitioner{"of-kafka": orderkey.Murmur2, "compacted": orderkey.HashCode} {
		want, batch := make([][]string, 5), []*client.Message(nil)
		for i := range 60 {
			key := fmt.Sprint("key-", i)
			m := &client.Message{Topic: topic, Keys: []string{key}, Body: []byte(key)}
			switch batch = append(batch, m); i % 3 {
			case 0:
				producer.SendAsync(t.Context(), m, nil)
			case 1:
				_, err = producer.Send(t.Context(), m)
			default:
				messages := []messaging.Outgoing{{Keys: m.Keys, Body: &key}}
				err = r.api(http.MethodPost, "/topics/"+topic+"/batch", map[string]any{"messages": messages}, nil)
			}
			require.NoError(t, err)
			partition := partitioner.Index([]byte(key), 5)
			want[partition] = append(want[partition], key)
		}
		require.NoError(t, producer.Flush(t.Context()))
		_, refused := producer.SendBatch(t.Context(), batch)
		require.ErrorContains(t, refused, "choose another queue")
		for partition, keys := range want {
			require.ElementsMatch(t, keys, c.fetch(topic, int32(partition), 0).values(), topic)
		}
	}
}

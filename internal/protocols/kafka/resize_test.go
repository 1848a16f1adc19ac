package kafka_test

import (
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/protocols/kafka/code"
	"github.com/metaqio/metaq/internal/usecases/definitions"
	"github.com/metaqio/metaq/internal/usecases/manage"
)

func TestAResizeKeepsItsTargetNumberOfPartitions(t *testing.T) {
	r := newRig(t, 1, map[string]string{"shard-drain-time": "1h"})
	c := r.dial().create("orders", 4).create("six", 6)
	require.NoError(t, r.api(http.MethodPost, "/topics/orders/resize", manage.ResizeRequest{Queues: 6, KeepOrder: true}, nil))
	require.Equal(t, code.ReassignmentInProgress, c.grow("orders", 10))

	var exported definitions.Set
	require.NoError(t, r.api(http.MethodGet, "/definitions", nil, &exported))
	require.Equal(t, exported.Topics[1].TopicSettings, exported.Topics[0].TopicSettings)
	require.Equal(t, code.None, c.grow("six", 10))
}

func TestEachPartitionTakesSendsWhileItsTopicIsWritten(t *testing.T) {
	r := newRig(t, 1, map[string]string{"shard-drain-time": "1h"})
	c := r.dial().create("fewer", 8).create("more", 8)
	var resize manage.Resize
	require.NoError(t, r.api(http.MethodPost, "/topics/fewer/resize", manage.ResizeRequest{Queues: 4}, &resize))
	require.True(t, resize.Kafka)
	require.NoError(t, r.api(http.MethodPost, "/topics/more/resize", manage.ResizeRequest{Queues: 12, KeepOrder: true}, nil))
	untilEqual(t, 12, func() int { return len(c.metadata("more").Topics[0].Partitions) })
	for topic, partitions := range map[string]int32{"fewer": 8, "more": 12} {
		for partition := range partitions {
			offset := c.send(topic, partition, numbered(0, 0, "value"))
			require.Equal(t, []string{"value"}, c.fetch(topic, partition, offset).values())
		}
	}

	const known = "partitions that Kafka's clients know on broker-a: 4"
	require.ErrorContains(t, r.api(http.MethodPost, "/topics/fewer/resize", manage.ResizeRequest{Queues: 4, Drain: true}, nil), known)
	require.ErrorContains(t, r.api(http.MethodPatch, "/topics/fewer", map[string]int{"queues": 4}, nil), known)
	require.NoError(t, r.api(http.MethodPatch, "/topics/fewer", map[string]int{"write_queues": 0}, nil))
	_, result := c.produce("fewer", 0, numbered(0, 1, "value"))
	require.Equal(t, code.PolicyViolation, result)
}

// The partitions of a removed shard are further read queues too.
func TestMoreWriteQueuesLeaveTheFurtherPartitions(t *testing.T) {
	r := newRig(t, 1, nil)
	c := r.dial().create("orders", 5)
	require.NoError(t, r.api(http.MethodPatch, "/topics/orders", map[string]int{"write_queues": 3}, nil))
	offset := c.send("orders", 4, numbered(0, 0, "value"))

	var result manage.TopicConfig
	require.NoError(t, r.api(http.MethodPatch, "/topics/orders", map[string]int{"queues": 4}, &result))
	require.Equal(t, []int32{5, 4}, []int32{result.ReadQueues, result.WriteQueues})
	require.Equal(t, "the further read queues stay, because they are partitions that Kafka's clients know", result.Note)
	require.Equal(t, []string{"value"}, c.fetch("orders", 4, offset).values())

	require.NoError(t, r.api(http.MethodPost, "/topics", map[string]any{"name": "classic", "read_queues": 5, "write_queues": 3}, nil))
	require.NoError(t, r.api(http.MethodPatch, "/topics/classic", map[string]int{"queues": 4}, &result))
	require.Equal(t, []int32{4, 4}, []int32{result.ReadQueues, result.WriteQueues})
}

package kafka_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/testing/kafkatest"
	"github.com/metaqio/metaq/internal/usecases/manage"
)

// flood sends 3 small records to each partition of a topic, and then 100 of 10,000 bytes to the first three.
func (r *rig) flood(topic string, partitions int) {
	for p := range partitions {
		c, _ := r.leader(topic, p)
		c.send(topic, int32(p), kafkatest.Values("a", "b", "c"))
	}
	for p := range 3 {
		c, _ := r.leader(topic, p)
		for range 100 {
			c.send(topic, int32(p), kafkatest.Values(strings.Repeat("x", 10_000)))
		}
	}
}

// requireLeft waits until each flooded partition has so many records, and checks that the others have all of theirs.
func (r *rig) requireLeft(topic string, partitions int, flooded int64) {
	for p := range partitions {
		c, _ := r.leader(topic, p)
		if p < 3 {
			untilEqual(r.t, flooded, func() int64 { return 103 - c.fetch(topic, int32(p), 103).LogStartOffset })
		} else {
			require.Equal(r.t, []string{"a", "b", "c"}, c.fetch(topic, int32(p), 0).values(), "partition %d", p)
		}
	}
}

func TestRetentionBytesLimitsEachPartition(t *testing.T) {
	t.Parallel()
	for _, nodes := range []int{1, 3} {
		t.Run(fmt.Sprint(nodes, " nodes"), func(t *testing.T) {
			t.Parallel()
			r := newRig(t, nodes, nil)
			c := r.dial().create("t", 2, "retention.bytes", "97000")
			require.True(t, r.hasFormat(20))
			require.Zero(t, c.grow("t", 6))
			r.flood("t", 6)
			r.requireLeft("t", 6, 10)

			require.Zero(t, c.editTopic("t", setConfig("retention.bytes", "46000")))
			require.Equal(t, "46000", c.ownSettings("t")["retention.bytes"])
			r.requireLeft("t", 6, 5)
		})
	}
}

// Before data format 20, retention.bytes was stored as the limit of all queues.
func TestALimitOfAllQueuesSparesTheShareOfEachPartition(t *testing.T) {
	t.Parallel()
	r := newRig(t, 3, nil)
	c := r.dial().create("t", 3)
	require.NoError(t, r.api(http.MethodPatch, "/topics/t", manage.TopicChange{Attributes: map[string]string{"retention.bytes": "145500"}}, nil))
	require.Zero(t, c.grow("t", 6))
	require.Zero(t, c.editTopic("t", setConfig("segment.ms", "7")))
	require.Equal(t, map[string]string{"retention.bytes": "291000", "kafka.segment.ms": "7"}, r.topicAttributes("t"))
	require.Equal(t, "48500", c.ownSettings("t")["retention.bytes"])
	r.flood("t", 6)
	r.requireLeft("t", 6, 29)

	require.Zero(t, c.editTopic("t", setConfig("retention.bytes", "48500")))
	require.Equal(t, map[string]string{"retention.queue.bytes": "48500", "kafka.segment.ms": "7"}, r.topicAttributes("t"))
	r.requireLeft("t", 6, 5)
}

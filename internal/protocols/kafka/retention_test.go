package kafka_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/protocols/kafka/code"
	"github.com/metaqio/metaq/internal/testing/testcluster"
	"github.com/metaqio/metaq/internal/usecases/manage"
)

// atLeader repeats a request while the lead of a partition moves, as it does to the preferred nodes of a new cluster.
func (r *rig) atLeader(topic string, partition int, request func(conn) code.Code) {
	var result code.Code
	testcluster.Until(r.t, func() error {
		c, _ := r.leader(topic, partition)
		defer c.Close()
		if result = request(c); result == code.NotLeaderOrFollower {
			return result
		}
		return nil
	})
	require.Zero(r.t, result)
}

// flood sends 3 small records to each partition of a topic, and then 100 of 10,000 bytes to the first three.
func (r *rig) flood(topic string, partitions int) {
	send := func(partition int, sequence int32, values ...string) {
		r.atLeader(topic, partition, func(c conn) code.Code {
			_, result := c.produce(topic, int32(partition), numbered(0, sequence, values...))
			return result
		})
	}
	for p := range partitions {
		send(p, 0, "a", "b", "c")
	}
	for p := range 3 {
		for i := range int32(100) {
			send(p, 3+i, strings.Repeat("x", 10_000))
		}
	}
}

// requireLeft waits until each flooded partition has so many records, and checks that the others have all of theirs.
func (r *rig) requireLeft(topic string, partitions int, flooded int64) {
	fetch := func(partition int, offset int64) (f fetched) {
		r.atLeader(topic, partition, func(c conn) code.Code {
			f = c.fetch(topic, int32(partition), offset)
			return code.Code(f.ErrorCode)
		})
		return f
	}
	for p := range partitions {
		if p < 3 {
			untilEqual(r.t, flooded, func() int64 { return 103 - fetch(p, 102).LogStartOffset })
		} else {
			require.Equal(r.t, []string{"a", "b", "c"}, fetch(p, 0).values(), "partition %d", p)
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
	require.Equal(t, map[string]string{"retention.bytes": "291000", "kafka.segment.ms": "7", "partitioner": "murmur2"}, r.topicAttributes("t"))
	require.Equal(t, "48500", c.ownSettings("t")["retention.bytes"])
	r.flood("t", 6)
	r.requireLeft("t", 6, 29)

	require.Zero(t, c.editTopic("t", setConfig("retention.bytes", "48500")))
	require.Equal(t, map[string]string{"retention.queue.bytes": "48500", "kafka.segment.ms": "7", "partitioner": "murmur2"}, r.topicAttributes("t"))
	r.requireLeft("t", 6, 5)
}

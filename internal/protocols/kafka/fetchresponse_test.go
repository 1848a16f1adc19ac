package kafka

import (
	"bytes"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestAFetchResponseHasTheBytesThatKmsgWrites(t *testing.T) {
	for version := apis[kmsg.Fetch].min; version <= apis[kmsg.Fetch].max; version++ {
		r, batches := kmsg.NewPtrFetchResponse(), fetchedBatches{}
		r.Version, r.ThrottleMillis, r.ErrorCode, r.SessionID = version, 7, 8, 9
		r.Topics = []kmsg.FetchResponseTopic{{Topic: "none"}, {Topic: "T", TopicID: [16]byte{1, 2}, Partitions: make([]kmsg.FetchResponseTopicPartition, 4)}}
		for i, sizes := range [][]int{{}, {10}, {minSeparateBytes, 1, minSeparateBytes, 1 << 20}, {minSeparateBytes}} {
			p := &r.Topics[1].Partitions[i]
			p.Default()
			p.Partition, p.ErrorCode, p.HighWatermark, p.LastStableOffset, p.LogStartOffset = int32(i), 1, 2, 3, 4
			for k, size := range sizes {
				batches[p] = append(batches[p], bytes.Repeat([]byte{byte(k)}, size))
			}
			p.RecordBatches = append([]byte{}, slices.Concat(batches[p]...)...)
		}
		for _, capacity := range []int{0, 100, 10_000} {
			parts := batches.appendResponse(append(make([]byte, 0, capacity), "head"...), r)
			require.True(t, bytes.Equal(r.AppendTo([]byte("head")), slices.Concat(parts...)), "version %d", version)
			require.Len(t, parts, 9)
		}
	}
}

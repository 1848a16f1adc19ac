package kafka_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/metaqio/metaq/internal/testing/kafkatest"
)

// mixedRecord has neighbours with the same key and headers, and neighbours with others, so that all kinds of packed records occur.
func mixedRecord(partition, offset int) (r kmsg.Record) {
	if offset%50 != 49 {
		r.Value = fmt.Appendf(nil, "%d %0700d", partition, offset)
	}
	if offset/20%2 == 1 {
		r.Key, r.Headers = fmt.Append(nil, offset/5), []kmsg.Header{{Key: "h", Value: fmt.Append(nil, offset/7)}}
	}
	return r
}

func TestALargeFetchFillsItsPartitionsWithinTheLimits(t *testing.T) {
	t.Parallel()
	const partitions, large, records = 80, 3, 2000 // the other partitions have one batch
	c := newRig(t, 1, nil).dial().create("T", partitions)
	counts := make([]int, partitions)
	for p := range partitions {
		for counts[p] == 0 || p%30 == 0 && counts[p] < records {
			var b kafkatest.Batch
			for range 100 {
				b.Records, counts[p] = append(b.Records, mixedRecord(p, counts[p])), counts[p]+1
			}
			c.send("T", int32(p), b)
		}
	}
	for _, limits := range [][2]int32{{50 << 20, 1 << 20}, {1 << 20, 1 << 20}, {50 << 20, 30_000}} {
		request := kafkatest.Fetch("T", 0, 0)
		request.MaxBytes, request.Topics[0].Partitions[0].PartitionMaxBytes = limits[0], limits[1]
		for p := int32(1); p < partitions; p++ {
			next := request.Topics[0].Partitions[0]
			next.Partition = p
			request.Topics[0].Partitions = append(request.Topics[0].Partitions, next)
		}
		for left, first := large*records+(partitions-large)*100, true; left > 0; first = false {
			size, served := 0, 0
			for p, answer := range do[*kmsg.FetchResponse](c, request).Topics[0].Partitions {
				require.Zero(t, answer.ErrorCode)
				require.EqualValues(t, counts[p], answer.HighWatermark)
				require.Less(t, len(answer.RecordBatches), int(limits[1])+1000)
				got, _, err := kafkatest.Parse(answer.RecordBatches)
				require.NoError(t, err)
				for _, r := range got {
					offset := &request.Topics[0].Partitions[p].FetchOffset
					want := mixedRecord(p, int(*offset))
					require.Equal(t, []any{*offset, string(want.Key), fmt.Sprint(want.Headers), string(want.Value)},
						[]any{r.Offset, string(r.Key), fmt.Sprint(r.Headers), string(r.Value)})
					*offset++
				}
				size, served, left = size+len(answer.RecordBatches), served+min(len(got), 1), left-len(got)
			}
			require.Positive(t, size)
			require.Less(t, size, int(min(limits[0], 8<<20))+1000)
			if first {
				require.True(t, served == partitions || size > int(min(limits[0], 8<<20))*3/4, "%d bytes of %d partitions", size, served)
			}
		}
	}
}

func TestAGapAtTheEndOfAPartitionEndsWithAMarker(t *testing.T) {
	c := newRig(t, 1, nil).dial().create("t", 1)
	c.producer("job").send("t", "kept").commit().send("t", "a", "b", "c").abort()
	batches := func(version int16, offset int64) (all []string) {
		request := kafkatest.Fetch("t", 0, offset)
		request.Version = version
		for raw := c.parse(do[*kmsg.FetchResponse](c, request)).RecordBatches; len(raw) > 0; {
			var b kmsg.RecordBatch
			require.NoError(t, b.ReadFrom(raw))
			raw = raw[12+b.Length:]
			all = append(all, fmt.Sprintf("%d-%d records=%d marker=%t", b.FirstOffset, b.FirstOffset+int64(b.LastOffsetDelta), b.NumRecords, b.Attributes&kafkatest.ControlFlag != 0))
		}
		return all
	}
	require.Equal(t, []string{"kept"}, c.readCommitted("t", 0))
	require.Equal(t, []string{"0-0 records=1 marker=false", "3-3 records=1 marker=true"}, batches(11, 0))
	require.Equal(t, []string{"3-3 records=1 marker=true"}, batches(11, 1))
	require.Empty(t, batches(11, 4))
	require.Equal(t, []string{"0-3 records=1 marker=false"}, batches(10, 0), "older clients show markers")
}

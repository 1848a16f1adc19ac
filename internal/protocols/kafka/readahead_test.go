package kafka_test

import (
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/metaqio/metaq/internal/protocols/kafka/code"
	"github.com/metaqio/metaq/internal/testing/kafkatest"
)

const (
	usedAhead    = `metaq_kafka_read_ahead_bytes_total{outcome="used"}`
	droppedAhead = `metaq_kafka_read_ahead_bytes_total{outcome="dropped"}`

	backlogRecords, backlogFetchBytes = 3000, 300 << 10
)

func backlogBatch(partition, first int) (b kafkatest.Batch) {
	for i := range 500 {
		b.Records = append(b.Records, mixedRecord(partition, first+i))
	}
	return b
}

func (c conn) fillBacklog(partitions int32) conn {
	c.create("T", partitions)
	for p := range partitions {
		for first := 0; first < backlogRecords; first += 500 {
			c.send("T", p, backlogBatch(int(p), first))
		}
	}
	return c
}

// fetchBacklog checks a response, and moves the offsets of the request on. It returns the code of the first partition.
func (c conn) fetchBacklog(request *kmsg.FetchRequest) code.Code {
	answers, size := do[*kmsg.FetchResponse](c, request).Topics[0].Partitions, 0
	for i, answer := range answers {
		asked := &request.Topics[0].Partitions[i]
		records, _, err := kafkatest.Parse(answer.RecordBatches)
		require.NoError(c.t, err)
		require.Less(c.t, len(answer.RecordBatches), int(asked.PartitionMaxBytes)+1000)
		if answer.ErrorCode == 0 {
			require.EqualValues(c.t, backlogRecords, answer.HighWatermark)
		}
		for _, r := range records {
			want := mixedRecord(int(asked.Partition), int(asked.FetchOffset))
			require.Equal(c.t, []any{asked.FetchOffset, string(want.Value)}, []any{r.Offset, string(r.Value)})
			asked.FetchOffset++
		}
		size += len(answer.RecordBatches)
	}
	require.Less(c.t, size, int(request.MaxBytes)+1000)
	return code.Code(answers[0].ErrorCode)
}

func backlogFetch(partitions int32) *kmsg.FetchRequest {
	request := kafkatest.Fetch("T", 0, 0)
	request.MaxBytes = backlogFetchBytes
	for p := int32(1); p < partitions; p++ {
		request.Topics[0].Partitions = append(request.Topics[0].Partitions, kafkatest.Fetch("T", p, 0).Topics[0].Partitions...)
	}
	return request
}

func TestABacklogIsReadAheadInOrder(t *testing.T) {
	t.Parallel()
	const partitions = 3
	r := newRig(t, 1, nil)
	r.dial().fillBacklog(partitions)
	untilEqual(t, true, func() bool { // on a busy machine, all records of a pass may expire
		c, request := r.dial(), backlogFetch(partitions)
		for left := true; left; {
			require.Equal(t, code.None, c.fetchBacklog(request))
			asked := request.Topics[0].Partitions
			request.Topics[0].Partitions, left = append(asked[1:], asked[0]), false
			for _, p := range asked {
				left = left || p.FetchOffset < backlogRecords
			}
		}
		return r.metric(usedAhead) > partitions*backlogFetchBytes
	})
}

func TestRecordsThatWereReadAheadAreDroppedAfterAChange(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		change func(*rig, *kmsg.FetchRequest)
		want   code.Code
	}{
		"seek":            {func(_ *rig, f *kmsg.FetchRequest) { f.Topics[0].Partitions[0].FetchOffset = 7 }, code.None},
		"total limit":     {func(_ *rig, f *kmsg.FetchRequest) { f.MaxBytes = 50_000 }, code.None},
		"partition limit": {func(_ *rig, f *kmsg.FetchRequest) { f.Topics[0].Partitions[0].PartitionMaxBytes = 50_000 }, code.None},
		"deleted records": {func(r *rig, f *kmsg.FetchRequest) {
			before := kmsg.DeleteRecordsRequestTopicPartition{Offset: f.Topics[0].Partitions[0].FetchOffset + 1}
			topic := kmsg.DeleteRecordsRequestTopic{Topic: "T", Partitions: []kmsg.DeleteRecordsRequestTopicPartition{before}}
			do[*kmsg.DeleteRecordsResponse](r.dial(), &kmsg.DeleteRecordsRequest{Topics: []kmsg.DeleteRecordsRequestTopic{topic}})
		}, code.OffsetOutOfRange},
		"unreadable topic": {func(r *rig, _ *kmsg.FetchRequest) {
			require.NoError(r.t, r.api(http.MethodPatch, "/topics/T", map[string]any{"readable": false}, nil))
		}, code.TopicAuthorizationFailed},
		"new topic with the name": {func(r *rig, _ *kmsg.FetchRequest) {
			require.NoError(r.t, r.api(http.MethodDelete, "/topics/T", nil, nil))
			r.dial().create("T", 1)
		}, code.OffsetOutOfRange},
		"idle consumer": {func(r *rig, _ *kmsg.FetchRequest) {
			untilEqual(r.t, true, func() bool { return r.metric(droppedAhead) > 0 && r.metric("metaq_request_memory_bytes") == 0 })
		}, code.None},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newRig(t, 1, nil)
			c, request := r.dial().fillBacklog(1), backlogFetch(1)
			c.fetchBacklog(request)
			c.fetchBacklog(request)
			c.metadata("T") // is answered when the records are read
			test.change(r, request)
			require.Equal(t, test.want, c.fetchBacklog(request))
			require.Zero(t, r.metric(usedAhead))
			untilEqual(t, true, func() bool { return r.metric(droppedAhead) > 0 })
		})
	}
}

func TestABacklogGoesOnInOrderAtTheNextLeader(t *testing.T) {
	t.Parallel()
	r := newRig(t, 3, map[string]string{"shards": "1"})
	c, _ := r.leader("T", -1)
	c.create("T", 1)
	for first := 0; first < backlogRecords; first += 500 {
		b := backlogBatch(0, first)
		b.Producer, b.Sequence = 4711, int32(first) // so a repetition is stored once
		untilEqual(t, code.None, func() (result code.Code) {
			c, _ = r.leader("T", 0)
			_, result = c.produce("T", 0, b)
			return result
		})
	}
	var request *kmsg.FetchRequest
	untilEqual(t, true, func() bool { // on a busy machine, the lead can also move by itself
		c, _ = r.leader("T", 0)
		request = backlogFetch(1)
		for range 2 {
			if c.fetchBacklog(request) != code.None {
				return false
			}
		}
		return r.api(http.MethodPost, "/cluster/move-leader", struct{}{}, nil) == nil && c.fetchBacklog(request) == code.NotLeaderOrFollower
	})
	untilEqual(t, backlogRecords, func() int64 {
		c, _ = r.leader("T", 0)
		c.fetchBacklog(request)
		return request.Topics[0].Partitions[0].FetchOffset
	})
}

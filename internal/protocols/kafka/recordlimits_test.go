package kafka_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/metaqio/metaq/internal/protocols/kafka/code"
	"github.com/metaqio/metaq/internal/testing/kafkatest"
)

func TestARefusedBatchNamesItsInvalidRecords(t *testing.T) {
	c := newRig(t, 1, nil).dial().create("t", 1, "cleanup.policy", "compact", "message.timestamp.after.max.ms", "60000")
	refuse := func(count int, want code.Code, invalid []int32, spoil func(*kmsg.Record)) {
		t.Helper()
		b := kafkatest.Batch{Records: make([]kmsg.Record, count), Time: time.Now().UnixMilli()}
		for i := range b.Records {
			b.Records[i].Key, b.Records[i].Value = []byte("k"), []byte("v")
		}
		for _, i := range invalid {
			spoil(&b.Records[i])
		}
		got := do[*kmsg.ProduceResponse](c, kafkatest.Produce("t", 0, b.Bytes())).Topics[0].Partitions[0]
		var named []int32
		for _, r := range got.ErrorRecords {
			named = append(named, r.RelativeOffset)
		}
		require.Equal(t, want, code.Code(got.ErrorCode))
		require.Equal(t, invalid, named)
	}
	dropKey := func(r *kmsg.Record) { r.Key = nil }
	refuse(100, code.InvalidRecord, []int32{0, 7, 99}, dropKey)
	refuse(40_000, code.InvalidRecord, []int32{39_000, 39_001}, dropKey) // the batch is stored in parts
	refuse(100, code.InvalidTimestamp, []int32{3, 50}, func(r *kmsg.Record) { r.TimestampDelta64 = time.Hour.Milliseconds() })
	require.Zero(t, c.fetch("t", 0, 0).HighWatermark)
}

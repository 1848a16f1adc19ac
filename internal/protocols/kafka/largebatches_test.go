package kafka_test

import (
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/klauspost/compress/zstd"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/metaqio/metaq/internal/protocols/kafka/code"
	"github.com/metaqio/metaq/internal/testing/kafkatest"
)

// smallEntries make a log entry take about 7,000 small records.
var smallEntries = map[string]string{"ring-bytes": "8MiB", "max-message-bytes": "900KiB"}

// counted makes a batch of an idempotent producer whose values are their sequence numbers.
func counted(first, count int) kafkatest.Batch {
	values := make([]string, count)
	for i := range values {
		values[i] = strconv.Itoa(first + i)
	}
	return numbered(0, int32(first), values...)
}

func withZstd(b kafkatest.Batch) kafkatest.Batch {
	b.Attributes, b.Pack = 4, func(plain []byte) []byte { return zstd.EncodeTo(nil, plain) }
	return b
}

// requireCounted checks that a partition has the values of counted from an offset on.
func (c conn) requireCounted(topic string, offset int64, count int) {
	c.t.Helper()
	for n := 0; n < count; {
		records := c.fetch(topic, 0, offset+int64(n)).records
		require.NotEmpty(c.t, records)
		for _, r := range records[:min(len(records), count-n)] {
			if r.Offset != offset+int64(n) || string(r.Value) != strconv.Itoa(n) {
				c.t.Fatalf("record %d has the offset %d and the value %q", n, r.Offset, r.Value)
			}
			n++
		}
	}
}

func TestABatchOfManyEntriesHasConsecutiveOffsetsAndIsStoredOnce(t *testing.T) {
	t.Parallel()
	const count = 60_000
	r := newRig(t, 1, smallEntries)
	c, other := r.dial().create("t", 1), r.dial()
	var stop atomic.Bool
	var sending sync.WaitGroup
	others := int64(1)
	other.send("t", 0, kafkatest.Values("other"))
	sending.Go(func() {
		for ; !stop.Load(); others++ {
			other.produce("t", 0, kafkatest.Values("other"))
		}
	})
	b := counted(0, count)
	offset, result := c.produce("t", 0, b)
	stop.Store(true)
	sending.Wait()
	require.Zero(t, result)
	c.requireCounted("t", offset, count)
	c.send("t", 0, counted(count, 1))
	r.restart(0)
	c = r.dial()
	require.Equal(t, offset, c.send("t", 0, b))
	require.Equal(t, others+count+1, c.offsetAt("t", -1).Offset)
}

func TestTheRestOfABatchIsStoredByTheNextLeader(t *testing.T) {
	t.Parallel()
	const count = 40_000
	r := newRig(t, 3, smallEntries)
	c, _ := r.leader("t", -1)
	c.create("t", 1)
	var node int
	produce := func(b kafkatest.Batch, want code.Code) (offset int64) { // follows the leader, which can also change on a busy machine
		untilEqual(t, want, func() (result code.Code) {
			c, node = r.leader("t", 0)
			offset, result = c.produce("t", 0, b)
			return result
		})
		return offset
	}
	// The log of a leader that has failed in the middle is the same as after a batch with only the first records.
	produce(counted(0, 15_000), code.None)
	produce(counted(count, 1), code.OutOfOrderSequenceNumber)
	whole := counted(0, count)
	require.NoError(t, c.Send(kafkatest.Produce("t", 0, whole.Bytes())))
	r.nodes[node].Stop()
	r.servers[node] = nil
	for range 2 {
		require.Zero(t, produce(whole, code.None))
	}
	require.EqualValues(t, count, produce(counted(count, 1), code.None))
	c.requireCounted("t", 0, count+1)
}

func TestTheRestOfABatchIsStoredByALeaderWithLargerEntries(t *testing.T) {
	t.Parallel()
	c := newRig(t, 1, nil).dial().create("t", 1)
	c.send("t", 0, counted(0, 10)) // as an earlier leader with smaller entries has left the log
	require.Zero(t, c.send("t", 0, counted(0, 30)))
	require.EqualValues(t, 30, c.send("t", 0, counted(30, 1)))
	c.requireCounted("t", 0, 31)
}

func TestABatchWithABadLastRecordLeavesNothing(t *testing.T) {
	t.Parallel()
	r := newRig(t, 1, smallEntries)
	c, b := r.dial().create("t", 1, "cleanup.policy", "compact"), counted(0, 20_000)
	for i := range b.Records[1:] {
		b.Records[i].Key = b.Records[i].Value
	}
	_, result := c.produce("t", 0, b)
	require.Equal(t, code.InvalidRecord, result)
	require.Zero(t, c.send("t", 0, kafkatest.Batch{Records: b.Records[:1], Producer: b.Producer}))

	require.NoError(t, r.api(http.MethodPost, "/topics", map[string]any{"name": "once", "attributes": map[string]string{"dedup": "unique-key"}}, nil))
	_, result = c.produce("once", 0, counted(0, 20_000))
	require.Equal(t, code.MessageTooLarge, result)
	require.Zero(t, c.send("once", 0, counted(0, 100)))
}

func TestTheSizeLimitsApplyToTheCompressedBatch(t *testing.T) {
	t.Parallel()
	c := newRig(t, 1, smallEntries).dial().create("t", 1, "max.message.bytes", "10000")
	value := strings.Repeat("x", 150_000)
	c.send("t", 0, withZstd(kafkatest.Values(slices.Repeat([]string{value}, 20)...)))
	require.Equal(t, []string{value}, c.fetch("t", 0, 19).values())
	c.send("t", 0, withZstd(kafkatest.Values(value)))
	c.send("t", 0, kafkatest.Values(value[:9000], value[:9000]))
	for _, b := range []kafkatest.Batch{kafkatest.Values(value), withZstd(kafkatest.Values(strings.Repeat(value, 7)))} {
		_, result := c.produce("t", 0, b)
		require.Equal(t, code.MessageTooLarge, result)
	}
}

func TestARequestUnpacksOnlySoMuch(t *testing.T) {
	t.Parallel()
	c := newRig(t, 1, map[string]string{"max-message-bytes": "64KiB"}).dial().create("t", 1)
	request := kafkatest.Produce("t", 0, withZstd(kafkatest.Values(strings.Repeat("x", 2<<20))).Bytes())
	request.Topics[0].Partitions = slices.Repeat(request.Topics[0].Partitions, 400)
	results := map[code.Code]int{}
	for _, p := range do[*kmsg.ProduceResponse](c, request).Topics[0].Partitions {
		results[code.Code(p.ErrorCode)]++
	}
	require.InDelta(t, 250, results[code.MessageTooLarge], 20)
	require.Equal(t, 400, results[code.MessageTooLarge]+results[code.RequestTimedOut])
	c.send("t", 0, kafkatest.Values("v"))
}

func TestALimitCountsAllRecordsAndLetsALaterSendTimeOut(t *testing.T) {
	t.Parallel()
	r := newRig(t, 1, smallEntries)
	c := r.dial().create("t", 1)
	require.NoError(t, r.api(http.MethodPatch, "/limits/topic/t", map[string]int{"messages": 100}, nil))
	c.send("t", 0, counted(0, 20_000)) // its first part alone would be paid for within 20 s
	answer := do[*kmsg.ProduceResponse](c, kafkatest.Produce("t", 0, kafkatest.Values("v").Bytes()))
	require.EqualValues(t, code.RequestTimedOut, answer.Topics[0].Partitions[0].ErrorCode)
	require.Contains(t, kafkatest.Text(answer.Topics[0].Partitions[0].ErrorMessage), "limit.messages")
	require.Positive(t, answer.ThrottleMillis)
}

func TestOldFormatsAreRefusedAsInKafka(t *testing.T) {
	t.Parallel()
	r := newRig(t, 1, nil)
	old := kafkatest.Values("v").Bytes()
	old[16] = 1 // the format
	require.EqualValues(t, code.InvalidRecord, do[*kmsg.ProduceResponse](r.dial().create("t", 1), kafkatest.Produce("t", 0, old)).Topics[0].Partitions[0].ErrorCode)
	c, request := r.dial(), kafkatest.Produce("t", 0, old)
	request.Version = 2
	require.NoError(t, c.Send(request))
	_, err := c.Receive(request)
	require.ErrorIs(t, err, io.EOF)
}

func TestAFetchWithoutSpaceGetsOneBatch(t *testing.T) {
	t.Parallel()
	c := newRig(t, 1, nil).dial().create("t", 2)
	for partition := range int32(2) {
		c.send("t", partition, kafkatest.Values("a", "b", "c"))
	}
	for _, limits := range [][2]int32{{0, 0}, {0, 1 << 20}, {1 << 20, 0}} {
		request := kafkatest.Fetch("t", 0, 0)
		partitions := &request.Topics[0].Partitions
		request.MaxBytes, (*partitions)[0].PartitionMaxBytes = limits[0], limits[1]
		*partitions = slices.Repeat(*partitions, 2)
		(*partitions)[1].Partition = 1
		answer := do[*kmsg.FetchResponse](c, request)
		require.Equal(t, []string{"a", "b", "c"}, c.parse(answer).values(), limits)
		require.Empty(t, answer.Topics[0].Partitions[1].RecordBatches, limits)
	}
}

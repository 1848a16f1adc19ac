package kafka_test

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/metaqio/metaq/internal/protocols/kafka/code"
	"github.com/metaqio/metaq/internal/testing/kafkatest"
	"github.com/metaqio/metaq/internal/testing/testcluster"
)

// timeAnswer is what ListOffsets says about a partition.
type timeAnswer struct{ offset, time int64 }

var noRecord = timeAnswer{-1, -1}

func (c conn) findTime(topic string, ms int64) timeAnswer {
	c.t.Helper()
	got := c.offsetAt(topic, ms)
	require.Zero(c.t, got.ErrorCode)
	return timeAnswer{got.Offset, got.Timestamp}
}

// sendScattered sends records with all even timestamps below twice their number, in no order. It returns the timestamps by offset.
func (c conn) sendScattered(topic string, count, valueBytes int) (times []int64) {
	value := bytes.Repeat([]byte("v"), valueBytes)
	for len(times) < count {
		var b kafkatest.Batch
		for range 500 {
			ms := int64(2 * (len(times) * 7919 % count))
			b.Records, times = append(b.Records, kmsg.Record{Value: value, TimestampDelta64: ms}), append(times, ms)
		}
		c.send(topic, 0, b)
	}
	return times
}

// requireSearches compares searches with the timestamps from an offset on. It returns the record with the largest timestamp.
func (c conn) requireSearches(topic string, times []int64, from int64) timeAnswer {
	c.t.Helper()
	largest := noRecord
	for off := from; off < int64(len(times)); off++ {
		if times[off] > largest.time { // a search for any time above the largest one so far ends here
			require.Equal(c.t, timeAnswer{off, times[off]}, c.findTime(topic, largest.time+1))
			largest = timeAnswer{off, times[off]}
		}
	}
	require.Equal(c.t, noRecord, c.findTime(topic, largest.time+1))
	require.Equal(c.t, largest, c.findTime(topic, -3))
	return largest
}

func TestASearchByTimeAfterDeletionsAndANewLeader(t *testing.T) {
	t.Parallel()
	r := newRig(t, 3, map[string]string{"shards": "1"})
	c, node := r.leader("t", -1)
	times := c.create("t", 1).sendScattered("t", 5000, 1)
	from := c.requireSearches("t", times, 0).offset + 1

	deleteBefore := func(offset int64) {
		topic := kmsg.DeleteRecordsRequestTopic{Topic: "t", Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Offset: offset}}}
		answer := do[*kmsg.DeleteRecordsResponse](c, &kmsg.DeleteRecordsRequest{Topics: []kmsg.DeleteRecordsRequestTopic{topic}})
		require.Zero(t, answer.Topics[0].Partitions[0].ErrorCode)
	}
	deleteBefore(from)
	c.requireSearches("t", times, from)

	r.nodes[node].Stop()
	r.servers[node] = nil
	c, _ = r.leader("t", 0)
	untilEqual(t, 0, func() int16 { return c.offsetAt("t", -1).ErrorCode })
	c.requireSearches("t", times, from)
	deleteBefore(5000)
	c.requireSearches("t", times, 5000)
}

func TestASearchByTimeBeforeTheStartOfTheLog(t *testing.T) {
	t.Parallel()
	for _, archived := range []bool{false, true} {
		t.Run(fmt.Sprint("archived=", archived), func(t *testing.T) {
			t.Parallel()
			settings := map[string]string{"retention-bytes": "32MiB", "checkpoint-interval": "1s", "packed-records": "off", "compress-after": "off"}
			if archived {
				settings["archive"] = t.TempDir()
			}
			r := newRig(t, 1, settings)
			c := r.dial().create("t", 1, "retention.ms", "-1")
			times := c.sendScattered("t", 10_000, 5000)
			testcluster.Until(t, func() error {
				if local := c.findTime("t", -4).offset; r.servers[0].Broker().Shard().Log().Start() == 0 || archived && local == 0 {
					return fmt.Errorf("the log still has offset %d", local)
				}
				return nil
			})
			c.requireSearches("t", times, 0)
			local, last, next := c.findTime("t", -4), c.findTime("t", -5), c.findTime("t", -6)
			if archived {
				require.LessOrEqual(t, local.offset, last.offset+1)
				require.Less(t, last.offset, next.offset)
			} else {
				require.Equal(t, []timeAnswer{{0, -1}, noRecord, noRecord}, []timeAnswer{local, last, next})
			}

			r.nodes[0].Stop()
			require.NoError(t, os.RemoveAll(filepath.Join(r.settings[0]["data"], "broker-a", "views")))
			r.start(0)
			r.servers[0] = r.nodes[0].WaitOpen()
			r.dial().requireSearches("t", times, 0)
		})
	}
}

func TestSpecialTimesBeginWithTheirVersions(t *testing.T) {
	t.Parallel()
	c := newRig(t, 1, nil).dial().create("t", 1)
	require.Equal(t, noRecord, c.findTime("t", -3))
	for ms, since := range map[int64]int16{0: 1, -1: 1, -2: 1, -3: 7, -4: 8, -5: 9, -6: 11, -7: 12} {
		for version := int16(1); version <= 11; version++ {
			want := code.None
			if version < since {
				want = code.UnsupportedVersion
			}
			topic := kmsg.ListOffsetsRequestTopic{Topic: "t", Partitions: []kmsg.ListOffsetsRequestTopicPartition{{Timestamp: ms}}}
			answer := do[*kmsg.ListOffsetsResponse](c, &kmsg.ListOffsetsRequest{Version: version, Topics: []kmsg.ListOffsetsRequestTopic{topic}})
			require.Equal(t, want, code.Code(answer.Topics[0].Partitions[0].ErrorCode), "time %d in version %d", ms, version)
		}
	}
}

func TestLogAppendTime(t *testing.T) {
	t.Parallel()
	c := newRig(t, 1, nil).dial().create("t", 1, "message.timestamp.type", "LogAppendTime")
	require.Equal(t, "LogAppendTime", c.settings("t")["message.timestamp.type"])
	appendTime := func(sequence int32) int64 {
		b := numbered(0, sequence, "a", "b")
		b.Time = 1000 - int64(sequence)
		p := do[*kmsg.ProduceResponse](c, kafkatest.Produce("t", 0, b.Bytes())).Topics[0].Partitions[0]
		require.Zero(t, p.ErrorCode)
		return p.LogAppendTime
	}
	begin := time.Now().UnixMilli()
	first := appendTime(0)
	require.InDelta(t, begin, first, 60_000)
	untilEqual(t, true, func() bool { return time.Now().UnixMilli() > first+1 })
	second := appendTime(2)
	require.Equal(t, first, appendTime(0), "a repeated batch has the time of its first attempt")

	type head struct {
		attributes        int16
		first, last, time int64
	}
	batches := func() (heads []head) {
		for raw := c.fetch("t", 0, 0).RecordBatches; len(raw) > 0; {
			var b kmsg.RecordBatch
			require.NoError(t, b.ReadFrom(raw))
			heads = append(heads, head{b.Attributes, b.FirstOffset, b.FirstOffset + int64(b.LastOffsetDelta), b.MaxTimestamp})
			raw = raw[12+b.Length:]
		}
		return heads
	}
	require.Equal(t, []head{{8, 0, 1, first}, {8, 2, 3, second}}, batches())
	c.requireSearches("t", []int64{first, first, second, second}, 0)

	change := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: "t"}
	change.Configs = []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "message.timestamp.type", Value: new("CreateTime")}}
	request := &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{change}}
	require.Zero(t, do[*kmsg.IncrementalAlterConfigsResponse](c, request).Resources[0].ErrorCode)
	require.Equal(t, []head{{0, 0, 3, 1000}}, batches())
	c.requireSearches("t", []int64{1000, 1000, 998, 998}, 0)
	require.EqualValues(t, -1, appendTime(4))
}

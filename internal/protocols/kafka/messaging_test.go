package kafka_test

import (
	"context"
	"encoding/binary"
	"io"
	"net"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/metaqio/metaq/client"
	"github.com/metaqio/metaq/internal/protocols/kafka/code"
	"github.com/metaqio/metaq/internal/testing/kafkatest"
)

func TestBothProtocolsShareATopic(t *testing.T) {
	t.Parallel()
	r := newRig(t, 1, nil)
	c, rocket := r.dial().create("shop.orders", 1), r.rocket()
	record := func(tag string) kmsg.Record {
		return kmsg.Record{Key: []byte("order-1"), Value: []byte(tag), Headers: []kmsg.Header{{Key: "TAGS", Value: []byte(tag)}, {Key: "region", Value: []byte("eu")}}}
	}
	c.send("shop.orders", 0, kafkatest.Batch{Records: []kmsg.Record{record("made"), record("paid")}, Time: 1234})

	got := make(chan *client.Delivery, 4)
	consumer, err := rocket.Consumer("billing", func(_ context.Context, d *client.Delivery) error { got <- d; return nil }, client.Subscribe("shop|orders", "paid"), client.FromFirst())
	require.NoError(t, err)
	defer consumer.Close()
	d := <-got
	require.Equal(t, []any{"paid", []string{"order-1"}, "eu", int64(1234)}, []any{string(d.Body), d.Keys(), d.Property("region"), d.Born().UnixMilli()})
	_, result := c.tryJoin("billing", "shop.orders")
	require.Equal(t, code.InconsistentGroupProtocol, result)
	require.Equal(t, code.UnknownMemberID, c.commit(outside("billing"), "shop.orders", 0, 0))

	wait := kafkatest.Fetch("shop.orders", 0, 2)
	wait.MaxWaitMillis = 60_000
	require.NoError(t, c.Send(wait))
	producer, err := rocket.Producer()
	require.NoError(t, err)
	large := strings.Repeat("compressed ", 2000)
	_, err = producer.Send(t.Context(), &client.Message{Topic: "shop|orders", Body: []byte(large), Tag: "late", Keys: []string{"k"}, Delay: time.Millisecond})
	require.NoError(t, err)
	response, err := c.Receive(wait)
	require.NoError(t, err)
	late := c.parse(response).records[0]
	require.Equal(t, kafkatest.Record{Offset: 2, Time: late.Time, Key: []byte("k"), Value: []byte(large), Headers: []kmsg.Header{{Key: "TAGS", Value: []byte("late")}}}, late)
}

func TestARepeatedBatchIsStoredOnce(t *testing.T) {
	t.Parallel()
	r := newRig(t, 1, nil)
	c := r.dial().create("t", 1)
	c.send("t", 0, kafkatest.Values("other"))
	var senders sync.WaitGroup
	for range 8 {
		own := r.dial()
		senders.Go(func() {
			if offset, result := own.produce("t", 0, numbered(0, 0, "a", "b")); offset != 1 {
				t.Errorf("offset %d, %v", offset, result)
			}
		})
	}
	senders.Wait()
	c.send("t", 0, numbered(0, 2, "c"))
	r.restart(0)
	c = r.dial()
	require.Equal(t, []int64{1, 3}, []int64{c.send("t", 0, numbered(0, 0, "a", "b")), c.send("t", 0, numbered(0, 2, "c"))})
	_, result := c.produce("t", 0, numbered(0, 4, "gap"))
	require.Equal(t, code.OutOfOrderSequenceNumber, result)
	c.send("t", 0, numbered(1, 0, "d"))
	_, result = c.produce("t", 0, numbered(0, 3, "fenced"))
	require.Equal(t, code.InvalidProducerEpoch, result)
	require.Equal(t, []string{"other", "a", "b", "c", "d"}, c.fetch("t", 0, 0).values())

	require.NoError(t, r.api(http.MethodDelete, "/topics/t", nil, nil))
	c = r.dial()
	_, result = c.produce("t", 0, numbered(1, 0, "first"))
	require.Equal(t, code.UnknownTopicOrPartition, result)
	_, result = c.create("t", 1).produce("t", 0, numbered(1, 1, "second"))
	require.Equal(t, code.OutOfOrderSequenceNumber, result, "it must not overtake the refused batch")
	c.send("t", 0, numbered(1, 0, "first"))
	c.send("t", 0, numbered(1, 1, "second"))
	require.Equal(t, []string{"first", "second"}, c.fetch("t", 0, 0).values())
}

func TestOffsetsByTimeAndDeletedRecords(t *testing.T) {
	t.Parallel()
	c := newRig(t, 1, nil).dial().create("t", 1)
	for _, time := range []int64{1000, 3000, 2000} {
		b := kafkatest.Values("v")
		b.Time = time
		c.send("t", 0, b)
	}
	for time, want := range map[int64][2]int64{0: {0, 1000}, 1001: {1, 3000}, 3001: {-1, -1}, -1: {3, -1}, -2: {0, -1}} {
		got := c.offsetAt("t", time)
		require.Equal(t, want, [2]int64{got.Offset, got.Timestamp}, time)
	}
	early := kafkatest.Values("v", "v")
	early.Time = time.Now().Add(time.Hour).UnixMilli()
	c.create("ahead", 1).send("ahead", 0, kafkatest.Values("v"))
	c.send("ahead", 0, early)
	require.Equal(t, []int64{1, -1}, []int64{c.offsetAt("ahead", early.Time).Offset, c.offsetAt("ahead", early.Time+1).Offset})

	trim := func(offset int64) kmsg.DeleteRecordsResponseTopicPartition {
		request := &kmsg.DeleteRecordsRequest{Topics: []kmsg.DeleteRecordsRequestTopic{{Topic: "t", Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Offset: offset}}}}}
		return do[*kmsg.DeleteRecordsResponse](c, request).Topics[0].Partitions[0]
	}
	require.EqualValues(t, code.OffsetOutOfRange, trim(4).ErrorCode)
	require.EqualValues(t, 2, trim(2).LowWatermark)
	for offset, want := range map[int64]code.Code{1: code.OffsetOutOfRange, 2: code.None, 3: code.None, 4: code.OffsetOutOfRange} {
		got := c.fetch("t", 0, offset)
		require.Equal(t, []int64{int64(want), 2, 3}, []int64{int64(got.ErrorCode), got.LogStartOffset, got.HighWatermark}, offset)
	}
}

func TestCompactionLeavesGaps(t *testing.T) {
	t.Parallel()
	c := newRig(t, 1, map[string]string{"compaction-lag": "1s"}).dial().create("t", 1, "cleanup.policy", "compact")
	_, result := c.produce("t", 0, kafkatest.Values("no key"))
	require.Equal(t, code.InvalidRecord, result)
	var b kafkatest.Batch
	for i, key := range []string{"\x00", "a", "\x00", "a b", "\x00"} {
		b.Records = append(b.Records, kmsg.Record{Key: []byte(key), Value: []byte{'0' + byte(i)}})
	}
	c.send("t", 0, b)
	untilEqual(t, "1 3 4", func() string { return strings.Join(c.fetch("t", 0, 0).values(), " ") })
	got := c.fetch("t", 0, 2)
	require.Equal(t, []int64{3, 5}, []int64{got.records[0].Offset, got.next})
}

func TestAFetchKeepsToItsSizesAndAlwaysAdvances(t *testing.T) {
	t.Parallel()
	c := newRig(t, 1, nil).dial().create("t", 1)
	c.send("t", 0, kafkatest.Values(slices.Repeat([]string{strings.Repeat("x", 10_000)}, 300)...))
	for limit, want := range map[int32][2]int{1: {1, 1}, 50_000: {4, 5}, 1 << 20: {78, 105}} {
		request := kafkatest.Fetch("t", 0, 0)
		request.Topics[0].Partitions[0].PartitionMaxBytes, request.MinBytes, request.MaxWaitMillis = limit, 1<<30, 120_000
		got := len(c.parse(do[*kmsg.FetchResponse](c, request)).records)
		require.True(t, got >= want[0] && got <= want[1]+1, "%d records in %d bytes", got, limit)
	}
}

func TestALimitAnswersWithAThrottleTime(t *testing.T) {
	t.Parallel()
	r := newRig(t, 1, nil)
	c := r.dial().create("t", 1)
	require.NoError(t, r.api(http.MethodPatch, "/limits/topic/t", map[string]int{"messages": 100}, nil))
	for sent := int64(0); ; sent += 20 {
		answer := do[*kmsg.ProduceResponse](c, kafkatest.Produce("t", 0, kafkatest.Values(make([]string, 20)...).Bytes()))
		require.Equal(t, sent, answer.Topics[0].Partitions[0].BaseOffset)
		if answer.ThrottleMillis > 0 {
			return
		}
	}
}

func TestBadInputGetsItsCodeOrEndsOnlyItsConnection(t *testing.T) {
	t.Parallel()
	r := newRig(t, 1, map[string]string{"max-message-bytes": "64KiB"})
	c := r.dial().create("t", 1)
	damaged := kafkatest.Values("v").Bytes()
	damaged[len(damaged)-2]++
	transactional := (&kafkatest.Producer{TransactionalID: "unknown", ID: 7}).ProduceRequest("t", 0, kafkatest.Values("v"))
	for request, want := range map[*kmsg.ProduceRequest]code.Code{
		kafkatest.Produce("t", 0, damaged): code.CorruptMessage, transactional: code.InvalidProducerIDMapping,
		kafkatest.Produce("t", 0, kafkatest.Values(strings.Repeat("x", 70_000)).Bytes()): code.MessageTooLarge,
		kafkatest.Produce("t", 1, damaged):                                               code.UnknownTopicOrPartition, kafkatest.Produce("%DLQ%g", 0, damaged): code.InvalidTopic,
	} {
		got := do[*kmsg.ProduceResponse](c, request).Topics[0].Partitions[0]
		require.EqualValues(t, want, got.ErrorCode)
		require.NotEmpty(t, kafkatest.Text(got.ErrorMessage))
	}

	future := r.dial()
	require.NoError(t, future.Send(&kmsg.ApiVersionsRequest{Version: 99}))
	response, err := future.Receive(&kmsg.ApiVersionsRequest{})
	require.NoError(t, err)
	require.EqualValues(t, code.UnsupportedVersion, response.(*kmsg.ApiVersionsResponse).ErrorCode)

	unacknowledged := kafkatest.Produce("t", 0, damaged)
	unacknowledged.Acks = 0
	for _, write := range []func(conn){
		func(c conn) { c.Send(&kmsg.FetchRequest{Version: 19}) },
		func(c conn) { c.Send(&kmsg.ShareFetchRequest{Version: 99}) },
		func(c conn) { c.Send(unacknowledged) },
		func(c conn) { c.Write(binary.BigEndian.AppendUint64(nil, 1<<62)) },
		func(c conn) { c.Write([]byte{0, 0, 0, 2, 0, 3}) },
	} {
		bad := r.dial()
		write(bad)
		rest, _ := io.ReadAll(bad)
		require.Empty(t, rest)
	}
	require.Zero(t, c.send("t", 0, kafkatest.Values("v")))
}

func TestUnacknowledgedBatchesOutlastTheirConnection(t *testing.T) {
	t.Parallel()
	r := newRig(t, 1, nil)
	c := r.dial().create("t", 1)
	for range 5 {
		request := kafkatest.Produce("t", 0, kafkatest.Values("v").Bytes())
		request.Acks = 0
		require.NoError(t, c.Send(request))
	}
	c.Close()
	c = r.dial()
	untilEqual(t, 5, func() int64 { return c.offsetAt("t", -1).Offset })
}

// FuzzRequests shows that no frame of any request makes the server fail or hang.
func FuzzRequests(f *testing.F) {
	r := newRig(f, 1, nil)
	c := r.dial().create("t", 2)
	for key, version := range c.Versions {
		request := key.Request()
		request.SetVersion(version)
		f.Add(kmsg.NewRequestFormatter().AppendRequest(nil, request, 1)[4:])
	}
	for _, request := range []kmsg.Request{kafkatest.Produce("t", 0, numbered(0, 0, "v").Bytes()), kafkatest.Fetch("t", 0, 0)} {
		request.SetVersion(8)
		f.Add(kmsg.NewRequestFormatter().AppendRequest(nil, request, 1)[4:])
	}
	address := r.nodes[0].KafkaAddr()
	f.Fuzz(func(t *testing.T, frame []byte) {
		c, err := kafkatest.Dial(address)
		require.NoError(t, err)
		defer c.Close()
		c.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(frame))), frame...))
		c.Conn.(*net.TCPConn).CloseWrite()
		_, err = io.Copy(io.Discard, c)
		require.NotErrorIs(t, err, os.ErrDeadlineExceeded)
		require.Zero(t, r.errors.Load(), "the server has logged an error")
	})
}

func TestAFetchWithRecordsEndsWhenItsTopicIsDeleted(t *testing.T) {
	t.Parallel()
	r := newRig(t, 1, nil)
	c := r.dial().create("gone", 1)
	c.send("gone", 0, kafkatest.Values("x"))
	fetch := kafkatest.Fetch("gone", 0, 0)
	fetch.MinBytes, fetch.MaxWaitMillis = 1<<20, 300_000
	require.NoError(t, c.Send(fetch))
	untilEqual(t, 1, func() float64 { return r.metric("metaq_kafka_waiting_fetches") })
	require.NoError(t, r.api(http.MethodDelete, "/topics/gone", nil, nil))
	_, err := c.Receive(fetch) // it gives up long before the wait would end
	require.NoError(t, err)
}

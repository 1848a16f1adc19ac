package kafka_test

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/internal/base/objectstore"
	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/delivery/popping"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/testing/kafkatest"
	"github.com/metaqio/metaq/internal/testing/testcluster"
	"github.com/metaqio/metaq/internal/tools/export"
	"github.com/metaqio/metaq/internal/tools/importer/source"
	"github.com/metaqio/metaq/internal/usecases/browse"
	"github.com/metaqio/metaq/internal/usecases/manage"
	"github.com/metaqio/metaq/message"
)

// These tests give Kafka's transactions to all other readers and features.

// keyed sends records of the form key=value.
func (p *txnProducer) keyed(topic string, records ...string) *txnProducer {
	p.c.t.Helper()
	b := kafkatest.Values(records...)
	for i, record := range records {
		key, _, _ := strings.Cut(record, "=")
		b.Records[i].Key = []byte(key)
	}
	_, err := kafkatest.Store(p.c.Conn, p.ProduceRequest(topic, 0, b))
	require.NoError(p.c.t, err)
	return p
}

func (r *rig) admin() *admin.Client {
	c, err := admin.Connect(r.t.Context(), r.nodes[r.running()].Addr(), admin.Options{Timeout: time.Minute})
	require.NoError(r.t, err)
	r.t.Cleanup(func() { c.Close() })
	return c
}

// pulled reads queue 0 as a classic consumer does.
func (r *rig) pulled(topic, tags string) (values []string) {
	c := r.admin()
	defer c.Close()
	for offset := int64(0); ; {
		got, err := c.Pull(r.t.Context(), admin.Queue{Topic: topic, Broker: "broker-a"}, offset, 32, tags, 0)
		require.NoError(r.t, err)
		for i := range got.Messages {
			values = append(values, string(got.Messages[i].Body))
		}
		if got.Next == offset {
			return values
		}
		offset = got.Next
	}
}

// popped leases all that a group can get, as a gRPC consumer does.
func (r *rig) popped(request popping.Request) (values []string) {
	request.Max, request.Invisible = popping.MaxPop, time.Hour.Milliseconds()
	for {
		got, err := r.servers[0].Broker().Receive(r.t.Context(), broker.ServerCaller(), request.Clone())
		require.NoError(r.t, err)
		for i := range got.Messages {
			values = append(values, string(got.Messages[i].Record.Body))
			require.NoError(r.t, r.servers[0].Broker().Ack(r.t.Context(), broker.ServerCaller(), got.Messages[i].Receipt))
		}
		if len(got.Messages) == 0 && !got.More {
			return values
		}
	}
}

func (r *rig) browsed(path string) (values []string) {
	var page manage.Page[browse.Message]
	require.NoError(r.t, r.api(http.MethodGet, path, nil, &page))
	for i := range page.Items {
		values = append(values, page.Items[i].Body)
	}
	slices.Sort(values)
	return values
}

// requireReaders checks what each kind of reader gets of a topic with one queue. The values have to be in alphabetical order.
func (r *rig) requireReaders(topic string, want ...string) {
	r.t.Helper()
	group := func(kind string) []byte { return fmt.Append(nil, kind, time.Now().UnixNano()) }
	for name, got := range map[string][]string{
		"fetch": r.dial().readCommitted(topic, 0), "pull": r.pulled(topic, "*"), "browse": r.browsed("/topics/" + topic + "/messages?from=earliest"),
		"pop":          r.popped(popping.Request{Group: group("pop"), Topic: []byte(topic), QueueID: -1}),
		"filtered pop": r.popped(popping.Request{Group: group("sql"), Topic: []byte(topic), QueueID: -1, ExpressionType: []byte("SQL92"), Expression: []byte("x IS NULL")}),
		"FIFO pop":     r.popped(popping.Request{Group: group("fifo"), Topic: []byte(topic), QueueID: -1, ByMessageGroup: true}),
	} {
		require.Equal(r.t, want, got, name)
	}
}

func (r *rig) progress(group, topic string) manage.Progress {
	var page manage.Page[manage.Progress]
	require.NoError(r.t, r.api(http.MethodGet, "/groups/"+group+"/offsets/"+topic, nil, &page))
	return page.Items[0]
}

func (r *rig) rebuildViews() {
	r.nodes[0].Stop()
	require.NoError(r.t, os.RemoveAll(filepath.Join(r.settings[0]["data"], "broker-a", "views")))
	r.start(0)
	r.servers[0] = r.nodes[0].WaitOpen()
}

func TestNoReaderGetsAbortedOrOpenRecords(t *testing.T) {
	t.Parallel()
	r := newRig(t, 1, nil)
	c := r.dial().create("t", 1)
	p := c.producer("job").keyed("t", "k=aborted").abort().keyed("t", "k=a").commit()
	p.send("t", slices.Repeat([]string{"aborted"}, 5000)...).abort().keyed("t", "k=b").commit()
	open := p.keyed("t", "k=c").Producer
	c.producer("other").keyed("t", "k=d").commit().keyed("t", "k=aborted").abort()
	check := func(want ...string) {
		t.Helper()
		r.requireReaders("t", want...)
		require.Equal(t, want, r.browsed("/topics/t/messages?key=k"))
	}
	check("k=a", "k=b")
	r.restart(0)
	check("k=a", "k=b")
	r.rebuildViews()
	check("k=a", "k=b")
	(&txnProducer{open, r.dial()}).commit()
	check("k=a", "k=b", "k=c", "k=d")
}

func TestAnImportStopsAtAbortedRecordsOfItsSource(t *testing.T) {
	t.Parallel()
	r := newRig(t, 1, nil)
	r.dial().create("t", 1).producer("job").send("t", "a").commit().send("t", "aborted").abort().send("t", "b").commit()
	from := source.New(source.Options{Nameservers: []string{r.nodes[0].Addr()}, Timeout: time.Minute})
	defer from.Close()
	brokers, err := from.Brokers(t.Context())
	require.NoError(t, err)
	ranges, err := brokers[0].Bounds(t.Context(), "t")
	require.NoError(t, err)
	require.ErrorIs(t, brokers[0].Read(t.Context(), ranges, source.Visitor{Message: func(*message.Record, []byte) error { return nil }}), source.ErrAborted)
}

func TestAbortedRecordsAreNeitherLagNorLost(t *testing.T) {
	t.Parallel()
	r := newRig(t, 1, nil)
	c := r.dial().create("t", 1)
	p := c.producer("job").send("t", "a").commit().send("t", "x", "y").abort()
	require.Zero(t, c.commit(outside("g"), "t", 0, 0))
	require.EqualValues(t, 1, r.progress("g", "t").Lag)
	require.Zero(t, c.commit(outside("g"), "t", 0, 1))
	require.Zero(t, r.progress("g", "t").Lag)
	var plan manage.Plan
	require.NoError(t, r.api(http.MethodGet, "/topics/t/plan", nil, &plan))
	require.Equal(t, []string{"partitions that Kafka's clients know on broker-a: 1"}, plan.Lines())

	p.send("t", "b")
	held := r.progress("g", "t")
	require.Equal(t, []any{int64(1), int64(3), "job"}, []any{held.Lag, held.Oldest, held.HeldBy})
	require.NoError(t, r.api(http.MethodGet, "/topics/t/plan", nil, &plan))
	require.Contains(t, plan.Lines(), "open transactions on broker-a: 1")
	p.commit().send("t", "z").abort()

	exporter, err := export.Open(t.Context(), r.admin(), objectstore.Folder(vfs.NewMem(), "lake"), export.Options{
		Topic: "t", FileBytes: 1 << 20, Compression: "snappy", Now: time.Now, Warn: func(text string) { t.Error(text) },
	})
	require.NoError(t, err)
	require.NoError(t, exporter.Pass(t.Context()))
	require.Equal(t, []int64{2, 0}, []int64{exporter.Status().Messages, exporter.Status().Lost})

	require.Zero(t, c.commit(outside("g"), "t", 0, 4))
	deletion := &kmsg.DeleteRecordsRequest{Topics: []kmsg.DeleteRecordsRequestTopic{{Topic: "t", Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Offset: -1}}}}}
	require.EqualValues(t, 5, do[*kmsg.DeleteRecordsResponse](c, deletion).Topics[0].Partitions[0].LowWatermark)
	require.Zero(t, r.progress("g", "t").Lost)
}

func TestATopicThatIsMadeAgainInheritsNoTransaction(t *testing.T) {
	t.Parallel()
	r := newRig(t, 1, nil)
	c := r.dial().create("t", 1).create("other", 1)
	p := c.producer("job").keyed("t", "k=aborted").abort().keyed("t", "k=open").send("other", "a").offset("g", "t", 1)
	require.Zero(t, do[*kmsg.DeleteTopicsResponse](c, &kmsg.DeleteTopicsRequest{Version: 5, TopicNames: []string{"t"}}).Topics[0].ErrorCode)
	c.create("t", 1).producer("next").keyed("t", "k=a", "k=b").commit()
	r.requireReaders("t", "k=a", "k=b")
	p.commit()
	r.rebuildViews()
	r.requireReaders("t", "k=a", "k=b")
	r.requireReaders("other", "a")
	require.Equal(t, []string{"k=a", "k=b"}, r.browsed("/topics/t/messages?key=k"))
	require.Empty(t, r.dial().committed("g"))
}

func TestCompactionKeepsTheLastCommittedValue(t *testing.T) {
	t.Parallel()
	r := newRig(t, 1, nil)
	c := r.dial().create("t", 1, "cleanup.policy", "compact", "min.compaction.lag.ms", "0")
	open := c.producer("open")
	p := c.producer("job").keyed("t", "a=1", "b=1", "c=1").commit().keyed("t", "a=aborted").abort().keyed("t", "c=2").commit()
	open.keyed("t", "b=open")
	p.keyed("t", "a=2").commit()
	until := func(want ...string) {
		t.Helper()
		untilEqual(t, fmt.Sprint(want), func() string { return fmt.Sprint(c.readCommitted("t", 0)) })
	}
	until("a=1", "b=1", "c=2")
	open.abort()
	until("b=1", "c=2", "a=2")
}

// fill writes 51 MiB to another topic.
func (c conn) fill() {
	c.tryCreate("filler", 1)
	for range 17 {
		c.send("filler", 0, kafkatest.Values(strings.Repeat("f", 3<<20)))
	}
}

// dropLog fills the log until retention has deleted all that it has now.
func (r *rig) dropLog(c conn) {
	log := r.servers[0].Broker().Shard().Log()
	end := log.Tail()
	c.fill()
	untilEqual(r.t, true, func() bool { return log.Start() >= end })
}

func TestAbortedRecordsStayHiddenBehindTheLog(t *testing.T) {
	t.Parallel()
	for _, archived := range []bool{false, true} {
		t.Run(fmt.Sprint("archived=", archived), func(t *testing.T) {
			t.Parallel()
			settings := map[string]string{"retention-bytes": "32MiB", "checkpoint-interval": "1s", "compress-after": "off"}
			if archived {
				settings["archive"] = t.TempDir()
			}
			r := newRig(t, 1, settings)
			c := r.dial().create("t", 1, "retention.ms", "-1")
			p := c.producer("job").send("t", "aborted").abort().send("t", "a").commit().send("t", "aborted")
			c.fill() // retention wants the segment of the open transaction
			if archived {
				untilEqual(t, 1, func() int64 { return c.findTime("t", -5).offset })
			}
			p.abort().send("t", "b").commit().send("t", "aborted").abort()
			require.Zero(t, c.commit(outside("g"), "t", 0, 0))
			r.dropLog(c)
			check := func() {
				t.Helper()
				r.requireReaders("t", "a", "b")
				require.Equal(t, []int64{2, 0}, []int64{r.progress("g", "t").Lag, r.progress("g", "t").Lost})
			}
			check()
			r.rebuildViews()
			check()
			if !archived {
				return
			}
			r.nodes[0].Stop() // only the archive is left
			require.NoError(t, os.RemoveAll(filepath.Join(r.settings[0]["data"], "broker-a", "memory")))
			r.rebuildViews()
			require.NoError(t, r.api(http.MethodPost, "/topics", map[string]any{"name": "t", "queues": 1, "writable": false, "attributes": map[string]string{"retention.time": "forever"}}, nil))
			require.NoError(t, r.api(http.MethodPost, "/archive/recover", map[string]any{"topic": "t"}, nil))
			r.requireReaders("t", "a", "b")
		})
	}
}

func TestABatchLargerThanALogEntryIsAbortedWhole(t *testing.T) {
	t.Parallel()
	r := newRig(t, 1, map[string]string{"ring-bytes": "8MiB", "max-message-bytes": "512KiB"})
	c := r.dial().create("t", 1)
	p := c.producer(strings.Repeat("j", 1024)).send("t", slices.Repeat([]string{"x"}, 30_000)...).abort()
	p.send("t", slices.Repeat([]string{"y"}, 30_000)...).commit()
	require.Equal(t, strings.Repeat("y", 30_000), strings.Join(c.readCommitted("t", 0), ""))
}

// After a takeover, the control shard may lack a transaction that another shard has.
func TestATransactionThatTheCoordinatorLacksIsAborted(t *testing.T) {
	t.Parallel()
	r := newRig(t, 1, nil)
	c := r.dial().create("t", 1)
	topic, _ := r.servers[0].Broker().Topic("t")
	_, err := r.servers[0].Broker().Append(t.Context(), broker.ServerCaller(), &broker.AppendRequest{
		QueueRef: broker.QueueRef{Topic: "t", TopicID: topic.ID}, Members: message.AppendBatchMember(nil, 0, []byte("x"), nil), BornTimes: []int64{1},
		Sequence: &broker.Sequence{Producer: 7}, Transaction: &entry.ProducerTransaction{Producer: 7, Serial: 1, ID: "lost"},
	})
	require.NoError(t, err)
	c.send("t", 0, kafkatest.Values("a"))
	r.restart(0)
	testcluster.Until(t, func() error {
		if got := r.pulled("t", "*"); len(got) == 0 {
			return fmt.Errorf("the queue is held")
		}
		return nil
	})
	r.requireReaders("t", "a")
}

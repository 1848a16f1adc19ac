package kafka_test

import (
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net"
	"net/http"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/metaqio/metaq/client"
	"github.com/metaqio/metaq/internal/protocols/apiclient"
	"github.com/metaqio/metaq/internal/protocols/kafka/code"
	"github.com/metaqio/metaq/internal/server"
	"github.com/metaqio/metaq/internal/testing/kafkatest"
	"github.com/metaqio/metaq/internal/testing/testcluster"
)

// rig is a server or a cluster in this process.
type rig struct {
	t        testing.TB
	nodes    testcluster.Cluster
	settings []map[string]string
	servers  []*server.Server // nil for a node that is stopped
	errors   testcluster.ErrorLog
}

func newRig(t testing.TB, size int, settings map[string]string) *rig {
	r := &rig{t: t, servers: make([]*server.Server, size)}
	for range size {
		own := map[string]string{"data": t.TempDir(), "segment-bytes": "16MiB", "disk-stop-use": "100", "disk-max-use": "100", "durability": "async"}
		maps.Copy(own, settings)
		r.nodes, r.settings = append(r.nodes, testcluster.NewNode(t)), append(r.settings, own)
	}
	for i := range r.nodes {
		r.start(i)
	}
	for i, n := range r.nodes {
		r.servers[i] = n.WaitOpen()
	}
	if size > 1 {
		require.NoError(t, r.nodes.WaitHealthy())
	}
	return r
}

func (r *rig) start(i int) {
	r.nodes[i].Start(r.t.Context(), testcluster.Config{Settings: r.settings[i], Join: r.nodes, Kafka: true, Configure: func(o *server.Options) {
		o.Log = slog.New(slog.NewTextHandler(&r.errors, &slog.HandlerOptions{Level: slog.LevelError}))
	}})
}

func (r *rig) restart(i int) {
	r.nodes[i].Stop()
	r.start(i)
	r.servers[i] = r.nodes[i].WaitOpen()
}

// running returns the index of a node that runs.
func (r *rig) running() (i int) {
	for r.servers[i] == nil {
		i++
	}
	return i
}

func (r *rig) api(method, path string, in, out any) error {
	return (&apiclient.Client{Address: r.nodes[r.running()].Addr()}).Do(r.t.Context(), method, path, in, out)
}

// metric returns the value of a series, such as name{label="value"}.
func (r *rig) metric(series string) (value float64) {
	response, err := http.Get("http://" + r.nodes[r.running()].Addr() + "/metrics")
	require.NoError(r.t, err)
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	require.NoError(r.t, err)
	_, rest, _ := strings.Cut(string(text), "\n"+series+" ")
	_, err = fmt.Sscan(rest, &value)
	require.NoError(r.t, err, series)
	return value
}

func (r *rig) rocket() *client.Client {
	c, err := client.New(r.nodes[r.running()].Addr())
	require.NoError(r.t, err)
	r.t.Cleanup(func() { c.Close() })
	return c
}

// conn is a connection whose requests have to be answered.
type conn struct {
	*kafkatest.Conn
	t testing.TB
}

func (r *rig) dial() conn { return r.dialAt(r.servers[r.running()].Addresses()["kafka"]) }

func (r *rig) dialAt(address string) conn {
	c, err := kafkatest.Dial(address)
	require.NoError(r.t, err)
	r.t.Cleanup(func() { c.Close() })
	return conn{c, r.t}
}

// leader connects to the node that leads a partition or, for -1, the controller. It also returns the node's index.
func (r *rig) leader(topic string, partition int) (_ conn, node int) {
	testcluster.Until(r.t, func() error {
		c := r.dial()
		defer c.Close()
		m := c.metadata(topic)
		id := m.ControllerID
		if partition >= 0 && partition < len(m.Topics[0].Partitions) {
			id = m.Topics[0].Partitions[partition].Leader
		} else if partition >= 0 {
			id = -1
		}
		for _, b := range m.Brokers {
			for node = range r.servers {
				if s := r.servers[node]; b.NodeID == id && s != nil && s.Addresses()["kafka"] == net.JoinHostPort(b.Host, strconv.Itoa(int(b.Port))) {
					return nil
				}
			}
		}
		return fmt.Errorf("no node that runs is the leader %d", id)
	})
	return r.dialAt(r.servers[node].Addresses()["kafka"]), node
}

func do[R kmsg.Response](c conn, request kmsg.Request) R {
	c.t.Helper()
	response, err := kafkatest.Do[R](c.Conn, request)
	require.NoError(c.t, err)
	return response
}

func (c conn) metadata(topic string) *kmsg.MetadataResponse {
	return do[*kmsg.MetadataResponse](c, &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: &topic}}})
}

// tryCreate takes the names and values of settings in turn.
func (c conn) tryCreate(topic string, partitions int32, settings ...string) kmsg.CreateTopicsResponseTopic {
	t := kmsg.CreateTopicsRequestTopic{Topic: topic, NumPartitions: partitions, ReplicationFactor: -1}
	for i := 0; i < len(settings); i += 2 {
		t.Configs = append(t.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: settings[i], Value: &settings[i+1]})
	}
	return do[*kmsg.CreateTopicsResponse](c, &kmsg.CreateTopicsRequest{Topics: []kmsg.CreateTopicsRequestTopic{t}}).Topics[0]
}

func (c conn) create(topic string, partitions int32, settings ...string) conn {
	c.t.Helper()
	created := c.tryCreate(topic, partitions, settings...)
	require.Zero(c.t, created.ErrorCode, kafkatest.Text(created.ErrorMessage))
	return c
}

func (c conn) grow(topic string, count int32) code.Code {
	request := &kmsg.CreatePartitionsRequest{Topics: []kmsg.CreatePartitionsRequestTopic{{Topic: topic, Count: count}}}
	return code.Code(do[*kmsg.CreatePartitionsResponse](c, request).Topics[0].ErrorCode)
}

func (c conn) produce(topic string, partition int32, b kafkatest.Batch) (int64, code.Code) {
	p := do[*kmsg.ProduceResponse](c, kafkatest.Produce(topic, partition, b.Bytes())).Topics[0].Partitions[0]
	return p.BaseOffset, code.Code(p.ErrorCode)
}

func (c conn) send(topic string, partition int32, b kafkatest.Batch) int64 {
	c.t.Helper()
	offset, result := c.produce(topic, partition, b)
	require.Zero(c.t, result)
	return offset
}

// fetched is a partition of a response.
type fetched struct {
	kmsg.FetchResponseTopicPartition
	records []kafkatest.Record
	next    int64
}

func (c conn) parse(response kmsg.Response) (f fetched) {
	var err error
	f.FetchResponseTopicPartition = response.(*kmsg.FetchResponse).Topics[0].Partitions[0]
	f.records, f.next, err = kafkatest.Parse(f.RecordBatches)
	require.NoError(c.t, err)
	return f
}

func (c conn) fetch(topic string, partition int32, offset int64) fetched {
	return c.parse(do[*kmsg.FetchResponse](c, kafkatest.Fetch(topic, partition, offset)))
}

func (f fetched) values() (values []string) {
	for _, r := range f.records {
		values = append(values, string(r.Value))
	}
	return values
}

func (c conn) offsetAt(topic string, time int64) kmsg.ListOffsetsResponseTopicPartition {
	request := &kmsg.ListOffsetsRequest{Topics: []kmsg.ListOffsetsRequestTopic{{Topic: topic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{{Timestamp: time}}}}}
	return do[*kmsg.ListOffsetsResponse](c, request).Topics[0].Partitions[0]
}

// member is one of a group, or a client from outside it.
type member struct {
	group, id  string
	generation int32
}

func outside(group string) member { return member{group, "", -1} }

// tryJoin joins a group that has no other member.
func (c conn) tryJoin(group, topic string) (member, code.Code) {
	subscription := kmsg.ConsumerMemberMetadata{Topics: []string{topic}}
	joined, err := c.Join(&kmsg.JoinGroupRequest{
		Group: group, SessionTimeoutMillis: 300_000, ProtocolType: "consumer", Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "range", Metadata: subscription.AppendTo(nil)}},
	})
	require.NoError(c.t, err)
	m := member{group, joined.MemberID, joined.Generation}
	if joined.ErrorCode != 0 {
		return m, code.Code(joined.ErrorCode)
	}
	return m, code.Code(do[*kmsg.SyncGroupResponse](c, &kmsg.SyncGroupRequest{Group: group, MemberID: m.id, Generation: m.generation}).ErrorCode)
}

func (c conn) join(group, topic string) member {
	c.t.Helper()
	m, result := c.tryJoin(group, topic)
	require.Zero(c.t, result)
	return m
}

func (c conn) leave(m member) {
	left := do[*kmsg.LeaveGroupResponse](c, &kmsg.LeaveGroupRequest{Group: m.group, Members: []kmsg.LeaveGroupRequestMember{{MemberID: m.id}}})
	require.Zero(c.t, left.Members[0].ErrorCode)
}

func (c conn) commit(m member, topic string, partition int32, offset int64) code.Code {
	return code.Code(do[*kmsg.OffsetCommitResponse](c, &kmsg.OffsetCommitRequest{Group: m.group, MemberID: m.id, Generation: m.generation, Topics: []kmsg.OffsetCommitRequestTopic{
		{Topic: topic, Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Partition: partition, Offset: offset}}},
	}}).Topics[0].Partitions[0].ErrorCode)
}

// committed returns all offsets of a group, by "topic partition".
func (c conn) committed(group string) map[string]int64 {
	answer, all := do[*kmsg.OffsetFetchResponse](c, &kmsg.OffsetFetchRequest{Version: 7, Group: group}), map[string]int64{}
	require.Zero(c.t, answer.ErrorCode)
	for _, t := range answer.Topics {
		for _, p := range t.Partitions {
			all[fmt.Sprint(t.Topic, " ", p.Partition)] = p.Offset
		}
	}
	return all
}

func numbered(epoch int16, sequence int32, values ...string) kafkatest.Batch {
	b := kafkatest.Values(values...)
	b.Producer, b.Epoch, b.Sequence = 4711, epoch, sequence
	return b
}

// untilEqual waits for a value.
func untilEqual[T comparable](t testing.TB, want T, f func() T) {
	t.Helper()
	testcluster.Until(t, func() error {
		if got := f(); got != want {
			return fmt.Errorf("got %v, not %v", got, want)
		}
		return nil
	})
}

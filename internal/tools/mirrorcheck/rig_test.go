package mirrorcheck

import (
	"fmt"
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/metaqio/metaq/internal/testing/testcluster"
)

// A side is a server in this process.
type side struct {
	*Cluster
	t      *testing.T
	writer *kgo.Client
}

func startSide(t *testing.T, role string, settings map[string]string) side {
	own := map[string]string{
		"data": t.TempDir(), "segment-bytes": "16MiB", "disk-stop-use": "100", "disk-max-use": "100", "durability": "async",
	}
	maps.Copy(own, settings)
	node := testcluster.NewNode(t)
	node.Start(t.Context(), testcluster.Config{Settings: own, Kafka: true})
	node.WaitOpen()
	c, err := Open(t.Context(), Options{Role: role, Addresses: []string{node.KafkaAddr()}, Timeout: time.Minute})
	require.NoError(t, err)
	t.Cleanup(c.Close)
	writer, err := kgo.NewClient(kgo.SeedBrokers(node.KafkaAddr()), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.MetadataMinAge(10*time.Millisecond))
	require.NoError(t, err)
	t.Cleanup(writer.Close)
	return side{c, t, writer}
}

// create takes settings as NAME=VALUE.
func (s side) create(topic string, partitions int32, settings ...string) {
	created := kmsg.CreateTopicsRequestTopic{Topic: topic, NumPartitions: partitions, ReplicationFactor: -1}
	for _, setting := range settings {
		name, value, _ := strings.Cut(setting, "=")
		created.Configs = append(created.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: name, Value: &value})
	}
	request := kmsg.NewPtrCreateTopicsRequest()
	request.Topics = append(request.Topics, created)
	response, err := request.RequestWith(s.t.Context(), s.writer)
	require.NoError(s.t, err)
	require.NoError(s.t, errorOf(topic, response.Topics[0].ErrorCode))
}

var born = time.Now().Truncate(time.Second)

// write adds records to partition 0. Each is VALUE, KEY=VALUE, or KEY= for a tombstone.
// A suffix changes the rest: + the timestamp, ! a header.
func (s side) write(topic string, records ...string) {
	var all []*kgo.Record
	for _, text := range records {
		r := &kgo.Record{Topic: topic, Timestamp: born, Headers: []kgo.RecordHeader{{Key: "trace", Value: []byte("1")}}}
		if strings.HasSuffix(text, "+") {
			r.Timestamp = born.Add(time.Millisecond)
		} else if strings.HasSuffix(text, "!") {
			r.Headers[0].Value = []byte("2")
		}
		text = strings.TrimRight(text, "+!")
		if key, value, keyed := strings.Cut(text, "="); keyed {
			r.Key, text = []byte(key), value
		}
		if text != "" {
			r.Value = []byte(text)
		}
		all = append(all, r)
	}
	require.NoError(s.t, s.writer.ProduceSync(s.t.Context(), all...).FirstErr())
}

func (s side) commit(group, topic string, offset int64) {
	p := kmsg.NewOffsetCommitRequestTopicPartition()
	p.Offset = offset
	request := kmsg.NewPtrOffsetCommitRequest()
	request.Group = group
	request.Topics = []kmsg.OffsetCommitRequestTopic{{Topic: topic, Partitions: []kmsg.OffsetCommitRequestTopicPartition{p}}}
	require.NoError(s.t, ask(s.t.Context(), s.Cluster, "commit", request, func(r *kmsg.OffsetCommitResponse) error {
		return errorOf(topic, r.Topics[0].Partitions[0].ErrorCode)
	}))
}

func (s side) deleteBefore(topic string, offset int64) {
	request := kmsg.NewPtrDeleteRecordsRequest()
	request.Topics = []kmsg.DeleteRecordsRequestTopic{{Topic: topic, Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Offset: offset}}}}
	response, err := request.RequestWith(s.t.Context(), s.writer)
	require.NoError(s.t, err)
	require.NoError(s.t, errorOf(topic, response.Topics[0].Partitions[0].ErrorCode))
}

// contents counts topics and groups.
func (s side) contents() [2]int {
	topics, err := s.topics(s.t.Context())
	require.NoError(s.t, err)
	groups, err := s.groups(s.t.Context())
	require.NoError(s.t, err)
	return [2]int{len(topics), len(groups)}
}

// numbered formats the numbers from first to before end.
func numbered(format string, first, end int) (records []string) {
	for i := first; i < end; i++ {
		records = append(records, fmt.Sprintf(format, i))
	}
	return records
}

func comparing(t *testing.T, source, target side, topics string, full bool) *Comparison {
	c := &Comparison{Source: source.Cluster, Target: target.Cluster, Full: full}
	var err error
	c.Topics, err = NewFilter(topics, ExcludedTopics)
	require.NoError(t, err)
	c.Groups, err = NewFilter(Everything, ExcludedGroups)
	require.NoError(t, err)
	return c
}

// about returns the findings about a topic or group as lines.
func about(r *Report, name string) string {
	var lines []string
	for _, f := range r.Findings {
		if f.Name == name {
			lines = append(lines, string(f.Level)+": "+f.Message)
		}
	}
	return strings.Join(lines, "\n")
}

// requireFindings matches the findings about a name with a pattern. The empty pattern stands for none.
func requireFindings(t *testing.T, r *Report, name, pattern string) {
	t.Helper()
	if pattern != "" {
		pattern += ".*"
	}
	require.Regexp(t, "^"+pattern+"$", about(r, name), "%s, full: %v", name, r.Full)
}

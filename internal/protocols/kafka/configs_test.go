package kafka_test

import (
	"bytes"
	"compress/gzip"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/metaqio/metaq/internal/base/kafkaconfig"
	"github.com/metaqio/metaq/internal/broker/admin"
	"github.com/metaqio/metaq/internal/protocols/kafka/code"
	"github.com/metaqio/metaq/internal/testing/kafkatest"
	"github.com/metaqio/metaq/internal/usecases/manage"
)

type configEdit = kmsg.IncrementalAlterConfigsRequestResourceConfig

func setConfig(name, value string) configEdit { return configEdit{Name: name, Value: &value} }

func deleteConfig(name string) configEdit {
	return configEdit{Name: name, Op: kmsg.IncrementalAlterConfigOpDelete}
}

func (c conn) editResource(kind kmsg.ConfigResourceType, name string, edits ...configEdit) code.Code {
	request := &kmsg.IncrementalAlterConfigsRequest{
		Resources: []kmsg.IncrementalAlterConfigsRequestResource{{ResourceType: kind, ResourceName: name, Configs: edits}},
	}
	return code.Code(do[*kmsg.IncrementalAlterConfigsResponse](c, request).Resources[0].ErrorCode)
}

func (c conn) editTopic(topic string, edits ...configEdit) code.Code {
	return c.editResource(kmsg.ConfigResourceTypeTopic, topic, edits...)
}

func (c conn) describeResource(kind kmsg.ConfigResourceType, name string) kmsg.DescribeConfigsResponseResource {
	resources := []kmsg.DescribeConfigsRequestResource{{ResourceType: kind, ResourceName: name}}
	return do[*kmsg.DescribeConfigsResponse](c, &kmsg.DescribeConfigsRequest{Resources: resources, IncludeSynonyms: true}).Resources[0]
}

// ownSettings returns the settings whose source is the topic.
func (c conn) ownSettings(topic string) map[string]string {
	values := map[string]string{}
	for _, config := range c.describeResource(kmsg.ConfigResourceTypeTopic, topic).Configs {
		if config.Source == kmsg.ConfigSourceDynamicTopicConfig {
			values[config.Name] = *config.Value
		}
	}
	return values
}

func (r *rig) topicAttributes(topic string) map[string]string {
	var shown manage.Topic
	require.NoError(r.t, r.api(http.MethodGet, "/topics/"+topic, nil, &shown))
	return shown.Config.Attributes
}

func TestExactlyWhatWasSetComesBack(t *testing.T) {
	t.Parallel()
	r := newRig(t, 1, nil)
	c := r.dial().create("t", 3)
	choices := map[string][]string{
		"cleanup.policy":                        {"delete", "compact", "compact,delete", "delete,compact", ""},
		"retention.ms":                          {"-1", "0", "100", "3600000", "259200000", "604800000", kafkaconfig.Unlimited},
		"retention.bytes":                       {"-1", "-5", "0", "1000"},
		"min.compaction.lag.ms":                 {"0", "900000"},
		"max.compaction.lag.ms":                 {"900000", kafkaconfig.Unlimited},
		"delete.retention.ms":                   {"0", "86400000", kafkaconfig.Unlimited},
		"max.message.bytes":                     {"0", "1000", "52428800"},
		"message.timestamp.type":                {"CreateTime"},
		"min.insync.replicas":                   {"1", "2"},
		"message.format.version":                {"2.8-IV1"},
		"leader.replication.throttled.replicas": {"", "*", "0:1,1:2"},
	}
	names := append(slices.Sorted(maps.Keys(choices)), "cleanup.policy", "cleanup.policy", "retention.ms", "retention.ms")
	want, random := map[string]string{}, rand.New(rand.NewPCG(1, 2))
	for range 400 {
		name := names[random.IntN(len(names))]
		edit := deleteConfig(name)
		delete(want, name)
		if i := random.IntN(len(choices[name]) + 1); i > 0 {
			edit, want[name] = setConfig(name, choices[name][i-1]), choices[name][i-1]
		}
		require.Zero(t, c.editTopic("t", edit), want)
		require.Equal(t, want, c.ownSettings("t"))
	}
	var all []configEdit
	for _, s := range kafkaconfig.Settings {
		all = append(all, deleteConfig(s.Name))
	}
	require.Zero(t, c.editTopic("t", append(all, deleteConfig("of.a.later.kafka"))...))
	require.Equal(t, map[string]string{"partitioner": "murmur2"}, r.topicAttributes("t"))
}

func TestSettingsBecomeAttributes(t *testing.T) {
	t.Parallel()
	r := newRig(t, 1, nil)
	c := r.dial()
	for i, one := range [][2]string{
		{"retention.ms=3600000 cleanup.policy=delete", "cleanup.policy=DELETE retention.time=1h0m0s"},
		{"retention.ms=100", "kafka.retention.ms=100 retention.time=1s"},
		{"cleanup.policy=compact retention.ms=5000", "cleanup.policy=COMPACTION kafka.cleanup.policy=compact kafka.retention.ms=5000"},
		{"cleanup.policy=delete,compact", "cleanup.policy=COMPACTION kafka.cleanup.policy=delete;compact retention.time=72h0m0s"},
		{"cleanup.policy= retention.bytes=7", "kafka.cleanup.policy=none kafka.retention.bytes=7 retention.time=forever"},
		{"retention.bytes=500 segment.ms=7", "kafka.segment.ms=7 retention.queue.bytes=500"},
	} {
		var got []string
		name := fmt.Sprint("t", i)
		c.create(name, 2, strings.Split(strings.ReplaceAll(one[0], "=", " "), " ")...)
		for attribute, value := range r.topicAttributes(name) {
			got = append(got, attribute+"="+value)
		}
		require.ElementsMatch(t, strings.Fields(one[1]+" partitioner=murmur2"), got)

		change := manage.TopicChange{Queues: new(int32(2)), Attributes: r.topicAttributes(name)}
		require.NoError(t, r.api(http.MethodPost, "/topics", manage.NewTopic{Name: name + "-copy", TopicChange: change}, nil))
		require.Equal(t, c.ownSettings(name), c.ownSettings(name+"-copy"))
	}
	require.Zero(t, c.grow("t5", 4))
	require.Equal(t, []string{"500", "500"}, []string{c.ownSettings("t5")["retention.bytes"], r.topicAttributes("t5")["retention.queue.bytes"]})
	require.LessOrEqual(t, len(admin.TopicAttributes())+len(kafkaconfig.Settings), 128, "the API takes no more attributes at once")
}

func TestAChangeByTheAPIShows(t *testing.T) {
	t.Parallel()
	r := newRig(t, 1, nil)
	c := r.dial().create("t", 1, "retention.ms", "100", "cleanup.policy", "delete,compact")
	update := func(name, value string) error {
		return r.api(http.MethodPatch, "/topics/t", manage.TopicChange{Attributes: map[string]string{name: value}, Discard: true}, nil)
	}
	require.NoError(t, update("retention.time", "2h"))
	require.Equal(t, map[string]string{"retention.ms": "7200000", "cleanup.policy": "delete,compact"}, c.ownSettings("t"))
	require.NoError(t, update("retention.time", ""))
	require.Zero(t, c.editTopic("t", deleteConfig("retention.ms")))
	require.Equal(t, map[string]string{"cleanup.policy": "compact"}, c.ownSettings("t"))
	require.Equal(t, "-1", c.settings("t")["retention.ms"])
	require.Zero(t, c.editTopic("t", setConfig("cleanup.policy", "delete")))
	require.Equal(t, "forever", r.topicAttributes("t")["retention.time"], "the value that was reported stays")

	require.NoError(t, update("kafka.segment.ms", "5"))
	require.Equal(t, "5", c.ownSettings("t")["segment.ms"])
	require.ErrorContains(t, update("kafka.segment.ms", "soon"), "it is a number")
	require.ErrorContains(t, update("kafka.nonsense", "1"), "is not known")
}

func TestEditsAreAnsweredAsByKafka(t *testing.T) {
	t.Parallel()
	c := newRig(t, 1, nil).dial().create("t", 1)
	const add, subtract, policy = kmsg.IncrementalAlterConfigOpAppend, kmsg.IncrementalAlterConfigOpSubtract, "cleanup.policy"
	for _, step := range []struct {
		op          kmsg.IncrementalAlterConfigOp
		value, want string
	}{{add, "compact", "delete,compact"}, {add, "compact", "delete,compact"}, {subtract, "delete", "compact"}, {subtract, "compact", ""}} {
		require.Zero(t, c.editTopic("t", configEdit{Name: policy, Op: step.op, Value: &step.value}))
		require.Equal(t, map[string]string{policy: step.want}, c.ownSettings("t"))
	}
	require.Equal(t, code.InvalidConfig, c.editTopic("t", configEdit{Name: "retention.ms", Op: add, Value: new("1")}))
	require.Equal(t, code.InvalidConfig, c.editTopic("t", setConfig("nonsense", "1")))
	require.Equal(t, code.InvalidRequest, c.editTopic("t", configEdit{Name: "retention.ms"}))
	require.Equal(t, code.InvalidRequest, c.editTopic("t", setConfig("retention.ms", "1"), deleteConfig("retention.ms")))
	require.Equal(t, code.UnknownTopicOrPartition, c.editTopic("missing"))

	resource := kmsg.AlterConfigsRequestResource{
		ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: "t",
		Configs: []kmsg.AlterConfigsRequestResourceConfig{{Name: "segment.ms", Value: new("7")}},
	}
	replace := func(resources ...kmsg.AlterConfigsRequestResource) code.Code {
		return code.Code(do[*kmsg.AlterConfigsResponse](c, &kmsg.AlterConfigsRequest{Resources: resources}).Resources[0].ErrorCode)
	}
	require.Equal(t, code.InvalidRequest, replace(resource, resource))
	require.Zero(t, replace(resource))
	require.Equal(t, map[string]string{"segment.ms": "7"}, c.ownSettings("t"))
}

func TestOtherResourcesThanTopicsAreAnswered(t *testing.T) {
	t.Parallel()
	c := newRig(t, 1, nil).dial().create("t", 1, "max.message.bytes", "1000")
	const broker = kmsg.ConfigResourceTypeBroker
	values := map[string]string{}
	for _, config := range c.describeResource(broker, "1").Configs {
		values[config.Name] = *config.Value
	}
	require.Subset(t, values, map[string]string{"num.partitions": "8", "log.retention.hours": "72", "message.max.bytes": "4194304"})
	for _, config := range c.describeResource(kmsg.ConfigResourceTypeTopic, "t").Configs {
		for _, synonym := range config.ConfigSynonyms {
			if synonym.Source != kmsg.ConfigSourceDynamicTopicConfig {
				require.Equal(t, values[synonym.Name], *synonym.Value, synonym.Name)
			}
		}
	}
	require.Equal(t, "min.insync.replicas", c.describeResource(broker, "").Configs[0].Name)
	require.Zero(t, c.describeResource(kmsg.ConfigResourceTypeGroupConfig, "g").ErrorCode)
	require.EqualValues(t, code.InvalidRequest, c.describeResource(broker, "x").ErrorCode)
	require.EqualValues(t, code.InvalidRequest, c.describeResource(3, "x").ErrorCode)
	require.Zero(t, c.editResource(broker, "1", deleteConfig("leader.replication.throttled.rate")))
	require.Equal(t, code.InvalidRequest, c.editResource(broker, "", setConfig("log.retention.ms", "1")))
	require.Equal(t, code.InvalidConfig, c.editResource(kmsg.ConfigResourceTypeGroupConfig, "g", setConfig("x", "1")))
}

func TestSettingsLimitTheRecordsOfProducers(t *testing.T) {
	t.Parallel()
	c := newRig(t, 1, nil).dial().create("t", 1,
		"message.timestamp.before.max.ms", "3600000", "message.timestamp.after.max.ms", "3600000", "max.decompressed.message.bytes", "4")
	now := time.Now().UnixMilli()
	for at, want := range map[int64]code.Code{now: 0, -1: 0, now - 7_200_000: code.InvalidTimestamp, now + 7_200_000: code.InvalidTimestamp} {
		b := kafkatest.Values("not compressed")
		b.Time = at
		_, result := c.produce("t", 0, b)
		require.Equal(t, want, result, at-now)
	}
	for value, want := range map[string]code.Code{"1234": 0, "12345": code.InvalidRecord} {
		b := kafkatest.Values("a", value)
		b.Time, b.Attributes, b.Pack = now, 1, func(records []byte) []byte {
			var packed bytes.Buffer
			w := gzip.NewWriter(&packed)
			w.Write(records)
			w.Close()
			return packed.Bytes()
		}
		_, result := c.produce("t", 0, b)
		require.Equal(t, want, result)
	}
}

func TestTheManualHasEachSettingWithItsDefault(t *testing.T) {
	t.Parallel()
	page, err := os.ReadFile("../../../docs/reference/kafka.md")
	require.NoError(t, err)
	_, section, _ := strings.Cut(string(page), "\n## Settings of topics\n")
	section, _, _ = strings.Cut(section, "\n## ")
	reported := newRig(t, 1, nil).dial().create("t", 1).settings("t")
	meanings := map[string]string{
		"`retention-time`": "259200000", "`compaction-lag`": "900000", "`max-message-bytes`": "4194304", "A majority": "1", "Empty": "",
	}
	var listed, known []string
	for _, row := range regexp.MustCompile("(?m)^\\| `([a-z0-9.]+)` \\| (.*?) \\|").FindAllStringSubmatch(section, -1) {
		name, cell := row[1], row[2]
		want, explained := meanings[cell]
		if !explained {
			want = strings.Trim(cell, "`")
		}
		got, isReported := reported[name]
		if !isReported {
			got = "Not reported"
		}
		require.Equal(t, want, got, name)
		listed = append(listed, name)
	}
	for _, s := range kafkaconfig.Settings {
		known = append(known, s.Name)
	}
	require.ElementsMatch(t, known, listed)
}

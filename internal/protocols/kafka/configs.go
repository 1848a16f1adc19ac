package kafka

import (
	"cmp"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/metaqio/metaq/internal/base/kafkaconfig"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/protocols/kafka/code"
)

type configSynonym = kmsg.DescribeConfigsResponseResourceConfigConfigSynonym

// configValue is a setting as it is reported.
type configValue struct {
	name, value string
	kind        kafkaconfig.Type
	source      kmsg.ConfigSource
	readOnly    bool
	synonyms    []configSynonym // the value in force comes first
}

func (c *call) describeConfigs(in *kmsg.DescribeConfigsRequest, out *kmsg.DescribeConfigsResponse) {
	for _, r := range in.Resources {
		answer := extend(&out.Resources)
		answer.ResourceType, answer.ResourceName = r.ResourceType, r.ResourceName
		values, err := c.configValues(r.ResourceType, r.ResourceName)
		if err == nil {
			err = c.reserve(len(values))
		}
		answer.ErrorCode, answer.ErrorMessage = c.explain(ofTopic, err)
		if err != nil {
			continue
		}
		for _, v := range values {
			if len(r.ConfigNames) > 0 && !slices.Contains(r.ConfigNames, v.name) {
				continue
			}
			config := extend(&answer.Configs)
			config.Name, config.Value, config.ReadOnly, config.Source = v.name, new(v.value), v.readOnly, v.source
			config.IsDefault, config.ConfigType = v.source == kmsg.ConfigSourceDefaultConfig, kmsg.ConfigType(v.kind)
			if in.IncludeSynonyms {
				config.ConfigSynonyms = v.synonyms
			}
		}
	}
}

func (c *call) configValues(kind kmsg.ConfigResourceType, name string) ([]configValue, error) {
	if kind == kmsg.ConfigResourceTypeTopic {
		t := c.findTopic(name, admission.Lookup)
		if t.err != nil {
			return nil, t.err
		}
		return c.topicValues(t.Any().Attributes, t.table.Len()), nil
	}
	if err := c.admitConfigResource(kind, name); err != nil || kind != kmsg.ConfigResourceTypeBroker {
		return nil, err // loggers, groups and subscriptions to metrics have no settings
	}
	if name == "" { // the defaults of all brokers, of which Kafka always has this one
		const source = kmsg.ConfigSourceDynamicDefaultBrokerConfig
		return []configValue{brokerValue(kafkaconfig.MinInSync, decimal(c.majority()), kafkaconfig.Int, source)}, nil
	}
	return c.brokerValues(name), nil
}

// admitConfigResource checks the name of a resource that is no topic, and that the caller may look at the resource.
func (c *call) admitConfigResource(kind kmsg.ConfigResourceType, name string) error {
	on, denied := admission.Cluster.Any(), ofCluster
	switch kind {
	case kmsg.ConfigResourceTypeBroker, kmsg.ConfigResourceTypeBrokerLogger:
		if _, err := strconv.ParseInt(name, 10, 32); err != nil && (name != "" || kind != kmsg.ConfigResourceTypeBroker) {
			return refuse(code.InvalidRequest, "the ID of a broker is a number, not %.100q", name)
		}
	case kmsg.ConfigResourceTypeClientMetrics:
		if name == "" {
			return refuse(code.InvalidRequest, "the subscription to metrics has no name")
		}
	case kmsg.ConfigResourceTypeGroupConfig:
		group, err := groupName(name)
		if err != nil {
			return refuse(code.InvalidRequest, "%v", err)
		}
		on, denied = admission.Group.Named(group), ofGroup
	default:
		return refuse(code.InvalidRequest, "there are no resources of the type %d", kind)
	}
	if err := c.server.catalog.Admit(c.caller, admission.Lookup, on); err != nil {
		return refuse(denied.codeOf(err), "%v", err)
	}
	return nil
}

// topicValues returns the settings of a topic. Only those that are set have the topic as their source.
func (c *call) topicValues(attributes map[string]string, partitions int32) (values []configValue) {
	t := readConfig(c.server.catalog.Config(), attributes, partitions)
	for i := range kafkaconfig.Settings {
		s := &kafkaconfig.Settings[i]
		usual := c.defaultValue(t, s)
		v := configValue{name: s.Name, value: usual, kind: s.Type, source: kmsg.ConfigSourceDefaultConfig}
		if own, set := t.values[s.Name]; set {
			v.value, v.source = own, kmsg.ConfigSourceDynamicTopicConfig
			v.synonyms = append(v.synonyms, configSynonym{Name: s.Name, Value: &own, Source: v.source})
		} else if s.Hidden {
			continue
		}
		if s.Broker != "" {
			v.synonyms = append(v.synonyms, configSynonym{Name: s.Broker, Value: &usual, Source: kmsg.ConfigSourceDefaultConfig})
		}
		values = append(values, v)
	}
	return values
}

// defaultValue returns what applies to a topic that does not have a setting.
func (c *call) defaultValue(t *topicConfig, s *kafkaconfig.Setting) string {
	switch s.Name {
	case kafkaconfig.RetentionMillis:
		if t.keepsAll {
			return "-1"
		}
		return decimal(t.serverRetention())
	case kafkaconfig.MaxMessageBytes:
		return strconv.Itoa(t.server.MaxMessageBytes)
	case kafkaconfig.MinLag:
		if limit, set := t.values[kafkaconfig.MaxLag]; set {
			return decimal(min(t.server.CompactionLag.Milliseconds(), integer(limit)))
		}
		return decimal(t.server.CompactionLag.Milliseconds())
	case kafkaconfig.MinInSync:
		return decimal(c.majority())
	case kafkaconfig.TimestampAfter:
		return kafkaconfig.Unlimited
	}
	return s.Default
}

func brokerValue(name, value string, kind kafkaconfig.Type, source kmsg.ConfigSource) configValue {
	return configValue{name, value, kind, source, true, []configSynonym{{Name: name, Value: &value, Source: source}}}
}

// brokerValues returns the defaults of topics, and the other settings that tools and frameworks read.
func (c *call) brokerValues(id string) (values []configValue) {
	server := c.server.catalog.Config()
	add := func(name, value string, kind kafkaconfig.Type) {
		values = append(values, brokerValue(name, value, kind, kmsg.ConfigSourceStaticBrokerConfig))
	}
	plain := readConfig(server, nil, 1)
	for i := range kafkaconfig.Settings {
		if s := &kafkaconfig.Settings[i]; s.Broker != "" {
			add(s.Broker, c.defaultValue(plain, s), s.Type)
		}
	}
	const hour = 3_600_000
	age := plain.serverRetention()
	add("log.retention.ms", decimal(age), kafkaconfig.Long)
	if age > 0 {
		age = (age + hour - 1) / hour
	}
	add("log.retention.hours", decimal(age), kafkaconfig.Int)
	add("log.cleaner.enable", "true", kafkaconfig.Boolean)
	add("auto.create.topics.enable", strconv.FormatBool(server.AutoCreateTopics), kafkaconfig.Boolean)
	add("delete.topic.enable", "true", kafkaconfig.Boolean)
	add("default.replication.factor", decimal(int64(c.replicationFactor())), kafkaconfig.Int)
	add("num.partitions", decimal(int64(server.DefaultQueues)), kafkaconfig.Int)
	add("group.consumer.session.timeout.ms", decimal(c.server.opts.SessionTimeout.Milliseconds()), kafkaconfig.Int)
	keep := cmp.Or(int64((c.server.opts.OffsetsRetention()+time.Minute-1)/time.Minute), math.MaxInt32) // Kafka has no value for "for ever"
	add("offsets.retention.minutes", decimal(keep), kafkaconfig.Int)
	add("broker.id", id, kafkaconfig.Int)
	add("node.id", id, kafkaconfig.Int)
	slices.SortFunc(values, func(a, b configValue) int { return strings.Compare(a.name, b.name) })
	return values
}

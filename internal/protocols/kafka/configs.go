package kafka

import (
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/protocols/kafka/code"
	"github.com/metaqio/metaq/internal/usecases/manage"
)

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
			config.Name, config.Value, config.ReadOnly, config.Source = v.name, &v.value, v.readOnly, v.source
			config.IsDefault = v.source == kmsg.ConfigSourceDefaultConfig
			if in.IncludeSynonyms {
				config.ConfigSynonyms = []kmsg.DescribeConfigsResponseResourceConfigConfigSynonym{{Name: v.name, Value: &v.value, Source: v.source}}
			}
		}
	}
}

func (c *call) configValues(kind kmsg.ConfigResourceType, name string) ([]configValue, error) {
	switch kind {
	case kmsg.ConfigResourceTypeTopic:
		t := c.findTopic(name, admission.Lookup)
		return c.topicValues(t.Any().Attributes, t.table.Len()), t.err
	case kmsg.ConfigResourceTypeBroker:
		if err := c.server.catalog.Admit(c.caller, admission.Lookup, admission.Cluster.Any()); err != nil {
			return nil, refuse(ofCluster.codeOf(err), "%v", err)
		}
		if name == "" { // the dynamic defaults of all brokers
			return nil, nil
		}
		return c.brokerValues(), nil
	default:
		return nil, refuse(code.InvalidRequest, "only topics and brokers have settings")
	}
}

// brokerValues returns the settings that tools and frameworks read.
func (c *call) brokerValues() []configValue {
	conf := c.server.catalog.Config()
	values := []configValue{
		{name: "auto.create.topics.enable", value: strconv.FormatBool(conf.AutoCreateTopics)},
		{name: "default.replication.factor", value: strconv.Itoa(int(c.replicationFactor()))},
		{name: "num.partitions", value: strconv.Itoa(int(conf.DefaultQueues))},
	}
	names := map[string]string{
		cleanupPolicy: "log.cleanup.policy", retentionMillis: "log.retention.ms", maxMessageBytes: "message.max.bytes", timestampType: "log.message.timestamp.type",
		minInSync: minInSync,
	}
	for _, v := range c.topicValues(nil, 1) {
		if names[v.name] != "" {
			values = append(values, configValue{name: names[v.name], value: v.value})
		}
	}
	for i := range values {
		values[i].source, values[i].readOnly = kmsg.ConfigSourceStaticBrokerConfig, true
	}
	return values
}

// alterConfigs replaces all settings of a topic.
func (c *call) alterConfigs(in *kmsg.AlterConfigsRequest, out *kmsg.AlterConfigsResponse) {
	for _, r := range in.Resources {
		values := map[string]*string{}
		for name := range attributeOf {
			values[name] = nil
		}
		for _, config := range r.Configs {
			values[config.Name] = config.Value
		}
		answer := extend(&out.Resources)
		answer.ResourceType, answer.ResourceName = r.ResourceType, r.ResourceName
		answer.ErrorCode, answer.ErrorMessage = c.explain(ofTopic, c.alter(r.ResourceType, r.ResourceName, values, in.ValidateOnly))
	}
}

func (c *call) incrementalAlterConfigs(in *kmsg.IncrementalAlterConfigsRequest, out *kmsg.IncrementalAlterConfigsResponse) {
	for _, r := range in.Resources {
		var err error
		values := map[string]*string{}
		for _, config := range r.Configs {
			switch config.Op {
			case kmsg.IncrementalAlterConfigOpSet:
				values[config.Name] = config.Value
			case kmsg.IncrementalAlterConfigOpDelete:
				values[config.Name] = nil
			default:
				err = refuse(code.InvalidConfig, "%.100s can only be set or deleted", config.Name)
			}
		}
		if err == nil {
			err = c.alter(r.ResourceType, r.ResourceName, values, in.ValidateOnly)
		}
		answer := extend(&out.Resources)
		answer.ResourceType, answer.ResourceName = r.ResourceType, r.ResourceName
		answer.ErrorCode, answer.ErrorMessage = c.explain(ofTopic, err)
	}
}

func (c *call) alter(kind kmsg.ConfigResourceType, kafka string, values map[string]*string, dryRun bool) error {
	if kind != kmsg.ConfigResourceTypeTopic {
		return refuse(code.InvalidRequest, "only the settings of topics can be changed by Kafka's protocol: use `metaq config set`")
	}
	t := c.findTopic(kafka, admission.Change)
	if t.err != nil {
		return t.err
	}
	attributes, err := c.attributesOf(&configChange{name: t.Name, partitions: t.table.Len(), values: values, current: t.Any().Attributes})
	if err != nil || dryRun {
		return err
	}
	_, err = c.server.opts.Manage.UpdateTopic(c.ctx, c.caller, t.Name, manage.TopicChange{Attributes: attributes, Discard: true}) // Kafka asks nothing either
	return err
}

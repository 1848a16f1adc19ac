package kafka

import (
	"cmp"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/metaqio/metaq/internal/broker/admin"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/protocols/kafka/code"
)

// creation is a request to create topics.
type creation struct {
	*call
	dryRun  bool
	refused map[string]string // the reason by the name, for the topics that no send may create now
}

func (c *call) createTopics(in *kmsg.CreateTopicsRequest, out *kmsg.CreateTopicsResponse) {
	r := creation{c, in.ValidateOnly, map[string]string{}}
	for t, repeated := range distinct(in.Topics, func(t kmsg.CreateTopicsRequestTopic) string { return t.Topic }) {
		answer, err := extend(&out.Topics), errRepeatedTopic
		answer.Topic = t.Topic
		if !repeated {
			err = r.create(&t, answer)
		}
		answer.ErrorCode, answer.ErrorMessage = c.explain(ofTopic, err)
	}
	if len(r.refused) == 0 {
		return
	}
	if err := c.server.opts.Manage.RememberRefusals(c.ctx, c.caller, r.refused); err != nil {
		c.server.log.Warn("the refusal of topics cannot be stored, so a send may create them with the defaults", "error", err)
	}
}

func (r creation) create(in *kmsg.CreateTopicsRequestTopic, out *kmsg.CreateTopicsResponseTopic) error {
	t := r.admittedTopic(in.Topic, admission.Create)
	if t.err != nil && !t.missing() {
		return t.err
	}
	ch, attributes, err := r.plan(t.Name, in)
	switch {
	case err != nil && t.err == nil: // applications ignore only this error
		return refuse(code.TopicAlreadyExists, "topic %s exists already", in.Topic)
	case err == nil:
		request := admin.PartitionRequest{Topic: t.Name, Count: ch.partitions, Attributes: attributes, DryRun: r.dryRun}
		err = r.server.opts.Manage.CreatePartitionedTopic(r.ctx, r.caller, request)
	}
	if err != nil {
		r.recordRefusal(t.Name, in, err)
		return err
	}
	if row, ok := r.server.catalog.Topic(t.Name); ok && !r.dryRun {
		out.TopicID = (&topic{Topic: row}).id()
		r.warnOfServerLimit(ch)
	}
	out.NumPartitions, out.ReplicationFactor = ch.partitions, r.replicationFactor()
	values := r.topicValues(attributes, ch.partitions)
	if err := r.reserve(len(values)); err != nil {
		out.ConfigErrorCode, values = int16(ofTopic.codeOf(err)), nil
	}
	for _, v := range values {
		out.Configs = append(out.Configs, kmsg.CreateTopicsResponseTopicConfig{Name: v.name, Value: new(v.value), Source: int8(v.source)})
	}
	return nil
}

// plan checks a new topic in Kafka's order, and returns its attributes.
func (r creation) plan(name string, in *kmsg.CreateTopicsRequestTopic) (ch *configChange, attributes map[string]string, err error) {
	if internalTopic(in.Topic) {
		return nil, nil, refuse(code.InvalidRequest, "%s is an internal topic of Kafka, and MetaQ keeps that state elsewhere", in.Topic)
	}
	count, invalid := r.partitionCount(in)
	ch = &configChange{topic: name, partitions: count, creating: true}
	last := map[string]int{} // of a repeated setting, Kafka checks only the last value
	for i, config := range in.Configs {
		last[config.Name] = i
	}
	for i, config := range in.Configs {
		if config.Value == nil {
			return nil, nil, refuse(code.InvalidConfig, "the value of %.100q is null", config.Name)
		}
		if last[config.Name] == i {
			ch.edits = append(ch.edits, configEdit{config.Name, kmsg.IncrementalAlterConfigOpSet, *config.Value})
		}
	}
	attributes, err = r.attributesOf(ch)
	return ch, attributes, cmp.Or(err, invalid)
}

func (c *call) partitionCount(in *kmsg.CreateTopicsRequestTopic) (int32, error) {
	const text = "the replication factor is %d, and all topics have %d replicas here"
	switch factor := c.replicationFactor(); {
	case len(in.ReplicaAssignment) > 0:
		return int32(len(in.ReplicaAssignment)), c.checkAssignment(in)
	case in.ReplicationFactor == 0 || in.ReplicationFactor < -1:
		return 0, refuse(code.InvalidReplicationFactor, text, in.ReplicationFactor, factor)
	case in.NumPartitions == 0 || in.NumPartitions < -1:
		return 0, refuse(code.InvalidPartitions, "a topic has at least one partition, not %d", in.NumPartitions)
	case in.ReplicationFactor > factor:
		return 0, refuse(code.InvalidReplicationFactor, text, in.ReplicationFactor, factor)
	case in.NumPartitions == -1:
		return c.server.catalog.Config().DefaultQueues, nil
	}
	return in.NumPartitions, nil
}

func (c *call) checkAssignment(in *kmsg.CreateTopicsRequestTopic) error {
	if in.NumPartitions != -1 || in.ReplicationFactor != -1 {
		return refuse(code.InvalidRequest, "with a list of replicas, the number of partitions and the replication factor are -1")
	}
	lists, seen := make([][]int32, len(in.ReplicaAssignment)), make([]bool, len(in.ReplicaAssignment))
	for _, p := range in.ReplicaAssignment {
		if p.Partition < 0 || int(p.Partition) >= len(lists) || seen[p.Partition] {
			return refuse(code.InvalidReplicaAssignment, "the list of replicas has to name each partition from 0 to %d once", len(lists)-1)
		}
		lists[p.Partition], seen[p.Partition] = p.Replicas, true
	}
	return c.checkReplicas(lists)
}

// checkReplicas checks the form of the replicas of some partitions. The brokers do not count, because the shards place partitions.
func (c *call) checkReplicas(lists [][]int32) error {
	factor := int(c.replicationFactor())
	for _, list := range lists {
		if len(list) == 0 || len(list) > factor || len(list) != len(lists[0]) {
			return refuse(code.InvalidReplicaAssignment, "all partitions need the same number of replicas, from 1 to %d", factor)
		}
		if sorted := slices.Compact(slices.Sorted(slices.Values(list))); len(sorted) < len(list) || sorted[0] < 0 {
			return refuse(code.InvalidReplicaAssignment, "the replicas %v are not different brokers", list)
		}
	}
	return nil
}

// recordRefusal keeps sends from creating a topic without the settings that were asked for.
func (r creation) recordRefusal(name string, in *kmsg.CreateTopicsRequestTopic, err error) {
	switch ofTopic.codeOf(err) {
	case code.TopicAlreadyExists, ofTopic.denied, ofTopic.unavailable:
	default:
		if len(in.Configs) > 0 && !r.dryRun && len(r.refused) < admin.MaxRefusals {
			r.refused[name] = shortText(err.Error())
			r.server.log.Warn("the creation of a topic is refused, and no send will create it without its settings",
				"topic", in.Topic, "for", admin.RefusalTime.String(), "client", shortText(r.clientID), "error", r.refused[name])
		}
	}
}

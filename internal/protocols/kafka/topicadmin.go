package kafka

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/metaqio/metaq/internal/broker/admin"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/protocols/kafka/code"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/usecases/manage"
)

var errAssignment = refuse(code.InvalidReplicaAssignment, "MetaQ places partitions on its shards by itself: give their number, and no replicas")

// replicationFactor returns the number of voters of a shard.
func (c *call) replicationFactor() int16 {
	voters, _ := c.server.opts.Voters(c.control())
	return int16(max(len(voters), 1))
}

func (c *call) createTopics(in *kmsg.CreateTopicsRequest, out *kmsg.CreateTopicsResponse) {
	for i := range in.Topics {
		answer := extend(&out.Topics)
		answer.Topic = in.Topics[i].Topic
		r, err := c.createTopic(&in.Topics[i], in.ValidateOnly)
		answer.ErrorCode, answer.ErrorMessage = c.explain(ofTopic, err)
		if err != nil {
			continue
		}
		created := topic{Topic: entry.Topic{Name: r.Topic, Attributes: r.Attributes}}
		if row, ok := c.server.catalog.Topic(r.Topic); ok {
			created.Topic = row
			answer.TopicID = created.id()
		}
		answer.NumPartitions, answer.ReplicationFactor = r.Count, c.replicationFactor()
		for _, v := range c.topicValues(r.Attributes, r.Count) {
			answer.Configs = append(answer.Configs, kmsg.CreateTopicsResponseTopicConfig{Name: v.name, Value: &v.value, ReadOnly: v.readOnly, Source: int8(v.source)})
		}
	}
}

func (c *call) createTopic(in *kmsg.CreateTopicsRequestTopic, dryRun bool) (r admin.PartitionRequest, err error) {
	r = admin.PartitionRequest{Count: in.NumPartitions, DryRun: dryRun}
	if r.Topic, err = c.topicName(in.Topic); err != nil {
		return r, err
	}
	if r.Count == -1 {
		r.Count = c.server.catalog.Config().DefaultQueues
	}
	switch factor := c.replicationFactor(); {
	case len(in.ReplicaAssignment) > 0:
		return r, errAssignment
	case r.Count < 1:
		return r, refuse(code.InvalidPartitions, "a topic has at least one partition, not %d", r.Count)
	case in.ReplicationFactor > factor || in.ReplicationFactor == 0 || in.ReplicationFactor < -1:
		return r, refuse(code.InvalidReplicationFactor, "the replication factor is %d, and all topics have %d replicas here", in.ReplicationFactor, factor)
	}
	values := map[string]*string{}
	for _, config := range in.Configs {
		values[config.Name] = config.Value
	}
	if r.Attributes, err = c.attributesOf(&configChange{name: r.Topic, partitions: r.Count, values: values, creating: true}); err != nil {
		return r, err
	}
	return r, c.server.opts.Manage.CreatePartitionedTopic(c.ctx, c.caller, r)
}

func (c *call) createPartitions(in *kmsg.CreatePartitionsRequest, out *kmsg.CreatePartitionsResponse) {
	for _, t := range in.Topics {
		name, err := c.topicName(t.Topic)
		if err == nil && len(t.Assignment) > 0 {
			err = errAssignment
		}
		if err == nil {
			err = c.server.opts.Manage.AddPartitions(c.ctx, c.caller, admin.PartitionRequest{Topic: name, Count: t.Count, DryRun: in.ValidateOnly})
		}
		answer := extend(&out.Topics)
		answer.Topic = t.Topic
		answer.ErrorCode, answer.ErrorMessage = c.explain(ofNewPartitions, err)
	}
}

var ofNewPartitions = dialect{code.TopicAuthorizationFailed, code.InvalidConfig, code.RequestTimedOut, map[refusal.Reason]code.Code{
	refusal.Conflict: code.ReassignmentInProgress, refusal.InvalidQueue: code.InvalidPartitions,
}}

func (c *call) deleteTopics(in *kmsg.DeleteTopicsRequest, out *kmsg.DeleteTopicsResponse) {
	for _, kafka := range in.TopicNames {
		name, err := c.topicName(kafka)
		if err == nil {
			err = c.server.opts.Manage.DeleteTopic(c.ctx, c.caller, name)
		}
		answer := extend(&out.Topics)
		answer.Topic = &kafka
		answer.ErrorCode, answer.ErrorMessage = c.explain(ofDeletion, err)
	}
}

var ofDeletion = dialect{code.TopicAuthorizationFailed, code.InvalidRequest, code.RequestTimedOut, nil}

func (c *call) deleteRecords(in *kmsg.DeleteRecordsRequest, out *kmsg.DeleteRecordsResponse) {
	for _, t := range in.Topics {
		answer, found := extend(&out.Topics), c.findTopic(t.Topic, admission.Delete)
		answer.Topic = t.Topic
		for _, p := range t.Partitions {
			part := extend(&answer.Partitions)
			part.Partition, part.LowWatermark = p.Partition, -1
			part.ErrorCode = c.fail(ofPartition, c.deleteBefore(found, p.Offset, part))
		}
	}
}

func (c *call) deleteBefore(t *topic, offset int64, out *kmsg.DeleteRecordsResponseTopicPartition) error {
	at, err := c.locateHere(t, out.Partition)
	if err != nil {
		return err
	}
	first, err := c.server.opts.Manage.DeleteMessages(c.ctx, c.caller, at.Topic, manage.QueueOffset{Shard: at.shard, Queue: at.Queue, Offset: offset})
	if err == nil {
		out.LowWatermark = int64(first)
	}
	return err
}

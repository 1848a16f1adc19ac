package kafka

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/protocols/kafka/code"
)

// Replicas and leaders belong to shards, so no request can move those of one partition. A request for what is already so is answered as
// Kafka answers it, and any other is refused.

// The kinds of elections.
const preferredElection, uncleanElection = 0, 1

// shardPlacements is the result of describeShards.
type shardPlacements = map[string]kmsg.MetadataResponseTopicPartition

// listReassignments lists none, because none can begin. Kafka's tool asks whenever it describes a topic.
func (c *call) listReassignments(_ *kmsg.ListPartitionReassignmentsRequest, out *kmsg.ListPartitionReassignmentsResponse) {
	out.ErrorCode, out.ErrorMessage = c.explain(ofCluster, c.server.catalog.Admit(c.caller, admission.Lookup, admission.Cluster.Any()))
}

func (c *call) alterReassignments(in *kmsg.AlterPartitionAssignmentsRequest, out *kmsg.AlterPartitionAssignmentsResponse) {
	out.AllowReplicationFactorChange = in.AllowReplicationFactorChange
	if err := c.server.catalog.Admit(c.caller, admission.Operate, admission.Cluster.Any()); err != nil {
		c.refuseAll(in, out, err)
		return
	}
	shards := c.describeShards(c.brokers())
	for _, t := range in.Topics {
		answer, found := extend(&out.Topics), c.findTopic(t.Topic, admission.Lookup)
		answer.Topic = t.Topic
		for _, p := range t.Partitions {
			at, err := c.locate(found, p.Partition)
			if err == nil && p.Replicas == nil { // a cancellation
				err = code.NoReassignmentInProgress
			} else if err == nil && (len(p.Replicas) == 0 || !slices.Equal(p.Replicas, shards[at.shard].Replicas)) {
				err = errReassignment
			}
			part := extend(&answer.Partitions)
			part.Partition = p.Partition
			part.ErrorCode, part.ErrorMessage = c.explainAndLog(ofTopic, err)
		}
	}
}

func (c *call) electLeaders(in *kmsg.ElectLeadersRequest, out *kmsg.ElectLeadersResponse) {
	err := c.server.catalog.Admit(c.caller, admission.Operate, admission.Cluster.Any())
	if err == nil && in.ElectionType != preferredElection && in.ElectionType != uncleanElection {
		err = refuse(code.InvalidRequest, "there is no type %d of elections", in.ElectionType)
	}
	if err != nil {
		c.refuseAll(in, out, err)
		return
	}
	shards, topics, all := c.describeShards(c.brokers()), in.Topics, in.Topics == nil
	if all {
		for _, name := range c.visibleTopics() {
			topics = append(topics, kmsg.ElectLeadersRequestTopic{Topic: name})
		}
	}
	for _, t := range topics {
		found := c.findTopic(t.Topic, admission.Lookup)
		for p := int32(0); all && p < found.table.Len(); p++ {
			t.Partitions = append(t.Partitions, p)
		}
		if err := c.reserve(len(t.Partitions)); err != nil {
			out.ErrorCode = c.fail(ofCluster, err)
			return
		}
		answer := extend(&out.Topics)
		answer.Topic = t.Topic
		for _, p := range t.Partitions {
			err := c.checkElection(found, p, in.ElectionType, shards)
			if all && ofTopic.codeOf(err) == code.ElectionNotNeeded {
				continue
			}
			part := extend(&answer.Partitions)
			part.Partition = p
			part.ErrorCode, part.ErrorMessage = c.explainAndLog(ofTopic, err)
		}
	}
}

// checkElection returns why a partition gets no new leader. Kafka's preferred leader is the first replica.
func (c *call) checkElection(t *topic, partition int32, kind int8, shards shardPlacements) error {
	at, err := c.locate(t, partition)
	switch now := shards[at.shard]; {
	case err != nil:
		return err
	case len(now.Replicas) > 0 && (kind == uncleanElection || now.Leader == now.Replicas[0]): // a shard without a leader shows no replicas
		return code.ElectionNotNeeded
	case kind == uncleanElection:
		return errUnclean
	}
	return errElection
}

package kafka

import (
	"cmp"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/leader"
	"github.com/metaqio/metaq/internal/protocols/kafka/code"
	"github.com/metaqio/metaq/internal/protocols/kafka/coordinator"
)

func (c *call) offsetDelete(in *kmsg.OffsetDeleteRequest, out *kmsg.OffsetDeleteResponse) {
	groups, name, err := c.coordinated(in.Group, admission.ChangeOffsets)
	var d coordinator.Description
	var all committed
	if err == nil {
		switch d = c.describe(groups, name); {
		case d.State == "":
			err = code.GroupIDNotFound
		case d.ProtocolType != coordinator.ConsumerProtocol:
			err = code.NonEmptyGroup
		default:
			all, err = c.committedIn(name, c.server.gateway.Shards())
		}
	}
	out.ErrorCode = c.fail(ofGroup, err)
	if err != nil {
		return
	}
	for _, t := range in.Topics {
		answer, found := extend(&out.Topics), c.findTopic(t.Topic, admission.ReadProgress)
		answer.Topic = t.Topic
		result := c.fail(ofOffset, c.deleteOffsets(name, found, t.Partitions, all))
		for _, p := range t.Partitions {
			part := extend(&answer.Partitions)
			part.Partition, part.ErrorCode = p.Partition, result
			if _, ok := found.table.Queue(p.Partition); !ok && found.err == nil {
				part.ErrorCode = c.fail(ofOffset, code.UnknownTopicOrPartition)
			}
		}
	}
}

// deleteOffsets deletes a group's offsets in partitions of a topic, and removes them from all.
func (c *call) deleteOffsets(group string, t *topic, named []kmsg.OffsetDeleteRequestTopicPartition, all committed) error {
	if t.err != nil {
		return t.err
	}
	if c.server.catalog.Subscribes(group, t.Name) {
		return code.GroupSubscribedToTopic
	}
	rest, queues := all[t.Name], map[string][]int32{}
	for _, p := range named {
		if q, ok := t.table.Queue(p.Partition); ok && rest[q] != nil {
			queues[q.Shard] = append(queues[q.Shard], q.ID)
			delete(rest, q)
		}
	}
	if len(queues) > 0 && len(rest) == 0 { // the group no longer consumes the topic, so it has no lag there
		return c.server.opts.Manage.DeleteOffsets(c.ctx, c.caller, group, t.Name, "")
	}
	_, errs := leader.Each(slices.Collect(maps.Keys(queues)), func(shard string) (done struct{}, _ error) {
		return done, c.server.opts.Manage.DeleteQueueOffsets(c.ctx, c.caller, group, t.Name, shard, queues[shard])
	})
	return cmp.Or(errs...)
}

package kafka

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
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
		answer, result := extend(&out.Topics), c.fail(ofOffset, c.deleteOffsets(name, &t, all))
		answer.Topic = t.Topic
		for _, p := range t.Partitions {
			answer.Partitions = append(answer.Partitions, kmsg.OffsetDeleteResponseTopicPartition{Partition: p.Partition, ErrorCode: result})
		}
	}
}

// deleteOffsets deletes a group's offsets in a whole topic, so the request must name every partition that has an offset.
func (c *call) deleteOffsets(group string, in *kmsg.OffsetDeleteRequestTopic, all committed) error {
	t := c.findTopic(in.Topic, admission.ReadProgress)
	if t.err != nil {
		return t.err
	}
	if c.server.catalog.Subscribes(group, t.Name) {
		return code.GroupSubscribedToTopic
	}
	rest := all[t.Name]
	had := len(rest)
	for _, p := range in.Partitions {
		q, ok := t.table.Queue(p.Partition)
		if !ok {
			return code.UnknownTopicOrPartition
		}
		delete(rest, q)
	}
	switch len(rest) {
	case had:
		return nil
	case 0:
		return c.server.opts.Manage.DeleteOffsets(c.ctx, c.caller, group, t.Name, "")
	}
	return refusal.New(refusal.InvalidParameter, "the offsets of a group are deleted for all partitions of topic %s together", in.Topic)
}

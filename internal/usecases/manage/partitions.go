package manage

import (
	"context"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admin"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/state/partitions"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/message"
)

var createPartitionedOp = defineChange("create-partitioned-topic", func(ctx context.Context, s Shard, r admin.PartitionRequest) (done struct{}, _ error) {
	if _, exists := s.CatalogTopic(r.Topic); exists {
		return done, refusal.New(refusal.Conflict, "topic %s exists already", r.Topic)
	}
	return done, WithDefaultReason(s.admin().SetPartitions(ctx, &r), refusal.InvalidParameter)
})

// CreatePartitionedTopic creates a topic with a number of queues in all shards together. The reason Conflict says that it exists.
func (m *Service) CreatePartitionedTopic(ctx context.Context, c *broker.Caller, r admin.PartitionRequest) error {
	_, err := createPartitionedOp.Admitted(ctx, m, c, admission.Create, admission.Topic.Named(r.Topic), m.Control(), r)
	return err
}

var rememberRefusalsOp = Define("remember-refused-topics", func(ctx context.Context, s Shard, in map[string]string) (struct{}, error) {
	return struct{}{}, s.admin().RememberRefusals(ctx, in)
})

// RememberRefusals is [admin.Admin.RememberRefusals] for a caller that may create those topics.
func (m *Service) RememberRefusals(ctx context.Context, c *broker.Caller, reasons map[string]string) error {
	for name := range reasons {
		if err := m.Admit(c, admission.Create, admission.Topic.Named(name)); err != nil {
			return err
		}
	}
	_, err := rememberRefusalsOp.On(ctx, m, c, m.Control(), reasons)
	return err
}

var addPartitionsOp = defineChange("add-partitions", func(ctx context.Context, s Shard, r admin.PartitionRequest) (done struct{}, _ error) {
	if _, err := s.topicOn(r.Topic, ""); err != nil {
		return done, err
	}
	return done, WithDefaultReason(s.admin().SetPartitions(ctx, &r), refusal.InvalidParameter)
})

// AddPartitions adds queues to a topic until it has a number of partitions.
func (m *Service) AddPartitions(ctx context.Context, c *broker.Caller, r admin.PartitionRequest) error {
	_, err := addPartitionsOp.Admitted(ctx, m, c, admission.Change, admission.Topic.Named(r.Topic), m.Control(), r)
	return err
}

var deleteMessagesOp = Define("delete-messages", func(ctx context.Context, s Shard, in Named[QueueOffset]) (message.QueueOffset, error) {
	return s.admin().DeleteMessages(ctx, in.Name, in.Request.Queue, message.QueueOffset(in.Request.Offset))
})

// DeleteMessages deletes the messages of a queue before an offset, or all for -1, and returns the queue's first offset.
func (m *Service) DeleteMessages(ctx context.Context, c *broker.Caller, topic string, before QueueOffset) (message.QueueOffset, error) {
	return deleteMessagesOp.Admitted(ctx, m, c, admission.Delete, admission.Topic.Named(topic), before.Shard,
		Named[QueueOffset]{topic, before})
}

// numberQueues adds the partition numbers that Kafka's clients know.
func numberQueues(queues []Queue, table partitions.Table) {
	for i := range queues {
		if n, ok := table.Partition(partitions.Queue{Shard: queues[i].Shard, ID: queues[i].Queue}); ok {
			queues[i].Partition = &n
		}
	}
}

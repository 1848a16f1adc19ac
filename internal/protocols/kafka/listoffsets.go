package kafka

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/gateway"
	"github.com/metaqio/metaq/internal/protocols/kafka/code"
)

// The times by which ListOffsets asks for the ends of a partition.
const latest, earliest = -1, -2

func (c *call) listOffsets(in *kmsg.ListOffsetsRequest, out *kmsg.ListOffsetsResponse) {
	ctx, cancel := c.frame.WaitContext() // a search by time may take long
	defer cancel()
	mentions := map[partitionKey]int{}
	for _, t := range in.Topics {
		for _, p := range t.Partitions {
			mentions[partitionKey{t.Topic, p.Partition}]++
		}
	}
	for _, t := range in.Topics {
		answer, found := extend(&out.Topics), c.findTopic(t.Topic, admission.Lookup)
		answer.Topic = t.Topic
		for _, p := range t.Partitions {
			part, err := extend(&answer.Partitions), errRepeatedPartition
			part.Partition = p.Partition
			if mentions[partitionKey{t.Topic, p.Partition}] == 1 {
				err = c.findOffset(ctx, found, p.Timestamp, part)
			}
			part.ErrorCode = c.fail(ofPartition, err)
		}
	}
}

var errRepeatedPartition = refuse(code.InvalidRequest, "the request names the partition more than once")

func (c *call) findOffset(ctx context.Context, t *topic, ms int64, out *kmsg.ListOffsetsResponseTopicPartition) error {
	at, err := c.locateHere(t, out.Partition)
	switch {
	case err != nil:
		return err
	case ms == latest || ms == earliest:
		offset, err := c.session.Seek(ctx, at.shard, gateway.Seek{Topic: at.Topic, Queue: at.Queue, End: ms == latest})
		if err == nil {
			out.Offset = int64(offset)
		}
		return err
	case ms < 0:
		return code.UnsupportedVersion
	}
	born, err := c.session.FindBorn(ctx, at.shard, gateway.Seek{Topic: at.Topic, Queue: at.Queue, Time: ms})
	if err == nil && born.Offset >= 0 {
		out.Offset, out.Timestamp = int64(born.Offset), born.Time
	}
	return err
}

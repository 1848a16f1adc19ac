package kafka

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/metaqio/metaq/internal/broker/admin"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/gateway"
	"github.com/metaqio/metaq/internal/protocols/kafka/code"
	"github.com/metaqio/metaq/internal/storage/view/queue"
)

// The times by which ListOffsets asks for the ends of a partition.
const latest, earliest = -1, -2

// specialTimes has the other negative times, each with the first version of ListOffsets that has it. The archive is what Kafka calls tiered
// storage.
var specialTimes = map[int64]struct {
	since  int16
	offset admin.SpecialOffset
}{
	-3: {7, admin.LargestTime},
	-4: {8, admin.FirstLocal},
	-5: {9, admin.LastArchived},
	-6: {11, admin.FirstUnarchived},
}

func (c *call) listOffsets(in *kmsg.ListOffsetsRequest, out *kmsg.ListOffsetsResponse) {
	ctx, cancel := c.frame.ContextUntilDisconnect() // a search by time may take long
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
			key := partitionKey{t.Topic, p.Partition}
			times := mentions[key]
			if times == 0 { // it has its answer
				continue
			}
			delete(mentions, key)
			part, err := extend(&answer.Partitions), errRepeatedPartition
			part.Partition = p.Partition
			if times == 1 {
				err = c.findOffset(ctx, found, in, p.Timestamp, part)
			}
			part.ErrorCode = c.fail(ofPartition, err)
		}
	}
}

var errRepeatedPartition = refuse(code.InvalidRequest, "the request names the partition more than once")

func (c *call) findOffset(ctx context.Context, t *topic, in *kmsg.ListOffsetsRequest, ms int64, out *kmsg.ListOffsetsResponseTopicPartition) error {
	version, committed := in.Version, in.IsolationLevel == readCommitted
	special, isSpecial := specialTimes[ms]
	if ms < earliest && (!isSpecial || version < special.since) {
		return refuse(code.UnsupportedVersion, "version %d of ListOffsets does not have the special timestamp %d", version, ms)
	}
	at, err := c.locateHere(t, out.Partition)
	if err != nil {
		return err
	}
	found := queue.Found{Time: -1}
	switch {
	case isSpecial:
		found, err = c.session.FindSpecial(ctx, at.shard, at.Topic, at.Queue, special.offset)
	case ms < 0:
		found.Offset, err = c.session.Seek(ctx, at.shard, gateway.Seek{Topic: at.Topic, Queue: at.Queue, End: ms == latest, Stable: committed})
		if err == nil {
			c.server.starts.recordEnd(c.clientKey(), at, found.Offset)
		}
	default:
		found, err = c.session.FindTime(ctx, at.shard, gateway.Seek{Topic: at.Topic, Queue: at.Queue, Time: ms})
	}
	if err == nil && committed && found.Time >= 0 && found.Offset >= 0 { // a search finds nothing behind the stable end
		stable, failed := c.session.Seek(ctx, at.shard, gateway.Seek{Topic: at.Topic, Queue: at.Queue, End: true, Stable: true})
		if failed != nil || found.Offset >= stable {
			return failed
		}
	}
	if err == nil && found.Offset >= 0 {
		out.Offset, out.Timestamp = int64(found.Offset), found.Time
	}
	return err
}

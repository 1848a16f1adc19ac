package kafka

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/delivery/pulling"
	"github.com/metaqio/metaq/internal/protocols/kafka/code"
	"github.com/metaqio/metaq/internal/protocols/kafka/coordinator"
	"github.com/metaqio/metaq/internal/usecases/kafkatxn"
)

// txnOffsetCommit is checked like an OffsetCommit, by the group's coordinator and by the shards. The transaction then keeps the offsets.
func (c *call) txnOffsetCommit(in *kmsg.TxnOffsetCommitRequest, out *kmsg.TxnOffsetCommitResponse) {
	plain, answers := asOffsetCommit(in), kmsg.NewPtrOffsetCommitResponse()
	c.commitInTransaction(in, plain, answers)
	for _, t := range answers.Topics {
		answer := extend(&out.Topics)
		answer.Topic = t.Topic
		for _, p := range t.Partitions {
			answer.Partitions = append(answer.Partitions, kmsg.TxnOffsetCommitResponseTopicPartition(p))
		}
	}
}

func asOffsetCommit(in *kmsg.TxnOffsetCommitRequest) *kmsg.OffsetCommitRequest {
	plain := kmsg.NewPtrOffsetCommitRequest()
	for _, t := range in.Topics {
		topic := extend(&plain.Topics)
		topic.Topic = t.Topic
		for _, p := range t.Partitions {
			part := extend(&topic.Partitions)
			part.Partition, part.Offset, part.LeaderEpoch, part.Metadata = p.Partition, p.Offset, p.LeaderEpoch, p.Metadata
		}
	}
	return plain
}

func (c *call) commitInTransaction(in *kmsg.TxnOffsetCommitRequest, plain *kmsg.OffsetCommitRequest, out *kmsg.OffsetCommitResponse) {
	groups, name, err := c.coordinated(in.Group, admission.Commit)
	if denied := c.server.catalog.Admit(c.caller, admission.Send, admission.TransactionalID.Named(in.TransactionalID)); denied != nil {
		err = transactionError(denied, false)
	}
	plan := c.planCommit(plain, out, err)
	if len(plan.located) == 0 {
		return
	}
	// As in Kafka, the transaction is checked first. A refused request then creates no group.
	if result := c.inTransaction(in, func(t *kafkatxn.Coordinator, r kafkatxn.Request, mustBeOpen bool) error {
		_, err := t.AddShards(c.ctx, r, nil, mustBeOpen)
		return err
	}); result != 0 {
		plan.finish(result)
		return
	}
	ref := coordinator.Ref{Group: name, MemberID: in.MemberID, InstanceID: orEmpty(in.InstanceID), Generation: in.Generation, Transactional: true}
	ref.Partitions = c.partitionsOf(plain)
	defer c.server.useGroup(c.ctx, name)()
	var wasReset bool
	err = groups.Commit(c.ctx, ref, func(ctx context.Context, byMember bool) {
		wasReset = c.commitAll(ctx, &plan, pulling.SetRequest{Group: name, ByMember: byMember, DryRun: true})
		c.addOffsets(ctx, in, name, &plan)
	})
	if wasReset {
		groups.Evict(name, in.MemberID)
	}
	if _, exists := c.server.catalog.Group(name); errors.Is(err, code.StaleMemberEpoch) || !exists && errors.Is(err, code.UnknownMemberID) {
		err = code.IllegalGeneration
	}
	plan.finish(c.fail(ofCommit, err))
}

// addOffsets adds those offsets to the transaction that the shards have accepted.
func (c *call) addOffsets(ctx context.Context, in *kmsg.TxnOffsetCommitRequest, group string, plan *commitPlan) {
	var offsets []kafkatxn.Offset
	var codes []*int16
	for shard, s := range plan.shards {
		for queue, i := range s.index {
			o := &s.offsets[i]
			if *s.codes[i] == 0 {
				offsets, codes = append(offsets, kafkatxn.Offset{
					Partition: kafkatxn.Partition{Topic: o.Topic, Shard: shard, Queue: o.Queue}, TopicID: queue.TopicID,
					Group: group, Member: in.MemberID, Offset: o.Offset, LeaderEpoch: o.LeaderEpoch, Metadata: []byte(o.Metadata),
				}), append(codes, s.codes[i])
			}
		}
	}
	if len(offsets) == 0 {
		return
	}
	result := c.inTransaction(in, func(t *kafkatxn.Coordinator, r kafkatxn.Request, mustBeOpen bool) error {
		return t.AddOffsets(ctx, r, offsets, mustBeOpen)
	})
	for _, errorCode := range codes {
		*errorCode = result
	}
}

// inTransaction runs a step of a request at the coordinator of transactions, and returns its code.
func (c *call) inTransaction(in *kmsg.TxnOffsetCommitRequest, step func(_ *kafkatxn.Coordinator, _ kafkatxn.Request, mustBeOpen bool) error) int16 {
	transactions, err := c.transactions()
	if err == nil {
		err = step(transactions, c.transactionRequest(in.TransactionalID, in.ProducerID, in.ProducerEpoch), in.Version < implicitOffsetsVersion)
	}
	if errors.Is(transactionError(err, false), code.ConcurrentTransactions) { // older clients repeat this request only after codes for groups
		err = code.CoordinatorLoadInProgress
	}
	return c.fail(ofTransaction, orAbortable(transactionError(err, false), in.Version >= abortableOffsetsVersion))
}

// unstableOffsets returns the partitions in which a transaction may be about to commit an offset of a group, if the client asks for that.
func (c *call) unstableOffsets(group string, requireStable bool) (map[kafkatxn.Partition]int, error) {
	if !requireStable {
		return nil, nil
	}
	transactions, err := c.transactions()
	if err != nil {
		return nil, err
	}
	return transactions.ConfirmedUnstable(c.ctx, group)
}

package kafka

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"unicode/utf16"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/delivery/pulling"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/leader"
	"github.com/metaqio/metaq/internal/protocols/kafka/code"
	"github.com/metaqio/metaq/internal/protocols/kafka/coordinator"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/message"
)

// ofOffset maps refusals to codes for one partition of a group. After its code for a shard that is down, clients ask the same coordinator
// again.
var (
	ofOffset = dialect{code.TopicAuthorizationFailed, code.InvalidRequest, code.CoordinatorLoadInProgress, map[refusal.Reason]code.Code{
		refusal.MessageIllegal: code.OffsetMetadataTooLarge,
	}}
	ofCommit = dialect{code.GroupAuthorizationFailed, code.InvalidGroupID, code.CoordinatorLoadInProgress, map[refusal.Reason]code.Code{
		refusal.Conflict: code.UnknownMemberID, refusal.GroupNotFound: code.GroupAuthorizationFailed,
	}}
)

// maxMetadata is the default of Kafka's offset.metadata.max.bytes. Kafka compares it with the length of a Java string.
const maxMetadata = 4096

func checkMetadata(metadata string) error {
	if len(metadata) <= maxMetadata {
		return nil
	}
	length := 0
	for _, r := range metadata {
		length += utf16.RuneLen(r)
	}
	if length > maxMetadata {
		return refuse(code.OffsetMetadataTooLarge, "the metadata of a commit has %d characters, the limit is %d", length, maxMetadata)
	}
	return nil
}

// commitPlan says where the partitions of a commit are stored. Its pointers are to the codes in the response.
type commitPlan struct {
	shards   map[string]*shardCommit
	located  []*int16          // of all partitions that exist
	replaced map[*int16]*int16 // of a partition that is named again: the code of its first mention
}

// shardCommit is the part of a commit that one shard stores.
type shardCommit struct {
	offsets []pulling.QueueOffset
	codes   []*int16
	index   map[broker.QueueRef]int // in both lists
}

func (p *commitPlan) add(at partitionLocation, in *kmsg.OffsetCommitRequestTopicPartition, result *int16) {
	o := pulling.QueueOffset{Topic: at.Topic, Queue: at.Queue, Offset: message.QueueOffset(in.Offset), Metadata: orEmpty(in.Metadata)}
	if in.LeaderEpoch != entry.NoEpoch {
		o.LeaderEpoch = &in.LeaderEpoch
	}
	s := p.shards[at.shard]
	if s == nil {
		s = &shardCommit{index: map[broker.QueueRef]int{}}
		p.shards[at.shard] = s
	}
	if i, again := s.index[at.QueueRef]; again {
		s.offsets[i], p.replaced[result] = o, s.codes[i]
		return
	}
	s.index[at.QueueRef], s.offsets, s.codes = len(s.offsets), append(s.offsets, o), append(s.codes, result)
}

func (c *call) offsetCommit(in *kmsg.OffsetCommitRequest, out *kmsg.OffsetCommitResponse) {
	groups, name, err := c.coordinated(in.Group, admission.Commit)
	plan := c.planCommit(in, out, err)
	if len(plan.located) == 0 {
		return
	}
	var wasReset bool
	ref := coordinator.Ref{Group: name, MemberID: in.MemberID, InstanceID: orEmpty(in.InstanceID), Generation: in.Generation}
	ref.Partitions, ref.NoEpochs = c.partitionsOf(in), in.Version < 9
	done := c.server.useGroup(c.ctx, name)
	defer done()
	err = groups.Commit(c.ctx, ref, func(ctx context.Context, byMember bool) {
		wasReset = c.commitAll(ctx, &plan, pulling.SetRequest{Group: name, ByMember: byMember})
	})
	if wasReset {
		groups.Evict(name, in.MemberID)
	}
	if _, exists := c.server.catalog.Group(name); !exists && errors.Is(err, code.UnknownMemberID) {
		err = code.IllegalGeneration
		if in.Version >= 9 {
			err = code.GroupIDNotFound
		}
	}
	plan.finish(c.fail(ofCommit, err))
}

// finish completes the response. refused is the code for all partitions, if it is not 0.
func (p *commitPlan) finish(refused int16) {
	for result, stored := range p.replaced {
		*result = *stored
	}
	for _, result := range p.located {
		*result = cmp.Or(refused, *result)
	}
}

// commitAll is commitAt for all shards of a plan.
func (c *call) commitAll(ctx context.Context, plan *commitPlan, r pulling.SetRequest) (wasReset bool) {
	resets, _ := leader.Each(slices.Collect(maps.Keys(plan.shards)), func(shard string) (bool, error) {
		own := r
		own.Offsets = plan.shards[shard].offsets
		return c.commitAt(ctx, shard, &own, plan.shards[shard].codes), nil
	})
	return slices.Contains(resets, true)
}

// planCommit makes the response, and groups the partitions by shard unless the whole request is refused.
func (c *call) planCommit(in *kmsg.OffsetCommitRequest, out *kmsg.OffsetCommitResponse, refused error) commitPlan {
	plan, refusedCode := commitPlan{shards: map[string]*shardCommit{}, replaced: map[*int16]*int16{}}, c.fail(ofCommit, refused)
	for _, t := range in.Topics {
		answer, found := extend(&out.Topics), &topic{err: refused}
		answer.Topic, answer.Partitions = t.Topic, make([]kmsg.OffsetCommitResponseTopicPartition, len(t.Partitions))
		if refused == nil {
			found = c.findTopic(t.Topic, admission.Commit)
		}
		for i := range t.Partitions {
			p, part := &t.Partitions[i], &answer.Partitions[i]
			at, err := c.locate(found, p.Partition)
			if err == nil {
				plan.located, err = append(plan.located, &part.ErrorCode), checkMetadata(orEmpty(p.Metadata))
			}
			switch part.Partition = p.Partition; {
			case refused != nil:
				part.ErrorCode = refusedCode
			case err != nil:
				part.ErrorCode = c.fail(ofOffset, err)
			default:
				plan.add(at, p, &part.ErrorCode)
			}
		}
	}
	return plan
}

// commitAt stores offsets in a shard, and reports whether some were reset since the member read them.
func (c *call) commitAt(ctx context.Context, shard string, r *pulling.SetRequest, codes []*int16) (wasReset bool) {
	refusals, err := c.session.SetOffsets(ctx, shard, r)
	for i, result := range codes {
		switch {
		case err != nil:
			*result = c.fail(ofCommit, err)
		case refusals[i] == nil:
		case refusals[i].Detail == refusal.WasReset:
			*result, wasReset = c.fail(ofCommit, code.UnknownMemberID), true
		case refusals[i].Reason == refusal.NoMessage: // Kafka refuses no offset, so the log has to explain it
			c.server.log.Warn("a commit of a Kafka client is refused", "group", r.Group, "error", refusals[i].Text)
			fallthrough
		default:
			*result = c.fail(ofOffset, refusals[i])
		}
	}
	return wasReset
}

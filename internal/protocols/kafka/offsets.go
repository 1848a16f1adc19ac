package kafka

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/delivery/pulling"
	"github.com/metaqio/metaq/internal/broker/state/partitions"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/leader"
	"github.com/metaqio/metaq/internal/protocols/kafka/code"
	"github.com/metaqio/metaq/internal/protocols/kafka/coordinator"
	"github.com/metaqio/metaq/message"
)

// ofOffset maps refusals to codes for one partition of a group. After its code for a shard that is down, clients ask the same coordinator
// again.
var (
	ofOffset = dialect{code.TopicAuthorizationFailed, code.InvalidRequest, code.CoordinatorLoadInProgress, nil}
	ofCommit = dialect{code.GroupAuthorizationFailed, code.InvalidGroupID, code.CoordinatorLoadInProgress, map[refusal.Reason]code.Code{
		refusal.Conflict: code.UnknownMemberID, refusal.GroupNotFound: code.GroupAuthorizationFailed,
	}}
)

// shardCommit is the part of a commit that one shard stores.
type shardCommit struct {
	offsets []pulling.QueueOffset
	codes   []*int16
}

func (c *call) offsetCommit(in *kmsg.OffsetCommitRequest, out *kmsg.OffsetCommitResponse) {
	groups, name, err := c.coordinated(in.Group, admission.Commit)
	shards := c.planCommit(in, out, err)
	if err != nil {
		return
	}
	var wasReset bool
	ref := coordinator.Ref{Group: name, MemberID: in.MemberID, InstanceID: orEmpty(in.InstanceID), Generation: in.Generation}
	ref.Partitions = c.partitionsOf(in)
	err = groups.Commit(c.ctx, ref, func(ctx context.Context, byMember bool) {
		resets, _ := leader.Each(slices.Collect(maps.Keys(shards)), func(shard string) (bool, error) {
			return c.commitAt(ctx, shard, &pulling.SetRequest{Group: name, Offsets: shards[shard].offsets, ByMember: byMember}, shards[shard].codes), nil
		})
		wasReset = slices.Contains(resets, true)
	})
	if wasReset {
		groups.Evict(name, in.MemberID)
	}
	if err == nil {
		return
	}
	for _, s := range shards {
		for _, result := range s.codes {
			*result = c.fail(ofCommit, err)
		}
	}
}

// planCommit makes the response, and groups the partitions by shard unless the whole request is refused.
func (c *call) planCommit(in *kmsg.OffsetCommitRequest, out *kmsg.OffsetCommitResponse, refused error) map[string]*shardCommit {
	shards, refusedCode := map[string]*shardCommit{}, c.fail(ofCommit, refused)
	for _, t := range in.Topics {
		answer, found := extend(&out.Topics), &topic{err: refused}
		answer.Topic, answer.Partitions = t.Topic, make([]kmsg.OffsetCommitResponseTopicPartition, len(t.Partitions))
		if refused == nil {
			found = c.findTopic(t.Topic, admission.Commit)
		}
		for i, p := range t.Partitions {
			part := &answer.Partitions[i]
			at, err := c.locate(found, p.Partition)
			switch part.Partition = p.Partition; {
			case refused != nil:
				part.ErrorCode = refusedCode
			case err != nil:
				part.ErrorCode = c.fail(ofOffset, err)
			default:
				s := cmp.Or(shards[at.shard], new(shardCommit))
				s.offsets = append(s.offsets, pulling.QueueOffset{Topic: at.Topic, Queue: at.Queue, Offset: message.QueueOffset(p.Offset)})
				shards[at.shard], s.codes = s, append(s.codes, &part.ErrorCode)
			}
		}
	}
	return shards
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
		default:
			*result = c.fail(ofOffset, refusals[i])
		}
	}
	return wasReset
}

// committed is the offsets of a group, by MetaQ's name of the topic.
type committed map[string]map[partitions.Queue]message.QueueOffset

// committedIn reads the offsets of a group in some shards. It fails if one does not answer: a consumer would take that for "no offset".
func (c *call) committedIn(group string, shards []string) (committed, error) {
	lists, errs := leader.Each(shards, func(shard string) ([]pulling.QueueOffset, error) { return c.session.OffsetsOf(c.ctx, shard, group) })
	all := committed{}
	for i, list := range lists {
		for _, o := range list {
			if all[o.Topic] == nil {
				all[o.Topic] = map[partitions.Queue]message.QueueOffset{}
			}
			all[o.Topic][partitions.Queue{Shard: shards[i], ID: o.Queue}] = o.Offset
		}
	}
	return all, cmp.Or(errs...)
}

func (c *call) offsetFetch(in *kmsg.OffsetFetchRequest, out *kmsg.OffsetFetchResponse) {
	_, name, err := c.coordinated(in.Group, admission.ReadProgress)
	switch {
	case err == nil && in.Topics == nil:
		err = c.allOffsets(name, out)
	case err == nil:
		err = c.namedOffsets(name, in.Topics, out)
	}
	out.ErrorCode = c.fail(ofCommit, err)
	if err == nil {
		return
	}
	out.Topics = nil
	if in.Version >= 2 {
		return
	}
	for _, t := range in.Topics { // the response has no code of its own
		answer := extend(&out.Topics)
		answer.Topic = t.Topic
		for _, p := range t.Partitions {
			addOffset(answer, p, -1).ErrorCode = out.ErrorCode
		}
	}
}

func addOffset(t *kmsg.OffsetFetchResponseTopic, partition int32, offset message.QueueOffset) *kmsg.OffsetFetchResponseTopicPartition {
	p := extend(&t.Partitions)
	p.Partition, p.Offset, p.Metadata = partition, int64(offset), new("")
	return p
}

func (c *call) allOffsets(group string, out *kmsg.OffsetFetchResponse) error {
	all, err := c.committedIn(group, c.server.gateway.Shards())
	if err != nil {
		return err
	}
	for _, name := range slices.Sorted(maps.Keys(all)) {
		kafka, ok := kafkaTopic(name)
		if !ok {
			continue
		}
		found := c.findTopic(kafka, admission.ReadProgress)
		if found.err != nil && ofOffset.codeOf(found.err) == ofOffset.unavailable {
			return found.err
		}
		answer := kmsg.OffsetFetchResponseTopic{Topic: kafka}
		for partition, q := range found.table.All() {
			if offset, ok := all[name][q]; ok {
				addOffset(&answer, partition, offset)
			}
		}
		if len(answer.Partitions) > 0 {
			out.Topics = append(out.Topics, answer)
		}
	}
	return nil
}

func (c *call) namedOffsets(group string, topics []kmsg.OffsetFetchRequestTopic, out *kmsg.OffsetFetchResponse) error {
	found, shards := make([]*topic, len(topics)), map[string]bool{}
	for i, t := range topics {
		if found[i] = c.findTopic(t.Topic, admission.ReadProgress); found[i].err == nil { // the shards leave out what this refuses
			found[i].err = c.server.catalog.Admit(c.caller, admission.ReadProgress, admission.Consumption(group, found[i].Name))
		}
		for _, p := range t.Partitions {
			switch at, err := c.locate(found[i], p); {
			case err == nil:
				shards[at.shard] = true
			case ofOffset.codeOf(err) == ofOffset.unavailable:
				return err
			}
		}
	}
	all, err := c.committedIn(group, slices.Collect(maps.Keys(shards)))
	if err != nil {
		return err
	}
	for i, t := range topics {
		answer, denied := extend(&out.Topics), int16(0)
		answer.Topic = t.Topic
		if ofOffset.codeOf(found[i].err) == ofOffset.denied {
			denied = c.fail(ofOffset, found[i].err)
		}
		for _, p := range t.Partitions {
			q, _ := found[i].table.Queue(p)
			offset, ok := all[found[i].Name][q]
			if !ok {
				offset = -1
			}
			addOffset(answer, p, offset).ErrorCode = denied
		}
	}
	return nil
}

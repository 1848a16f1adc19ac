package kafka

import (
	"cmp"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/delivery/pulling"
	"github.com/metaqio/metaq/internal/broker/state/partitions"
	"github.com/metaqio/metaq/internal/leader"
	"github.com/metaqio/metaq/internal/protocols/kafka/code"
	"github.com/metaqio/metaq/internal/protocols/kafka/coordinator"
	"github.com/metaqio/metaq/internal/usecases/kafkatxn"
)

type (
	fetchedOffsets = kmsg.OffsetFetchResponseGroupTopic
	fetchedOffset  = kmsg.OffsetFetchResponseGroupTopicPartition
)

// committed is the commits of a group, by MetaQ's name of the topic.
type committed map[string]map[partitions.Queue]*pulling.QueueOffset

// committedIn reads the offsets of a group in some shards. It fails if one does not answer: a consumer would take that for "no offset".
func (c *call) committedIn(group string, shards []string) (committed, error) {
	lists, errs := leader.Each(shards, func(shard string) ([]pulling.QueueOffset, error) { return c.session.OffsetsOf(c.ctx, shard, group) })
	all := committed{}
	for i, list := range lists {
		for j := range list {
			o := &list[j]
			if all[o.Topic] == nil {
				all[o.Topic] = map[partitions.Queue]*pulling.QueueOffset{}
			}
			all[o.Topic][partitions.Queue{Shard: shards[i], ID: o.Queue}] = o
		}
	}
	return all, cmp.Or(errs...)
}

func (c *call) offsetFetch(in *kmsg.OffsetFetchRequest, out *kmsg.OffsetFetchResponse) {
	if in.Version < 8 {
		c.offsetFetchOfOneGroup(in, out)
		return
	}
	for i := range in.Groups {
		topics, err := c.fetchOffsets(&in.Groups[i], in.RequireStable)
		answer := extend(&out.Groups)
		answer.Group, answer.Topics, answer.ErrorCode = in.Groups[i].Group, topics, c.fail(ofCommit, err)
	}
}

// offsetFetchOfOneGroup serves the versions that have no list of groups.
func (c *call) offsetFetchOfOneGroup(in *kmsg.OffsetFetchRequest, out *kmsg.OffsetFetchResponse) {
	group := kmsg.NewOffsetFetchRequestGroup()
	group.Group = in.Group
	if in.Topics != nil || in.Version < 2 {
		group.Topics = make([]kmsg.OffsetFetchRequestGroupTopic, len(in.Topics))
	}
	for i, t := range in.Topics {
		group.Topics[i].Topic, group.Topics[i].Partitions = t.Topic, t.Partitions
	}
	topics, err := c.fetchOffsets(&group, in.RequireStable)
	out.ErrorCode = c.fail(ofCommit, err)
	if err != nil && in.Version < 2 { // the response has no code of its own
		for _, t := range in.Topics {
			answer := extend(&topics)
			answer.Topic = t.Topic
			for _, p := range t.Partitions {
				addOffset(answer, p, nil).ErrorCode = out.ErrorCode
			}
		}
	}
	for _, t := range topics {
		answer := extend(&out.Topics)
		answer.Topic = t.Topic
		for _, p := range t.Partitions {
			answer.Partitions = append(answer.Partitions, kmsg.OffsetFetchResponseTopicPartition(p))
		}
	}
}

// fetchOffsets returns the commits of one group, in all versions.
func (c *call) fetchOffsets(in *kmsg.OffsetFetchRequestGroup, requireStable bool) (topics []fetchedOffsets, _ error) {
	groups, name, err := c.coordinated(in.Group, admission.ReadProgress)
	if err == nil && (in.MemberID != nil || in.MemberEpoch >= 0) {
		err = groups.CheckFetch(coordinator.Ref{Group: name, MemberID: orEmpty(in.MemberID), Generation: in.MemberEpoch})
	}
	var unstable map[kafkatxn.Partition]int
	if err = cmp.Or(err, c.ctx.Err()); err == nil {
		unstable, err = c.unstableOffsets(name, requireStable)
	}
	switch {
	case err == nil && in.Topics == nil:
		topics, err = c.allOffsets(name, unstable)
	case err == nil:
		topics, err = c.namedOffsets(name, in.Topics, unstable)
	}
	if err == nil {
		err = c.reserveOffsets(topics)
	}
	if err != nil {
		return nil, err
	}
	return topics, nil
}

// reserveOffsets takes the memory for commits in a response. A short request may name a group or a partition again and again.
func (c *call) reserveOffsets(topics []fetchedOffsets) error {
	var elements, metadataBytes int
	for _, t := range topics {
		for _, p := range t.Partitions {
			elements, metadataBytes = elements+1, metadataBytes+len(*p.Metadata)
		}
	}
	return c.reserve(elements + metadataBytes/elementBytes)
}

// addOffset adds a partition to a response. o is nil if the partition has no commit.
func addOffset(t *fetchedOffsets, partition int32, o *pulling.QueueOffset) *fetchedOffset {
	if o == nil {
		o = &pulling.QueueOffset{Offset: -1}
	}
	p := extend(&t.Partitions)
	p.Partition, p.Offset, p.Metadata = partition, int64(o.Offset), &o.Metadata
	if o.LeaderEpoch != nil {
		p.LeaderEpoch = *o.LeaderEpoch
	}
	return p
}

// addStableOffset is addOffset, but has the client ask again if a transaction may be about to replace the offset.
func addStableOffset(t *fetchedOffsets, partition int32, o *pulling.QueueOffset, unstable bool) *fetchedOffset {
	if !unstable {
		return addOffset(t, partition, o)
	}
	p := addOffset(t, partition, nil)
	p.ErrorCode = int16(code.UnstableOffsetCommit)
	return p
}

func isUnstable(unstable map[kafkatxn.Partition]int, topic string, q partitions.Queue) bool {
	return unstable[kafkatxn.Partition{Topic: topic, Shard: q.Shard, Queue: q.ID}] > 0
}

func (c *call) allOffsets(group string, unstable map[kafkatxn.Partition]int) (answers []fetchedOffsets, _ error) {
	all, err := c.committedIn(group, c.server.gateway.Shards())
	if err != nil {
		return nil, err
	}
	for _, name := range slices.Sorted(maps.Keys(all)) {
		kafka, ok := kafkaTopic(name)
		if !ok {
			continue
		}
		found := c.findTopic(kafka, admission.ReadProgress)
		if found.err != nil && ofOffset.codeOf(found.err) == ofOffset.unavailable {
			return nil, found.err
		}
		answer := fetchedOffsets{Topic: kafka}
		for partition, q := range found.table.All() {
			if o := all[name][q]; o != nil {
				addStableOffset(&answer, partition, o, isUnstable(unstable, name, q))
			}
		}
		if len(answer.Partitions) > 0 {
			answers = append(answers, answer)
		}
	}
	return answers, nil
}

func (c *call) namedOffsets(group string, topics []kmsg.OffsetFetchRequestGroupTopic, unstable map[kafkatxn.Partition]int) (answers []fetchedOffsets, _ error) {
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
				return nil, err
			}
		}
	}
	all, err := c.committedIn(group, slices.Collect(maps.Keys(shards)))
	if err != nil {
		return nil, err
	}
	for i, t := range topics {
		answer, denied := extend(&answers), int16(0)
		answer.Topic = t.Topic
		if ofOffset.codeOf(found[i].err) == ofOffset.denied {
			denied = c.fail(ofOffset, found[i].err)
		}
		for _, p := range t.Partitions {
			q, _ := found[i].table.Queue(p)
			added := addStableOffset(answer, p, all[found[i].Name][q], isUnstable(unstable, found[i].Name, q))
			added.ErrorCode = cmp.Or(denied, added.ErrorCode)
		}
	}
	return answers, nil
}

package kafka

import (
	"crypto/rand"
	"iter"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/metaqio/metaq/internal/base/names"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/protocols/kafka/code"
	"github.com/metaqio/metaq/internal/protocols/kafka/coordinator"
	"github.com/metaqio/metaq/internal/storage/entry"
)

// maxMemberText bounds the IDs of a member, of its instance and of its rack, in bytes.
const maxMemberText = 1024

func (c *call) consumerGroupHeartbeat(in *kmsg.ConsumerGroupHeartbeatRequest, out *kmsg.ConsumerGroupHeartbeatResponse) {
	if in.Version == 0 && in.MemberID == "" && in.MemberEpoch == coordinator.JoinEpoch { // later versions bring their own ID
		in.MemberID = strings.ToLower(rand.Text())
	}
	beat, err := c.beat(in)
	out.ErrorCode, out.ErrorMessage = c.explain(ofJoin, err)
	if err != nil {
		return
	}
	out.MemberID, out.MemberEpoch, out.HeartbeatIntervalMillis = &in.MemberID, beat.Epoch, int32(beat.Interval.Milliseconds())
	if beat.Assignment == nil {
		return
	}
	out.Assignment = new(kmsg.ConsumerGroupHeartbeatResponseAssignment)
	for id, indexes := range byTopic(beat.Assignment) {
		out.Assignment.Topics = append(out.Assignment.Topics, kmsg.ConsumerGroupHeartbeatResponseAssignmentTopic{TopicID: id, Partitions: indexes})
	}
}

func (c *call) beat(in *kmsg.ConsumerGroupHeartbeatRequest) (coordinator.Beat, error) {
	if err := checkBeat(in); err != nil {
		return coordinator.Beat{}, err
	}
	groups, name, err := c.coordinated(in.Group, admission.Consume)
	if err == nil {
		err = c.admitTopics(in.SubscribedTopicNames)
	}
	if err == nil && in.MemberEpoch == coordinator.JoinEpoch {
		err = c.admitConsumer(name)
	}
	if err != nil {
		return coordinator.Beat{}, err
	}
	slices.Sort(in.SubscribedTopicNames)
	r := &coordinator.BeatRequest{
		Group: name, MemberID: in.MemberID, InstanceID: orEmpty(in.InstanceID), Epoch: in.MemberEpoch, Client: c.member(),
		SessionTimeout: c.server.opts.SessionTimeout, RebalanceTimeout: millis(in.RebalanceTimeoutMillis), Rack: orEmpty(in.RackID),
		Assignor: orEmpty(in.ServerAssignor), Topics: slices.Clone(slices.Compact(in.SubscribedTopicNames)), Pattern: in.SubscribedTopicRegex,
	}
	if in.Topics != nil {
		r.Owned = []coordinator.Partition{}
	}
	for _, t := range in.Topics {
		for _, index := range t.Partitions {
			r.Owned = append(r.Owned, coordinator.Partition{Topic: t.TopicID, Index: index})
		}
	}
	return groups.Beat(c.ctx, r)
}

// admitConsumer is admitMember for the consumer protocol. A node of an older release could not take over such a member.
func (c *call) admitConsumer(group string) error {
	if err := c.admitMember(group); err != nil {
		return err
	}
	if err := c.server.catalog.CheckFormat(entry.FormatRetention); err != nil {
		return refuse(code.UnsupportedVersion, "set group.protocol=classic until all nodes are upgraded: %v", err)
	}
	return c.server.opts.RequireFormat(c.ctx, entry.FormatRetention)
}

func checkBeat(in *kmsg.ConsumerGroupHeartbeatRequest) error {
	for _, text := range []*string{&in.Group, &in.MemberID, in.InstanceID, in.RackID} {
		if text != nil && (strings.TrimSpace(*text) == "" || len(*text) > maxMemberText || !utf8.ValidString(*text)) {
			return refuse(code.InvalidRequest, "the IDs of group, member, instance and rack have 1 to %d bytes of UTF-8; %.100q does not", maxMemberText, *text)
		}
	}
	switch joins := in.MemberEpoch == coordinator.JoinEpoch; {
	case in.MemberEpoch < coordinator.AwayEpoch:
		return refuse(code.InvalidRequest, "there is no epoch %d", in.MemberEpoch)
	case joins && in.RebalanceTimeoutMillis < 0:
		return refuse(code.InvalidRequest, "a member that joins needs a rebalance timeout")
	case joins && (in.Topics == nil || len(in.Topics) > 0):
		return refuse(code.InvalidRequest, "a member that joins needs an empty list of partitions")
	case joins && in.SubscribedTopicNames == nil && in.SubscribedTopicRegex == nil:
		return refuse(code.InvalidRequest, "a member that joins needs a list of topics or a pattern")
	case in.ServerAssignor != nil && *in.ServerAssignor == "":
		return refuse(code.UnsupportedAssignor, "the name of the assignor is empty: use %s or %s", coordinator.UniformAssignor, coordinator.RangeAssignor)
	}
	return nil
}

// byTopic yields the indexes of each topic in a sorted list.
func byTopic(list []coordinator.Partition) iter.Seq2[coordinator.TopicID, []int32] {
	return func(yield func(coordinator.TopicID, []int32) bool) {
		var indexes []int32
		for i, p := range list {
			indexes = append(indexes, p.Index)
			if i+1 < len(list) && list[i+1].Topic == p.Topic {
				continue
			}
			if !yield(p.Topic, indexes) {
				return
			}
			indexes = nil
		}
	}
}

// partitionsOf returns [coordinator.Ref.Partitions] for a commit. It leaves out the topics that do not exist.
func (c *call) partitionsOf(in *kmsg.OffsetCommitRequest) iter.Seq[coordinator.Partition] {
	return func(yield func(coordinator.Partition) bool) {
		for _, named := range in.Topics {
			row, exists := c.server.catalog.Topic(names.StoredTopic(named.Topic))
			id := (&topic{Topic: row}).id()
			for _, p := range named.Partitions {
				if exists && !yield(coordinator.Partition{Topic: id, Index: p.Partition}) {
					return
				}
			}
		}
	}
}

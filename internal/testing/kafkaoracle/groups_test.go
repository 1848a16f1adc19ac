package kafkaoracle

import (
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/metaqio/metaq/internal/protocols/kafka/code"
)

var groupNames = []string{"g", "h"}

// member is the one member of a group. A second member of a classic group would block in its join.
type member struct {
	id         string
	instance   *string
	generation int32 // or epoch; 0 before the first join has succeeded
	modern     bool  // it uses the protocol of KIP-848
	owned      []kmsg.ConsumerGroupHeartbeatRequestTopic
}

func (s *player) group() string { return s.prefix + pick(s, "g", "g", "g", "h") }

func (s *player) anyGroup() string { return mostly(s, s.group(), s.prefix+"unknown", "") }

// ref returns how a request names the group's member, or a client outside the group.
func (s *player) ref(group string) member {
	m := member{generation: -1}
	if known := s.members[group]; known != nil {
		m = *known
	}
	m.id, m.generation = mostly(s, m.id, "stranger", ""), mostly(s, m.generation, m.generation+1, m.generation-1, -1)
	return m
}

// learn keeps what later requests need of a response.
func (s *player) learn(request kmsg.Request, response kmsg.Response) {
	switch out := response.(type) {
	case *kmsg.InitProducerIDResponse:
		s.producer = producer{id: out.ProducerID, next: map[string]int32{}}
	case *kmsg.CreatePartitionsResponse:
		s.events["CreatePartitions"] = true
	case *kmsg.AlterConfigsResponse, *kmsg.IncrementalAlterConfigsResponse:
		s.events["a change of settings"] = true
	case *kmsg.OffsetCommitResponse:
		tooLarge := func(p kmsg.OffsetCommitResponseTopicPartition) bool {
			return code.Code(p.ErrorCode) == code.OffsetMetadataTooLarge
		}
		if slices.ContainsFunc(out.Topics[0].Partitions, tooLarge) {
			s.events["a refused commit"] = true
		}
	case *kmsg.DeleteRecordsResponse:
		s.events["DeleteRecords"] = true
	case *kmsg.ProduceResponse:
		if out.Topics[0].Partitions[0].ErrorCode != 0 {
			s.events["a refused batch"] = true
		}
	case *kmsg.JoinGroupResponse:
		in := request.(*kmsg.JoinGroupRequest)
		s.joining[in.Group] = true
		if out.ErrorCode == 0 {
			delete(s.joining, in.Group)
		}
		if result := code.Code(out.ErrorCode); result == code.None || result == code.MemberIDRequired {
			s.symbols[out.MemberID] = "the member"
			s.members[in.Group] = &member{id: out.MemberID, instance: in.InstanceID, generation: max(out.Generation, 0)}
		}
	case *kmsg.LeaveGroupResponse:
		if out.ErrorCode == 0 && (len(out.Members) == 0 || out.Members[0].ErrorCode == 0) {
			delete(s.members, request.(*kmsg.LeaveGroupRequest).Group)
		}
	case *kmsg.ConsumerGroupHeartbeatResponse:
		s.learnEpoch(request.(*kmsg.ConsumerGroupHeartbeatRequest), out)
	}
}

func (s *player) learnEpoch(in *kmsg.ConsumerGroupHeartbeatRequest, out *kmsg.ConsumerGroupHeartbeatResponse) {
	switch {
	case out.ErrorCode != 0:
		return
	case in.MemberEpoch < 0:
		delete(s.members, in.Group)
		return
	case in.MemberEpoch == 0:
		s.members[in.Group] = &member{id: *out.MemberID, modern: true}
		s.symbols[*out.MemberID] = "the member"
	}
	m := s.members[in.Group]
	if m == nil {
		return
	}
	m.generation = out.MemberEpoch
	if out.Assignment != nil {
		m.owned = []kmsg.ConsumerGroupHeartbeatRequestTopic{}
		for _, t := range out.Assignment.Topics {
			m.owned = append(m.owned, kmsg.ConsumerGroupHeartbeatRequestTopic{TopicID: t.TopicID, Partitions: t.Partitions})
		}
	}
}

func findCoordinator(s *player) kmsg.Request {
	r := kmsg.NewPtrFindCoordinatorRequest()
	r.CoordinatorKey = s.anyGroup()
	r.CoordinatorKeys = []string{r.CoordinatorKey, s.prefix + "other"}
	return r
}

func joinGroup(s *player) kmsg.Request {
	r := kmsg.NewPtrJoinGroupRequest()
	r.Group, r.SessionTimeoutMillis, r.RebalanceTimeoutMillis = mostly(s, s.group(), ""), mostly[int32](s, timeout, 10, 1<<30), timeout
	r.ProtocolType = mostly(s, "consumer", "")
	m := s.members[r.Group]
	switch {
	case m != nil && (m.modern || m.instance != nil && s.version < 5):
		return nil
	case m != nil:
		r.MemberID, r.InstanceID = mostly(s, m.id, "stranger"), m.instance
	case s.version >= 5 && s.oneIn(4):
		r.InstanceID = new("static")
	default:
		r.MemberID = mostly(s, "", "stranger")
	}
	for range mostly(s, 1, 0) {
		subscription := kmsg.ConsumerMemberMetadata{Topics: []string{s.topic()}}
		r.Protocols = append(r.Protocols, kmsg.JoinGroupRequestProtocol{Name: mostly(s, "range", "roundrobin"), Metadata: subscription.AppendTo(nil)})
	}
	return r
}

func syncGroup(s *player) kmsg.Request {
	r := kmsg.NewPtrSyncGroupRequest()
	r.Group = s.anyGroup()
	m := s.ref(r.Group)
	r.MemberID, r.InstanceID, r.Generation = m.id, m.instance, m.generation
	r.ProtocolType, r.Protocol = new(mostly(s, "consumer", "connect")), new(mostly(s, "range", "roundrobin"))
	assignment := kmsg.ConsumerMemberAssignment{Topics: []kmsg.ConsumerMemberAssignmentTopic{{Topic: s.topic(), Partitions: []int32{0, 1}}}}
	for range mostly(s, 1, 0) {
		r.GroupAssignment = append(r.GroupAssignment, kmsg.SyncGroupRequestGroupAssignment{MemberID: m.id, MemberAssignment: assignment.AppendTo(nil)})
	}
	return r
}

func heartbeat(s *player) kmsg.Request {
	group := s.anyGroup()
	m := s.ref(group)
	return &kmsg.HeartbeatRequest{Group: group, MemberID: m.id, InstanceID: m.instance, Generation: m.generation}
}

func leaveGroup(s *player) kmsg.Request {
	group := s.anyGroup()
	m := s.ref(group)
	return &kmsg.LeaveGroupRequest{Group: group, MemberID: m.id, Members: []kmsg.LeaveGroupRequestMember{{MemberID: m.id, InstanceID: m.instance}}}
}

func describeGroups(s *player) kmsg.Request {
	return &kmsg.DescribeGroupsRequest{Groups: []string{s.anyGroup()}}
}

func listGroups(s *player) kmsg.Request {
	return &kmsg.ListGroupsRequest{
		StatesFilter: pick(s, nil, nil, []string{"Empty"}, []string{"stable", "nonsense"}), TypesFilter: pick(s, nil, nil, []string{"classic"}, []string{"Consumer"}),
	}
}

func deleteGroups(s *player) kmsg.Request {
	return &kmsg.DeleteGroupsRequest{Groups: []string{s.anyGroup()}}
}

func consumerGroupHeartbeat(s *player) kmsg.Request {
	r := kmsg.NewPtrConsumerGroupHeartbeatRequest()
	r.Group = mostly(s, s.group(), "")
	switch m := s.members[r.Group]; {
	case m != nil && !m.modern:
		return nil
	case m == nil:
		r.MemberID, r.MemberEpoch = mostly(s, "chosen", ""), mostly[int32](s, 0, 3, -1)
		r.RebalanceTimeoutMillis, r.ServerAssignor = mostly[int32](s, timeout, -1), mostly(s, pick(s, nil, new("uniform"), new("range")), new("lottery"))
		r.Topics = mostly(s, []kmsg.ConsumerGroupHeartbeatRequestTopic{}, nil)
		r.SubscribedTopicNames, r.SubscribedTopicRegex = mostly(s, []string{s.topic()}, nil), mostly(s, nil, new("("))
	case s.oneIn(8):
		r.MemberID, r.MemberEpoch = m.id, -1
	default:
		r.MemberID, r.MemberEpoch, r.Topics = mostly(s, m.id, "stranger"), mostly(s, m.generation, m.generation+5), pick(s, m.owned, m.owned, nil)
		if s.oneIn(4) {
			r.SubscribedTopicNames = []string{s.prefix + pick(s, topicNames...)}
		}
	}
	return r
}

func consumerGroupDescribe(s *player) kmsg.Request {
	return &kmsg.ConsumerGroupDescribeRequest{Groups: []string{s.anyGroup()}}
}

func offsetCommit(s *player) kmsg.Request {
	r := kmsg.NewPtrOffsetCommitRequest()
	r.Group = mostly(s, s.group(), "")
	m := s.ref(r.Group)
	r.MemberID, r.InstanceID, r.Generation = m.id, m.instance, m.generation
	t := add(&r.Topics)
	t.Topic = s.topic()
	for range pick(s, 1, 2) {
		p := add(&t.Partitions)
		p.Partition, p.Offset = s.partition(), mostly(s, s.Int64N(6), -1, -2, 1<<40)
		p.Metadata = mostly(s, pick(s, nil, new(""), new("note"), new("größe")), new(strings.Repeat("m", 4096)), new(strings.Repeat("m", 4097)))
	}
	return r
}

func offsetFetch(s *player) kmsg.Request {
	r := kmsg.NewPtrOffsetFetchRequest()
	r.RequireStable = s.oneIn(2)
	for range pick(s, 1, 1, 2) {
		g := add(&r.Groups)
		g.Group = s.anyGroup()
		if len(r.Groups) > 1 {
			g.Group = s.prefix + "other"
		}
		if m := s.ref(g.Group); m.modern {
			g.MemberID, g.MemberEpoch = &m.id, m.generation
		}
		if s.version < 2 || s.oneIn(2) { // otherwise all topics
			t := add(&g.Topics)
			t.Topic, t.Partitions = s.topic(), []int32{0, mostly[int32](s, 1, 7)}
		}
	}
	r.Group = r.Groups[0].Group
	for _, t := range r.Groups[0].Topics {
		r.Topics = append(r.Topics, kmsg.OffsetFetchRequestTopic{Topic: t.Topic, Partitions: t.Partitions})
	}
	return r
}

func offsetDelete(s *player) kmsg.Request {
	r := &kmsg.OffsetDeleteRequest{Group: s.anyGroup()}
	t := add(&r.Topics)
	t.Topic = s.topic()
	add(&t.Partitions).Partition = s.partition()
	return r
}

package kafka

import (
	"bytes"
	"cmp"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/metaqio/metaq/internal/base/period"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/protocols/kafka/code"
	"github.com/metaqio/metaq/internal/protocols/kafka/coordinator"
)

// The kinds of coordinators.
const groupKey, transactionKey = 0, 1

var errShareGroups = refuse(code.UnsupportedVersion, "MetaQ does not have Kafka's share groups: use a consumer group, or RocketMQ's pop consumer")

func (c *call) shareGroupHeartbeat(_ *kmsg.ShareGroupHeartbeatRequest, out *kmsg.ShareGroupHeartbeatResponse) {
	out.ErrorCode, out.ErrorMessage = c.explain(ofGroup, errShareGroups)
}

func (c *call) findCoordinator(in *kmsg.FindCoordinatorRequest, out *kmsg.FindCoordinatorResponse) {
	all, keys := c.brokers(), in.CoordinatorKeys
	if in.Version < 4 {
		keys = []string{in.CoordinatorKey}
	}
	leader := c.leaderOf(c.control(), all)
	for _, key := range keys {
		found, err := extend(&out.Coordinators), c.checkCoordinator(in.CoordinatorType, key)
		if err == nil && leader < 0 {
			err = code.CoordinatorNotAvailable
		}
		found.Key, found.NodeID, found.Port = key, -1, -1
		found.ErrorCode, found.ErrorMessage = c.explain(ofGroup, err)
		if err == nil {
			found.NodeID, found.Host, found.Port = leader, all[leader].Host, all[leader].Port
		}
		out.ErrorCode, out.ErrorMessage, out.NodeID, out.Host, out.Port = found.ErrorCode, found.ErrorMessage, found.NodeID, found.Host, found.Port
	}
}

func (c *call) checkCoordinator(kind int8, key string) error {
	switch {
	case kind == transactionKey && c.server.catalog.Permits(c.caller, admission.View, admission.TransactionalID.Named(key)):
		return nil
	case kind == transactionKey:
		return transactionError(c.server.catalog.Admit(c.caller, admission.Send, admission.TransactionalID.Named(key)), false)
	case kind != groupKey:
		return errShareGroups
	}
	name, err := groupName(key)
	if err != nil {
		return err
	}
	return c.server.catalog.Admit(c.caller, admission.Lookup, admission.Group.Named(name))
}

// coordinated admits a request about a group that only its coordinator serves. It returns MetaQ's name of the group.
func (c *call) coordinated(kafka string, action admission.Action) (*coordinator.Coordinator, string, error) {
	name, err := groupName(kafka)
	if err == nil {
		err = c.server.catalog.Admit(c.caller, action, admission.Group.Named(name))
	}
	groups := c.server.coordinator.Load()
	if err == nil && groups == nil {
		err = code.NotCoordinator
	}
	return groups, name, err
}

func orEmpty(s *string) string {
	if s == nil {
		return ""
	}
	return *s
}

func orNull(s string) *string {
	if s == "" {
		return nil
	}
	return &s
}

func millis(n int32) time.Duration { return time.Duration(n) * time.Millisecond }

// ofJoin is ofGroup for a request that adds a member. Clients know no other code to say that a group cannot be created.
var ofJoin = dialect{code.GroupAuthorizationFailed, code.InvalidGroupID, code.CoordinatorNotAvailable, map[refusal.Reason]code.Code{
	refusal.Conflict: code.InconsistentGroupProtocol, refusal.GroupNotFound: code.GroupAuthorizationFailed,
}}

// admitMember checks that a group can get a member.
func (c *call) admitMember(group string) error {
	if err := c.server.catalog.Admit(c.caller, admission.Use, admission.Group.Named(group)); err != nil {
		return err
	}
	if _, exists := c.server.catalog.Group(group); !exists && !c.server.catalog.Config().MayCreateGroup(group) {
		return refusal.New(refusal.GroupNotFound, "group %s does not exist, and auto-create-groups is off: create it with `metaq group create`", group)
	}
	return nil
}

// admitTopics refuses a member that lacks the right to a topic with the code for topics, so that its user does not look for a rule of the group.
func (c *call) admitTopics(topics []string) error {
	for _, name := range storedTopics(topics) {
		err := c.server.catalog.Admit(c.caller, admission.Consume, admission.Topic.Named(name))
		if ofJoin.codeOf(err) == ofJoin.denied {
			return refuse(code.TopicAuthorizationFailed, "%v", err)
		}
	}
	return nil
}

func (c *call) member() coordinator.Client {
	return coordinator.Client{ID: shortText(c.clientID), Software: c.software, Identity: c.caller.Identity}
}

func (c *call) joinGroup(in *kmsg.JoinGroupRequest, out *kmsg.JoinGroupResponse) {
	if in.Version < 7 { // later versions have null with an error
		out.Protocol = new("")
	}
	joined, err := c.join(in)
	out.MemberID, out.ErrorCode = cmp.Or(joined.MemberID, in.MemberID), c.fail(ofJoin, err)
	if err != nil {
		return
	}
	out.Generation, out.ProtocolType, out.Protocol = joined.Generation, &in.ProtocolType, &joined.Protocol
	out.LeaderID, out.SkipAssignment = joined.Leader, joined.SkipAssignment
	for _, m := range joined.Members {
		metadata, _ := m.Metadata(joined.Protocol)
		out.Members = append(out.Members, kmsg.JoinGroupResponseMember{MemberID: m.ID, InstanceID: orNull(m.InstanceID), ProtocolMetadata: metadata})
	}
}

func (c *call) join(in *kmsg.JoinGroupRequest) (coordinator.Joined, error) {
	groups, name, err := c.coordinated(in.Group, admission.Consume)
	if err == nil {
		err = c.admitMember(name)
	}
	if err == nil && len(in.Protocols) > 0 {
		err = c.admitTopics(topicsIn(in.ProtocolType, in.Protocols[0].Metadata))
	}
	if err != nil {
		return coordinator.Joined{}, err
	}
	if c.keepsOldPartitions(in) {
		return coordinator.Joined{}, refuse(code.IllegalGeneration, "a former member of group %s has to give up its partitions before it joins again", name)
	}
	r := &coordinator.JoinRequest{Group: name, ProtocolType: in.ProtocolType, CanSkip: in.Version >= 9, AsksForID: in.Version >= 4, Member: coordinator.Member{
		ID: in.MemberID, InstanceID: orEmpty(in.InstanceID), SessionTimeout: millis(in.SessionTimeoutMillis), RebalanceTimeout: millis(in.RebalanceTimeoutMillis),
		Client: c.member(),
	}}
	for _, p := range in.Protocols {
		r.Protocols = append(r.Protocols, coordinator.Protocol{Name: p.Name, Metadata: bytes.Clone(p.Metadata)})
	}
	r.Queues = c.countQueues(in)
	ctx, cancel := c.waitingForGroup(len(in.Protocols))
	defer cancel()
	if in.MemberID == "" && strings.HasPrefix(c.software, "kafka-python ") && !period.Sleep(ctx, kafkaPythonJoinDelay) {
		return coordinator.Joined{}, code.NotCoordinator
	}
	return groups.Join(ctx, r)
}

// kafkaPythonJoinDelay lets kafka-python fetch the metadata of its topics, which it asks for 100 ms after its start. A leader without
// metadata assigns nothing and joins again, and release 3.0 drops the second assignment if a poll ends during that join.
// Kafka hides this fault by group.initial.rebalance.delay.ms.
const kafkaPythonJoinDelay = time.Second

// countQueues adds up the read queues of the topics that a static member subscribes to.
func (c *call) countQueues(in *kmsg.JoinGroupRequest) (count int) {
	if in.InstanceID == nil || len(in.Protocols) == 0 {
		return 0
	}
	for _, name := range storedTopics(topicsIn(in.ProtocolType, in.Protocols[0].Metadata)) {
		t, _ := c.server.catalog.Topic(name)
		for _, config := range t.Configs(c.server.gateway.Shards()) {
			count += int(config.ReadQueues)
		}
	}
	return count
}

// keepsOldPartitions reports whether an evicted member returns with its partitions and its generation, as franz-go does. Its next commit would
// undo a reset. Java gives its partitions up by itself, and takes the refusal as fatal. A client that repeats the refused request has given
// them up too, and only goes on listing them, so a connection is not refused twice in a row.
func (c *call) keepsOldPartitions(in *kmsg.JoinGroupRequest) bool {
	if in.MemberID != "" || in.ProtocolType != coordinator.ConsumerProtocol || len(in.Protocols) == 0 || c.isJava() {
		return false
	}
	var m kmsg.ConsumerMemberMetadata
	c.refusedReturn = !c.refusedReturn && m.ReadFrom(in.Protocols[0].Metadata) == nil && len(m.OwnedPartitions) > 0 && m.Generation > 0
	return c.refusedReturn
}

func (c *call) isJava() bool { return strings.HasPrefix(c.software, "apache-kafka-java") }

func (c *call) syncGroup(in *kmsg.SyncGroupRequest, out *kmsg.SyncGroupResponse) {
	groups, name, err := c.coordinated(in.Group, admission.Consume)
	var synced coordinator.Synced
	if err == nil {
		r := &coordinator.SyncRequest{
			Ref:          coordinator.Ref{Group: name, MemberID: in.MemberID, InstanceID: orEmpty(in.InstanceID), Generation: in.Generation},
			ProtocolType: orEmpty(in.ProtocolType), Protocol: orEmpty(in.Protocol), Assignments: map[string][]byte{},
		}
		for _, a := range in.GroupAssignment {
			r.Assignments[a.MemberID] = a.MemberAssignment
		}
		ctx, cancel := c.waitingForGroup(len(in.GroupAssignment))
		defer cancel()
		synced, err = groups.Sync(ctx, r)
	}
	out.ErrorCode = c.fail(ofGroup, err)
	if err == nil {
		out.ProtocolType, out.Protocol, out.MemberAssignment = &synced.ProtocolType, &synced.Protocol, synced.Assignment
	}
}

func (c *call) heartbeat(in *kmsg.HeartbeatRequest, out *kmsg.HeartbeatResponse) {
	groups, name, err := c.coordinated(in.Group, admission.Consume)
	if err == nil {
		err = groups.Heartbeat(coordinator.Ref{Group: name, MemberID: in.MemberID, InstanceID: orEmpty(in.InstanceID), Generation: in.Generation})
	}
	out.ErrorCode = c.fail(ofGroup, err)
}

func (c *call) leaveGroup(in *kmsg.LeaveGroupRequest, out *kmsg.LeaveGroupResponse) {
	groups, name, err := c.coordinated(in.Group, admission.Consume)
	if err == nil && in.Version < 3 {
		err = groups.Leave(coordinator.Ref{Group: name, MemberID: in.MemberID})
	}
	out.ErrorCode = c.fail(ofGroup, err)
	if err != nil {
		return
	}
	for _, m := range in.Members {
		err := groups.Leave(coordinator.Ref{Group: name, MemberID: m.MemberID, InstanceID: orEmpty(m.InstanceID)})
		out.Members = append(out.Members, kmsg.LeaveGroupResponseMember{MemberID: m.MemberID, InstanceID: m.InstanceID, ErrorCode: c.fail(ofGroup, err)})
	}
}

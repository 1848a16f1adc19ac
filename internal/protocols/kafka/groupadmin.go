package kafka

import (
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/metaqio/metaq/internal/base/names"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/protocols/kafka/code"
	"github.com/metaqio/metaq/internal/protocols/kafka/coordinator"
	"github.com/metaqio/metaq/internal/usecases/manage"
	"github.com/metaqio/metaq/message"
)

const (
	classicType, consumerType = "classic", "consumer"

	deadState = "Dead"
	// rocketProtocol is the protocol type of a group whose members use RocketMQ's protocols.
	rocketProtocol = "rocketmq"
)

// describe shows a group. The state is empty if the group does not exist.
func (c *call) describe(groups *coordinator.Coordinator, name string) coordinator.Description {
	d := groups.Describe(name)
	switch _, exists := c.server.catalog.Group(name); {
	case d.State != coordinator.Empty:
	case !exists:
		d = coordinator.Description{}
	case c.server.catalog.CheckProtocol(name, admission.Kafka) != nil:
		d = coordinator.Description{State: coordinator.Stable, ProtocolType: rocketProtocol}
	default:
		d.ProtocolType = coordinator.ConsumerProtocol
	}
	return d
}

func typeOf(d *coordinator.Description) string {
	if d.Targets != nil {
		return consumerType
	}
	return classicType
}

// listGroups is asked of every broker, so only the coordinator answers with groups.
func (c *call) listGroups(in *kmsg.ListGroupsRequest, out *kmsg.ListGroupsResponse) {
	groups, catalog := c.server.coordinator.Load(), c.server.catalog
	if l := catalog.Leader(); groups == nil && (l.Here || l.ID == 0) {
		out.ErrorCode = c.fail(ofGroup, code.CoordinatorLoadInProgress)
	}
	passes := func(filter []string, value string) bool {
		return len(filter) == 0 || slices.ContainsFunc(filter, func(s string) bool { return strings.EqualFold(s, value) })
	}
	if groups == nil {
		return
	}
	rows := catalog.Groups()
	for _, row := range rows {
		kafka, ok := kafkaGroup(row.Name)
		if !ok || message.IsPredefinedGroup(row.Name) || !catalog.Permits(c.caller, admission.ReadProgress, admission.Group.Named(row.Name)) {
			continue
		}
		if d := c.describe(groups, row.Name); d.State != "" && passes(in.StatesFilter, string(d.State)) && passes(in.TypesFilter, typeOf(&d)) {
			out.Groups = append(out.Groups, kmsg.ListGroupsResponseGroup{Group: kafka, ProtocolType: d.ProtocolType, GroupState: string(d.State), GroupType: typeOf(&d)})
		}
	}
}

func (c *call) describeGroups(in *kmsg.DescribeGroupsRequest, out *kmsg.DescribeGroupsResponse) {
	slices.Sort(in.Groups)
	for _, kafka := range slices.Compact(in.Groups) {
		answer := extend(&out.Groups)
		groups, name, err := c.coordinated(kafka, admission.ReadProgress)
		var d coordinator.Description
		if err == nil {
			if d = c.describe(groups, name); d.State == "" || d.Targets != nil { // tools then ask with ConsumerGroupDescribe
				d = coordinator.Description{State: deadState}
			}
		}
		if d.State == deadState && in.Version >= 6 {
			err = refuse(code.GroupIDNotFound, "there is no group %s of the classic protocol", kafka)
		}
		answer.Group, answer.State, answer.ProtocolType, answer.Protocol = kafka, string(d.State), d.ProtocolType, d.Protocol
		answer.ErrorCode, answer.ErrorMessage = c.explain(ofGroup, err)
		for _, m := range d.Members {
			metadata, _ := m.Metadata(d.Protocol)
			answer.Members = append(answer.Members, kmsg.DescribeGroupsResponseGroupMember{
				MemberID: m.ID, InstanceID: orNull(m.InstanceID), ClientID: m.Client.ID, ClientHost: hostOf(&m.Client),
				ProtocolMetadata: metadata, MemberAssignment: m.Assignment,
			})
		}
	}
}

func hostOf(c *coordinator.Client) string { return "/" + c.Identity.Addr.Addr().String() }

func (c *call) consumerGroupDescribe(in *kmsg.ConsumerGroupDescribeRequest, out *kmsg.ConsumerGroupDescribeResponse) {
	slices.Sort(in.Groups)
	for _, kafka := range slices.Compact(in.Groups) {
		answer := extend(&out.Groups)
		answer.Group = kafka
		answer.ErrorCode, answer.ErrorMessage = c.explain(ofGroup, c.describeConsumers(answer))
	}
}

func (c *call) describeConsumers(out *kmsg.ConsumerGroupDescribeResponseGroup) error {
	groups, name, err := c.coordinated(out.Group, admission.ReadProgress)
	if err != nil {
		return err
	}
	d := c.describe(groups, name)
	if d.Targets == nil { // tools then ask with DescribeGroups
		return refuse(code.GroupIDNotFound, "there is no group %s of the consumer protocol", out.Group)
	}
	maySee := func(stored string) bool {
		return c.server.catalog.Permits(c.caller, admission.Lookup, admission.Topic.Named(stored))
	}
	for _, topic := range d.Targets.Names {
		if !maySee(names.StoredTopic(topic)) {
			return refuse(code.TopicAuthorizationFailed, "the group reads a topic that the caller may not see")
		}
	}
	named := func(list []coordinator.Partition) (a kmsg.Assignment) { // a member may still have a topic that is deleted or no longer subscribed
		for id, indexes := range byTopic(list) {
			if t, exists := c.server.topicIDs.find(c.server.catalog, id); exists && maySee(t.name) {
				topic := kmsg.AssignmentTopicPartition{TopicID: id, Topic: names.ShownTopic(t.name), Partitions: indexes}
				a.TopicPartitions = append(a.TopicPartitions, topic)
			}
		}
		return a
	}
	out.State, out.Epoch, out.AssignmentEpoch, out.AssignorName = string(d.State), d.Targets.GroupEpoch, d.Targets.Epoch, d.Protocol
	for _, m := range d.Members {
		const consumerMember = 1
		out.Members = append(out.Members, kmsg.ConsumerGroupDescribeResponseGroupMember{
			MemberID: m.ID, InstanceID: orNull(m.InstanceID), RackID: orNull(m.Consumer.Rack), MemberEpoch: m.Consumer.Epoch, MemberType: consumerMember,
			ClientID: m.Client.ID, ClientHost: hostOf(&m.Client), SubscribedTopics: m.Consumer.Topics, SubscribedTopicRegex: &m.Consumer.Pattern,
			Assignment: named(m.Consumer.Owned()), TargetAssignment: named(d.Targets.Members[m.ID]),
		})
	}
	return nil
}

func (c *call) deleteGroups(in *kmsg.DeleteGroupsRequest, out *kmsg.DeleteGroupsResponse) {
	for _, kafka := range in.Groups {
		groups, name, err := c.coordinated(kafka, admission.Delete)
		if err == nil {
			switch c.describe(groups, name).State {
			case "":
				err = code.GroupIDNotFound
			case coordinator.Empty:
				err = c.server.opts.Manage.DeleteGroup(c.ctx, c.caller, name, manage.GroupDeletion{})
			default:
				err = code.NonEmptyGroup
			}
		}
		out.Groups = append(out.Groups, kmsg.DeleteGroupsResponseGroup{Group: kafka, ErrorCode: c.fail(ofGroup, err)})
	}
}

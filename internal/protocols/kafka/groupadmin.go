package kafka

import (
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/protocols/kafka/code"
	"github.com/metaqio/metaq/internal/protocols/kafka/coordinator"
	"github.com/metaqio/metaq/internal/usecases/manage"
)

const (
	classicType = "classic"
	deadState   = "Dead"
	// rocketProtocol is the protocol type of a group whose members use RocketMQ's protocols.
	rocketProtocol = "rocketmq"
)

// describe shows a group. The state is empty if the group does not exist.
func (c *call) describe(groups *coordinator.Coordinator, name string) coordinator.Description {
	d := groups.Describe(name)
	switch _, exists := c.server.catalog.Group(name); {
	case d.State != coordinator.Empty:
	case !exists:
		d.State = ""
	case c.server.catalog.CheckProtocol(name, admission.Kafka) != nil:
		d.State, d.ProtocolType = coordinator.Stable, rocketProtocol
	default:
		d.ProtocolType = coordinator.ConsumerProtocol
	}
	return d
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
	if groups == nil || !passes(in.TypesFilter, classicType) {
		return
	}
	rows := catalog.Groups()
	for _, row := range rows {
		kafka, ok := kafkaGroup(row.Name)
		if !ok || !catalog.Permits(c.caller, admission.ReadProgress, admission.Group.Named(row.Name)) {
			continue
		}
		if d := c.describe(groups, row.Name); d.State != "" && passes(in.StatesFilter, string(d.State)) {
			out.Groups = append(out.Groups, kmsg.ListGroupsResponseGroup{Group: kafka, ProtocolType: d.ProtocolType, GroupState: string(d.State), GroupType: classicType})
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
			if d = c.describe(groups, name); d.State == "" {
				d.State = deadState
			}
		}
		if d.State == deadState && in.Version >= 6 {
			err = refuse(code.GroupIDNotFound, "there is no group %s", kafka)
		}
		answer.Group, answer.State, answer.ProtocolType, answer.Protocol = kafka, string(d.State), d.ProtocolType, d.Protocol
		answer.ErrorCode, answer.ErrorMessage = c.explain(ofGroup, err)
		for _, m := range d.Members {
			metadata, _ := m.Metadata(d.Protocol)
			answer.Members = append(answer.Members, kmsg.DescribeGroupsResponseGroupMember{
				MemberID: m.ID, InstanceID: orNull(m.InstanceID), ClientID: m.Client.ID, ClientHost: "/" + m.Client.Identity.Addr.Addr().String(),
				ProtocolMetadata: metadata, MemberAssignment: m.Assignment,
			})
		}
	}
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

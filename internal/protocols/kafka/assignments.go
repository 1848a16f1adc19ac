package kafka

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/metaqio/metaq/internal/base/names"
	"github.com/metaqio/metaq/internal/protocols/kafka/coordinator"
	"github.com/metaqio/metaq/internal/usecases/manage"
)

// Assignment returns the partitions of each member of a group, for [manage.Options.Assignment]. The result is empty unless this node is the
// coordinator.
func (s *Server) Assignment(group string) (a manage.Assignment) {
	groups := s.coordinator.Load()
	if groups == nil {
		return a
	}
	d := groups.Describe(group)
	if d.ProtocolType != coordinator.ConsumerProtocol || len(d.Members) == 0 {
		return a
	}
	a.Rebalancing, a.Members = d.State != coordinator.Stable, map[manage.TopicPartition]string{}
	for _, m := range d.Members {
		if m.Consumer != nil {
			for _, p := range m.Consumer.Owned() {
				if topic, ok := d.Targets.Names[p.Topic]; ok {
					a.Members[manage.TopicPartition{Topic: names.StoredTopic(topic), Partition: p.Index}] = m.ID
				}
			}
			continue
		}
		var assigned kmsg.ConsumerMemberAssignment
		_ = assigned.ReadFrom(m.Assignment) // the topics come first, and some clients omit the user data
		for _, t := range assigned.Topics {
			topic := names.StoredTopic(t.Topic)
			for _, partition := range t.Partitions {
				a.Members[manage.TopicPartition{Topic: topic, Partition: partition}] = m.ID
			}
		}
	}
	return a
}

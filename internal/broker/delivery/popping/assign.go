package popping

import (
	"context"
	"slices"

	"github.com/metaqio/metaq/internal/broker/state/store"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/view/pop"
	"github.com/metaqio/metaq/message"
)

// Consumers of RocketMQ 5 may ask the server which queues are theirs, and whether they pull or pop them.

// QueueOf identifies a queue of a topic on a broker. The ID -1 stands for all queues of the broker.
type QueueOf struct {
	Broker string
	ID     int32
}

// AssignRequest asks which queues a member of a group is to consume.
type AssignRequest struct {
	Group, Topic, Client string
	Strategy             string    // AVG or AVG_BY_CIRCLE, as the members use by themselves
	Broadcast            bool      // each member gets everything
	Queues               []QueueOf // that the topic has, on all brokers, in the order that all members see
}

// queuesOf returns the queues of the member with index at: an equal share of consecutive queues, or a round-robin share.
func (r *AssignRequest) queuesOf(at, members int) []QueueOf {
	if r.Strategy == "AVG" {
		share, more := len(r.Queues)/members, len(r.Queues)%members
		from := at*share + min(at, more)
		if at < more {
			share++
		}
		return r.Queues[from : from+share]
	}
	var out []QueueOf
	for i := at; i < len(r.Queues); i += members {
		out = append(out, r.Queues[i])
	}
	return out
}

// Assign returns the queues of a member, and whether the member pops them. known is false if the member has to keep its current queues,
// because it is not known as a member here or the strategy is unknown.
func (s *Service) Assign(r *AssignRequest) (queues []QueueOf, pops, known bool) {
	var mode pop.Mode
	if !message.IsRetryTopic(r.Topic) {
		s.store.Shard.RLock()
		mode, _ = s.pops.Mode(r.Group, r.Topic)
		s.store.Shard.RUnlock()
	}
	if r.Broadcast {
		return r.Queues, false, true
	}
	members := s.clients.Partners(r.Group, s.clients.Newest(r.Group, r.Client))
	at := slices.Index(members, r.Client)
	if at < 0 || r.Strategy != "AVG" && r.Strategy != "AVG_BY_CIRCLE" {
		return nil, false, false
	}
	switch {
	case !mode.Pop:
		return r.queuesOf(at, len(members)), false, true
	case mode.Share <= 0 || int(mode.Share) >= len(members)-1:
		for _, q := range r.Queues {
			if all := (QueueOf{q.Broker, -1}); !slices.Contains(queues, all) {
				queues = append(queues, all)
			}
		}
	case len(members) > len(r.Queues):
		if len(r.Queues) > 0 {
			queues = []QueueOf{r.Queues[at%len(r.Queues)]}
		}
	default:
		for i := range int(mode.Share) + 1 {
			queues = append(queues, r.queuesOf((at+i)%len(members), len(members))...)
		}
	}
	return queues, true, true
}

// SetPopMode sets whether a group pulls or pops a topic, for members that ask the server for their assignment.
func (s *Service) SetPopMode(ctx context.Context, m *entry.PopMode) error {
	if message.IsRetryTopic(m.Topic) {
		return refusal.New(refusal.NoPermission, "retry topic is not allowed to set mode")
	}
	if _, ok := s.store.CatalogTopic(m.Topic); !ok {
		return refusal.Missing(refusal.TopicNotFound, "topic[%s] not exist", m.Topic)
	}
	if err := s.maySetMode(m.Group, m.Topic); err != nil {
		return err
	}
	if err := s.registry.EnsureGroups(ctx, []string{m.Group}); err != nil { // the mode is set before the first member starts
		return err
	}
	return s.store.Do(ctx, m)
}

// PopModes lists what was set with SetPopMode, in no order.
func (s *Service) PopModes() (list []entry.PopMode) {
	s.store.Shard.RLock()
	defer s.store.Shard.RUnlock()
	s.pops.Modes(func(group, topic string, m pop.Mode) {
		list = append(list, entry.PopMode{Group: group, Topic: topic, Pop: m.Pop, Share: m.Share})
	})
	return list
}

// maySetMode checks the limit of subscriptions before a group's pop mode for a topic is stored.
func (s *Service) maySetMode(group, topic string) error {
	s.store.Shard.RLock()
	defer s.store.Shard.RUnlock()
	limit := s.store.Config().MaxSubscriptions
	if _, set := s.pops.Mode(group, topic); set || s.pops.ModeCount() < limit {
		return nil
	}
	return store.TooManySubscriptions(group, topic, limit)
}

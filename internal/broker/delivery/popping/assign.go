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

// QueueOf is a queue of a topic on a broker; queue -1 stands for all that the broker has.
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

// deal gives the queues of the member at one place among several: equal shares of what follows each other, or by turns.
func (r *AssignRequest) deal(at, members int) []QueueOf {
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

// Assign tells the queues of a member, and whether it pops them. known is false when the member is to keep what it has: it is none of the
// group, as far as is known here, or the strategy has no meaning.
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
		return r.deal(at, len(members)), false, true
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
			queues = append(queues, r.deal((at+i)%len(members), len(members))...)
		}
	}
	return queues, true, true
}

// SetPopMode says how the members of a group consume a topic that ask the server.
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

// maySetMode is MaySubscribe for the word that a group is to pop or to pull a topic.
func (s *Service) maySetMode(group, topic string) error {
	s.store.Shard.RLock()
	defer s.store.Shard.RUnlock()
	limit := s.store.Config().MaxSubscriptions
	if _, set := s.pops.Mode(group, topic); set || s.pops.ModeCount() < limit {
		return nil
	}
	return store.TooManySubscriptions(group, topic, limit)
}

package routing

import (
	"maps"
	"slices"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/delivery/letters"
	"github.com/metaqio/metaq/internal/broker/delivery/sending"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/gateway"
	"github.com/metaqio/metaq/internal/usecases/routing/graph"
	"github.com/metaqio/metaq/message"
)

// Withholder returns the identity with which the copies of a publisher become dead letters.
func Withholder(publisher *broker.Caller) *broker.Identity {
	return &broker.Identity{Protocol: admission.Binding, Addr: publisher.Addr, Granted: true}
}

// Withhold turns the copy for a stopped path into a dead letter of the binding that is paused or stopped. The letter stays in the shard that
// was chosen for the copy, because a resend does not leave its shard. sender is from [Withholder].
func (s *Service) Withhold(out *gateway.Outgoing, match *graph.Match, sender *broker.Identity) {
	r, path, now := out.Request, match.Path, s.control.Records.Now().UnixMilli()
	topic := string(path.Binding.To)
	if out.Err != nil || out.To.Shard == "" { // the topic need not take messages now
		out.To, out.Err = s.anyQueueOf(topic)
	}
	properties := message.AppendProperty(message.AppendWithout(nil, r.Properties, message.PropertyBinding), message.PropertyBinding, path.Stopped.Name)
	if match.Delay > 0 { // a resend waits for the rest of the delay
		properties = sending.AppendNumber(properties, 0, message.PropertyTimerDeliverMs, now+min(match.Delay, s.control.Config().MaxTimer.Milliseconds()))
	}
	mark := sending.Undelivered{Topic: topic, Queue: out.To.ID, Kind: refusal.NoPermission.String(), Text: path.Stop.Error(), At: now}
	r.Topic, r.Properties = []byte(message.DLQTopic(letters.BindingGroup(path.Stopped.Name))), mark.Mark(properties)
	r.AllowLargeProperties()
	out.To.ID, out.Sender = 0, sender
}

// anyQueueOf chooses a shard that has a topic, if possible one with a leader.
func (s *Service) anyQueueOf(topic string) (gateway.Queue, error) {
	t, _ := s.control.CatalogTopic(topic)
	shards := slices.Sorted(maps.Keys(t.Configs(s.opts.Router.Shards())))
	if len(shards) == 0 {
		return gateway.Queue{}, refusal.New(refusal.Unavailable, "no shard has topic %s", topic)
	}
	led := slices.IndexFunc(shards, func(shard string) bool { return s.opts.Router.Leader(shard).ID != 0 })
	return gateway.Queue{Shard: shards[max(led, 0)], ID: -1}, nil
}

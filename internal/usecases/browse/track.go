package browse

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"strings"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admin"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/state/clients"
	"github.com/metaqio/metaq/internal/transport/tracedata"
	"github.com/metaqio/metaq/internal/usecases/manage"
	"github.com/metaqio/metaq/message"
)

// TrackState is the consumption state of a message in a group. The values match the type of the same name in client/admin.
type TrackState string

// The consumption states.
const (
	TrackConsumed     TrackState = "consumed"     // the group's offset is beyond the message
	TrackFiltered     TrackState = "filtered"     // the group does not want the message
	TrackPulled       TrackState = "pulled"       // a member has received the message, and the group has not committed it
	TrackNotYet       TrackState = "not-yet"      // no member has received the message
	TrackOffline      TrackState = "offline"      // the group's offset is not beyond it, and no member is connected
	TrackBroadcasting TrackState = "broadcasting" // each member gets it, and only the members know
	TrackUncommitted  TrackState = "uncommitted"  // a Kafka group has not committed it
)

// Consumption is the consumption state of a message in one group.
type Consumption struct {
	Group      string `json:"group"`
	State      string `json:"state" enum:"consumed,filtered,pulled,not-yet,offline,broadcasting,uncommitted"`
	Members    int    `json:"members" doc:"That are connected."`
	Committed  *int64 `json:"committed,omitempty" doc:"The group's offset in the message's queue."`
	Pulled     int64  `json:"pulled" doc:"The offset of the next message that members get there."`
	Expression string `json:"expression,omitempty" doc:"What the members subscribe of the topic."`
}

var trackOp = manage.DefineRead("track", func(_ context.Context, s manage.Shard, position int64) ([]Consumption, error) {
	r, err := s.Record(position)
	if err != nil {
		return nil, err
	}
	list := []Consumption{}
	for _, group := range s.Admin(s.Caller).GroupsOf(string(r.Topic)) {
		list = append(list, consumption(s, group, r))
	}
	return list, nil
})

// backlogAt returns the backlog of a group in the queue of a message.
func backlogAt(s manage.Shard, group string, r *message.Record) admin.Backlog {
	if all := s.Admin(s.Caller).Backlog(group, string(r.Topic)); int(r.QueueID) < len(all) {
		return all[r.QueueID]
	}
	return admin.Backlog{}
}

func consumption(s manage.Shard, group string, r *message.Record) Consumption {
	own, _ := asConsumed(s, group, r)
	b := backlogAt(s, group, own)
	committed := int64(max(b.Offset, 0))
	c := Consumption{Group: group, State: string(Track(s, group, r)), Members: s.Clients.Size(group), Committed: &committed, Pulled: committed}
	if b.Client != "" {
		c.Pulled = max(committed, int64(b.Oldest)+b.Given)
	}
	if wanted := s.Clients.SubscriptionOf(group, string(r.Topic)); wanted != nil {
		c.Expression = wanted.Expression
	}
	return c
}

// Track returns the consumption state of a message in a group.
func Track(s manage.Shard, group string, r *message.Record) TrackState {
	r, subscribed := asConsumed(s, group, r)
	if !subscribed {
		return TrackFiltered
	}
	b := backlogAt(s, group, r)
	members, wanted := s.Clients.Members(group), s.Clients.SubscriptionOf(group, string(r.Topic))
	switch passed := r.QueueOffset < b.Offset && !s.Admin(s.Caller).WaitsInMessageGroup(group, r); {
	case len(members) > 0 && members[0].Consumer.Model == clients.Broadcasting:
		return TrackBroadcasting
	case s.Admin(s.Caller).IsLeased(group, r):
		return TrackPulled
	case passed && wanted != nil && !wanted.Filter.MatchProperties(r.Properties):
		return TrackFiltered
	case passed:
		return TrackConsumed
	case s.Clients.UsesKafka(group):
		return TrackUncommitted
	case len(members) == 0 && !s.Admin(s.Caller).HasWorker(group, string(r.Topic)): // a consumer over HTTP is no member
		return TrackOffline
	case b.Client != "" && int64(r.QueueOffset-b.Oldest) < b.Given:
		return TrackPulled
	}
	return TrackNotYet
}

// Track returns the consumption state of a message in each group that consumes its topic.
func (m *Service) Track(ctx context.Context, c *broker.Caller, at manage.Ref) ([]Consumption, error) {
	return trackOp.Admitted(ctx, m.manage, c, admission.View, admission.Topic.Any(), at.Shard, at.Position)
}

// Trace lists by time what clients have recorded about the message with a unique key, in a topic or, for "", in the usual ones.
func (m *Service) Trace(ctx context.Context, c *broker.Caller, id, traceTopic string) ([]tracedata.TraceEvent, error) {
	topics, events := []string{traceTopic}, []tracedata.TraceEvent{}
	if traceTopic == "" {
		topics = []string{message.TopicTrace, message.SystemTopicPrefix + "TRACE_DATA_" + m.catalog.Config().Region}
	}
	for _, topic := range topics {
		page, err := m.Messages(ctx, c, topic, MessageQuery{Key: id})
		if err := cmp.Or(manage.RequireAll(page.Missing, err), m.catalog.AdmitBodies(c, topic)); err != nil {
			return nil, err
		}
		for _, found := range page.Items {
			all, _ := tracedata.Parse(found.Bytes())
			for _, e := range all {
				if e.MessageID == id {
					e.Client, e.Time = cmp.Or(e.Client, found.BornHost), cmp.Or(e.Time, found.Stored.UnixMilli())
					events = append(events, e)
				}
			}
		}
	}
	slices.SortStableFunc(events, func(a, b tracedata.TraceEvent) int { return cmp.Compare(a.Time, b.Time) })
	return events, nil
}

// asConsumed returns a message with the queue and offset at which a group reads it. ok is false if the group's lite topics do not have the
// message.
func asConsumed(s manage.Shard, group string, r *message.Record) (_ *message.Record, ok bool) {
	queues := s.ConsumedLiteQueues(group, string(r.Topic))
	if len(queues) == 0 {
		return r, true
	}
	offsets := strings.Split(manage.Property(r, message.PropertyMultiQueueOffset), string(message.LightSeparator))
	for i, name := range strings.Split(manage.Property(r, message.PropertyMultiDispatch), string(message.LightSeparator)) {
		if i >= len(offsets) || !slices.Contains(queues, name) {
			continue
		}
		offset, err := strconv.ParseInt(offsets[i], 10, 64)
		light := *r
		light.Topic, light.QueueID, light.QueueOffset = []byte(name), 0, message.QueueOffset(offset)
		return &light, err == nil
	}
	return r, false
}

package admin

import (
	"context"
	"slices"

	"github.com/metaqio/metaq/internal/filter"
	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/message"
)

// TrackState is the consumption state of a message in a consumer group.
type TrackState string

// The consumption states.
const (
	TrackConsumed     TrackState = "consumed"     // the group's committed offset is past the message
	TrackFiltered     TrackState = "filtered"     // the group's committed offset is past the message, which the filter excludes
	TrackPulled       TrackState = "pulled"       // a member has pulled the message, but the group has not committed it
	TrackNotYet       TrackState = "not-yet"      // no member has pulled the message
	TrackOffline      TrackState = "offline"      // the message is not consumed, and no member is connected
	TrackBroadcasting TrackState = "broadcasting" // the group broadcasts, so only its members know their progress
	TrackUncommitted  TrackState = "uncommitted"  // a Kafka group has not committed the message; reported only by MetaQ's HTTP API
)

// Track says whether one consumer group has consumed a certain message, with the offsets and the filter that show it.
type Track struct {
	Group      string     `json:"group"`
	State      TrackState `json:"state"`
	Members    int        `json:"members"`              // number of connected members
	Committed  int64      `json:"committed"`            // offset of the next message that the group consumes in the message's queue
	Pulled     int64      `json:"pulled"`               // offset of the next message that members pull from the message's queue
	Expression string     `json:"expression,omitempty"` // the group's filter for the topic
	Problem    string     `json:"problem,omitempty"`    // error text if the filter in Expression is invalid
}

// Track reports, for each group that consumes the topic of m, whether the group has consumed m. It evaluates the groups' current filters,
// which may differ from the filters at the time of delivery.
func (c *Client) Track(ctx context.Context, m Message) ([]Track, error) {
	brokers, err := c.namedOrAllBrokers(ctx, m.Broker)
	if err != nil {
		return nil, err
	}
	var list protocol.GroupList
	h := &protocol.QueryTopicConsumeByWhoRequest{Topic: m.Topic}
	if err := c.callJSON(ctx, brokers[0].Addr, protocol.ReqQueryTopicConsumeByWho, h, &list); err != nil {
		return nil, err
	}
	slices.Sort(list.GroupList)
	tracks := make([]Track, 0, len(list.GroupList))
	for _, group := range slices.Compact(list.GroupList) {
		if !c.ns.Has(group) {
			continue
		}
		t, err := c.consumptionStatus(ctx, brokers[0], &m, c.ns.Unwrap(group))
		if err != nil {
			return nil, err
		}
		tracks = append(tracks, t)
	}
	return tracks, nil
}

// consumptionStatus returns the consumption status of a message in one group.
func (c *Client) consumptionStatus(ctx context.Context, b Broker, m *Message, group string) (Track, error) {
	t := Track{Group: group}
	members, err := c.Members(ctx, group)
	if err != nil {
		return t, err
	}
	t.Members = len(members.Members)
	var stats protocol.ConsumeStats
	h := &protocol.GetConsumeStatsRequest{ConsumerGroup: group, Topic: m.Topic}
	err = c.callJSON(ctx, b.Addr, protocol.ReqGetConsumeStats, h, &stats)
	if err != nil && !hasResponseCode(err, protocol.RespSubscriptionGroupNotExist, protocol.RespTopicNotExist) {
		return t, err
	}
	for q, o := range stats.OffsetTable {
		if q.Topic == c.ns.Wrap(m.Topic) && q.QueueId == m.Queue.ID && (q.BrokerName == "" || q.BrokerName == m.Broker) {
			t.Committed, t.Pulled = o.Committed(), max(o.PullOffset, o.Committed())
		}
	}
	wanted := true
	for _, s := range members.Subscriptions {
		if s.Topic == m.Topic {
			t.Expression = s.Expression
			wanted, err = matchesFilter(s, m)
			if err != nil {
				t.Problem = err.Error()
			}
		}
	}
	t.State = t.consumptionState(m.Offset, wanted, members.Model == string(protocol.Broadcasting))
	return t, nil
}

// consumptionState returns the TrackState of the message at offset; wanted is true if the group's filter accepts the message. The committed
// offset is checked before the member count, so a consumed message stays consumed after all members have disconnected.
func (t *Track) consumptionState(offset int64, wanted, broadcasting bool) TrackState {
	switch {
	case broadcasting:
		return TrackBroadcasting
	case offset < t.Committed && !wanted:
		return TrackFiltered
	case offset < t.Committed:
		return TrackConsumed
	case t.Members == 0:
		return TrackOffline
	case offset < t.Pulled && wanted:
		return TrackPulled
	}
	return TrackNotYet
}

// matchesFilter reports whether a message passes a subscription's filter. If the filter is invalid, it returns true and an error.
func matchesFilter(s Subscription, m *Message) (bool, error) {
	var p filter.Parser
	f, err := p.Parse([]byte(s.Type), []byte(s.Expression))
	if err != nil {
		return true, err
	}
	var props []byte
	for name, value := range m.Properties {
		props = message.AppendProperty(props, name, value)
	}
	return f.MatchProperties(props), nil
}

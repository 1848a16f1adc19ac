package search

import (
	"context"
	"net/netip"

	"github.com/metaqio/metaq/internal/broker/flow/diskbudget"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/storage/view/key"
	"github.com/metaqio/metaq/message"
)

// findID gives the positions of a topic's messages with a unique key; else of those that are delayed on their way to it; else of the one whose
// offset id it is. The form of an id says nothing: some clients make keys that read as offset ids.
func (s *Service) findID(ctx context.Context, turn *diskbudget.Turn, q *Query, index *key.Search) ([]message.Position, error) {
	for _, in := range []string{q.Topic, message.TopicTimer, message.TopicSchedule} {
		if found, err := s.findKey(ctx, turn, q, in, index); err != nil || len(found) > 0 {
			return found, err
		}
	}
	if _, pos, err := message.ParseOffsetID(q.Key); err == nil {
		_, r, err := s.store.RecordAt(pos)
		if err == nil && q.inTopic(&r) && SameOffsetID(q.Key, r.StoreHost, pos, s.store.Replicated()) {
			return []message.Position{pos}, turn.Pace(ctx)
		}
	}
	return nil, nil
}

// SameOffsetID says whether an offset ID names the record with a store host and position. In a cluster the ID may hold the address of another
// node, because RocketMQ's tools are told the current leader's; the port identifies the shard.
func SameOffsetID(id string, stored netip.AddrPort, at message.Position, clustered bool) bool {
	host, position, err := message.ParseOffsetID(id)
	return err == nil && position == at && host.Port() == stored.Port() && (clustered || host.Addr().Unmap() == stored.Addr().Unmap())
}

// inTopic says whether a record is in the query's topic, or was delayed for it.
func (q *Query) inTopic(r *message.Record) bool {
	switch string(r.Topic) {
	case q.Topic:
		return true
	case message.TopicTimer, message.TopicSchedule:
		to, _ := message.Property(r.Properties, message.PropertyRealTopic)
		return string(to) == q.Topic
	}
	return false
}

// Locate gives the position that an id stands for: that of the topic's newest message with this unique key, else the one in an offset id.
// The reason is InvalidParameter if it is neither.
func (s *Service) Locate(ctx context.Context, topic, id string) (message.Position, error) {
	res, err := s.Query(ctx, &Query{Topic: topic, Key: id, Kind: UniqueKey, Max: 1})
	if err != nil {
		return 0, err
	}
	if res.Count > 0 {
		var r message.Record
		_, err := r.Parse(res.Records)
		return r.Position, err
	}
	_, pos, err := message.ParseOffsetID(id)
	if err != nil {
		return 0, refusal.New(refusal.InvalidParameter, "msgId %.64q is no offset message id (%v), and no unique key in topic %.255q", id, err, topic)
	}
	return pos, nil
}

package search

import (
	"context"
	"net/netip"

	"github.com/metaqio/metaq/internal/broker/flow/diskbudget"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/storage/view/key"
	"github.com/metaqio/metaq/message"
)

// findID returns the positions of a topic's messages with a unique key. If there are none, it tries delayed messages for the topic, and
// then treats the ID as an offset ID. The form of an ID proves nothing, because some clients create keys that look like offset IDs.
func (s *Service) findID(ctx context.Context, permit *diskbudget.Permit, q *Query, index *key.Search) ([]message.Position, error) {
	for _, in := range []string{q.Topic, message.TopicTimer, message.TopicSchedule} {
		if found, err := s.findKey(ctx, permit, q, in, index); err != nil || len(found) > 0 {
			return found, err
		}
	}
	if _, pos, err := message.ParseOffsetID(q.Key); err == nil {
		raw, r, err := s.recordAt(pos)
		if err != nil {
			return nil, err
		}
		if raw != nil && q.inTopic(&r) && !s.predates(&r, []byte(q.Topic)) && SameOffsetID(q.Key, r.StoreHost, pos, s.store.Replicated()) {
			return []message.Position{pos}, permit.Pace(ctx)
		}
	}
	return nil, nil
}

// SameOffsetID reports whether an offset ID names the record with a store host and position. In a cluster the ID may contain the address of
// another node, because RocketMQ's tools are told the current leader's address. The port identifies the shard.
func SameOffsetID(id string, stored netip.AddrPort, at message.Position, clustered bool) bool {
	host, position, err := message.ParseOffsetID(id)
	return err == nil && position == at && host.Port() == stored.Port() && (clustered || host.Addr().Unmap() == stored.Addr().Unmap())
}

// inTopic reports whether a record is in the query's topic, or was delayed for it.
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

// Locate returns the log position for a message ID: the position of the topic's newest message with that unique key, or else the position
// encoded in an offset ID. If the ID is neither, the refusal's reason is InvalidParameter.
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

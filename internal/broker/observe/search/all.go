package search

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/metaqio/metaq/internal/broker/flow/diskbudget"
	"github.com/metaqio/metaq/internal/storage/view/key"
	"github.com/metaqio/metaq/message"
)

// QueryAll is Query for an ID or key in several topics. It calls visit with the newest q.Max messages that allowed accepts, the newest first, until visit
// returns false. The index hashes topic and key together, so each topic costs one lookup.
func (s *Service) QueryAll(ctx context.Context, q *Query, topics []string, allowed, visit func(*message.Record) bool) error {
	permit, err := s.store.ServerPermit(ctx)
	if err != nil {
		return err
	}
	defer permit.Release()
	found, err := s.findInAll(ctx, permit, q.withTimes(), topics, allowed)
	if err != nil {
		return err
	}
	if _, pos, err := message.ParseOffsetID(q.Key); err == nil && q.Kind == UniqueKey && len(found) == 0 {
		raw, r, err := s.recordAt(pos)
		if err != nil {
			return err
		}
		if raw != nil && SameOffsetID(q.Key, r.StoreHost, pos, s.store.Replicated()) && allowed(&r) {
			found = append(found, pos)
		}
	}
	for _, pos := range slices.Backward(found) {
		if raw, r, err := s.recordAt(pos); err != nil || raw != nil && !visit(&r) {
			return err
		}
	}
	return nil
}

// findInAll returns the positions in ascending order.
func (s *Service) findInAll(ctx context.Context, permit *diskbudget.Permit, q *Query, topics []string, allowed func(*message.Record) bool) (found []message.Position, err error) {
	s.store.Shard.RLock()
	index := s.keys.Search()
	s.store.Shard.RUnlock()
	defer func() { err = errors.Join(err, index.Close()) }()
	hashes := make([]key.Hash, len(topics))
	for i, topic := range topics {
		hashes[i] = key.Topic([]byte(topic)).Of(q.indexed())
	}
	index.Narrow(hashes)
	for i := range topics {
		q.Topic = topics[i]
		var ended error
		err := index.Each(hashes[i], q.Begin, q.End, func(pos message.Position) bool {
			at, known := slices.BinarySearch(found, pos)
			if known || at == 0 && len(found) >= q.Max {
				return known
			}
			raw, r, err := s.recordAt(pos)
			if raw != nil && q.matches(&r) && allowed(&r) {
				found = slices.Insert(found, at, pos)
				found = found[max(len(found)-q.Max, 0):]
			}
			ended = cmp.Or(err, permit.Pace(ctx))
			return ended == nil
		})
		if err := errors.Join(err, ended, context.Cause(ctx)); err != nil {
			return nil, err
		}
	}
	return found, nil
}

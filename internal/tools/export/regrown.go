package export

import (
	"context"
	"errors"
	"io/fs"

	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/internal/storage/entry"
)

// A topic that leaves a shard and returns to it has new queues there, which begin at offset 0 again.

// followRegrowth creates a plan that begins such queues anew. Only the topic's ID tells them from the queues of another topic.
func (s *shard) followRegrowth(ctx context.Context, topic admin.Topic) error {
	if topic.ID == "" || s.resumed && !s.mismatch {
		return nil
	}
	var held identity
	if err := getJSON(ctx, s.place, identityName, &held); errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil || entry.IDText(held.ID) != topic.ID {
		return err
	}
	s.identified = true
	p, regrown := s.nextPlan(s.plan.Hour, nil), 0
	for _, q := range s.queues[:min(len(s.queues), len(p.Queues))] {
		switch anew, err := s.beginsAnew(ctx, q, p.Queues[q.ID]); {
		case err != nil:
			return err
		case anew:
			p.Queues[q.ID], regrown = span{}, regrown+1
		}
	}
	s.mismatch = false
	if regrown == 0 {
		return nil
	}
	if !s.fulfilled && s.plan.Rows > 0 { // the last plan's file cannot be made of the new queues
		if has, err := s.place.Has(ctx, s.newFile(s.sequence, s.plan.Hour).name); err != nil || !has {
			return err
		}
	}
	if err := s.fulfil(ctx); err != nil {
		return err
	}
	s.warn("%d queues of shard %s were made anew, so their offsets begin at 0 again; what they had beyond the last export is gone", regrown, s.name)
	return s.save(ctx, p, nil)
}

// beginsAnew reports whether a queue lacks its last exported message, and begins with a newer one. The times alone prove nothing, since a clock may go back.
func (s *shard) beginsAnew(ctx context.Context, q admin.Queue, exported span) (bool, error) {
	first, end, err := s.client.Bounds(ctx, q)
	if err != nil || first >= min(end, exported.To) {
		return false, err
	}
	if end >= exported.To {
		last, offset, err := s.storeTime(ctx, q, exported.To-1, end)
		if err != nil || exported.Last == 0 || last == exported.Last || offset != exported.To-1 {
			return false, err
		}
	}
	stored, offset, err := s.storeTime(ctx, q, first, end)
	return err == nil && offset < exported.To && stored > max(exported.Last, s.manifest.From.UnixMilli()), err
}

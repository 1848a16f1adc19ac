package export

import (
	"context"
	"errors"
	"io/fs"

	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/internal/storage/entry"
)

// A topic that leaves a shard and returns to it has new queues there, which begin at offset 0 again.

// restartRecreatedQueues creates a plan that exports recreated queues from their start. Only the topic's ID distinguishes these queues from
// those of another topic.
func (s *shard) restartRecreatedQueues(ctx context.Context, topic admin.Topic) error {
	if topic.ID == "" || s.resumed && !s.mismatch {
		return nil
	}
	var stored identity
	if err := getJSON(ctx, s.location, identityName, &stored); errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil || entry.IDText(stored.ID) != topic.ID {
		return err
	}
	s.identified = true
	p, recreated := s.nextPlan(s.plan.Hour, nil), 0
	for _, q := range s.queues[:min(len(s.queues), len(p.Queues))] {
		switch anew, err := s.wasRecreated(ctx, q, p.Queues[q.ID]); {
		case err != nil:
			return err
		case anew:
			p.Queues[q.ID], recreated = span{}, recreated+1
		}
	}
	s.mismatch = false
	if recreated == 0 {
		return nil
	}
	if !s.fulfilled && s.plan.Rows > 0 { // the last plan's file cannot be made of the new queues
		if has, err := s.location.Has(ctx, s.newFile(s.sequence, s.plan.Hour).name); err != nil || !has {
			return err
		}
	}
	if err := s.fulfil(ctx); err != nil {
		return err
	}
	s.warn("%d queues of shard %s were made anew, so their offsets begin at 0 again; what they had beyond the last export is gone", recreated, s.name)
	return s.save(ctx, p, nil)
}

// wasRecreated reports whether a queue lacks its last exported message, and begins with a newer one.
// Times alone prove nothing, because a clock may go back.
func (s *shard) wasRecreated(ctx context.Context, q admin.Queue, exported span) (bool, error) {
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

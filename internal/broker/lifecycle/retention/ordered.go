package retention

import (
	"context"

	"github.com/metaqio/metaq/message"
)

// DropExpired runs retention immediately on behalf of actor, and reports whether anything was deleted.
func (s *Service) DropExpired(ctx context.Context, actor string) (dropped bool, err error) {
	before, due, err := s.planNow()
	if err != nil {
		return false, err
	}
	return s.dropNow(ctx, before, &due, ", by order of "+actor, true)
}

// Due returns the position before which the log is due for deletion.
func (s *Service) Due() (message.Position, error) {
	before, _, err := s.planNow()
	return before, err
}

// DropUnarchived is DropExpired, up to a position, that does not wait for the archive.
func (s *Service) DropUnarchived(ctx context.Context, limit message.Position, actor string) (dropped bool, err error) {
	before, due, err := s.planNow()
	if err != nil {
		return false, err
	}
	return s.dropNow(ctx, min(before, limit), &due, ", and not archived, by order of "+actor, false)
}

func (s *Service) planNow() (before message.Position, due dueDrop, err error) {
	use := s.WatchDisk()
	own, _ := s.dropForDisk(use, false)
	due = s.expired(s.largestDrop(use, own))
	before, err = s.planDrop(message.Position(s.dropTarget.Load()), due)
	return before, due, err
}

func (s *Service) dropNow(ctx context.Context, before message.Position, due *dueDrop, order string, await bool) (dropped bool, err error) {
	start := message.Position(s.dropTarget.Load())
	if before, err = s.dropLog(ctx, start, before, due.reason(before)+order, await); err != nil || before == start {
		return false, err
	}
	s.logDrop(before, due)
	s.dropTarget.Store(int64(before))
	s.Trim()
	s.countLost(ctx, "")
	s.store.Shard.CheckpointNow()
	return true, nil
}

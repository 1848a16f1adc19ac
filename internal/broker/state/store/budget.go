package store

import (
	"context"

	"github.com/metaqio/metaq/internal/broker/flow/diskbudget"
)

// GroupTurn waits for a permit for a group to read the disk. The caller must not hold the state lock.
func (s *Store) GroupTurn(ctx context.Context, group string, mode diskbudget.Mode) (*diskbudget.Turn, error) {
	g, _ := s.Group(group)
	return s.Budget.Enter(ctx, diskbudget.Reader{Group: group, Limit: diskbudget.LimitOf(g.Attributes), Mode: mode})
}

// ServerTurn waits for a permit to read the disk on the server's own account.
func (s *Store) ServerTurn(ctx context.Context) (*diskbudget.Turn, error) {
	return s.Budget.Enter(ctx, diskbudget.Reader{Group: diskbudget.Server})
}

// AwaitServerTurn waits for a disk read permit and releases it at once. It throttles work that reads a little and then does something else.
func (s *Store) AwaitServerTurn(ctx context.Context) error {
	permit, err := s.ServerTurn(ctx)
	if err == nil {
		permit.Leave()
	}
	return err
}

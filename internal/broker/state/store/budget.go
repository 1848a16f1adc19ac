package store

import (
	"context"

	"github.com/metaqio/metaq/internal/broker/flow/diskbudget"
)

// GroupTurn waits until a group may read the disk. The views must not be held.
func (s *Store) GroupTurn(ctx context.Context, group string, mode diskbudget.Mode) (*diskbudget.Turn, error) {
	g, _ := s.Group(group)
	return s.Budget.Enter(ctx, diskbudget.Reader{Group: group, Limit: diskbudget.LimitOf(g.Attributes), Mode: mode})
}

// ServerTurn waits until a reader without a group may read the disk.
func (s *Store) ServerTurn(ctx context.Context) (*diskbudget.Turn, error) {
	return s.Budget.Enter(ctx, diskbudget.Reader{Group: diskbudget.Server})
}

// AwaitServerTurn is for work that reads a little and then does something else: it waits for a turn without keeping it.
func (s *Store) AwaitServerTurn(ctx context.Context) error {
	turn, err := s.ServerTurn(ctx)
	if err == nil {
		turn.Leave()
	}
	return err
}

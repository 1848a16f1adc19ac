package store

import (
	"context"

	"github.com/metaqio/metaq/internal/broker/flow/diskbudget"
)

// GroupPermit waits for a permit for a group to read the disk. The caller must not hold the state lock.
func (s *Store) GroupPermit(ctx context.Context, group string, mode diskbudget.Mode) (*diskbudget.Permit, error) {
	g, _ := s.Group(group)
	return s.Budget.Acquire(ctx, diskbudget.Reader{Group: group, Limit: diskbudget.LimitOf(g.Attributes), Mode: mode})
}

// ServerPermit waits for a permit to read the disk on the server's own account.
func (s *Store) ServerPermit(ctx context.Context) (*diskbudget.Permit, error) {
	return s.Budget.Acquire(ctx, diskbudget.Reader{Group: diskbudget.Server})
}

// AwaitServerPermit waits for a disk read permit and releases it at once. It throttles work that reads a little and then does something else.
func (s *Store) AwaitServerPermit(ctx context.Context) error {
	permit, err := s.ServerPermit(ctx)
	if err == nil {
		permit.Release()
	}
	return err
}

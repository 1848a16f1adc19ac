package approval

import (
	"context"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/usecases/access"
)

// Release takes the applications from a user who is being removed. They stay in force, and an operator can transfer them.
func (s *Service) Release(ctx context.Context, c *broker.Caller, user string) error {
	released := false
	err := s.exclusively(func() error {
		for old := range applications.Ascend(s.records, "") {
			if a := old.Value; a.release(user) {
				if err := s.save(ctx, c, "release", old, &a); err != nil {
					return err
				}
				released = true
			}
		}
		return nil
	})
	if released {
		s.opts.Settle(ctx)
	}
	return err
}

// release replaces the name of a user in a copy of an application, and reports whether it was there.
func (a *Application) release(user string) (found bool) {
	names := []*string{&a.Owner, &a.Applicant}
	if a.Previous != nil {
		a.Previous = new(*a.Previous)
		names = append(names, &a.Previous.Owner)
	}
	for _, name := range names {
		if *name == user {
			*name, found = access.Former(user), true
		}
	}
	return found
}

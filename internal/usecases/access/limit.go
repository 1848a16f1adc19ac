package access

import (
	"context"
	"iter"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/flow/limitconfig"
	"github.com/metaqio/metaq/internal/broker/observe/audit"
)

// SetLimit updates the rate limit of a user by calling change. It requires the right to change topics.
func (s *Service) SetLimit(ctx context.Context, c *broker.Caller, name string, change func(*limitconfig.Rate)) (u User, err error) {
	if err := s.broker.Admit(c, admission.Change, admission.User.Named(name)); err != nil {
		return u, err
	}
	err = s.update(ctx, c, name, func(a *account) (*audit.Change, error) {
		before := a.audited()
		change(&a.Limit)
		if u = a.audited(); u == before {
			return nil, nil
		}
		return &audit.Change{Action: "update", Before: before, After: u}, nil
	})
	return u, err
}

// Limits yields the users who have a rate limit, for the server itself: it checks no role.
func (s *Service) Limits() iter.Seq2[string, limitconfig.Rate] {
	return func(yield func(string, limitconfig.Rate) bool) {
		for r := range accounts.Ascend(s.records, "") {
			if r.Value.Limit != (limitconfig.Rate{}) && !yield(r.Key, r.Value.Limit) {
				return
			}
		}
	}
}

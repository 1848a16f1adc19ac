package access

import (
	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
)

// Reviewers lists the active users who may decide on applications. It checks no role.
func (s *Service) Reviewers() (names []string) {
	for r := range accounts.Ascend(s.records, "") {
		user := &broker.Caller{Identity: broker.Identity{Protocol: admission.HTTP, User: r.Key, Role: r.Value.Role}}
		if !r.Value.Disabled && !r.Value.IsService() && s.broker.Permits(user, admission.Review, admission.Application.Any()) {
			names = append(names, r.Key)
		}
	}
	return names
}

package admission

import (
	"fmt"
	"net/url"

	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/storage/entry"
)

// ForbidsBroadcast reports whether the environment is controlled and has not approved that the members of a group broadcast.
func (s *State) ForbidsBroadcast(g *entry.Group) bool {
	return s.Policy.Controlled && (!g.BroadcastEnable || s.Records.Table(BroadcastBans).Get([]byte(g.Name)) != nil)
}

// BroadcastRefusal is the error for a member that broadcasts in spite of [State.ForbidsBroadcast].
func (s *State) BroadcastRefusal(group string) error {
	next := fmt.Sprintf("apply with `metaq apply group '%s' --broadcast --members N` or at %s/console/applications/new?kind=group&name=%s",
		group, s.Policy.URL, url.QueryEscape(group))
	return &refusal.Error{
		Reason: refusal.NoPermission, Next: next,
		Text: fmt.Sprintf("the consumer group[%s] can not consume by broadcast way in the environment %s: %s", group, s.Policy.Environment, next),
	}
}

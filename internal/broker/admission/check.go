package admission

import (
	"fmt"
	"net/netip"
	"slices"

	"github.com/metaqio/metaq/internal/broker/refusal"
	"github.com/metaqio/metaq/internal/storage/view/group"
	"github.com/metaqio/metaq/internal/storage/view/record"
	"github.com/metaqio/metaq/internal/storage/view/topic"
)

// State is what the rules read: one shard's in-memory copies. The views require the shard's state lock, and are read only in a controlled environment.
type State struct {
	Policy        Policy
	AdminNetworks []netip.Prefix // classic-admin-from
	Records       *record.View
	Topics        *topic.View
	Groups        *group.View
}

// Check returns nil if an identity may perform an action on a resource now, and otherwise a *refusal.Error. The last argument is the number of
// message bytes that the request brings; no rule limits it. id may be nil for [Use]. Check does not allocate unless it refuses.
func Check(s *State, id *Identity, action Action, on Resource, _ int) error {
	// Each rule has its condition here, so that a classic send or pull costs a few comparisons and no further call.
	if needsRole(id, action) {
		if err := checkRole(id, action, &on); err != nil {
			return err
		}
	}
	if s.Policy.Secured && action.Administrative() && id.hasNoLogin() {
		if err := s.checkAddress(id); err != nil {
			return err
		}
	}
	if s.Policy.Controlled && needsPermit(id, action) {
		return s.checkPermit(&on)
	}
	return nil
}

// checkAddress accepts administration without a login only from loopback and from AdminNetworks.
func (s *State) checkAddress(id *Identity) error {
	from := id.Addr.Addr().Unmap().WithZone("")
	if from.IsLoopback() || slices.ContainsFunc(s.AdminNetworks, func(n netip.Prefix) bool { return n.Contains(from) }) {
		return nil
	}
	return &refusal.Error{Reason: refusal.NoPermission, Setting: "classic-admin-from", Text: fmt.Sprintf("this server has users, so it accepts administration "+
		"without a login only from loopback, not from %s: use the console or the HTTP API, or add the address to the setting classic-admin-from", from)}
}

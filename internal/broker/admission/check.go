package admission

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/metaqio/metaq/internal/broker/flow/readgate"
	"github.com/metaqio/metaq/internal/broker/support/config"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/storage/view/group"
	"github.com/metaqio/metaq/internal/storage/view/queue"
	"github.com/metaqio/metaq/internal/storage/view/record"
	"github.com/metaqio/metaq/internal/storage/view/topic"
)

// State is the input of the access checks: one shard's in-memory copies of settings and tables. The views require the shard's state lock,
// and are read only in a controlled environment and for authenticated callers.
type State struct {
	Policy          Policy
	Authentication  config.Authentication
	IgnoreRules     bool           // enforce-rules is false
	RestrictsBodies bool           // there are users, and restrict-bodies is true
	AdminNetworks   []netip.Prefix // classic-admin-from
	Cluster         string
	Records         *record.View
	Topics          *topic.View
	Groups          *group.View
	Queues          *queue.View // may be nil
	Denials         *Denials
	Gates           *readgate.Set

	// Caches enables the caching of allowed requests. The State then belongs to one goroutine, which replaces it when a view or the
	// configuration changes.
	Caches bool
	recent *recentDecisions
}

// Authenticates reports whether signatures are verified.
func (s *State) Authenticates() bool { return s.Authentication != config.AuthenticationOff }

// Check returns nil if an identity may perform an action on a resource now, and otherwise a *refusal.Error. id may be nil for [Use].
// Check does not allocate unless it refuses.
func Check(s *State, id *Identity, action Action, on Resource) error {
	// Each rule has its condition here, so that an anonymous classic send or pull costs a few comparisons and no further call.
	switch need := &requirements[action]; {
	case need.open:
		if s.Policy.Controlled && needsPermit(id, action) {
			return s.checkPermit(&on)
		}
		return nil
	case id.Traits() == &unknownProtocol:
		return refusal.New(refusal.NoPermission, "this node does not know the protocol %q: run the same release of metaq everywhere", strings.Clone(id.Protocol))
	case action != 0 && (s.Authenticates() || id.isStrict() || id.Claimed != "") && !id.isServer():
		return s.checkAuthenticated(id, action, &on)
	case need.client && !needsRole(id, action):
		return nil
	}
	return s.checkRoleAndAddress(id, action, &on)
}

// Permits reports whether Check would succeed, without recording a denial.
func Permits(s *State, id *Identity, action Action, on Resource) bool {
	quiet := *s
	quiet.Denials = nil
	return Check(&quiet, id, action, on) == nil
}

func (s *State) checkRoleAndAddress(id *Identity, action Action, on *Resource) error {
	if needsRole(id, action) {
		if err := checkRole(id, action, on); err != nil {
			return err
		}
		if err := s.checkPersonsDeny(id, action, on); err != nil {
			return err
		}
	}
	if (s.Policy.Secured || action == ManageServices) && action.Administrative() && id.hasNoLogin() {
		return s.checkAddress(id)
	}
	return nil
}

// checkAddress accepts administration without a login only from loopback and from AdminNetworks.
func (s *State) checkAddress(id *Identity) error {
	from := id.Addr.Addr().Unmap().WithZone("")
	if from.IsLoopback() || slices.ContainsFunc(s.AdminNetworks, func(n netip.Prefix) bool { return n.Contains(from) }) {
		return nil
	}
	subject := "this server has users, so it"
	if !s.Policy.Secured {
		subject = "to make the first user, this server"
	}
	return &refusal.Error{Reason: refusal.NoPermission, Setting: "classic-admin-from", Text: fmt.Sprintf("%s accepts administration "+
		"without a login only from loopback, not from %s: use the console or the HTTP API, or add the address to the setting classic-admin-from", subject, from)}
}

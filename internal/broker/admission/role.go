package admission

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"

	"github.com/metaqio/metaq/internal/broker/support/refusal"
)

// Role says what a caller may do. The empty role is that of an anonymous caller.
type Role string

// The roles.
const (
	Service       Role = "service"       // has keys and rules, but no password
	Viewer        Role = "viewer"        // has read-only access
	Developer     Role = "developer"     // applies for topics and groups
	Operator      Role = "operator"      // changes topics, groups and offsets; reviews applications
	Administrator Role = "administrator" // manages users and the environment
)

// Roles lists the roles in ascending order: each includes the roles before it.
var Roles = []Role{Service, Viewer, Developer, Operator, Administrator}

// Includes reports whether r may do all that another role may.
func (r Role) Includes(other Role) bool {
	return slices.Index(Roles, r) >= slices.Index(Roles, other)
}

// Limit returns the lower of two roles.
func (r Role) Limit(scope Role) Role {
	if r.Includes(scope) {
		return scope
	}
	return r
}

// RoleWithoutUsers is the role of a caller while the server has no users.
func RoleWithoutUsers(from netip.AddrPort) Role {
	if from.Addr().IsLoopback() {
		return Administrator
	}
	return Viewer
}

// needsRole reports whether the role table applies. Most protocols require no role of producers and consumers.
func needsRole(id *Identity, action Action) bool {
	need := &requirements[action]
	return !need.open && (!need.client || id.Role != "" || id.Traits().RequiresRole)
}

// checkRole applies the role table. It leaves identities without a login to checkAddress.
func checkRole(id *Identity, action Action, on *Resource) error {
	need := &requirements[action]
	role := need.role
	switch {
	case role == "":
		return refusal.New(refusal.Internal, "action %d is not in the role table", action)
	case id.hasNoLogin():
		return nil
	case id.looksAtMessages(action, on):
		role = Viewer
	case action == CreateToken:
		if i := slices.Index(Roles, Role(on.Name)); i >= 0 {
			role = Roles[max(i, slices.Index(Roles, role))]
		}
	case id.User == "":
		role = cmp.Or(need.anonymous, role)
	case id.User == on.Owner && id.Token != "":
		role = cmp.Or(need.ownerToken, need.owner, role)
	case id.User == on.Owner:
		role = cmp.Or(need.owner, role)
	}
	return id.require(role)
}

// require refuses a caller without a role: Unauthenticated if it is anonymous, else NoPermission.
func (c *Identity) require(role Role) error {
	switch {
	case c.Role.Includes(role):
		return nil
	case c.Role == "":
		return &refusal.Error{Reason: refusal.Unauthenticated, Text: "this server has users, and the request names none", Next: "Sign in, as with `metaq login`, or send an API token."}
	}
	who, next := cmp.Or(c.User, "a caller from another machine"), "Have an administrator run "+roleCommand(c.User, role)+"."
	if c.Token != "" {
		who, next = "the token of "+who, "Use a token with a wider scope, or ask an administrator for the role."
	} else if c.User == "" {
		next = "Do it on the server's machine, or make the first user there with: metaq access init"
	}
	return &refusal.Error{Reason: refusal.NoPermission, Text: fmt.Sprintf("this needs the role %s, and %s has the role %s", role, who, c.Role), Next: next}
}

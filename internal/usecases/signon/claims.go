package signon

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/usecases/access"
)

// claims are what a provider says about a person.
type claims map[string]any

// find returns a claim by its name or, failing that, by a path with dots. It returns nil for a missing claim.
func (c claims) find(name string) any {
	if value, ok := c[name]; ok {
		return value
	}
	first, rest, _ := strings.Cut(name, ".")
	if inner, ok := c[first].(map[string]any); ok {
		return claims(inner).find(rest)
	}
	return nil
}

// completedBy returns c with the claims that only the other set has.
func (c claims) completedBy(other claims) claims {
	all := claims{}
	maps.Copy(all, other)
	maps.Copy(all, c)
	return all
}

// names reads a claim that is one name, a list of names, or an object whose keys are names. ok is false for any other value.
func (c claims) names(claim string) (names []string, ok bool) {
	switch value := c.find(claim).(type) {
	case string:
		return []string{value}, true
	case map[string]any:
		return slices.Sorted(maps.Keys(value)), true
	case []any:
		for _, item := range value {
			name, ok := item.(string)
			if !ok {
				return nil, false
			}
			names = append(names, name)
		}
		return names, true
	}
	return nil, false
}

// leftOut reports whether the provider says that a claim is too long for the token, as Entra ID does above 200 groups.
func (c claims) leftOut(claim string) bool {
	elsewhere, _ := c["_claim_names"].(map[string]any)
	return elsewhere[claim] != nil || claim == "groups" && c["hasgroups"] != nil && c[claim] == nil
}

// usesGroups reports whether a role depends on a group.
func (p *Provider) usesGroups() bool {
	_, everybody := p.opts.Roles["*"]
	return !everybody || len(p.opts.Roles) > 1
}

// groups returns a person's groups, or else why they are unknown. A list that is cut or unreadable is an error.
func (p *Provider) groups(c claims) (groups []string, unknown string, err error) {
	claim := p.opts.GroupsClaim
	groups, ok := c.names(claim)
	switch {
	case !p.usesGroups():
		return nil, "", nil
	case c.leftOut(claim):
		return nil, "", &refusal.Error{
			Reason: refusal.NoPermission, Text: fmt.Sprintf("the provider has left out the claim %q, because you are in too many groups", claim), Setting: "oidc-groups-claim",
			Next: "Ask an administrator to send only the application's groups, or to use its roles with oidc-groups-claim=roles.",
		}
	case c.find(claim) == nil:
		return nil, fmt.Sprintf("the provider has sent no claim %q", claim), nil
	case !ok:
		return nil, "", &refusal.Error{
			Reason: refusal.NoPermission, Text: fmt.Sprintf("the provider's claim %q is no list of names", claim), Setting: "oidc-groups-claim",
			Next: "Ask an administrator to name another claim, or to change what the provider sends.",
		}
	}
	return groups, "", nil
}

// person maps claims to a user. Of several roles the highest counts; without one, Role is empty.
func (p *Provider) person(subject string, c claims) (access.Person, error) {
	person := access.Person{Subject: subject}
	person.Name, _ = c.find(p.opts.NameClaim).(string)
	if unverified := fmt.Sprint(c["email_verified"]) == "false"; !unverified { // some providers send it as a string
		person.Email, _ = c["email"].(string)
	} else if p.opts.NameClaim == "email" {
		person.Name = ""
	}
	if person.Name == "" {
		return person, &refusal.Error{
			Reason: refusal.NoPermission, Text: fmt.Sprintf("the provider gives no verified claim %q, which is the user's name", p.opts.NameClaim),
			Setting: "oidc-name-claim", Next: "Ask an administrator to name another claim, or to add its scope to oidc-scopes.",
		}
	}
	groups, unknown, err := p.groups(c)
	person.GroupsUnknown = unknown
	if err != nil {
		return person, err
	}
	for _, group := range append(groups, "*") {
		if role, ok := p.opts.Roles[group]; ok && (person.Role == "" || role.Includes(person.Role)) {
			person.Role = role
		}
	}
	if person.Role == "" {
		p.opts.Log.Warn("a single sign-on is refused, because none of the person's groups is in oidc-roles", "name", fmt.Sprintf("%.100s", person.Name),
			"claim", p.opts.GroupsClaim, "groups", fmt.Sprintf("%.4000s", strings.Join(groups, "; ")), "claims", strings.Join(slices.Sorted(maps.Keys(c)), ","))
	}
	return person, nil
}

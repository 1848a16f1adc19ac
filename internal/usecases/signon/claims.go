package signon

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/metaqio/metaq/internal/broker/refusal"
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

// names reads a claim that is one name, a list of names, or an object whose keys are names.
func (c claims) names(claim string) (names []string) {
	switch value := c.find(claim).(type) {
	case string:
		return []string{value}
	case map[string]any:
		return slices.Collect(maps.Keys(value))
	case []any:
		for _, item := range value {
			if name, ok := item.(string); ok {
				names = append(names, name)
			}
		}
	}
	return names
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
	for _, group := range append(c.names(p.opts.GroupsClaim), "*") {
		if role, ok := p.opts.Roles[group]; ok && (person.Role == "" || role.Includes(person.Role)) {
			person.Role = role
		}
	}
	return person, nil
}

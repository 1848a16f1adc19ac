package definitionscmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/flow/limitconfig"
	"github.com/metaqio/metaq/internal/usecases/access"
	"github.com/metaqio/metaq/internal/usecases/definitions"
	"github.com/metaqio/metaq/internal/usecases/limiting"
)

// account is a service or a person, with all access rules.
type account struct {
	Service string        `json:"service,omitempty"`
	Person  string        `json:"person,omitempty"`
	Owner   string        `json:"owner,omitempty"`
	Rules   []access.Rule `json:"rules,omitempty"`
	Limit   rate          `json:"limit,omitzero"`
}

// rate is a user's limit. A zero is refused, and so differs from a missing value.
type rate struct {
	Messages        *messageRate `json:"messages,omitempty"`
	Bytes           *int64       `json:"bytes,omitempty"`
	MessagesPerHour *int64       `json:"messages_per_hour,omitempty"`
}

// messageRate is read like 1000 or 20/m. What rateOf makes is a number, as in the HTTP API.
type messageRate string

// MarshalJSON implements json.Marshaler.
func (m messageRate) MarshalJSON() ([]byte, error) { return []byte(m), nil }

func rateOf(limit limitconfig.Rate) (r rate) {
	if limit.Messages > 0 {
		r.Messages = new(messageRate(strconv.FormatInt(limit.Messages, 10)))
	}
	if limit.Bytes > 0 {
		r.Bytes = &limit.Bytes
	}
	if limit.MessagesPerHour > 0 {
		r.MessagesPerHour = &limit.MessagesPerHour
	}
	return r
}

// change returns the change that sets exactly this limit.
func (r rate) change() (limiting.Change, error) {
	change := limiting.Change{limitconfig.Messages: "", limitconfig.Bytes: ""}
	if r.Bytes != nil {
		change[limitconfig.Bytes] = strconv.FormatInt(*r.Bytes, 10)
	}
	if r.Messages != nil {
		change[limitconfig.Messages] = cmp.Or(strings.ReplaceAll(strings.TrimSuffix(string(*r.Messages), ".0"), "_", ""), "0") // as other numbers of the file
	}
	change, err := change.Checked(limiting.User)
	if err != nil || r.MessagesPerHour == nil {
		return change, err
	}
	given := limitconfig.RateOf(change)
	change[limitconfig.Messages] = fmt.Sprintf("%d/h", *r.MessagesPerHour)
	change, err = change.Checked(limiting.User)
	if exact := limitconfig.RateOf(change); err == nil && r.Messages != nil && given != exact && given.MessagesText() != strconv.FormatInt(exact.Messages, 10) {
		err = fmt.Errorf("its limit has messages: %s and messages_per_hour: %d, which disagree: keep one of the two", *r.Messages, *r.MessagesPerHour)
	}
	return change, err
}

// exportAccess lists all services, and the people who have rules or a limit.
func (s *state) exportAccess() (accounts []account) {
	for _, name := range slices.Sorted(maps.Keys(s.users)) {
		var rules []access.Rule
		for _, r := range s.rules[name] {
			r.Policy, r.Decision = omit(admission.Custom, r.Policy), omit(admission.Allow, r.Decision)
			rules = append(rules, r)
		}
		if u := s.users[name]; u.IsService() {
			accounts = append(accounts, account{Service: name, Owner: u.Owner, Rules: rules, Limit: rateOf(u.Limit)})
		} else if len(rules) > 0 || u.Limit != (limitconfig.Rate{}) {
			accounts = append(accounts, account{Person: name, Rules: rules, Limit: rateOf(u.Limit)})
		}
	}
	return accounts
}

// dormantRules names the rules that an import would put into force.
func (s *state) dormantRules() (list []string) {
	for _, user := range slices.Sorted(maps.Keys(s.rules)) {
		for _, r := range s.rules[user] {
			if r.Dormant() {
				list = append(list, r.Resource+" of "+user)
			}
		}
	}
	return list
}

// omit returns the zero value in place of the default.
func omit[T comparable](usual, value T) (zero T) {
	if value == usual {
		return zero
	}
	return value
}

func (p *plan) planAccount(a account) {
	kind, name := "service", strings.ToLower(cmp.Or(a.Service, a.Person))
	a.Owner = strings.ToLower(a.Owner)
	if a.Service == "" {
		kind = "person"
	}
	rules, err := normalized(a.Rules)
	limit, badLimit := a.Limit.change()
	if !p.Accept(kind, name, cmp.Or(p.checkAccount(a, name), err, badLimit)) {
		return
	}
	old, exists := p.users[name]
	path := "/users/" + url.PathEscape(name)
	var differences []string
	var requests []func(context.Context) error
	if !exists {
		requests = append(requests, p.post("/users", access.NewUser{Name: name, Role: admission.Service, Owner: a.Owner}))
	} else if old.Owner != a.Owner {
		differences = definitions.Differences(account{Owner: old.Owner}, account{Owner: a.Owner})
		requests = append(requests, func(ctx context.Context) error {
			return p.api.Do(ctx, http.MethodPatch, path, access.UserChange{Owner: &a.Owner}, nil)
		})
	}
	if changed := definitions.Differences(account{Limit: rateOf(old.Limit)}, account{Limit: rateOf(limitconfig.RateOf(limit))}); len(changed) > 0 {
		differences = append(differences, changed...)
		requests = append(requests, func(ctx context.Context) error {
			body := map[string]string{"messages": limit[limitconfig.Messages], "bytes": limit[limitconfig.Bytes]}
			return p.api.Do(ctx, http.MethodPatch, "/limits/user/"+url.PathEscape(name), body, nil)
		})
	}
	if added := without(rules, p.rules[name], sameRule); len(added) > 0 {
		requests = append(requests, p.post(path+"/rules", map[string]any{"rules": added}))
		for _, r := range added {
			differences = append(differences, "+ "+r.String())
		}
	}
	for _, r := range without(p.rules[name], rules, sameRule) {
		differences = append(differences, "- "+r.String())
	}
	for _, r := range without(p.rules[name], rules, sameSubject) {
		query := url.Values{"policy": {r.Policy}, "resource": {r.Resource}}.Encode()
		requests = append(requests, func(ctx context.Context) error {
			return p.api.Do(ctx, http.MethodDelete, path+"/rules?"+query, nil, nil)
		})
	}
	p.Change(kind, name, exists, differences, requests...)
	if !exists {
		p.users[name] = access.User{Name: name, Role: admission.Service}
	}
}

func (p *plan) checkAccount(a account, name string) error {
	u, exists := p.users[name]
	owner, ownerExists := p.users[a.Owner]
	switch isService := a.Service != ""; {
	case isService == (a.Person != ""):
		return errors.New("an entry of access names either a service or a person")
	case len(p.users) == 0:
		return errors.New("this server has no users yet: make the first one with `metaq access init`, and sign in")
	case !isService && !exists:
		return errors.New("there is no such user: add people with `metaq access user add`")
	case exists && u.IsService() != isService:
		return fmt.Errorf("the user has the role %s", u.Role)
	case !isService && a.Owner != "":
		return errors.New("only a service has an owner")
	case a.Owner != "" && (!ownerExists || owner.IsService()):
		return fmt.Errorf("its owner %s is no person with an account: add people with `metaq access user add`", a.Owner)
	}
	return access.CheckName(name)
}

// normalized returns rules as the server stores them.
func normalized(rules []access.Rule) (list []access.Rule, err error) {
	if len(rules) > admission.MaxRules {
		return nil, fmt.Errorf("it has %d rules, and the limit is %d", len(rules), admission.MaxRules)
	}
	for _, r := range rules {
		if r, err = r.Normalize(); err != nil {
			return nil, err
		}
		if slices.ContainsFunc(list, func(other access.Rule) bool { return sameSubject(r, other) }) {
			return nil, fmt.Errorf("it has two rules for %s, and one would replace the other", r.Resource)
		}
		list = append(list, r)
	}
	return list, nil
}

// sameSubject reports whether one rule replaces the other.
func sameSubject(a, b access.Rule) bool {
	return a.Policy == b.Policy && a.StoredResource() == b.StoredResource()
}

func sameRule(a, b access.Rule) bool {
	return sameSubject(a, b) && a.Dormant() == b.Dormant() && a.Decision == b.Decision && slices.Equal(a.Actions, b.Actions) && slices.Equal(a.Sources, b.Sources)
}

// without returns the rules that match none of the others.
func without(rules, others []access.Rule, match func(a, b access.Rule) bool) []access.Rule {
	return slices.DeleteFunc(slices.Clone(rules), func(r access.Rule) bool {
		return slices.ContainsFunc(others, func(other access.Rule) bool { return match(r, other) })
	})
}

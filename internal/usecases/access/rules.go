package access

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/observe/audit"
	"github.com/metaqio/metaq/internal/broker/state/records"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
)

// Rule allows or denies actions on a resource.
type Rule = admission.Rule

// UserRules are all rules of a user.
type UserRules struct {
	User  string `json:"user"`
	Rules []Rule `json:"rules"`
}

// Rules lists the rules of a user, or of all users for "", by user, policy and resource. Users without rules are left out.
func (s *Service) Rules(c *broker.Caller, user string) (list []UserRules, err error) {
	err = s.eachPrincipal(c, user, func(name string, p *admission.Principal) {
		if len(p.Rules) > 0 {
			list = append(list, UserRules{name, slices.Clone(p.Rules)})
		}
	})
	return list, err
}

// PutRules stores rules atomically. Each rule replaces the user's rule with the same policy and resource.
func (s *Service) PutRules(ctx context.Context, c *broker.Caller, user string, rules []Rule) error {
	return s.updateAdmitted(ctx, c, user, s.admitRules, func(a *account) (*audit.Change, error) {
		if len(rules) == 0 {
			return nil, invalid("give at least one rule")
		}
		replaced, stored, err := s.putRules(a, rules)
		if len(stored) == 0 {
			return nil, err
		}
		return &audit.Change{Action: "set", Kind: "rule", Before: replaced, After: stored}, err
	})
}

func compareRules(a, b Rule) int {
	return cmp.Or(cmp.Compare(a.Policy, b.Policy), cmp.Compare(a.Resource, b.Resource))
}

// maxRuleBytes bounds the JSON of a user's rules. admission.MaxRules of them fit with the longest names, all actions and a dozen IPv6 networks each.
const maxRuleBytes = 512 << 10

// putRules calls mergeRules, and refuses a result that is too large for a user's record.
func (s *Service) putRules(a *account, rules []Rule) (replaced, stored []Rule, err error) {
	if replaced, stored, err = a.mergeRules(rules); len(stored) == 0 {
		return nil, nil, err
	}
	encoded, _ := json.Marshal(a.rules)                        // they have only strings
	capacity := s.broker.Shard().MaxBatch() - records.MaxBytes // the log entry also has the account and the audit event
	const text = "the rules of %s would have %d bytes as JSON, and the limit is %d"
	switch size := len(encoded); {
	case size > maxRuleBytes:
		return nil, nil, invalid(text+": cover several names with a prefix, or several sources with a network", a.Name, size, min(capacity, maxRuleBytes))
	case size > capacity:
		why := fmt.Sprintf(text+": raise ring-bytes to 8MiB or more", a.Name, size, capacity)
		return nil, nil, &refusal.Error{Reason: refusal.InvalidParameter, Setting: "ring-bytes", Text: why}
	}
	return replaced, stored, nil
}

// mergeRules merges rules into the account's sorted rules. It returns those that it replaced and those that it stored, without the unchanged ones.
func (a *account) mergeRules(rules []Rule) (replaced, stored []Rule, err error) {
	if len(rules) > admission.MaxRules {
		return nil, nil, errTooManyRules(a.Name)
	}
	for _, r := range rules {
		if r, err = r.Normalize(); err != nil {
			return nil, nil, err
		}
		dropped := a.dropUnconverted(r)
		replaced = append(replaced, dropped...)
		switch i, found := slices.BinarySearchFunc(a.rules, r, compareRules); {
		case !found:
			a.rules = slices.Insert(a.rules, i, r)
		case len(dropped) == 0 && r.Decision == a.rules[i].Decision && slices.Equal(r.Actions, a.rules[i].Actions) && slices.Equal(r.Sources, a.rules[i].Sources):
			continue
		default:
			replaced, a.rules[i] = append(replaced, a.rules[i]), r
		}
		stored = append(stored, r)
	}
	if len(a.rules) > admission.MaxRules {
		return nil, nil, errTooManyRules(a.Name)
	}
	return replaced, stored, nil
}

// dropUnconverted removes and returns the rules that have another spelling of a normalized rule's resource.
func (a *account) dropUnconverted(r Rule) (dropped []Rule) {
	if !strings.ContainsAny(r.Resource, "|%") { // every converted name has one of these
		return nil
	}
	a.rules = slices.DeleteFunc(a.rules, func(old Rule) bool {
		same := old.Policy == r.Policy && old.Resource != r.Resource && old.StoredResource() == r.Resource
		if same {
			dropped = append(dropped, old)
		}
		return same
	})
	return dropped
}

func errTooManyRules(user string) error {
	return invalid("%s would have more than %d rules, which is the limit: cover several names with a prefix, as in Topic:shop-*", user, admission.MaxRules)
}

// DeleteRules deletes the rules of a user that have a policy and a resource; "" stands for any. The reason is NotFound if the user or such a rule
// does not exist.
func (s *Service) DeleteRules(ctx context.Context, c *broker.Caller, user, policy, resource string) error {
	return s.updateAdmitted(ctx, c, user, s.admitRules, func(a *account) (*audit.Change, error) {
		pattern, err := Rule{Policy: policy, Resource: cmp.Or(resource, "*"), Actions: []string{"All"}}.Normalize()
		if err != nil {
			return nil, err
		}
		inPolicy := func(r Rule) bool { return policy == "" || r.Policy == pattern.Policy }
		if slices.ContainsFunc(a.rules, func(r Rule) bool { return inPolicy(r) && r.Resource == resource }) {
			pattern.Resource = resource // a rule that was stored unconverted goes alone
		}
		var kept, deleted []Rule
		for _, r := range a.rules {
			if inPolicy(r) && (resource == "" || r.Resource == pattern.Resource) {
				deleted = append(deleted, r)
			} else {
				kept = append(kept, r)
			}
		}
		if len(deleted) == 0 {
			return nil, refusal.New(refusal.NotFound, "%s has no such rule: see `metaq access rule list %[1]s`", a.Name)
		}
		a.rules = kept
		return &audit.Change{Action: "delete", Kind: "rule", Before: deleted}, nil
	})
}

// admitRules checks whether a caller may change the rules of a user.
func (s *Service) admitRules(c *broker.Caller, u User) error {
	if u.IsAdministrator() {
		return s.broker.Admit(c, admission.ManageUsers, admission.User.Named(u.Name))
	}
	return s.broker.Admit(c, admission.ManageServices, admission.User.Named(u.Name))
}

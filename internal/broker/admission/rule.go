package admission

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"
	"unicode"

	"github.com/metaqio/metaq/internal/base/names"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/message"
)

// The policies and decisions of a rule.
const (
	Custom  = "Custom"
	Default = "Default"
	Allow   = "Allow"
	Deny    = "Deny"
)

// MaxRules bounds the rules of a user.
const MaxRules = 500

// maxSources bounds the addresses of a rule. One ACL 1.0 range can need a dozen networks.
const maxSources = 256

// Rule allows or denies actions on resources, as an entry of RocketMQ's Auth 2.0 does. A user has at most one for each policy and resource. Part of the
// on-disk format.
type Rule struct {
	Policy   string   `json:"policy,omitempty" doc:"Custom (the default) or Default. Default rules count only where no Custom rule and no approved application does."`
	Resource string   `json:"resource" doc:"*, or Topic:, Group:, Namespace:, TransactionalId:, Exchange: or Cluster: with a name, a prefix such as orders*, or *."`
	Actions  []string `json:"actions" doc:"Pub, Sub, Create, Update, Delete, Get, List or All."`
	Sources  []string `json:"sources,omitempty" doc:"The addresses or networks for which the rule counts; default: all."`
	Decision string   `json:"decision,omitempty" minLength:"1" doc:"Allow (the default) or Deny."`
}

// verbs is a set of the actions that rules name.
type verbs uint8

const (
	pub verbs = 1 << iota
	sub
	create
	update
	remove
	get
	list
	allVerbs = 1<<iota - 1
)

// verbNames are the names of the verbs, in the order of their bits.
var verbNames = []string{"Pub", "Sub", "Create", "Update", "Delete", "Get", "List", "All"}

// namespaceType is the resource type of rules that cover all topics and groups in a namespace.
const namespaceType = "Namespace"

// resourceTypes are in the order of the kinds.
var resourceTypes = []string{Cluster: "Cluster", Topic: "Topic", Group: "Group", TransactionalID: "TransactionalId", Exchange: "Exchange", namespaceType}

func (v verbs) String() string {
	var names []string
	for i, name := range verbNames {
		if v&(1<<i) != 0 {
			names = append(names, name)
		}
	}
	return strings.Join(names, " or ")
}

// verbOf returns the set for a canonical name; none for a name of a later release.
func verbOf(name string) verbs {
	if name == "All" {
		return allVerbs
	}
	if i := slices.Index(verbNames, name); i >= 0 {
		return 1 << i
	}
	return 0
}

// oneOf returns the canonical spelling of a word.
func oneOf(what, word string, choices ...string) (string, error) {
	for _, choice := range choices {
		if strings.EqualFold(strings.TrimSpace(word), choice) {
			return choice, nil
		}
	}
	return "", refusal.New(refusal.InvalidParameter, "%.100q is no %s: use %s", word, what, strings.Join(choices, ", "))
}

// NormalizePolicy returns the canonical spelling of a policy.
func NormalizePolicy(policy string) (string, error) {
	return oneOf("policy", cmp.Or(policy, Custom), Custom, Default)
}

// NormalizeResource returns the canonical spelling of a rule's resource, which has the stored name of a topic or group.
func NormalizeResource(resource string) (string, error) {
	if resource = strings.TrimSpace(resource); resource == "*" {
		return resource, nil
	}
	kind, name, _ := strings.Cut(resource, ":")
	kind, err := oneOf("type", kind, resourceTypes...)
	if name == strings.TrimSpace(name) && !strings.ContainsFunc(name, unicode.IsControl) {
		name = storedName(kind, name)
	}
	prefix := strings.TrimSuffix(name, "*")
	if err != nil || name == "" || len(name) > message.MaxLongTopic || strings.ContainsFunc(prefix, func(r rune) bool { return r == '*' || r <= ' ' }) {
		return "", refusal.New(refusal.InvalidParameter, "%.300q is no resource: use *, or Topic:, Group:, Namespace:, TransactionalId:, Exchange: or Cluster: with a name, a prefix such as orders*, or *", resource)
	}
	if kind == namespaceType && strings.Contains(name, "%") {
		return "", refusal.New(refusal.InvalidParameter, "%.300q is no resource: a namespace is the part of a name before its first %%", resource)
	}
	return kind + ":" + name, nil
}

func storedName(resourceType, name string) string {
	switch resourceType {
	case resourceTypes[Topic], namespaceType:
		return names.StoredTopic(name)
	case resourceTypes[Group]:
		return names.StoredGroup(name)
	}
	return name
}

// StoredResource returns the resource with the stored name of its topic or group.
func (r Rule) StoredResource() string {
	resourceType, name, named := strings.Cut(r.Resource, ":")
	if !named {
		return r.Resource
	}
	return resourceType + ":" + storedName(resourceType, name)
}

// Dormant reports whether the rule allows a name that was stored unconverted, such as shop.orders. Such a rule gave no right to shop|orders
// when it was set, so it gives none until it is set again.
func (r Rule) Dormant() bool { return r.Decision == Allow && r.Resource != r.StoredResource() }

// Normalize checks a rule, and returns it with defaults and in canonical spelling.
func (r Rule) Normalize() (Rule, error) {
	var n Rule
	var errs [3]error
	n.Policy, errs[0] = NormalizePolicy(r.Policy)
	n.Resource, errs[1] = NormalizeResource(r.Resource)
	n.Decision, errs[2] = oneOf("decision", cmp.Or(r.Decision, Allow), Allow, Deny)
	if err := cmp.Or(errs[:]...); err != nil {
		return Rule{}, err
	}
	if len(r.Actions) == 0 || len(r.Sources) > maxSources {
		return Rule{}, refusal.New(refusal.InvalidParameter, "the rule for %s needs at least one action, and may have at most %d sources", n.Resource, maxSources)
	}
	for _, action := range r.Actions {
		action, err := oneOf("action", action, verbNames...)
		if err != nil {
			return Rule{}, err
		}
		if !slices.Contains(n.Actions, action) {
			n.Actions = append(n.Actions, action)
		}
	}
	for _, source := range r.Sources {
		if source = strings.TrimSpace(source); !networkOf(source).IsValid() {
			return Rule{}, refusal.New(refusal.InvalidParameter, "%.100q is no source: use an address such as 192.0.2.7, or a network such as 192.0.2.0/24", source)
		}
		n.Sources = append(n.Sources, source)
	}
	return n, nil
}

// networkOf parses an address or a network. A result that is not valid contains no address.
func networkOf(source string) netip.Prefix {
	if a, err := netip.ParseAddr(source); err == nil {
		return netip.PrefixFrom(a.Unmap(), a.Unmap().BitLen())
	}
	network, _ := netip.ParsePrefix(source)
	if a := network.Addr(); a.Is4In6() {
		return netip.PrefixFrom(a.Unmap(), network.Bits()-96)
	}
	return network
}

// String is the rule in one line.
func (r Rule) String() string {
	text := r.Policy + ": " + r.Decision + " " + strings.Join(r.Actions, ",") + " on " + names.ShownInText(r.Resource)
	if len(r.Sources) > 0 {
		text += " from " + strings.Join(r.Sources, ",")
	}
	if r.Dormant() {
		text += " (dormant until it is set again)"
	}
	return text
}

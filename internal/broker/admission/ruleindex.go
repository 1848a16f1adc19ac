package admission

import (
	"bytes"
	"net/netip"
	"slices"
	"strings"

	"github.com/metaqio/metaq/internal/base/names"
)

// indexedRule is a rule with its parsed parts.
type indexedRule struct {
	*Rule
	verbs        verbs
	sources      []netip.Prefix
	denies       bool
	literalBytes int // literal bytes of the name that the rule matches; the more, the more specific

	next *indexedRule // a rule for another spelling of the same name; those that deny come first
}

// deciding returns the first rule of a chain that is about an action from an address, or nil.
func (r *indexedRule) deciding(verb verbs, from netip.Addr) *indexedRule {
	for r != nil && !r.applies(verb, from) {
		r = r.next
	}
	return r
}

// chain adds a rule to a chain, which may be nil, and returns the first rule.
func (r *indexedRule) chain(added *indexedRule) *indexedRule {
	if r == nil || !r.denies {
		added.next = r
		return added
	}
	r.next = r.next.chain(added)
	return r
}

// applies reports whether the rule, which may be nil, is about an action from an address.
func (r *indexedRule) applies(verb verbs, from netip.Addr) bool {
	if r == nil || r.verbs&verb == 0 {
		return false
	}
	return len(r.sources) == 0 || slices.ContainsFunc(r.sources, func(n netip.Prefix) bool { return n.Contains(from) })
}

// ifSpecific returns the rule, which may be nil, unless it is an allow rule that matches fewer than least literal bytes of a name.
func (r *indexedRule) ifSpecific(least int) *indexedRule {
	if r != nil && !r.denies && r.literalBytes < least {
		return nil
	}
	return r
}

// ruleIndex finds the most specific rule of one policy, in a time that does not grow with the number of rules.
type ruleIndex struct {
	kinds      [Exchange + 1]kindIndex
	namespaces kindIndex
	everything *indexedRule // for *
}

type kindIndex struct {
	names    map[string]*indexedRule
	prefixes map[string]*indexedRule // "" for Topic:*
	lengths  []int                   // of the prefixes, ascending
	allowed  verbs                   // by some rule
	denied   verbs                   // by some rule for a name or a prefix
}

// add indexes a rule by the stored name. Topics that are named after the cluster or a shard keep their dots, so that spelling is indexed too.
func (x *ruleIndex) add(rule *Rule) {
	spellings := []string{rule.StoredResource(), rule.Resource}
	if rule.Dormant() {
		spellings = spellings[1:]
	}
	if topic, ok := strings.CutPrefix(rule.Resource, "Topic:"); ok {
		spellings = append(spellings, "Topic:"+names.ShownTopic(topic))
	}
	for _, resource := range slices.Compact(spellings) {
		x.addAs(resource, rule)
	}
}

func (x *ruleIndex) addAs(resource string, rule *Rule) {
	r := &indexedRule{Rule: rule, denies: rule.Decision != Allow}
	for _, action := range rule.Actions {
		r.verbs |= verbOf(action)
	}
	for _, source := range rule.Sources {
		r.sources = append(r.sources, networkOf(source))
	}
	kind, name, _ := strings.Cut(resource, ":")
	r.literalBytes = len(strings.TrimSuffix(name, "*"))
	switch i := slices.Index(resourceTypes, kind); {
	case resource == "*":
		x.everything = r
		x.kinds[Topic].trackVerbs(r, true)
		x.kinds[Group].trackVerbs(r, true)
		x.kinds[Exchange].trackVerbs(r, true)
	case kind == namespaceType:
		x.namespaces.add(name, r)
		if !strings.HasSuffix(name, "*") {
			r.literalBytes += len("%")
		}
		x.kinds[Topic].trackVerbs(r, false)
		x.kinds[Group].trackVerbs(r, false)
	case i >= 0 && i < len(x.kinds):
		x.kinds[i].add(name, r)
	}
}

// trackVerbs adds the actions of a rule to those that some rule allows or denies. all means that the rule matches every name.
func (k *kindIndex) trackVerbs(r *indexedRule, all bool) {
	if !r.denies {
		k.allowed |= r.verbs
	} else if !all {
		k.denied |= r.verbs
	}
}

func (k *kindIndex) add(pattern string, r *indexedRule) {
	if k.names == nil {
		k.names, k.prefixes = map[string]*indexedRule{}, map[string]*indexedRule{}
	}
	k.trackVerbs(r, pattern == "*")
	prefix, ok := strings.CutSuffix(pattern, "*")
	if !ok {
		k.names[pattern] = k.names[pattern].chain(r)
		return
	}
	k.prefixes[prefix] = k.prefixes[prefix].chain(r)
	if at, found := slices.BinarySearch(k.lengths, len(prefix)); !found {
		k.lengths = slices.Insert(k.lengths, at, len(prefix))
	}
}

// find returns the deciding rule, or nil: a name before a prefix, a longer prefix before a shorter one, and * last. A namespace counts as a prefix.
func (x *ruleIndex) find(verb verbs, kind Kind, name []byte, from netip.Addr) *indexedRule {
	r := x.kinds[kind].find(verb, name, from)
	if x.namespaces.names != nil && kind != Cluster {
		if end := bytes.IndexByte(name, '%'); end > 0 {
			if n := x.namespaces.find(verb, name[:end], from); n != nil && (r == nil || n.literalBytes > r.literalBytes || n.literalBytes == r.literalBytes && n.denies) {
				return n
			}
		}
	}
	if r == nil && x.everything.applies(verb, from) {
		return x.everything
	}
	return r
}

func (k *kindIndex) find(verb verbs, name []byte, from netip.Addr) *indexedRule {
	if r := k.names[string(name)].deciding(verb, from); r != nil {
		return r
	}
	for _, n := range slices.Backward(k.lengths) {
		if n <= len(name) {
			if r := k.prefixes[string(name[:n])].deciding(verb, from); r != nil {
				return r
			}
		}
	}
	return nil
}

package admission

import (
	"bytes"
	"net/netip"
	"strings"

	"github.com/metaqio/metaq/message"
)

// missingRight is a right that a request needs and its user lacks. The zero value means that nothing is missing.
type missingRight struct {
	verbs  verbs // any of them would do
	kind   Kind
	name   []byte // empty: all of the kind
	denied bool   // by a rule
	kept   verbs  // the verbs that the user's rule for this name already allows
}

func (m missingRight) none() bool { return m.verbs == 0 }

// authorizer applies the rules and grants of one user to a request.
type authorizer struct {
	s     *State
	p     *principal
	user  string
	from  netip.Addr
	steps *[]Step // set by Explain

	messages bool // the request stores or shows messages
	listing  bool // it lists all of a kind
}

// request decides an action on a resource.
func (a *authorizer) request(action Action, on *Resource) missingRight {
	need := requirements[action].verbs
	a.listing = on.List
	if on.List {
		need |= list
	}
	switch {
	case need == 0, on.Unresolved:
		return missingRight{}
	case action == Lookup && on.Kind == Topic && string(on.Name) == message.TopicAutoCreate: // the Go client probes a broker by its offset
		return missingRight{}
	case on.Kind == Topic:
		return a.topic(need, on.Name, nil)
	case on.Kind == Group:
		if m := a.resource(need, Group, on.Name, nil); !m.none() || len(on.Topic) == 0 {
			return m
		}
		return a.topic(need, on.Topic, on.Name)
	case on.Kind == Exchange:
		return a.resource(need, Exchange, on.Name, nil)
	case on.Kind == TransactionalID && a.namesID(need, on.Name):
		return a.resource(need, TransactionalID, on.Name, nil)
	case on.Kind == TransactionalID && action == Send && !a.usesAny(pub|sub):
		return a.resource(need, TransactionalID, on.Name, nil)
	case action == Send, action == Consume: // asked again with the topic
		return missingRight{}
	case action == Lookup && a.usesAny(pub|sub): // the broker's limits
		return missingRight{}
	case need&get != 0:
		return a.resource(get, Cluster, []byte(a.s.Cluster), nil)
	}
	return a.resource(update, Cluster, []byte(a.s.Cluster), nil)
}

// namesID reports whether a rule decides on a transactional ID. Without one, any producer may use an ID, which then belongs to its user.
func (a *authorizer) namesID(need verbs, id []byte) bool {
	return a.p.custom.find(need, TransactionalID, id, a.from) != nil || a.p.defaults.find(need, TransactionalID, id, a.from) != nil
}

// topic checks the right to a topic, which a group consumes if one is given. A topic that clients use implicitly is covered by the right
// that it serves.
func (a *authorizer) topic(need verbs, name, group []byte) missingRight {
	switch parent := OwnerTopic(name); {
	case hasPrefix(name, message.RetryPrefix):
		return a.retries(need, name[len(message.RetryPrefix):], group)
	case hasPrefix(name, message.DLQPrefix) && need&(pub|sub) != 0:
		return a.deadLetters(need, name, group)
	case len(parent) < len(name):
		if m, decided := a.byOwnRule(need, name, group, litePrefixBytes+len(parent)+1, len(message.LightPrefix)); decided {
			return m
		}
		return a.resource(need, Topic, parent, group)
	case need&pub == 0:
		return a.reading(need, name, group)
	case a.p.custom.kinds[Topic].names[string(name)] != nil:
	case string(name) == message.TopicTrace && a.usesAny(pub|sub), isReplyTopic(name, a.s.Cluster) && a.usesAny(sub):
		a.explainStep(need, Topic, name, Step{Allowed: true, Reason: "clients need it for what the user may do otherwise"})
		return missingRight{}
	}
	return a.resource(need, Topic, name, group)
}

// deadLetters checks the right to a dead-letter topic by its group, unless a rule names the topic.
func (a *authorizer) deadLetters(need verbs, name, group []byte) missingRight {
	least := 0
	if a.messages {
		least = len(message.DLQPrefix)
	}
	if m, decided := a.byOwnRule(need, name, group, least, len(message.DLQPrefix)); decided {
		return m
	}
	return a.resource(asConsumer(need), Group, name[len(message.DLQPrefix):], nil)
}

// reading checks the right to a topic for a request that does not send to it. If the topic contains the messages of many owners, the user
// needs a rule that names that topic, or the right to all of the owners.
func (a *authorizer) reading(need verbs, name, group []byte) missingRight {
	light, least := message.IsLight(name), len(name)
	if !a.messages || !light && !isStagingTopic(name) && !isReplyTopic(name, a.s.Cluster) {
		return a.resource(need, Topic, name, group)
	}
	if light {
		least = len(message.LightPrefix)
	}
	m, decided := a.byOwnRule(need, name, group, least, least)
	if !decided && a.resource(need, Topic, nil, nil).none() && (light || a.resource(need, Group, nil, nil).none()) { // light queues contain no retries
		return missingRight{}
	}
	return m
}

// byOwnRule checks a topic against the rules that match enough literal bytes of its name: at least allow bytes to allow it, and deny bytes
// to deny it. Without such a rule, the rights to the owners of the topic's messages decide.
func (a *authorizer) byOwnRule(need verbs, name, group []byte, allow, deny int) (m missingRight, decided bool) {
	m = a.resourceBySpecificRule(need, Topic, name, group, allow)
	rule := a.p.custom.find(need, Topic, name, a.from)
	return m, m.none() || rule != nil && rule.denies && rule.literalBytes >= deny
}

func isReplyTopic(name []byte, cluster string) bool {
	return hasPrefix(name, cluster) && string(name[len(cluster):]) == message.ReplyTopic("")
}

// asConsumer turns the right to publish into the right to consume: consumers send their own retries and dead letters.
func asConsumer(need verbs) verbs {
	if need&pub != 0 {
		return need&^pub | sub
	}
	return need
}

// retries checks the right to a retry topic by its group. A pop's retry topic is named GROUP_TOPIC or GROUP+TOPIC, unless a group has that
// name.
func (a *authorizer) retries(need verbs, name, group []byte) missingRight {
	if topic, ok := bytes.CutPrefix(name, group); ok && len(group) > 0 {
		if len(topic) == 0 {
			return missingRight{}
		}
		if topic[0] == '+' || topic[0] == '_' && a.s.Groups.Get(name) == nil {
			return a.resource(need, Topic, topic[1:], group)
		}
	}
	return a.resource(asConsumer(need), Group, name, nil)
}

// usesAny reports whether the user may publish, or consume, anything.
func (a *authorizer) usesAny(need verbs) bool {
	if (a.p.custom.kinds[Topic].allowed|a.p.defaults.kinds[Topic].allowed|a.p.custom.kinds[Exchange].allowed|a.p.defaults.kinds[Exchange].allowed)&need != 0 {
		return true
	}
	owner := a.grantee()
	return owner != "" && len(a.s.Records.Table(Grants).Keys(owner+"/")) > 0
}

// grantee is the person whose grants count, or "". A service has none of its own: a developer could add one with the name of a removed owner.
func (a *authorizer) grantee() string {
	if a.p.Role == Service {
		return a.p.Owner
	}
	return a.user
}

// resource checks the right to a resource. Any one of the needed verbs is enough.
func (a *authorizer) resource(need verbs, kind Kind, name, group []byte) missingRight {
	return a.resourceBySpecificRule(need, kind, name, group, 0)
}

// resourceBySpecificRule is like resource, but ignores allow rules that match fewer than least literal bytes of the name.
func (a *authorizer) resourceBySpecificRule(need verbs, kind Kind, name, group []byte, least int) missingRight {
	m := missingRight{verbs: need, kind: kind, name: name}
	for rest := need; rest != 0; rest &= rest - 1 {
		verb := rest & -rest
		rule := a.p.custom.find(verb, kind, name, a.from).ifSpecific(least)
		if rule == nil {
			if application := a.grant(verb, kind, name, group); application != "" {
				a.explainStep(verb, kind, name, Step{Allowed: true, Application: application})
				return missingRight{}
			}
			rule = a.p.defaults.find(verb, kind, name, a.from).ifSpecific(least)
		}
		switch {
		case rule == nil:
			a.explainStep(verb, kind, name, Step{})
		case rule.denies:
			a.explainStep(verb, kind, name, Step{Rule: rule.Rule})
			m.denied = true
		case len(name) == 0 && !a.listing && (a.p.custom.kinds[kind].denied|a.p.defaults.kinds[kind].denied)&verb != 0:
			a.explainStep(verb, kind, name, Step{Reason: "a rule denies some of them"})
			m.denied = true
		default:
			a.explainStep(verb, kind, name, Step{Allowed: true, Rule: rule.Rule})
			return missingRight{}
		}
	}
	if own := a.p.custom.kinds[kind].names[string(name)]; own != nil && !own.denies {
		m.kept = own.verbs
	}
	return m
}

// grant returns the key of the grant that allows an action, or "".
func (a *authorizer) grant(verb verbs, kind Kind, name, group []byte) string {
	grants, owner := a.s.Records.Table(Grants), a.grantee()
	if grants.Len() == 0 || owner == "" || len(name) == 0 || verb != sub && (verb != pub || kind != Topic) || kind == Cluster {
		return ""
	}
	var buffer [256]byte
	key := append(buffer[:0], owner...)
	table := "/topic/"
	if kind == Group {
		table = "/group/"
	}
	if row := grants.Get(append(append(key, table...), name...)); row != nil {
		return row.Key
	}
	if verb != sub || kind != Topic {
		return ""
	}
	key = append(key, "/subscription/"...)
	if len(group) > 0 {
		if row := grants.Get(append(append(append(key, group...), '/'), name...)); row != nil {
			return row.Key
		}
		return ""
	}
	for _, k := range grants.Keys(string(key)) { // a lookup names no group
		if k[strings.LastIndexByte(k, '/')+1:] == string(name) {
			return k
		}
	}
	return ""
}

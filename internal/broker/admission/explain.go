package admission

import (
	"cmp"
	"net/netip"
	"strings"

	"github.com/metaqio/metaq/internal/broker/support/refusal"
)

// Question asks whether a user may do something. Without a topic and a group it is about the cluster.
type Question struct {
	Exchange, TransactionalID string

	User, Action, Topic, Group string
	From                       netip.Addr // not valid: rules with sources do not count
}

// Verdict answers a Question as a server that requires authentication would.
type Verdict struct {
	Allowed bool   `json:"allowed"`
	Steps   []Step `json:"steps" doc:"What has decided, for each resource that was asked."`
}

// Step is the decision on one resource.
type Step struct {
	Resource    string `json:"resource,omitempty"`
	Action      string `json:"action,omitempty"`
	Allowed     bool   `json:"allowed"`
	Rule        *Rule  `json:"rule,omitempty"`
	Application string `json:"application,omitempty" doc:"The approved application that gives the right, as OWNER/KIND/NAME."`
	Reason      string `json:"reason"`
}

// Explain answers a Question with the same code that checks requests.
func Explain(s *State, q Question) (v Verdict, err error) {
	action, err := oneOf("action", q.Action, verbNames[:len(verbNames)-1]...)
	if err != nil {
		return v, err
	}
	user := strings.ToLower(strings.TrimSpace(q.User))
	a := authorizer{s: s, p: s.principal([]byte(user)), user: user, from: q.From.Unmap(), steps: &v.Steps}
	a.messages = verbOf(action)&(pub|sub) != 0
	named := min(len(q.Topic+q.Group), 1) + min(len(q.Exchange), 1) + min(len(q.TransactionalID), 1)
	switch need := verbOf(action); {
	case named > 1:
		return v, refusal.New(refusal.InvalidParameter, "ask about a topic and a group, about an exchange, or about a transactional ID")
	case q.Exchange+q.TransactionalID == "" && (need == pub && (q.Topic == "" || q.Group != "") || need == sub && q.Topic == "" && q.Group == ""):
		return v, refusal.New(refusal.InvalidParameter, "Pub is about a topic, and Sub about a topic, a group or both")
	case a.p.Disabled:
		v.Steps = []Step{{Reason: "the user is disabled"}}
	case a.p.Role == Administrator:
		v = Verdict{true, []Step{{Allowed: true, Reason: "administrators need no rule"}}}
	case s.IgnoreRules:
		v = Verdict{true, []Step{{Allowed: true, Reason: "the setting enforce-rules is false"}}}
	case q.Exchange != "":
		v.Allowed = a.resource(need, Exchange, []byte(q.Exchange), nil).none()
	case q.TransactionalID != "" && need == pub && !a.namesID(need, []byte(q.TransactionalID)) && a.usesAny(pub|sub):
		a.explainStep(need, TransactionalID, []byte(q.TransactionalID), Step{Allowed: true, Reason: "it needs no rule, unless the ID belongs to another user"})
		v.Allowed = true
	case q.TransactionalID != "":
		v.Allowed = a.resource(need, TransactionalID, []byte(q.TransactionalID), nil).none()
	case q.Group != "":
		v.Allowed = a.resource(need, Group, []byte(q.Group), nil).none()
		v.Allowed = (q.Topic == "" || a.topic(need, []byte(q.Topic), []byte(q.Group)).none()) && v.Allowed
	case q.Topic != "":
		v.Allowed = a.topic(need, []byte(q.Topic), nil).none()
	default:
		v.Allowed = a.resource(need, Cluster, []byte(s.Cluster), nil).none()
	}
	return v, nil
}

// explainStep adds a step to the explanation, if one was requested.
func (a *authorizer) explainStep(verb verbs, kind Kind, name []byte, step Step) {
	if a.steps != nil {
		a.addStep(verb, kind, name, step)
	}
}

func (a *authorizer) addStep(verb verbs, kind Kind, name []byte, step Step) {
	step.Resource, step.Action = resourceTypes[kind]+":"+cmp.Or(string(name), "*"), verb.String()
	switch {
	case step.Reason != "":
	case step.Rule != nil:
		step.Reason = "the rule " + step.Rule.String()
	case step.Application != "":
		owner, application, _ := strings.Cut(step.Application, "/")
		step.Reason = "the approved application " + strings.ReplaceAll(application, "|", ".") + " of " + owner
	default:
		step.Reason = "no rule and no approved application allows it"
	}
	*a.steps = append(*a.steps, step)
}

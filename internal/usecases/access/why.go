package access

import (
	"net/netip"
	"strings"

	"github.com/metaqio/metaq/internal/base/names"
	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
)

// Question asks whether a user may do something. Without a resource it is about the cluster.
type Question struct {
	User            string `path:"user"`
	Action          string `query:"action" doc:"Pub, Sub, Create, Update, Delete, Get or List."`
	Topic           string `query:"topic"`
	Group           string `query:"group"`
	Exchange        string `query:"exchange"`
	TransactionalID string `query:"transactional_id"`
	From            string `query:"from" doc:"The client's IP address. Without it, rules with sources do not count."`
}

// Explanation answers a [Question]: what the user's access key would be allowed to do while authentication is required.
type Explanation struct {
	admission.Verdict
	SeesBodies *bool    `json:"sees_bodies,omitempty" doc:"Whether a person who has signed in sees the bodies of the topic. Only for Sub."`
	Notes      []string `json:"notes,omitempty" doc:"What else can change the outcome."`
}

// Why returns the rules and applications that decide whether a user may perform an action.
func (s *Service) Why(c *broker.Caller, q Question) (e Explanation, err error) {
	var principal admission.Principal
	if err := s.eachPrincipal(c, q.User, func(_ string, p *admission.Principal) { principal = *p }); err != nil {
		return e, err
	}
	u, ok := s.Lookup(q.User)
	if !ok {
		return e, errNoSuchUser(q.User)
	}
	from, err := netip.ParseAddr(q.From)
	if err != nil && q.From != "" {
		return e, invalid("%.100q is not an IP address like 192.0.2.7", q.From)
	}
	q.Topic, q.Group = names.StoredTopic(q.Topic), names.StoredGroup(q.Group)
	question := admission.Question{
		User: u.Name, Action: q.Action, Topic: q.Topic, Group: q.Group, Exchange: q.Exchange, TransactionalID: q.TransactionalID, From: from.WithZone(""),
	}
	if e.Verdict, err = s.broker.Explain(question); err != nil {
		return e, err
	}
	switch { // admission knows the role and the state only of users who have a principal
	case u.Disabled:
		e.Verdict = admission.Verdict{Steps: []admission.Step{{Reason: "the user is disabled"}}}
	case u.IsAdministrator():
		e.Verdict = admission.Verdict{Allowed: true, Steps: []admission.Step{{Allowed: true, Reason: "administrators need no rule"}}}
	}
	if q.Topic != "" && strings.EqualFold(q.Action, "sub") && !u.IsService() && !u.Disabled {
		session := broker.Identity{Protocol: admission.HTTP, User: u.Name, Role: u.Role, Addr: netip.AddrPortFrom(question.From, 0)}
		refused := s.broker.AdmitBodies(&broker.Caller{Identity: session}, q.Topic)
		e.SeesBodies = new(refused == nil)
		if *e.SeesBodies != e.Allowed {
			e.Notes = append(e.Notes, "that is the answer for a key; after signing in, "+u.Name+" "+map[bool]string{true: "sees", false: "does not see"}[*e.SeesBodies]+" the bodies of this topic")
		}
	}
	if len(principal.Keys) == 0 {
		e.Notes = append(e.Notes, u.Name+" has no key: `metaq access key create "+u.Name+"` makes one")
	}
	for _, r := range principal.Rules {
		if len(r.Sources) > 0 && q.From == "" {
			e.Notes = append(e.Notes, "rules with sources did not count, because the question names no address")
			break
		}
	}
	for _, r := range principal.Rules {
		if r.Dormant() {
			e.Notes = append(e.Notes, "the rule for "+r.Resource+" was set when such a name meant no topic or group: set it again to put it into force")
		}
	}
	if !s.broker.RequiresAuthentication() {
		e.Notes = append(e.Notes, "require-authentication is not true, so classic clients are served whatever the rules say")
	}
	return e, nil
}

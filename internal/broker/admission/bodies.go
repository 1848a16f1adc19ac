package admission

import (
	"cmp"
	"fmt"

	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/message"
)

// RestrictBodies is the name of the setting behind [State.RestrictsBodies].
const RestrictBodies = "restrict-bodies"

// RestrictsLook reports whether a pull of a group only shows messages to somebody, and needs the right to their bodies.
func (s *State) RestrictsLook(group []byte) bool {
	return s.RestrictsBodies && string(group) == toolsGroup
}

// CheckBodies decides whether a caller who may look at the messages of a topic also sees their bodies and user properties.
func CheckBodies(s *State, id *Identity, topic []byte) error {
	if err := s.checkDeny(id, topic); err != nil || s.showsBodies(id, topic) {
		return err
	}
	return s.bodiesRefusal(id, OwnerTopic(topic))
}

// CheckBody is [CheckBodies] for a stored message: the right to the topic that stores it is enough, and so is the right to its owner.
// A Deny on either of them counts.
func CheckBody(s *State, id *Identity, rec *message.Record) error {
	if err := cmp.Or(s.checkDeny(id, rec.Topic), s.checkDeny(id, OwnerOf(rec).Topic)); err != nil || s.showsBodies(id, rec.Topic) {
		return err
	}
	return CheckBodies(s, id, s.presentOwnerOf(rec).Topic)
}

// checkDeny refuses a user whom a rule denies the messages of a topic, whatever the role and the settings allow.
func (s *State) checkDeny(id *Identity, topic []byte) error {
	p := s.principal([]byte(id.User))
	if len(p.Rules) == 0 || p.Role == Administrator || s.IgnoreRules {
		return nil
	}
	a := authorizer{s: s, p: p, user: id.User, from: id.source(), messages: true}
	if m := a.topic(sub, topic, nil); m.denied {
		return objection{NoRight, m}.refusal(id)
	}
	return nil
}

// checkPersonsDeny applies a Deny to a person who consumes or binds by a role. While authentication is required, all rules apply anyway.
func (s *State) checkPersonsDeny(id *Identity, action Action, on *Resource) error {
	switch {
	case id.User == "" || id.Key != "" || requirements[action].verbs != sub:
	case on.Kind == Group && len(on.Topic) > 0:
		return s.checkDeny(id, on.Topic)
	case on.Kind == Topic && len(on.Name) > 0:
		return s.checkDeny(id, on.Name)
	}
	return nil
}

func (s *State) showsBodies(id *Identity, topic []byte) bool {
	if !s.RestrictsBodies || id.isServer() || IsTraceTopic(topic) || Permits(s, id, Consume, Resource{Kind: Topic, Name: topic}) {
		return true
	}
	a := authorizer{s: s, p: s.principal([]byte(id.User)), user: id.User}
	return a.grant(pub, Topic, OwnerTopic(topic), nil) != "" // only the topic's owner has this grant
}

func (s *State) bodiesRefusal(id *Identity, topic []byte) error {
	a := authorizer{s: s, p: s.principal([]byte(id.User)), user: id.User, from: id.source(), messages: true}
	right := a.topic(sub, topic, nil)
	if right.none() { // the role is too low
		right = missingRight{verbs: sub, kind: Topic, name: topic}
	}
	next := "apply for a subscription, or have an administrator run " + allowCommand(id.User, right)
	if id.Key == "" && !id.Role.Includes(Developer) {
		next = "a viewer sees only the bodies of the topics that it owns; have an administrator run " + roleCommand(id.User, Developer)
	}
	return &refusal.Error{Reason: refusal.NoPermission, Setting: RestrictBodies, Next: next, Text: fmt.Sprintf(
		"%s may not see the bodies and user properties of topic %.255q, which need the right to subscribe (%s): %s",
		cmp.Or(id.User, "an anonymous caller"), topic, RestrictBodies, next)}
}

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
	if s.showsBodies(id, topic) {
		return nil
	}
	return s.bodiesRefusal(id, OwnerTopic(topic))
}

// CheckBody is [CheckBodies] for a stored message: the right to the topic that stores it is enough, and so is the right to its owner.
func CheckBody(s *State, id *Identity, rec *message.Record) error {
	if s.showsBodies(id, rec.Topic) {
		return nil
	}
	return CheckBodies(s, id, OwnerOf(rec).Topic)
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

package admission

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestARuleGuardsBothSpellingsOfAName(t *testing.T) {
	s := stateWith(t, "custom allow pub Topic:shop.*", "custom deny pub Topic:shop.pay", "custom allow pub Topic:eu.west", "custom allow pub Topic:%LMQ%a.b")
	for topic, want := range map[string]bool{
		"shop|orders": true, "shop|pay": false, "shop.pay": false, "shopping": false, "eu.west": true, "%LMQ%a.b": true, "%LMQ%a|b": false,
	} {
		require.Equal(t, want, Check(s, shop, Send, Topic.Named(topic)) == nil, topic)
	}
	for given, stored := range map[string]string{"group:my.app 1*": "Group:my|app%201*", "Namespace:a.b": "Namespace:a|b", "Cluster:a.b": "Cluster:a.b"} {
		resource, err := NormalizeResource(given)
		require.NoError(t, err)
		require.Equal(t, stored, resource)
	}
	_, err := NormalizeResource("Group: billing")
	require.Error(t, err)
}

func TestARuleThatWasStoredWithADotGivesNoNewRight(t *testing.T) {
	rule := func(decision, action, resource string) Rule {
		return Rule{Policy: Custom, Decision: decision, Actions: []string{action}, Resource: resource}
	}
	s := stateWith(t)
	putRecord(t, s, Principals, "shop", Principal{Role: Service, Keys: []Key{{ID: "k"}}, Rules: []Rule{
		rule(Allow, "Pub", "Topic:old.*"), rule(Allow, "Pub", "Topic:old.one"), rule(Allow, "All", "Topic:new|*"),
		rule(Deny, "Pub", "Topic:new.pay"), rule(Allow, "All", "Topic:new|pay"), rule(Deny, "Pub", "Topic:new.x*"),
	}})
	for topic, want := range map[string]bool{"old|one": false, "old|two": false, "new|one": true, "new|pay": false, "new|xy": false} {
		require.Equal(t, want, Check(s, shop, Send, Topic.Named(topic)) == nil, topic)
	}
	v, err := Explain(s, Question{User: "shop", Action: "Sub", Topic: "new|pay"})
	require.NoError(t, err)
	require.Equal(t, "the rule Custom: Allow All on Topic:new.pay", v.Steps[0].Reason)
	require.Equal(t, "Custom: Allow Pub on Topic:old.* (dormant until it is set again)", rule(Allow, "Pub", "Topic:old.*").String())
}

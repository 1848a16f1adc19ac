package access

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/observe/audit"
)

func TestADormantRuleCountsOnlyWhenItIsSetAgain(t *testing.T) {
	r := newRig(t)
	rule := func(decision, resource string) Rule {
		return Rule{Policy: admission.Custom, Decision: decision, Resource: resource, Actions: []string{"Pub"}}
	}
	require.NoError(t, r.updateAdmitted(t.Context(), r.root, "ada", r.admitRules, func(a *account) (*audit.Change, error) {
		a.rules = []Rule{rule(admission.Allow, "Topic:a.b"), rule(admission.Allow, "Topic:c.d"), rule(admission.Deny, "Topic:c|d")}
		return &audit.Change{Action: "set", Kind: "rule"}, nil
	}))
	why := func() Explanation {
		e, err := r.Why(r.root, Question{User: "ada", Action: "Pub", Topic: "a.b"})
		require.NoError(t, err)
		return e
	}
	require.NoError(t, r.PutRules(t.Context(), r.root, "ada", []Rule{allow("Topic:e", "Pub")}))
	require.False(t, why().Allowed)
	require.Contains(t, why().Notes, "the rule for Topic:a.b was set when such a name meant no topic or group: set it again to put it into force")

	require.NoError(t, r.PutRules(t.Context(), r.root, "ada", []Rule{allow("Topic:a.b", "Pub")}))
	require.True(t, why().Allowed)
	require.NoError(t, r.DeleteRules(t.Context(), r.root, "ada", "", "Topic:c.d"))
	require.Equal(t, []string{"Custom Topic:a|b [Pub]", "Custom Topic:c|d [Pub]", "Custom Topic:e [Pub]"}, r.resources("ada"))
	require.NoError(t, r.DeleteRules(t.Context(), r.root, "ada", "", "Topic:a.b"))
	require.False(t, why().Allowed)
}

package alarm

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker"
)

func TestASilenceCoversBothSpellingsOfASubject(t *testing.T) {
	group := &Alarm{Kind: Lag, SubjectKind: ofGroup, Subject: "my|app%201"}
	limit := &Alarm{Kind: Slowed, SubjectKind: ofLimit, Subject: "topic/shop|orders"}
	node := &Alarm{Kind: NodeDown, SubjectKind: ofNode, Subject: "10.0.0.1:10911"}
	for subject, covered := range map[string]*Alarm{
		"my.app 1": group, "my|app%201": group, "my.*": group, "topic/shop.*": limit, "topic/shop|orders": limit, "10.0.0.*": node,
	} {
		for _, kind := range []Kind{"", covered.Kind} {
			silence := []Silence{{Kind: kind, Subject: kind.StoredSubject(subject), Until: time.Now()}}
			for _, a := range []*Alarm{group, limit, node} {
				require.Equal(t, a == covered, !silencedUntil(silence, a).IsZero(), "%s on %s", subject, a.Subject)
			}
		}
	}
}

func TestTheNextStepHasANameThatAShellTakes(t *testing.T) {
	for stored, want := range map[string]string{"my|app": "show my.app", "my|app%201": "show 'my.app 1'", "a%27b": `show 'a'\''b'`} {
		require.Equal(t, want, NextStep("show GROUP", ofGroup, stored))
	}
}

func TestARuleThatWasStoredWithADotCountsAndCanBeRemoved(t *testing.T) {
	judging(t, func(t *testing.T, w *watch) {
		operator, old := person("olga", broker.Operator), Rule{Kind: Lag, Subject: "my.*", Threshold: 7}
		require.NoError(t, w.records.Write(t.Context(), rules.Put(old.key(), old)))
		require.InDelta(t, 7, w.ruleSet().of(Lag, "my|app").Threshold, 0)
		require.NoError(t, w.SetRule(t.Context(), operator, Rule{Kind: Lag, Subject: "my.*", Threshold: 9}))
		require.InDelta(t, 9, w.ruleSet().of(Lag, "my|app").Threshold, 0)
		require.NoError(t, w.ResetRule(t.Context(), operator, Lag, "my.*"))
		require.True(t, w.ruleSet().of(Lag, "my|app").Default)
	})
}

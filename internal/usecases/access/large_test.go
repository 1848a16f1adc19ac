package access

import (
	"fmt"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker/flow/limitconfig"
	"github.com/metaqio/metaq/internal/broker/state/records"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/storage/shard"
)

// rulesOf makes rules of 100 bytes each, with the comma between them.
func rulesOf(n int) (rules []Rule) {
	for i := range n {
		rules = append(rules, allow(fmt.Sprintf("Topic:%023d", i), "Pub"))
	}
	return rules
}

func TestRulesThatExceedALogEntryNameTheSetting(t *testing.T) {
	r, rules := newRig(t), rulesOf(500)
	for i := range rules {
		rules[i].Sources = []string{"192.0.2.0/24", "198.51.100.0/24"}
	}
	err := r.PutRules(t.Context(), r.root, "ada", rules)
	require.ErrorContains(t, err, "the limit is 65536: raise ring-bytes")
	require.Empty(t, r.resources("ada"))
	r.refused(refusal.InvalidParameter)(r.Import(t.Context(), r.root, ImportedAccount{Name: "shop", Secret: phrase, Rules: rules, DryRun: true}))
}

func TestLargePrincipalsAndSlowLimitsWaitForTheDataFormat(t *testing.T) {
	var upgraded atomic.Bool
	start := func() *rig {
		upgraded.Store(false)
		r := newEmptyRig(t, func(format int) error {
			if format >= min(records.LargeFormat, limitconfig.DataFormat) && !upgraded.Load() {
				return shard.ErrOlderMember
			}
			return nil
		})
		r.populate()
		return r
	}
	r, ctx, rules := start(), t.Context(), rulesOf(500)
	require.NoError(t, r.PutRules(ctx, r.root, "ada", rules), "what fitted before needs no new format")
	for i := range rules {
		rules[i].Sources = []string{"198.51.100.0/24"}
	}
	rules[0].Sources = append(rules[0].Sources, slices.Repeat(rules[0].Sources, 29)...) // up to the limit of this log, where only the rules still fit
	r.refused(refusal.Unavailable)(nil, r.PutRules(ctx, r.root, "ada", rules))
	upgraded.Store(true)
	require.NoError(t, r.PutRules(ctx, r.root, "ada", rules))

	r = start()
	slow := func(rate *limitconfig.Rate) {
		*rate = limitconfig.RateOf(map[string]string{limitconfig.Messages: "20/m"})
	}
	r.refused(refusal.Unavailable)(r.SetLimit(ctx, r.root, "ada", slow))
	upgraded.Store(true)
	_, err := r.SetLimit(ctx, r.root, "ada", slow)
	require.NoError(t, err)
}

package approval

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker/flow/limitconfig"
)

func TestAnApprovalLimitsATopicWhereTheEnvironmentSaysSo(t *testing.T) {
	r, ctx := newRig(t)
	limit := func(name string) string {
		topic, ok := r.b.Topic(name)
		require.True(t, ok)
		return topic.Attributes[limitconfig.Messages]
	}
	r.is(Approved)(r.Apply(ctx, ada, request(Topic, "free", 5)))
	require.Empty(t, limit("free"))
	require.NoError(t, r.send("old", "old"))

	r.refused("limit_percent")(r.SetEnvironment(ctx, root, Environment{Mode: Open, LimitPercent: 2}))
	r.set(Environment{Mode: Open, LimitPercent: 150})
	r.is(Approved)(r.Apply(ctx, ada, request(Topic, "orders", 5)))
	require.Equal(t, "8", limit("orders"))
	r.is(Approved)(r.Apply(ctx, ada, request(Topic, "orders", 100)))
	require.Equal(t, "150", limit("orders"))

	r.is(Approved)(r.Adopt(ctx, bob, request(Topic, "old", 1)))
	r.is(Pending)(r.Apply(ctx, bob, request(Topic, "old", 2)))
	require.Empty(t, limit("old"), "others may depend on an adopted topic")
}

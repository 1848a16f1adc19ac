package approval

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker/observe/audit"
)

func TestOnlyItsOwnerOrAnOperatorResumesALapsedApplication(t *testing.T) {
	r, ctx := newRig(t)
	r.set(Environment{Mode: Controlled})
	q := request(Topic, "T", 1)
	q.Owner = "ada"
	r.is(Approved)(r.Apply(ctx, ada, q))
	r.is(Ended)(r.End(ctx, ada, Topic, "T"))
	r.is(Approved)(r.Adopt(ctx, ada, q))
	r.is(Ended)(r.End(ctx, ada, Topic, "T"))
	r.is(Approved)(r.Adopt(ctx, root, q))
	r.is(Ended)(r.End(ctx, ada, Topic, "T"))
	require.Equal(t, checkAdoption, r.is(Pending)(r.Adopt(ctx, bob, q)).Findings[0].Rule)
}

func TestAReviewerDecidesOnTheConfigurationOfWhatWasAdopted(t *testing.T) {
	r, ctx := newRig(t)
	require.NoError(t, r.send("P", "T"))
	require.NoError(t, r.pop("G", "T"))
	before, _ := r.b.Topic("T")
	q := request(Topic, "T", 1)
	r.is(Approved)(r.Adopt(ctx, bob, q))
	r.is(Approved)(r.Apply(ctx, bob, q)) // it changes nothing, and must not hide the adoption
	q.Queues = 1
	r.is(Pending)(r.Apply(ctx, bob, q))
	r.is(Pending)(r.Apply(ctx, bob, q))
	r.is(Approved)(r.Reject(ctx, root, Topic, "T", Verdict{}))
	q.Queues, q.RetentionHours = 0, 1
	r.is(Pending)(r.Apply(ctx, bob, q))
	after, _ := r.b.Topic("T")
	require.Equal(t, []any{before.WriteQueues, ""}, []any{after.WriteQueues, after.Attributes[retentionAttribute]})
	r.is(Approved)(r.approveAsRead(Topic, "T"))
	q.Rate = 2
	r.is(Approved)(r.Apply(ctx, bob, q))
	q.Queues = 1
	r.is(Approved)(r.Apply(ctx, root, q))

	r.is(Approved)(r.Adopt(ctx, bob, request(Group, "G", 1)))
	r.is(Pending)(r.Apply(ctx, bob, request(Group, "G", 1)))
	g, _ := r.b.Group("G")
	require.True(t, g.BroadcastEnable)

	q.Name = "own"
	r.is(Approved)(r.Apply(ctx, bob, q))
	q.Queues = 2
	r.is(Approved)(r.Apply(ctx, bob, q))
}

func TestRefusalsDoNotFlushTheAuditTrail(t *testing.T) {
	r, ctx := newRig(t)
	r.set(Environment{Mode: Open, Rules: []Rule{{Check: checkManual, Otherwise: refuse}}})
	noted := func() int {
		events, _, _ := r.b.Audit.List(audit.Query{Kind: "application"})
		return len(events)
	}
	for range 30 {
		r.refused("rule manual")(r.Apply(ctx, bob, request(Topic, "T", 1)))
	}
	require.Equal(t, 10, noted())
	r.refused("rule manual")(r.Apply(ctx, ada, request(Topic, "T", 1)))
	r.pass(1)
	r.refused("rule manual")(r.Apply(ctx, bob, request(Topic, "T", 1)))
	require.Equal(t, 12, noted())
}

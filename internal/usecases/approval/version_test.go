package approval

import (
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/base/objectstore"
	"github.com/metaqio/metaq/internal/broker/observe/sample"
)

func caches(rate, members int64) Request {
	q := request(Group, "caches", rate)
	q.Broadcast, q.Members = true, members
	return q
}

func TestADecisionIsBoundToTheVersionThatWasRead(t *testing.T) {
	r, ctx := newRig(t)
	seen := r.is(Pending)(r.Apply(ctx, ada, caches(200, 80)))
	require.Equal(t, Cost{Deliveries: 16_000, Bytes: 16_000 * 1024}, seen.Cost)
	require.Equal(t, seen.Version, r.is(Pending)(r.Apply(ctx, ada, caches(200, 80))).Version, "the same request is the same version")

	changed := r.is(Pending)(r.Apply(ctx, ada, caches(9000, 5000)))
	r.refused("deliveries_per_second 16000 → 45000000")(r.Approve(ctx, root, Group, "caches", Verdict{Version: seen.Version}))
	r.refused("nothing was decided")(r.Reject(ctx, root, Group, "caches", Verdict{Version: seen.Version}))
	r.refused("has to name its version")(r.Approve(ctx, root, Group, "caches", Verdict{}))
	require.False(t, r.exists(Group, "caches"))
	approved := r.is(Approved)(r.Approve(ctx, root, Group, "caches", Verdict{Version: changed.Version}))
	require.Equal(t, Approved, approved.Decision)
	require.Nil(t, approved.Superseded)

	more := r.is(Pending)(r.Apply(ctx, ada, caches(9000, 5001)))
	require.Equal(t, []Difference{{"members", "5000", "5001"}, {"deliveries_per_second", "45000000", "45009000"}}, more.Changes)
	require.Zero(t, more.Decided)
	require.Equal(t, Rejected, r.is(Approved)(r.Reject(ctx, root, Group, "caches", Verdict{Version: more.Version})).Decision)
	stored, _ := applications.Get(r.records, "group/caches")
	require.Empty(t, stored.Value.Version)
}

func TestAnApprovalWithoutAVersionNoticesEveryWayOfChanging(t *testing.T) {
	for name, between := range map[string]func(r *rig){
		"withdrawn":             func(r *rig) { r.is(Ended)(r.End(r.t.Context(), ada, Group, "caches")) },
		"approved by the rules": func(r *rig) { r.is(Approved)(r.Apply(r.t.Context(), ada, caches(1, 1))) },
		"repeated":              func(r *rig) { r.is(Pending)(r.Apply(r.t.Context(), ada, caches(9000, 5000))) },
	} {
		t.Run(name, func(t *testing.T) {
			r, ctx := newRig(t)
			r.is(Pending)(r.Apply(ctx, ada, caches(200, 80)))
			between(r)
			r.is(Pending)(r.Apply(ctx, ada, caches(9000, 5000)))
			r.refused("has to name its version")(r.Approve(ctx, root, Group, "caches", Verdict{}))
		})
	}
}

func TestDeclarationsAreComparedWithTheSample(t *testing.T) {
	s := &sample.Sample{
		Topics:         []sample.Topic{{Name: "T", InRate: 10, InByteRate: 10 * (2000 + recordOverhead)}},
		Groups:         []sample.Group{{Name: "G", Members: 4, Topics: []sample.Subscription{{Topic: "T", OutRate: 40}, {Topic: "gone"}}}},
		ProducerGroups: []sample.ProducerGroup{{Name: "P", Members: 2, Rate: 5, ByteRate: 500}},
	}
	for q, want := range map[Request][]float64{
		{Kind: Topic, Name: "T"}:                  {10, 2000},
		{Kind: Group, Name: "G"}:                  {40, 2000, 4},
		{Kind: Group, Name: "G", Broadcast: true}: {10, 2000, 4},
		{Kind: Subscription, Name: "T@G"}:         {10, 2000, 4},
		{Kind: Producer, Name: "P"}:               {5, 100, 2},
		{Kind: Producer, Name: "absent"}:          nil,
	} {
		var measured []float64
		for _, u := range (&Application{Request: q, State: Approved}).Measure(s) {
			measured = append(measured, u.Measured)
		}
		require.Equal(t, want, measured, q)
	}
	pending := Application{Request: Request{Kind: Topic, Name: "T", Rate: 100}, State: Pending}
	require.Empty(t, pending.Measure(s))
	pending.Previous = &Request{Kind: Topic, Name: "T", Rate: 9}
	require.True(t, pending.Measure(s)[0].Exceeded(), "what is approved counts, not what is asked for")
}

// approveAsRead approves the present version of an application.
func (r *rig) approveAsRead(kind Kind, name string) (Application, error) {
	a, err := r.Get(root, kind, name)
	require.NoError(r.t, err)
	return r.Approve(r.t.Context(), root, kind, name, Verdict{Version: a.Version})
}

func TestTheCostOfATopicIncludesItsRetention(t *testing.T) {
	r, ctx := newRig(t)
	q := request(Topic, "audit", 10)
	q.RetentionHours = 30 * 24
	const daily = 10 * 1024 * 86_400
	require.Equal(t, Cost{Deliveries: 10, Bytes: 10 * 1024, LogBytes: (3 + 2*27) * daily}, r.is(Approved)(r.Apply(ctx, ada, q)).Cost)
	q.Name = "ledger"

	conf := *r.b.Config()
	conf.Archive = objectstore.Folder(vfs.NewMem(), "archive")
	r.b.Configure(conf)
	require.Equal(t, Cost{Deliveries: 10, Bytes: 10 * 1024, LogBytes: 3 * daily, ArchiveBytes: 30 * daily}, r.is(Approved)(r.Apply(ctx, ada, q)).Cost)
}

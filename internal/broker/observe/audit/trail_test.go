package audit

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/state/clients"
	"github.com/metaqio/metaq/internal/broker/state/records"
	"github.com/metaqio/metaq/internal/testing/storetest"
)

func TestTheTrailIsStoredOnceThereAreUsersAndIsBounded(t *testing.T) {
	st, ctx, ada := storetest.Open(t), t.Context(), &clients.Caller{Identity: clients.Identity{Protocol: admission.Server, User: "ada"}}
	conf := *st.Config()
	conf.MaxAuditEvents = 5
	st.Configure(conf)
	trail := New(st, records.New(st), nil)
	names := func(trail *Trail) (all string) {
		for q := (Query{Limit: 2}); ; {
			list, next := trail.List(q)
			for _, e := range list {
				all += e.Name
			}
			q.Cursor = next
			if next == "" {
				return all
			}
		}
	}
	trail.RecordCompleted(ctx, ada, Change{Name: "a"})
	trail.RecordCompleted(ctx, &clients.Caller{Identity: admission.ServerIdentity()}, Change{Name: "the server's own"})
	require.Equal(t, "a", names(trail))
	require.Zero(t, events.Len(trail.records))

	secure := records.Table[admission.Policy](admission.Policies).Put("access", admission.Policy{Secured: true}).If(0)
	require.NoError(t, trail.Record(ctx, ada, Change{Name: "b"}, secure))
	require.ErrorIs(t, trail.Record(ctx, ada, Change{Name: "did not happen"}, secure), records.ErrConflict)
	hungUp, cancel := context.WithCancel(ctx)
	cancel()
	require.NoError(t, trail.Do(hungUp, ada, &Change{Name: "c"}, context.Cause))
	require.Equal(t, "cba", names(New(st, trail.records, nil)))

	huge := strings.Repeat(`"<ä`, 100_000)
	for i := range 4 {
		trail.RecordCompleted(ctx, ada, Change{Name: fmt.Sprint(i), Before: huge, After: huge})
	}
	require.Equal(t, "3210c", names(New(st, trail.records, nil)))
	list, _ := trail.List(Query{Name: "2"})
	require.Len(t, list, 1)
	require.True(t, json.Valid([]byte(list[0].After)))
	require.Contains(t, list[0].After, "the limit is 8192")
}

func TestASingleEventHasItsWholeStates(t *testing.T) {
	st, ctx, ada := storetest.Open(t), t.Context(), &clients.Caller{Identity: clients.Identity{Protocol: admission.Server, User: "ada"}}
	conf := *st.Config()
	conf.MaxAuditEvents = 3
	st.Configure(conf)
	trail, large := New(st, records.New(st), nil), strings.Repeat(`"<ä`, 20_000)
	change := Change{Name: "large", Before: large, After: 0, Personal: "ada@example.com"}
	check := func(trail *Trail) {
		t.Helper()
		list, _ := trail.List(Query{Name: "large"})
		require.NotEmpty(t, list)
		for _, listed := range list {
			require.True(t, listed.Cut)
			require.Empty(t, listed.Personal)
			e, _ := trail.Get(listed.ID, false)
			var before string
			require.NoError(t, json.Unmarshal([]byte(e.Before), &before))
			require.Equal(t, []any{large, "0", "", false}, []any{before, e.After, e.Personal, e.Cut})
			e, _ = trail.Get(listed.ID, true)
			require.Equal(t, `"ada@example.com"`, e.Personal)
		}
	}
	trail.RecordCompleted(ctx, ada, change)
	check(trail)
	require.NoError(t, trail.Record(ctx, ada, change, records.Table[admission.Policy](admission.Policies).Put("access", admission.Policy{Secured: true})))
	check(New(st, trail.records, nil))

	list, _ := trail.List(Query{})
	for r := range parts.Ascend(trail.records, "") {
		require.NoError(t, trail.records.Write(ctx, parts.Delete(r.Key)))
		break
	}
	e, _ := trail.Get(list[1].ID, true)
	require.Equal(t, list[1], e, "without its first part, an event stays cut")
	for range 5 {
		trail.RecordCompleted(ctx, ada, Change{Name: "small"})
	}
	require.Zero(t, parts.Len(trail.records), "details go with their events")
	_, found := trail.Get(list[0].ID, true)
	require.False(t, found)
}

func TestAClusterStoresTheTrailUnlessThatRaisesItsFormat(t *testing.T) {
	st, ada, format := storetest.Open(t), &clients.Caller{Identity: clients.Identity{Protocol: admission.Server, User: "ada"}}, 4
	conf := *st.Config()
	conf.MaxAuditEvents = 5
	st.Configure(conf)
	trail := New(st, records.New(st), func() int { return format })
	trail.RecordCompleted(t.Context(), ada, Change{Name: "a"})
	require.Zero(t, events.Len(trail.records))
	format = 5
	trail.RecordCompleted(t.Context(), ada, Change{Name: "b"})
	require.Equal(t, 2, events.Len(trail.records))
}

package audit

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/state/clients"
	"github.com/metaqio/metaq/internal/broker/state/records"
	"github.com/metaqio/metaq/internal/broker/state/store"
	"github.com/metaqio/metaq/internal/testing/storetest"
)

func keep(st *store.Store, events int, d time.Duration) {
	conf := *st.Config()
	conf.MaxAuditEvents, conf.AuditTime = events, d
	st.Configure(conf)
}

func count[T any](t *testing.T, table records.DiskTable[T], trail *Trail) (n int) {
	for _, err := range table.Ascend(trail.records, "") {
		require.NoError(t, err)
		n++
	}
	return n
}

func TestReadsAndRoutineWorkDisplaceNoChange(t *testing.T) {
	st, ctx, ada := storetest.Open(t), t.Context(), &clients.Caller{Identity: clients.Identity{Protocol: admission.Server, User: "ada"}}
	keep(st, 5, time.Hour)
	trail, want := New(st, records.New(st), func() int { return 5 }), map[Class][]string{}
	for i := range 150 {
		name := fmt.Sprint(i)
		for class, change := range map[Class]Change{Changes: {Name: name}, Reads: BodyAccess(name, nil), Routine: {Name: name, Routine: true}} {
			trail.RecordCompleted(ctx, ada, change)
			want[class] = slices.Insert(want[class], 0, name)
		}
		if i%40 == 39 { // some events are on the disk, and the newest in memory
			st.Shard.CheckpointNow()
		}
	}
	want[Reads], want[Routine] = want[Reads][:5], want[Routine][:5]
	got := map[Class][]string{}
	for q, more := (Query{Limit: 7}), true; more; more = q.Cursor != "" {
		list, next, err := trail.List(q)
		require.NoError(t, err)
		for _, e := range list {
			got[e.Class] = append(got[e.Class], e.Name)
		}
		q.Cursor = next
	}
	require.Equal(t, want, got)
}

func TestTheTrailIsStoredOnceThereAreUsers(t *testing.T) {
	st, ctx, ada := storetest.Open(t), t.Context(), &clients.Caller{Identity: clients.Identity{Protocol: admission.Server, User: "ada"}}
	keep(st, 5, time.Hour)
	trail := New(st, records.New(st), nil)
	names := func(trail *Trail) (all string) {
		for q := (Query{Limit: 2}); ; {
			list, next, err := trail.List(q)
			require.NoError(t, err)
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
	require.Zero(t, count(t, changeEvents, trail))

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
	require.Equal(t, "3210cba", names(New(st, trail.records, nil)))
	list, _, _ := trail.List(Query{Name: "2"})
	require.Len(t, list, 1)
	require.True(t, json.Valid([]byte(list[0].After)))
	require.Contains(t, list[0].After, "the limit is 8192")
}

func TestASingleEventHasItsWholeStates(t *testing.T) {
	st, ctx, ada := storetest.Open(t), t.Context(), &clients.Caller{Identity: clients.Identity{Protocol: admission.Server, User: "ada"}}
	keep(st, 3, time.Hour)
	trail, large := New(st, records.New(st), nil), strings.Repeat(`"<ä`, 20_000)
	change := Change{Name: "large", Before: large, After: 0, Personal: "ada@example.com"}
	check := func(trail *Trail) {
		t.Helper()
		list, _, _ := trail.List(Query{Name: "large"})
		require.NotEmpty(t, list)
		for _, listed := range list {
			require.True(t, listed.Cut)
			require.Empty(t, listed.Personal)
			e, _, _ := trail.Get(listed.ID, false)
			var before string
			require.NoError(t, json.Unmarshal([]byte(e.Before), &before))
			require.Equal(t, []any{large, "0", "", false}, []any{before, e.After, e.Personal, e.Cut})
			e, _, _ = trail.Get(listed.ID, true)
			require.Equal(t, `"ada@example.com"`, e.Personal)
		}
	}
	trail.RecordCompleted(ctx, ada, change)
	check(trail)
	require.NoError(t, trail.Record(ctx, ada, change, records.Table[admission.Policy](admission.Policies).Put("access", admission.Policy{Secured: true})))
	check(New(st, trail.records, nil))

	list, _, _ := trail.List(Query{})
	for r := range parts.Ascend(trail.records, "") {
		require.NoError(t, trail.records.Write(ctx, parts.Delete(r.Key)))
		break
	}
	e, _, _ := trail.Get(list[1].ID, true)
	require.Equal(t, list[1], e, "without its first part, an event stays cut")
	keep(st, 3, -time.Hour)
	st.Clock.Set()
	New(st, trail.records, nil).RecordCompleted(ctx, ada, Change{Name: "small"}) // the first event after a start is due for a trim
	require.Zero(t, count(t, parts, trail), "details go with their events")
	_, found, _ := trail.Get(list[0].ID, true)
	require.False(t, found)
}

func TestAClusterStoresTheTrailUnlessThatRaisesItsFormat(t *testing.T) {
	st, ada, format := storetest.Open(t), &clients.Caller{Identity: clients.Identity{Protocol: admission.Server, User: "ada"}}, 4
	keep(st, 5, time.Hour)
	trail := New(st, records.New(st), func() int { return format })
	trail.RecordCompleted(t.Context(), ada, Change{Name: "a"})
	require.Zero(t, count(t, changeEvents, trail))
	format = 5
	trail.RecordCompleted(t.Context(), ada, Change{Name: "b"})
	require.Equal(t, 2, count(t, changeEvents, trail))
}

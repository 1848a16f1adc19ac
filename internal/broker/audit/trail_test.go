package audit

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/clients"
	"github.com/metaqio/metaq/internal/broker/records"
	"github.com/metaqio/metaq/internal/testing/storetest"
)

func TestTheTrailIsStoredOnceThereAreUsersAndIsBounded(t *testing.T) {
	st, ctx, ada := storetest.Open(t), t.Context(), &clients.Caller{Identity: clients.Identity{User: "ada"}}
	conf := *st.Config()
	conf.MaxAuditEvents = 5
	st.Configure(conf)
	trail := New(st, records.New(st))
	names := func(trail *Trail) (all string) {
		for q := (Query{Limit: 2}); ; {
			list, next := trail.List(q)
			for _, e := range list {
				all += e.Name
			}
			if q.Cursor = next; next == "" {
				return all
			}
		}
	}
	trail.Note(ctx, ada, Change{Name: "a"})
	trail.Note(ctx, &clients.Caller{}, Change{Name: "the server's own"})
	require.Equal(t, "a", names(trail))
	require.Zero(t, events.Len(trail.records))

	secure := records.Table[admission.Policy](admission.Policies).Put("access", admission.Policy{Secured: true}).If(0)
	require.NoError(t, trail.Record(ctx, ada, Change{Name: "b"}, secure))
	require.ErrorIs(t, trail.Record(ctx, ada, Change{Name: "did not happen"}, secure), records.ErrConflict)
	hungUp, cancel := context.WithCancel(ctx)
	cancel()
	require.NoError(t, trail.Do(hungUp, ada, &Change{Name: "c"}, context.Cause))
	require.Equal(t, "cba", names(New(st, trail.records)))

	huge := strings.Repeat(`"<ä`, 100_000)
	for i := range 4 {
		trail.Note(ctx, ada, Change{Name: fmt.Sprint(i), Before: huge, After: huge})
	}
	require.Equal(t, "3210c", names(New(st, trail.records)))
	list, _ := trail.List(Query{Name: "2"})
	require.Len(t, list, 1)
	require.True(t, json.Valid([]byte(list[0].After)))
	require.Contains(t, list[0].After, "the limit is 8192")
}

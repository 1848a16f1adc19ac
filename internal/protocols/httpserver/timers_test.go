package httpserver

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/netip"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker/delivery/sending"
	"github.com/metaqio/metaq/internal/storage/entry"
)

func TestMessagesThatWaitAreListed(t *testing.T) {
	b := openBroker(t, vfs.NewMem())
	defer b.Close()
	for _, name := range []string{"T", "U"} {
		require.NoError(t, b.Admin(tester).PutTopic(t.Context(), entry.Topic{Name: name, ReadQueues: 2, WriteQueues: 2, Perm: 6}))
	}
	d := newServer(b, Config{})
	list := func(query string) (l timerList) {
		t.Helper()
		w := ask(d, http.MethodGet, "/timers"+query)
		require.Equal(t, http.StatusOK, w.Code, w.Body.String())
		require.NoError(t, json.Unmarshal(w.Body.Bytes(), &l))
		return l
	}
	require.JSONEq(t, `{"shard":"broker-a","pending":0,"timers":[]}`, ask(d, http.MethodGet, "/timers").Body.String())

	host := netip.MustParseAddrPort("10.0.0.1:5000")
	for i := range 6 {
		_, err := b.Send(t.Context(), tester, &sending.Request{
			Topic: []byte{'T' + byte(i%2)}, QueueID: 1, BornTime: 1700000000000, BornHost: host, StoreHost: host, MaxReconsume: -1, Body: []byte("x"),
			Properties: fmt.Appendf(nil, "TIMER_DELAY_SEC\x01%d\x02UNIQ_KEY\x01K%d\x02KEYS\x01k\x02", 9000-i, i),
		})
		require.NoError(t, err)
	}
	l := list("")
	require.Equal(t, 6, l.Pending)
	require.Len(t, l.Timers, 6)
	require.Empty(t, l.Next)
	one := l.Timers[0]
	require.NotEmpty(t, one.RecallHandle)
	require.InDelta(t, one.Stored+8995_000, one.Due, 60_000) // it is stored a little later than its time was found
	require.Equal(t, timerRow{
		Position: one.Position, Due: one.Due, Size: one.Size, Topic: "U", Queue: 1, Stored: one.Stored, ID: "K5", Keys: "k", Born: 1700000000000,
		RecallHandle: one.RecallHandle,
	}, one)

	page := list("?limit=4")
	require.Len(t, page.Timers, 4)
	require.Equal(t, l.Timers[4:], list("?limit=4&from="+page.Next).Timers)
	require.Len(t, list("?topic=T").Timers, 3)
	page = list("?topic=T&limit=2")
	require.Equal(t, "K0", list("?topic=T&limit=2&from=" + page.Next).Timers[0].ID)

	require.Equal(t, []timerRow{one}, list(fmt.Sprint("?position=", one.Position)).Timers)
	require.Empty(t, list(fmt.Sprint("?position=", one.Position+1)).Timers)
	require.Empty(t, list("?position=99999999").Timers)

	for _, query := range []string{"?limit=0", "?limit=1001", "?from=x", "?from=5-x", "?position=-1"} {
		w := ask(d, http.MethodGet, "/timers"+query)
		require.Equal(t, http.StatusBadRequest, w.Code, query)
		require.Equal(t, "bad-request", errorOf(t, w).Error)
	}
	require.Contains(t, ask(d, http.MethodGet, "/metrics").Body.String(), `metaq_timers_recalled_total{shard="broker-a"} 0`)
}

package console_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/client"
	"github.com/metaqio/metaq/internal/usecases/browse"
	"github.com/metaqio/metaq/internal/usecases/manage"
	"github.com/metaqio/metaq/metaqtest"
)

func TestMessagesAreFound(t *testing.T) {
	b := start(t, metaqtest.StoppedClock())
	b.server.CreateTopic("orders", 2)
	for i := range 6 { // an hour apart; the even ones in queue 0
		b.api(http.MethodPost, fmt.Sprintf("/topics/orders/messages?queue=%d&key=k%d&tag=t%d", i%2, i, i%3), fmt.Sprintf(`"body-%d"`, i), nil)
		b.server.Advance(time.Hour)
	}
	var all manage.Page[browse.Message]
	b.api(http.MethodGet, "/topics/orders/messages?from=earliest", "", &all)
	when := func(i int) string { return url.QueryEscape(all.Items[i].Stored.Format(time.RFC3339Nano)) }
	for query, want := range map[string]string{
		"topic=orders":                        "543210",
		"topic=orders&id=" + all.Items[2].ID:  "2",
		"topic=orders&id=unknown":             "",
		"id=" + all.Items[3].OffsetID:         "3",
		"topic=orders&key=k4":                 "4",
		"topic=orders&tag=t1":                 "41",
		"topic=orders&sql=TAGS%3D't2'":        "52",
		"topic=orders&from=" + when(4):        "45",
		"topic=orders&until=" + when(2):       "01",
		"topic=orders&from=270m&until=90m":    "234",
		"topic=orders&from=1":                 "2345",
		"topic=orders&queue=1&from=1":         "35",
		"topic=orders&queue=0&from=1&until=2": "2",
		"topic=orders&from=3":                 "",
		"topic=orders&key=k1&from=" + when(2): "",
	} {
		a, got := b.get("messages?"+query), ""
		require.Equal(t, http.StatusOK, a.status, "%s: %s", query, a.text())
		for _, m := range regexp.MustCompile(`body-(\d)`).FindAllStringSubmatch(a.text(), -1) {
			got += m[1]
		}
		require.Equal(t, want, got, query)
	}
}

func TestTailSaysWhatItLeftOut(t *testing.T) {
	b := start(t)
	b.act("messages/send", "topic", "orders", "body", "the needle", "tag", "rare")
	const tail = "messages/tail?topic=orders&sql=TAGS%3D'rare'"
	require.Contains(t, b.get(tail).text(), "the needle")
	require.NotContains(t, b.get(tail).text(), "left out")

	b.flood(b.producer(), "orders", 4096)
	a := b.get(tail)
	require.Regexp(t, "None of the newest.*Only the newest 4,096 messages were searched", a.text())
	older := b.get(a.links("from=earliest")[0]).text()
	require.Contains(t, older, "the needle")
	require.NotContains(t, older, "hay")
	require.NotContains(t, b.get("messages/tail?topic=orders").text(), "left out")
}

func TestLongPropertiesCanBeDownloaded(t *testing.T) {
	b := start(t)
	trace := strings.Repeat("at Billing.<init>(Billing.java:7) ", 200) + "the root cause"
	page := b.act("messages/send", "topic", "orders", "body", "x", "properties", "trace="+trace)
	require.NotContains(t, page.text(), "the root cause")
	var m browse.Message
	require.NoError(t, json.Unmarshal([]byte(b.get(page.links("/json")[0]).html), &m))
	require.Equal(t, []string{"x", trace}, []string{m.Body, m.Properties["trace"]})
}

func TestATopicNamesTheProducerGroupsOfItsSenders(t *testing.T) {
	b := start(t)
	p, err := b.client().Producer(client.ProducerGroup("checkout"))
	require.NoError(t, err)
	b.flood(p, "orders", 1)
	b.await("topics/orders", `Who sends .*127\.0\.0\.1 checkout`)
}

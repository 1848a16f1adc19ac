package console_test

import (
	"cmp"
	"fmt"
	"net/http"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/metaqtest"
)

func TestLargeThingsMakeSmallPages(t *testing.T) {
	b := start(t, metaqtest.Setting("sample-interval", "10s"))
	wide := strings.Repeat("w", 127)
	b.act("topics-new", "name", wide, "queues", "10000")
	b.act("groups-new", "name", "billing")
	b.act("groups/billing/reset?to=earliest&topic=" + wide)
	properties := map[string]string{}
	for i := range 60 {
		properties[strconv.Itoa(i)] = strings.Repeat(`"`, 500)
	}
	body := strings.Repeat(`"`, 4<<20)
	b.server.Send(metaqtest.Message{Topic: "large", Body: []byte(body), Properties: properties})
	message := b.get("messages?topic=large").links("messages/broker-a")[0]
	for address, leftOut := range map[string]string{
		"topics/" + wide: "1–16 of", "groups/billing": "1–16 of", "groups/billing/reset?to=latest&topic=" + wide: "1–16 of 10,000", "changes": "…",
		"messages?topic=large": "… 4 MiB", message: "Only the start of 4 MiB.*more not shown", message + "?as=hex": "Only the start of 4 MiB",
	} {
		a := b.get(address)
		require.Regexp(t, leftOut, a.text())
		require.LessOrEqual(t, len(a.html), maxPage, address)
	}
	require.Len(t, b.get(message+"/body").html, len(body))
}

// BenchmarkPages loads pages over loopback from a server with 10,000 topics and 5,000 groups (or METAQ_GROUPS), which are all behind.
// Ten open consoles load one page a second.
func BenchmarkPages(b *testing.B) {
	groups, err := strconv.Atoi(cmp.Or(os.Getenv("METAQ_GROUPS"), "5000"))
	require.NoError(b, err)
	s := start(b, metaqtest.Setting("sample-interval", "10s"), metaqtest.Setting("max-groups", strconv.Itoa(groups+100)))
	for i := range 10_000 {
		s.server.Send(metaqtest.Message{Topic: fmt.Sprint("topic-", i), Body: []byte("x")})
	}
	for i := range groups {
		s.api(http.MethodPost, "/groups", fmt.Sprintf(`{"name":"group-%d"}`, i), nil)
		s.api(http.MethodPost, fmt.Sprint("/groups/group-", i, "/reset"), fmt.Sprintf(`{"topic":"topic-%d","to":"earliest"}`, i%10_000), nil)
	}
	s.await(fmt.Sprint("groups?show=behind&q=group-", groups-1), "group-")
	for _, address := range []string{
		"", "topics", "topics?sort=stored", "topics/topic-7", "groups?sort=age", "groups/group-7", "search?q=7", "messages/tail?topic=topic-7",
		s.get("messages?topic=topic-7").links("messages/broker-a")[0], "dead-letters", "delayed", "transactions", "clients", "nodes", "alarms",
		"applications/unowned", "changes",
	} {
		b.Run(cmp.Or(address, "overview"), func(b *testing.B) {
			var times []time.Duration
			var a answer
			for b.Loop() {
				began := time.Now()
				a = s.get(address)
				times = append(times, time.Since(began))
			}
			require.Equal(b, http.StatusOK, a.status)
			require.LessOrEqual(b, len(a.html), maxPage)
			slices.Sort(times)
			b.ReportMetric(times[len(times)*95/100].Seconds()*1000, "p95-ms")
			b.ReportMetric(float64(len(a.html))/1024, "KiB")
		})
	}
}

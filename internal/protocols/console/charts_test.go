package console_test

import (
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker/observe/sample"
	"github.com/metaqio/metaq/internal/usecases/history"
	"github.com/metaqio/metaq/internal/usecases/manage"
	"github.com/metaqio/metaq/metaqtest"
)

func TestChartsSurviveARestart(t *testing.T) {
	b := start(t)
	b.act("topics-new", "name", "orders", "queues", "1")
	for range 3 {
		b.act("messages/send", "topic", "orders", "body", "x")
	}
	await := func(what string, holds func(values []float32) bool) {
		for tick, end := time.Tick(20*time.Millisecond), time.Now().Add(time.Minute); ; <-tick {
			var s history.Series
			b.api(http.MethodGet, "/history/topic-stored?subject=orders&range=1d", "", &s)
			if len(s.Values) > 0 && holds(s.Values) {
				return
			}
			require.True(t, time.Now().Before(end), "%s: %v", what, s.Values)
		}
	}
	await("the messages are sampled", func(values []float32) bool { return slices.Contains(values, 3) })
	b.act("topics/orders/delete", "confirm", "orders")
	b.server.Restart()
	b.http.CloseIdleConnections()
	await("the deleted topic has a past", func(values []float32) bool { return slices.Contains(values, 3) && values[len(values)-1] == 0 })
	require.Regexp(t, `\nmetaq_history_disk_bytes [1-9]`, b.do(http.MethodGet, "/metrics", "", "").html)
}

func TestChartsHaveAxesAndARange(t *testing.T) {
	b := start(t)
	b.server.Send(metaqtest.Message{Topic: "orders", Body: make([]byte, 3000)})
	b.await("topics/orders", `Size 3\.\d KiB 4 KiB 2 KiB 0 B \d\d:\d\d:\d\d \d\d:\d\d:\d\d \d\d:\d\d:\d\d Bytes · last `)
	chosen := func(a answer) string {
		_, rest, _ := strings.Cut(a.html, `<div class="ranges">`)
		_, rest, _ = strings.Cut(rest, `aria-current="true">`)
		title, _, _ := strings.Cut(rest, "<")
		return title
	}
	require.Equal(t, "1 h", chosen(b.get("topics/orders?range=ever")))
	require.Equal(t, "24 h", chosen(b.get(b.get("topics/orders").links("range=24h")[0])))
	require.Equal(t, "24 h", chosen(b.get("nodes")), "the choice holds on other pages")
	require.Empty(t, b.get("changes").links("range="), "this page has no charts")
	for reach, cause := range map[string]string{"25h": "reaches back 24h", "0s": "above zero", "soon": "such as 15m"} {
		a := b.do(http.MethodGet, "/api/v1/history/in?range="+reach, "", "")
		require.Equal(t, http.StatusUnprocessableEntity, a.status, reach)
		require.Contains(t, a.html, cause)
	}
}

func TestTopicsShowBytesAndLargeBodies(t *testing.T) {
	b := start(t)
	for topic, bytes := range map[string]int{"scans": 40 << 10, "orders": 16 << 10} {
		b.server.Send(metaqtest.Message{Topic: topic, Body: make([]byte, bytes)})
	}
	b.await("topics?sort=size", `scans Bodies above 16 KiB: 1 .* 40\.\d KiB .* orders [^B]* 16\.\d KiB`)
	require.Contains(t, b.get("topics/scans").text(), "Bodies above 16 KiB: 1 The largest had 40 KiB.")
	require.NotContains(t, b.get("topics/orders").text(), "Bodies above")

	var one manage.Topic
	var list manage.Page[manage.TopicSummary]
	b.api(http.MethodGet, "/topics/scans", "", &one)
	b.api(http.MethodGet, "/topics?search=scans", "", &list)
	require.InDelta(t, 40<<10+200, one.Bytes, 199)
	require.Equal(t, manage.TopicUsage{
		Size: sample.Size{Bytes: one.Bytes}, ShardSizes: map[string]sample.Size{"broker-a": {Bytes: one.Bytes}},
		Warnings: sample.SendWarnings{LargeBodies: 1, LargestBody: 40 << 10},
	}, one.TopicUsage)
	require.Equal(t, one.TopicUsage, list.Items[0].TopicUsage)
}

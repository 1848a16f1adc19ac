package httpapi_test

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"github.com/metaqio/metaq/internal/protocols/apiclient"
	"github.com/metaqio/metaq/internal/testing/testcluster"
)

// serve runs a whole server on the machine's disk, and gives the URL of its API.
func serve(b *testing.B, durability string) string {
	data := b.TempDir() // first, so that it is removed after the node has closed
	n := testcluster.NewNode(b)
	n.Start(b.Context(), testcluster.Config{Settings: map[string]string{"data": data, "durability": durability}})
	n.WaitOpen()
	return "http://" + n.Addr() + "/api/v1"
}

var keepAlive = http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: 256}}

func request(method, target, body string) error {
	r, _ := http.NewRequest(method, target, strings.NewReader(body))
	response, err := keepAlive.Do(r)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	_, err = io.Copy(io.Discard, response.Body)
	if response.StatusCode >= 300 {
		return fmt.Errorf("%s: %s", target, response.Status)
	}
	return err
}

// govern has 5,000 topics and all groups adopted, and waits for an alarm about each group.
func govern(b *testing.B, api string) {
	require.NoError(b, request("PUT", api+"/environment", `{"mode":"open","rules":[]}`))
	require.NoError(b, request("POST", api+"/alarm-rules", `{"kind":"lag","threshold":0,"for_seconds":0}`))
	for i := range 5000 {
		for _, kind := range []string{"topic", "group"} {
			require.NoError(b, request("POST", api+"/applications/adopt", fmt.Sprintf(`{"kind":%q,"name":"%[1]s-%d","owner":"ann","purpose":"p","rate":1}`, kind, i)))
		}
	}
	client := apiclient.Client{Address: strings.TrimSuffix(api, "/api/v1")}
	require.Eventually(b, func() bool {
		var page struct{ Total int }
		return client.Do(b.Context(), "GET", "/alarms?kind=lag", nil, &page) == nil && page.Total == 5000
	}, time.Minute, 100*time.Millisecond)
}

// BenchmarkAnswers has 10,000 topics, 5,000 groups that lag in each of their eight queues, 10,000 applications and 5,000 alarms.
func BenchmarkAnswers(b *testing.B) {
	api := serve(b, "async")
	messages := `{"messages":[{"queue":0},{"queue":1},{"queue":2},{"queue":3},{"queue":4},{"queue":5},{"queue":6},{"queue":7}]}`
	for i := range 10_000 {
		require.NoError(b, request("POST", fmt.Sprintf("%s/topics/topic-%d/messages?key=k", api, i), "x"))
		if i < 5000 {
			require.NoError(b, request("POST", fmt.Sprintf("%s/topics/topic-%d/batch", api, i), messages))
			require.NoError(b, request("POST", fmt.Sprintf("%s/topics/topic-%d/receive?group=group-%[2]d&invisible=9h", api, i), ""))
		}
	}
	govern(b, api)
	for _, target := range []string{
		"/topics", "/topics?search=77", "/topics?system=true&cursor=topic-5", "/topics/topic-77", "/topics/topic-77/messages", "/topics/topic-77/messages?key=k",
		"/groups", "/groups/group-77", "/dead-letters", "/clients", "/timers", "/shards", "/settings",
		"/alarms", "/applications", "/applications?state=pending", "/applications/unowned", "/audit", "/audit?kind=user",
	} {
		b.Run(target[1:], func(b *testing.B) {
			var times []time.Duration
			for b.Loop() {
				began := time.Now()
				require.NoError(b, request("GET", api+target, ""))
				times = append(times, time.Since(began))
			}
			slices.Sort(times)
			b.ReportMetric(times[len(times)*95/100].Seconds()*1000, "p95-ms")
		})
	}
}

// BenchmarkSend compares sends of 1 KiB over 64 connections with a bare echo. They take turns, so that the machine's moods hit both.
func BenchmarkSend(b *testing.B) {
	const connections, each = 64, 50
	echo := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		w.Write(body)
	}))
	defer echo.Close()
	body := strings.Repeat("x", 1024)
	round := func(b *testing.B, target string) float64 {
		var senders errgroup.Group
		began := time.Now()
		for range connections {
			senders.Go(func() (err error) {
				for i := 0; i < each && err == nil; i++ {
					err = request("POST", target, body)
				}
				return err
			})
		}
		require.NoError(b, senders.Wait())
		return time.Since(began).Seconds()
	}
	for _, durability := range []string{"async", "sync"} {
		b.Run(durability, func(b *testing.B) {
			target := serve(b, durability) + "/topics/T/messages?tag=a&key=k"
			round(b, target)
			round(b, echo.URL)
			var sends, echoes float64
			for b.Loop() {
				sends, echoes = sends+round(b, target), echoes+round(b, echo.URL)
			}
			b.ReportMetric(float64(b.N*connections*each)/sends, "sends/s")
			b.ReportMetric(100*echoes/sends, "%-of-echo")
		})
	}
}

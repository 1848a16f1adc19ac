package kubernetes

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/cluster/health"
)

// These tests cover the decisions. test/deploy runs the chart on a real control plane.

func TestQuantities(t *testing.T) {
	for text, want := range map[Quantity]float64{
		"100Gi": 100 << 30, "1.5Ti": 1536 << 30, "2k": 2000, "3G": 3e9, "512": 512, "1e3": 1000, "1181116006400m": 1181116006, "": 0, "big": 0,
	} {
		require.InDelta(t, want, text.bytes(), 0, text)
	}
}

func TestAStopDoesNotInterruptAnEviction(t *testing.T) {
	ctx, stop := context.WithCancel(t.Context())
	server := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { stop() }))
	defer server.Close()
	api := &API{url: server.URL, token: func() ([]byte, error) { return nil, nil }, http: server.Client()}
	require.NoError(t, api.evict(ctx, &pod{}))
	require.Error(t, ctx.Err())
}

// podJSON describes a pod by words: old, stopped, unready, terminating.
func podJSON(number int, words string, since time.Duration) string {
	choose := func(word, with, without string) string {
		if strings.Contains(words, word) {
			return with
		}
		return without
	}
	return fmt.Sprintf(`{"metadata": {"name": "mq-%d", "uid": "%[1]d", "labels": {"controller-revision-hash": %q}, "deletionTimestamp": %s},
		"status": {"conditions": [{"type": "Ready", "status": %q, "lastTransitionTime": %q}], "containerStatuses": [{"name": "metaq", "state": {%q: {}}}]}}`,
		number, choose("old", "old", "new"), choose("terminating", `"2026-01-01T00:00:00Z"`, "null"), choose("unready", "False", "True"),
		time.Now().Add(-since).Format(time.RFC3339), choose("stopped", "waiting", "running"))
}

func TestWhichPodIsReplaced(t *testing.T) {
	for _, c := range []struct {
		pods           string
		since          time.Duration
		says, deletion string
	}{
		{"new|new|new", time.Hour, "all pods have revision new", ""},
		{"old|old|old", time.Hour, "cannot replace mq-2 yet: no secret", ""},
		{"old unready|old|old", time.Hour, "cannot replace mq-0 yet: no secret", ""},
		{"old unready stopped|old|old", time.Hour, "replaces mq-0", "mq-0"},
		{"new unready stopped|old|old", time.Hour, "waits for mq-0 to become ready", ""},
		{"old|old|old terminating", time.Hour, "waits for mq-2 to stop", ""},
		{"old unready|old unready|old unready", time.Second, "waits for mq-1 to become ready", ""},
		{"old unready|new unready stopped|new unready stopped", time.Hour, "because no pod is ready", "mq-0"},
	} {
		var pods []string
		for i, words := range strings.Split(c.pods, "|") {
			pods = append(pods, podJSON(i, words, c.since))
		}
		deletions := make(chan string, 3)
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.Method != http.MethodGet {
				deletions <- strings.TrimPrefix(r.URL.Path, "/api/v1/namespaces/shop/pods/")
			}
			_, _ = io.WriteString(w, `{"items": [`+strings.Join(pods, ",")+`]}`)
		}))
		controller := Controller{
			API:     &API{url: server.URL, namespace: "shop", token: func() ([]byte, error) { return nil, nil }, http: server.Client()},
			Cluster: Cluster{Secret: func() (string, error) { return "", errors.New("no secret") }},
		}
		var set statefulSet
		require.NoError(t, json.Unmarshal([]byte(`{"metadata": {"name": "mq"}, "spec": {"replicas": 3}, "status": {"updateRevision": "new"}}`), &set))
		message, err := controller.replaceNextPod(t.Context(), &set)
		server.Close()
		close(deletions)
		require.Contains(t, fmt.Sprint(message, err), c.says, c.pods)
		require.Equal(t, c.deletion, <-deletions, c.pods)
	}
}

func TestOnlyTheShardsOfAPodKeepIt(t *testing.T) {
	var status health.Status
	require.NoError(t, json.Unmarshal([]byte(`{"shards": [{"name": "broker-b", "survives": 0, "nodes": [
		{"address": "mq-1.nodes:10911", "up": true}, {"address": "mq-2.nodes:10911", "up": true, "catchingUp": true}, {"address": "mq-10.nodes:10911", "up": true}]}]}`), &status))
	require.ErrorContains(t, survivesWithout(status, "mq-1"), "broker-b would have no majority")
	require.NoError(t, survivesWithout(status, "mq-2"))
	require.NoError(t, survivesWithout(status, "mq-0"))
}

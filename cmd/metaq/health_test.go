package main

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestHealthFollowsReadiness(t *testing.T) {
	var ready atomic.Bool
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/readyz" || !ready.Load() {
			http.Error(w, "copying broker-b", http.StatusServiceUnavailable)
		}
	}))
	defer node.Close()
	health := func(address string) (int, string) {
		var out strings.Builder
		code := run([]string{"health", address}, &out, &out)
		return code, out.String()
	}
	code, out := health(node.URL)
	require.Equal(t, exitFailed, code)
	require.Contains(t, out, "copying broker-b")
	ready.Store(true)
	code, _ = health(node.Listener.Addr().String())
	require.Equal(t, exitDone, code)
	code, _ = health(node.URL + "," + node.URL)
	require.Equal(t, exitUsage, code)
}

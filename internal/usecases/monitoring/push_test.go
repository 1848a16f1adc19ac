package monitoring

import (
	"context"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestPushCompletesAnEndpointWithoutAPath(t *testing.T) {
	for path, want := range map[string]string{"": "/v1/metrics", "/": "/v1/metrics", "/v1/metrics": "/v1/metrics", "/otlp/ingest": "/otlp/ingest"} {
		ctx, cancel := context.WithCancel(t.Context())
		paths := make(chan string, 1)
		collector := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
			select {
			case paths <- r.URL.Path:
			default:
			}
			cancel()
		}))
		require.NoError(t, New(Options{Ready: func() error { return nil }}).Push(ctx, collector.URL+path, "here", time.Millisecond))
		collector.Close()
		require.Equal(t, want, <-paths, "endpoint with the path %q", path)
	}
}

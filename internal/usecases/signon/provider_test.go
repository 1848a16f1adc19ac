package signon

import (
	"compress/gzip"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAnOversizedAnswerIsRefused(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Encoding", "gzip")
		packed := gzip.NewWriter(w)
		defer packed.Close()
		packed.Write(make([]byte, maxAnswer+1))
	}))
	defer server.Close()
	_, err := New(Options{Issuer: server.URL, Log: slog.New(slog.DiscardHandler)}).Begin(t.Context(), Attempt{Secret: NewSecret()})
	require.ErrorContains(t, err, "more than 1048576 bytes, which is the limit")
}

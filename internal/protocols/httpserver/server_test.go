package httpserver

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/shard"
	"github.com/metaqio/metaq/internal/testing/doctest"
	"github.com/metaqio/metaq/internal/usecases/monitoring"
)

func openBroker(t testing.TB, fs vfs.FS) *broker.Broker {
	t.Helper()
	b, _, err := broker.Open(broker.Options{Shard: shard.Options{FS: fs, Dir: "a", SegmentBytes: 1 << 20, RingBytes: 1 << 20}, Config: broker.Defaults()})
	require.NoError(t, err)
	return b
}

func newServer(b *broker.Broker, c Config) *Server {
	metrics := monitoring.New(monitoring.Options{Brokers: slices.Values([]*broker.Broker{b}), Ready: b.Ready})
	return New(Options{Broker: b, Metrics: metrics, Version: "9.9.9", Address: "127.0.0.1:8080", Config: c})
}

// ask sends a request to a server without a network.
func ask(d *Server, method, path string, change ...func(*http.Request)) *httptest.ResponseRecorder {
	r := httptest.NewRequest(method, path, nil)
	for _, c := range change {
		c(r)
	}
	w := httptest.NewRecorder()
	d.server.Handler.ServeHTTP(w, r)
	return w
}

func errorOf(t *testing.T, w *httptest.ResponseRecorder) problem {
	t.Helper()
	require.Equal(t, "application/json", w.Header().Get("Content-Type"))
	var p problem
	require.NoError(t, json.Unmarshal(w.Body.Bytes(), &p), w.Body.String())
	require.NotEmpty(t, p.Message)
	return p
}

func TestRoutes(t *testing.T) {
	b := openBroker(t, vfs.NewMem())
	defer b.Close()
	d := newServer(b, Config{})
	for _, path := range []string{"/", "/metrics", "/healthz", "/readyz", "/transactions", "/timers"} {
		for _, method := range []string{http.MethodGet, http.MethodHead} {
			require.Equal(t, http.StatusOK, ask(d, method, path).Code, "%s %s", method, path)
		}
		for _, method := range []string{http.MethodPost, http.MethodPut, http.MethodDelete, http.MethodOptions, http.MethodPatch} {
			w := ask(d, method, path)
			require.Equal(t, http.StatusMethodNotAllowed, w.Code, "%s %s", method, path)
			require.Equal(t, "GET, HEAD", w.Header().Get("Allow"))
			require.Equal(t, "method-not-allowed", errorOf(t, w).Error)
		}
	}
	for _, path := range []string{"/nothing", "/metrics/", "/api/topics", "/healthz/x"} {
		for _, method := range []string{http.MethodGet, http.MethodPost} {
			w := ask(d, method, path)
			require.Equal(t, http.StatusNotFound, w.Code, path)
			p := errorOf(t, w)
			require.Equal(t, "not-found", p.Error)
			require.Contains(t, p.Message, path)
			require.Contains(t, p.Message, "127.0.0.1:8080")
			require.Contains(t, p.Message, "/metrics")
		}
	}
	index := ask(d, http.MethodGet, "/").Body.String()
	for _, p := range pages {
		require.Contains(t, index, p.Path)
	}
	require.Contains(t, index, "broker-a")
	require.Contains(t, index, "9.9.9")
}

func TestHealthAndReadiness(t *testing.T) {
	fail := errorfs.ErrInjected
	var broken atomic.Bool
	fs := errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
		if broken.Load() && op.Kind == errorfs.OpFileSyncData {
			return fail
		}
		return nil
	}))
	b := openBroker(t, fs)
	defer b.Close()
	d := newServer(b, Config{})
	require.JSONEq(t, `{"status":"ok"}`, ask(d, http.MethodGet, "/healthz").Body.String())
	require.JSONEq(t, `{"status":"ok"}`, ask(d, http.MethodGet, "/readyz").Body.String())

	broken.Store(true)
	require.Error(t, b.Admin(tester).PutTopic(t.Context(), entry.Topic{Name: "T", ReadQueues: 1, WriteQueues: 1, Perm: 6}))
	for _, path := range []string{"/healthz", "/readyz"} {
		w := ask(d, http.MethodGet, path)
		require.Equal(t, http.StatusServiceUnavailable, w.Code, path)
		var s state
		require.NoError(t, json.Unmarshal(w.Body.Bytes(), &s))
		require.Equal(t, "unavailable", s.Status)
		require.Contains(t, s.Reason, ".log", "the file is named: %s", s.Reason)
	}
}

func TestProfilesAreOffAndThenOnlyForThisMachine(t *testing.T) {
	b := openBroker(t, vfs.NewMem())
	defer b.Close()
	d := newServer(b, Config{})
	from := func(remote, host string) func(*http.Request) {
		return func(r *http.Request) { r.RemoteAddr, r.Host = remote, host }
	}
	here := from("127.0.0.1:5000", "127.0.0.1:8080")
	require.Equal(t, http.StatusNotFound, ask(d, http.MethodGet, "/debug/pprof/", here).Code)
	d.Configure(Config{Profiling: true})
	for _, c := range []struct {
		remote, host string
		code         int
	}{
		{"127.0.0.1:5000", "127.0.0.1:8080", http.StatusOK},
		{"127.0.0.1:5000", "localhost:8080", http.StatusOK},
		{"[::1]:5000", "[::1]:8080", http.StatusOK},
		{"[::ffff:127.0.0.1]:5000", "LOCALHOST", http.StatusOK},
		{"10.1.2.3:5000", "127.0.0.1:8080", http.StatusForbidden},
		{"127.0.0.1:5000", "evil.example:8080", http.StatusForbidden},
		{"127.0.0.1:5000", "10.0.0.1", http.StatusForbidden},
		{"nonsense", "localhost", http.StatusForbidden},
	} {
		w := ask(d, http.MethodGet, "/debug/pprof/", from(c.remote, c.host))
		require.Equal(t, c.code, w.Code, "%+v", c)
		if c.code != http.StatusOK {
			require.Equal(t, "forbidden", errorOf(t, w).Error)
		}
	}
	require.Contains(t, ask(d, http.MethodGet, "/debug/pprof/goroutine?debug=1", here).Body.String(), "goroutine profile")
	require.Equal(t, http.StatusOK, ask(d, http.MethodGet, "/debug/pprof/cmdline", here).Code)
}

func TestPanicsAreAnswered(t *testing.T) {
	b := openBroker(t, vfs.NewMem())
	defer b.Close()
	var log strings.Builder
	d := New(Options{Broker: b, Log: slog.New(slog.NewTextHandler(&log, nil)), Metrics: http.NotFoundHandler()})
	w := httptest.NewRecorder()
	d.recoverPanics(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { panic("oops") })).ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/x", nil))
	require.Equal(t, http.StatusInternalServerError, w.Code)
	require.Equal(t, "internal", errorOf(t, w).Error)
	require.NotContains(t, w.Body.String(), "oops")
	require.Contains(t, log.String(), "oops")
	require.PanicsWithValue(t, http.ErrAbortHandler, func() {
		d.recoverPanics(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) })).ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/x", nil))
	})
}

// pair is a connection of which the server serves one end.
func pair(t *testing.T) (client, server net.Conn) {
	t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer ln.Close()
	client, err = net.Dial("tcp", ln.Addr().String())
	require.NoError(t, err)
	server, err = ln.Accept()
	require.NoError(t, err)
	require.NoError(t, client.SetDeadline(time.Now().Add(time.Minute)))
	t.Cleanup(func() { client.Close() })
	return client, server
}

func TestConnectionsOfOthersAreServedUntilTheEnd(t *testing.T) {
	b := openBroker(t, vfs.NewMem())
	defer b.Close()
	d := newServer(b, Config{})
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() { done <- d.Run(ctx) }()
	client, server := pair(t)
	d.ServeConn(server)
	r := bufio.NewReader(client)
	for range 3 { // one connection, several requests
		fmt.Fprintf(client, "GET /healthz HTTP/1.1\r\nHost: x\r\n\r\n")
		res, err := http.ReadResponse(r, nil)
		require.NoError(t, err)
		body, err := io.ReadAll(res.Body)
		require.NoError(t, err)
		require.JSONEq(t, `{"status":"ok"}`, string(body))
	}
	cancel()
	require.NoError(t, <-done)
	_, err := client.Read(make([]byte, 1))
	require.Error(t, err, "idle connections are closed")
	client, server = pair(t)
	d.ServeConn(server)
	_, err = client.Read(make([]byte, 1))
	require.Error(t, err, "later ones at once")
	require.Equal(t, "tcp http", d.conns.Addr().Network()+" "+d.conns.Addr().String())
}

// tester is the caller of direct calls to the broker, which bypass HTTP.
var tester = &broker.Caller{Identity: broker.Identity{Protocol: admission.Server, User: "test"}}

func TestManualNamesThePaths(t *testing.T) {
	var spans []string
	for _, page := range doctest.Pages(t) {
		spans = append(spans, page.Spans()...)
	}
	for _, p := range pages {
		require.Contains(t, spans, p.Path, "list it in docs/operations/running.md")
	}
}

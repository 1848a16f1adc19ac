package apiclient

import (
	"crypto/tls"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/transport/remoting"
	"github.com/metaqio/metaq/internal/usecases/problem"
)

func TestWhichRequestsGoOnToTheNextAddress(t *testing.T) {
	refuse := func(status int, code string) http.HandlerFunc {
		return func(w http.ResponseWriter, _ *http.Request) { problem.Write(w, problem.New(status, code, code, "")) }
	}
	for name, c := range map[string]struct {
		first          http.HandlerFunc
		reads, changes bool
	}{
		"starting":  {refuse(http.StatusServiceUnavailable, problem.Starting), true, true},
		"no leader": {refuse(http.StatusServiceUnavailable, "unavailable"), true, false},
		"refused":   {refuse(http.StatusForbidden, "no-permission"), false, false},
		"dies":      {func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }, true, false},
		"dies within its answer": {func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Length", "100")
			io.WriteString(w, "{")
		}, true, false},
	} {
		t.Run(name, func(t *testing.T) {
			var got atomic.Value
			first, second := httptest.NewServer(c.first), httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				body, _ := io.ReadAll(r.Body)
				got.Store(string(body))
				io.WriteString(w, "{}")
			}))
			defer first.Close()
			defer second.Close()
			client := Client{Address: first.URL + ";" + second.URL}
			served := func(method string, in any) bool {
				return client.Do(t.Context(), method, "/x", in, new(struct{})) == nil
			}
			require.Equal(t, c.changes, served(http.MethodPost, "change"))
			require.Equal(t, c.reads, served(http.MethodGet, nil))
			require.Equal(t, c.reads, served(http.MethodPost, Query{Bytes("query")}))
			if c.reads {
				require.Equal(t, "query", got.Load())
			}
		})
	}
}

func TestAStartingServerIsNamedAlthoughALaterOneFails(t *testing.T) {
	starting := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		problem.Write(w, problem.New(http.StatusServiceUnavailable, problem.Starting, "the node is starting", ""))
	}))
	defer starting.Close()
	dying := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }))
	defer dying.Close()
	client := Client{Address: starting.URL + ";" + dying.URL}
	require.EqualError(t, client.Do(t.Context(), http.MethodGet, "/x", nil, nil), strings.TrimPrefix(starting.URL, "http://")+": the node is starting")
}

func TestTLSDoesNotWaitForAStartingServer(t *testing.T) {
	plain, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	require.NoError(t, err)
	port, conns := remoting.NewStartupListener(plain), remoting.NewHandoff("")
	door := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		problem.Write(w, problem.New(http.StatusServiceUnavailable, problem.Starting, "the node is starting", ""))
	})}
	var running sync.WaitGroup
	running.Go(func() { port.Serve(t.Context(), remoting.StartupOptions{HTTP: func(c net.Conn) { conns.Put(c) }}) })
	running.Go(func() { door.Serve(conns) })
	t.Cleanup(func() { door.Close(); running.Wait(); port.Close() })
	client := Client{Address: plain.Addr().String(), TLS: new(tls.Config)}
	require.EqualError(t, client.Do(t.Context(), http.MethodPost, "/x", nil, nil), client.Address+": the node is starting")
}

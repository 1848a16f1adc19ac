package server_test

import (
	"bufio"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"regexp"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/daemon"
	"github.com/metaqio/metaq/internal/protocols/apiclient"
	"github.com/metaqio/metaq/internal/server"
	"github.com/metaqio/metaq/internal/usecases/access"
)

// announce sends the header of a request with a body of 1 GiB, unless the method has none, and returns the answer. The body never comes.
func announce(t *testing.T, address, route, header string) *http.Response {
	c, err := net.Dial("tcp", address)
	require.NoError(t, err)
	defer c.Close()
	if !strings.HasPrefix(route, "GET ") {
		header += "Content-Length: 1073741824\r\n"
	}
	_, err = fmt.Fprintf(c, "%s HTTP/1.1\r\nHost: %s\r\n%s\r\n", route, address, header)
	require.NoError(t, err)
	answer, err := http.ReadResponse(bufio.NewReader(c), nil)
	require.NoError(t, err, route)
	answer.Body.Close()
	return answer
}

// everyRoute lists the routes of the API's description and the pages beside them, with the status that an anonymous caller gets.
func everyRoute(t *testing.T, api *apiclient.Client) map[string]int {
	var description struct{ Paths map[string]map[string]any }
	require.NoError(t, api.Do(t.Context(), "GET", "/openapi.json", nil, &description))
	routes := map[string]int{"GET /healthz": 200, "GET /metrics": 200, "GET /console/sign-in": 200, "GET /nothing": 404, "POST /api/v1/nothing": 404}
	for path, methods := range description.Paths {
		for method := range methods {
			routes[strings.ToUpper(method)+" /api/v1"+regexp.MustCompile(`\{\w+\}`).ReplaceAllString(path, "1")] = http.StatusUnauthorized
		}
	}
	require.Greater(t, len(routes), 100)
	for _, page := range []string{"/", "/timers", "/transactions", "/debug/pprof/", "/debug/pprof/cmdline", "/api/v1/openapi.json"} {
		routes["GET "+page] = http.StatusUnauthorized
	}
	for _, page := range []string{"GET /console/", "GET /console/topics", "GET /console/people", "POST /console/topics-new", "POST /console/people/new"} {
		routes[page] = http.StatusSeeOther // to the sign-in
	}
	for _, open := range []string{"session", "recover", "init"} {
		routes["POST /api/v1/access/"+open] = http.StatusRequestEntityTooLarge
	}
	return routes
}

// liveHeap measures what the process keeps, once the server has no more than so many connections. net/http keeps a connection with an unread body for
// half a second, so a faster machine has more of them.
func liveHeap(t *testing.T, n *server.Server, connections int64) int64 {
	require.Eventually(t, func() bool {
		var open int64
		for _, ln := range n.Parts().Remote.Stats().Listeners {
			open += ln.Open
		}
		return open <= connections
	}, time.Minute, 10*time.Millisecond)
	var m runtime.MemStats
	runtime.GC()
	runtime.GC() // pools keep their content through one collection
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}

// requireRefusals asks every route at an address.
func requireRefusals(t *testing.T, routes map[string]int, address string) {
	for route, want := range routes {
		answer := announce(t, address, route, "")
		require.Equal(t, want, answer.StatusCode, "%s at %s", route, address)
		require.True(t, answer.Close, "%s: the connection gets one answer", route)
	}
}

// openAllPorts runs a single server with each of its ports.
func openAllPorts(t *testing.T) *server.Server {
	s, err := server.Settings(map[string]string{
		"segment-bytes": "4MiB", "ring-bytes": "8MiB", "max-message-bytes": "64KiB", "profiling": "true", "require-authentication": "true",
		"nameserver-port": "0", "broker-port": "0", "vip-port": "0", "grpc-port": "0", "http-port": "0", "kafka-port": "0", "amqp-port": "0", "stomp-port": "0",
		"data": t.TempDir(),
	})
	require.NoError(t, err)
	n, err := server.Open(server.Options{Settings: s})
	require.NoError(t, err)
	ended := make(chan error, 1)
	go func() { ended <- errors.Join(n.Run(t.Context()), n.Close()) }()
	t.Cleanup(func() { require.NoError(t, <-ended) })
	require.Len(t, n.Parts().Listeners, len(daemon.Listeners))
	return n
}

// It is not parallel, because it measures the heap.
func TestAnonymousHTTPGetsOnlyRefusals(t *testing.T) {
	n := openAllPorts(t)
	m := &member{Server: n, addr: n.Parts().Listeners[0].Addr().String()}
	api, login := &apiclient.Client{Address: m.addr, Timeout: time.Minute}, map[string]string{"name": "root"}
	for _, route := range []string{"GET /api/v1/topics", "POST /api/v1/users", "POST /api/v1/topics/T/messages", "GET /timers"} {
		require.Equal(t, http.StatusUnauthorized, announce(t, m.addr, route, "").StatusCode, "%s without users", route)
	}
	for header, value := range map[string]string{"X-Forwarded-For": "192.0.2.7", "Host": "rebound.example.com"} { // only loopback makes the first user
		r, w := httptest.NewRequest("POST", "http://localhost/api/v1/access/init", strings.NewReader(`{"name":"u"}`)), httptest.NewRecorder()
		r.Header.Set(header, value)
		r.RemoteAddr, r.Host = "127.0.0.1:1", cmp.Or(r.Header.Get("Host"), r.Host)
		n.Parts().API.ServeHTTP(w, r)
		require.Equal(t, http.StatusUnauthorized, w.Code, header)
	}
	require.NoError(t, api.Do(t.Context(), "POST", "/access/init", login, &login))
	var session access.Session
	require.NoError(t, api.Do(t.Context(), "POST", "/access/session", login, &session))
	api.Token = session.Secret

	routes := everyRoute(t, api)
	requireRefusals(t, routes, m.addr)
	before := liveHeap(t, n, 1) // the connection of api
	for _, ln := range n.Parts().Listeners {
		requireRefusals(t, routes, ln.Addr().String())
	}
	growth := liveHeap(t, n, 1) - before
	t.Logf("the heap has grown by %d bytes", growth)
	require.Less(t, growth, int64(2<<20))
	for _, page := range []string{"/", "/timers", "/debug/pprof/"} {
		answer := announce(t, m.addr, "GET "+page, "Authorization: Bearer "+api.Token+"\r\n")
		require.Equal(t, http.StatusOK, answer.StatusCode, page)
		require.False(t, answer.Close)
	}
	requireKeysOverHTTP(t, api)
	requireFewIdleConnections(t, api)
}

func requireKeysOverHTTP(t *testing.T, root *apiclient.Client) {
	var key struct{ Secret string }
	require.NoError(t, root.Do(t.Context(), "POST", "/users", map[string]string{"name": "shop", "role": "service"}, nil))
	require.NoError(t, root.Do(t.Context(), "POST", "/users/shop/keys", struct{}{}, &key))
	require.NoError(t, root.Do(t.Context(), "POST", "/users/shop/rules", json.RawMessage(`{"rules":[{"resource":"Topic:orders","actions":["Pub"]}]}`), nil))
	require.NoError(t, root.Do(t.Context(), "POST", "/topics", map[string]string{"name": "orders"}, nil))
	send := func(user, secret, topic string) error {
		return (&apiclient.Client{Address: root.Address, AccessKey: user, SecretKey: secret, AllowPlainSecrets: true}).Do(t.Context(), "POST", "/topics/"+topic+"/messages", "x", nil)
	}
	require.NoError(t, send("shop", key.Secret, "orders"))
	require.ErrorContains(t, send("shop", key.Secret, "other"), "has no permission")
	require.Equal(t, send("nobody", "wrong", "orders"), send("shop", "wrong", "orders"), "the answer does not tell which users exist")
	var last error
	for i := range 6 {
		last = send("shop", fmt.Sprint("guess", i), "orders")
	}
	require.ErrorContains(t, last, "too many wrong keys")
	require.NoError(t, send("shop", key.Secret, "orders"))
}

// requireFewIdleConnections opens more connections than may wait. The oldest is closed, and users still get in.
func requireFewIdleConnections(t *testing.T, root *apiclient.Client) {
	open := func() net.Conn {
		c, err := net.Dial("tcp", root.Address)
		require.NoError(t, err)
		t.Cleanup(func() { c.Close() })
		_, err = io.WriteString(c, "POST /api/v1/access/session HTTP/1.1\r\nHost: localhost\r\nContent-Length: 99\r\nExpect: 100-continue\r\n\r\n")
		require.NoError(t, err)
		_, err = io.ReadFull(c, make([]byte, len("HTTP/1.1 100 Continue\r\n\r\n"))) // the server waits for the body now
		require.NoError(t, err)
		return c
	}
	oldest, began := open(), time.Now()
	for range 1024 {
		open()
	}
	rest, _ := io.ReadAll(oldest)
	if time.Since(began) < 4*time.Second { // later, the time for the body may have ended first
		require.Empty(t, rest)
	}
	require.NoError(t, root.Do(t.Context(), "GET", "/topics", nil, nil))
}

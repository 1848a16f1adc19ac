package httpapi

import (
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/gateway"
	"github.com/metaqio/metaq/internal/leader"
	"github.com/metaqio/metaq/internal/protocols/apiclient"
	"github.com/metaqio/metaq/internal/storage/shard"
	"github.com/metaqio/metaq/internal/testing/conformance"
	"github.com/metaqio/metaq/internal/usecases/archival"
	"github.com/metaqio/metaq/internal/usecases/browse"
	"github.com/metaqio/metaq/internal/usecases/deadletters"
	"github.com/metaqio/metaq/internal/usecases/deferred"
	"github.com/metaqio/metaq/internal/usecases/imports"
	"github.com/metaqio/metaq/internal/usecases/kafkatxn"
	"github.com/metaqio/metaq/internal/usecases/manage"
	"github.com/metaqio/metaq/internal/usecases/messaging"
	"github.com/metaqio/metaq/internal/usecases/problem"
	"github.com/metaqio/metaq/internal/usecases/topology"
)

// rig is a broker in memory behind the API.
type rig struct {
	t      testing.TB
	b      *broker.Broker
	api    *API
	server *httptest.Server
	ahead  atomic.Int64 // ns by which the broker's clock is
}

func start(t testing.TB, change ...func(*Options)) *rig {
	r := &rig{t: t}
	b, _, err := broker.Open(broker.Options{
		Shard:  shard.Options{FS: vfs.NewMem(), Dir: "shard", RingBytes: 4 << 20, SegmentBytes: 4 << 20, SlowSync: time.Hour, Durability: shard.Async},
		Config: broker.Defaults(), Now: func() time.Time { return time.Now().Add(time.Duration(r.ahead.Load())) },
	})
	require.NoError(t, err)
	var running sync.WaitGroup
	running.Go(func() { b.Run(t.Context()) })
	o := optionsOn(t, leader.Options{Control: b}, 300<<10)
	for _, f := range change {
		f(&o)
	}
	running.Go(func() { o.DeadLetters.RunResends(t.Context()) })
	r.b, r.api = b, New(o)
	r.server = httptest.NewServer(r.api)
	t.Cleanup(func() {
		r.server.Close()
		running.Wait()
		require.NoError(t, b.Close())
	})
	return r
}

// optionsOn makes the services behind an API.
func optionsOn(t testing.TB, shards leader.Options, maxMessageBytes int) Options {
	router := leader.New(shards)
	transactions := kafkatxn.New(router, kafkatxn.Options{Histories: func() map[string]int64 { return nil }})
	var running sync.WaitGroup
	running.Go(func() { transactions.Run(t.Context()) })
	t.Cleanup(running.Wait)
	m := manage.New(router, manage.Options{RouteAge: func() time.Duration { return 0 }, Throttled: slog.New(slog.DiscardHandler)})
	running.Go(func() { m.RunResizes(t.Context()) })
	g := gateway.New(gateway.Options{Router: router, Host: func(string) netip.AddrPort { return conformance.StoreHost }})
	b := browse.New(router, m)
	return Options{
		Router: router, Manage: m, Messaging: messaging.New(g, m, b), Config: Config{MaxMessageBytes: maxMessageBytes},
		Browse: b, DeadLetters: deadletters.New(router, m, b),
		Archival: archival.New(router, m, archival.Options{}), Deferred: deferred.New(m, transactions),
		Imports: imports.New(router, m, imports.Options{}), Topology: topology.New(router, m, topology.Options{}),
	}
}

// pass moves the broker's clock.
func (r *rig) pass(d time.Duration) {
	r.ahead.Add(int64(d))
	require.NoError(r.t, r.b.ClockSet(r.t.Context()))
}

// open makes a request like "GET /topics", with pairs of header and value, as curl -d would.
func (r *rig) open(line, body string, headers ...string) *http.Response {
	r.t.Helper()
	method, target, _ := strings.Cut(line, " ")
	request, err := http.NewRequestWithContext(r.t.Context(), method, r.server.URL+Prefix+target, strings.NewReader(body))
	require.NoError(r.t, err)
	request.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	for pair := range slices.Chunk(headers, 2) {
		request.Header.Set(pair[0], pair[1])
	}
	request.Host = request.Header.Get("Host")
	response, err := r.server.Client().Do(request)
	require.NoError(r.t, err)
	r.t.Cleanup(func() { response.Body.Close() })
	return response
}

// do makes a request that has to succeed, and gives the answer.
func (r *rig) do(line, body string, headers ...string) string {
	r.t.Helper()
	response := r.open(line, body, headers...)
	answer, err := io.ReadAll(response.Body)
	require.NoError(r.t, err)
	require.Less(r.t, response.StatusCode, 300, "%s: %s", line, answer)
	return string(answer)
}

func ask[T any](r *rig, line, body string) (out T) {
	r.t.Helper()
	require.NoError(r.t, json.Unmarshal([]byte(r.do(line, body)), &out))
	return out
}

func items[T any](r *rig, line string) []T {
	r.t.Helper()
	return ask[manage.Page[T]](r, line, "").Items
}

// all follows the cursors of a list.
func all[T any](r *rig, target string) []T {
	r.t.Helper()
	list, err := apiclient.All[T](r.t.Context(), &apiclient.Client{Address: r.server.URL}, target, 0)
	require.NoError(r.t, err)
	return list
}

// refused makes a request that has to fail with a status and code, like "404 not-found".
func (r *rig) refused(want, line, body string, headers ...string) (p problem.Problem) {
	r.t.Helper()
	response := r.open(line, body, headers...)
	require.Equal(r.t, problem.MediaType, response.Header.Get("Content-Type"), line)
	require.NoError(r.t, json.NewDecoder(response.Body).Decode(&p))
	require.Equal(r.t, want, fmt.Sprint(response.StatusCode, " ", p.Code), "%s: %s", line, p.Cause)
	require.NotEmpty(r.t, p.Cause)
	require.NotEmpty(r.t, p.Next)
	return p
}

func bodies[T interface{ Bytes() []byte }](messages []T) (list []string) {
	for _, m := range messages {
		list = append(list, string(m.Bytes()))
	}
	return list
}

func at(ref manage.Ref) string { return fmt.Sprintf("%s/%d", ref.Shard, ref.Position) }

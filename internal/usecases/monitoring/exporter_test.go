package monitoring

import (
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/prometheus/client_golang/prometheus/testutil/promlint"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/base/stats"
	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admin"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/delivery/sending"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/shard"
	"github.com/metaqio/metaq/internal/transport/remoting"
)

var tester = &broker.Caller{Identity: broker.Identity{Protocol: admission.Server, User: "test"}}

func openBroker(t testing.TB, fs vfs.FS) *broker.Broker {
	t.Helper()
	b, _, err := broker.Open(broker.Options{Shard: shard.Options{FS: fs, Dir: "a", SegmentBytes: 1 << 20, RingBytes: 1 << 20}, Config: broker.Defaults()})
	require.NoError(t, err)
	return b
}

func newExporter(b *broker.Broker, c Config) *Exporter {
	return New(Options{
		Brokers: slices.Values([]*broker.Broker{b}), Ready: b.Ready, Version: "9.9.9", Started: time.Unix(1_700_000_000, 0), Config: c,
		Connections: func() remoting.Stats {
			return remoting.Stats{
				Listeners: []remoting.ListenerStats{{Name: "broker", Open: 3, Accepted: 5, Refused: 1}},
				FramesIn:  7, Closed: map[string]int64{"idle": 2},
			}
		},
	})
}

// ask scrapes without a network.
func ask(e *Exporter, change ...func(*http.Request)) *httptest.ResponseRecorder {
	r, w := httptest.NewRequest(http.MethodGet, "/metrics", nil), httptest.NewRecorder()
	for _, c := range change {
		c(r)
	}
	e.ServeHTTP(w, r)
	return w
}

func requireNoLintProblems(t *testing.T, text string) {
	t.Helper()
	problems, err := promlint.New(strings.NewReader(text)).Lint()
	require.NoError(t, err)
	require.Empty(t, slices.DeleteFunc(problems, func(p promlint.Problem) bool { // RocketMQ has chosen these units
		return strings.HasPrefix(p.Metric, rocketPrefix) && p.Text == `use base unit "seconds" instead of "milliseconds"`
	}))
}

func TestMetrics(t *testing.T) {
	b := openBroker(t, vfs.NewMem())
	defer b.Close()
	require.NoError(t, b.Admin(tester).PutTopic(t.Context(), entry.Topic{Name: "T", ReadQueues: 2, WriteQueues: 2, Perm: 6}))
	for range 3 {
		_, err := b.Send(t.Context(), tester, &sending.Request{Topic: []byte("T"), Body: []byte("x"), MaxReconsume: -1})
		require.NoError(t, err)
	}
	for _, g := range []string{"G", "H"} {
		require.NoError(t, b.Registry.EnsureGroups(t.Context(), []string{g}))
		_, err := b.Admin(tester).ResetGroup(t.Context(), &admin.ResetRequest{Group: g, Topic: "T", Offset: 1})
		require.NoError(t, err)
	}
	differ(t, b, "Split")
	b.Stats.RefusedFor[refusal.Busy].Add(2)
	b.Stats.TimePulls(3*time.Microsecond, 4)
	e := newExporter(b, Config{MaxLags: 2})
	w := ask(e)
	require.Equal(t, http.StatusOK, w.Code)
	text := w.Body.String()
	for _, line := range []string{
		`metaq_sent_messages_total{shard="broker-a"} 3`,
		`metaq_refused_requests_total{reason="busy",shard="broker-a"} 2`,
		`metaq_sends_accepted{shard="broker-a"} 1`,
		`metaq_pull_duration_seconds_bucket{shard="broker-a",le="2e-06"} 0`,
		`metaq_pull_duration_seconds_bucket{shard="broker-a",le="4e-06"} 4`,
		`metaq_pull_duration_seconds_count{shard="broker-a"} 4`,
		`metaq_log_records_total{shard="broker-a"} 3`,
		`metaq_group_lag_messages{group="G",shard="broker-a",topic="T"} 2`,
		`metaq_group_members{group="G",shard="broker-a"} 0`,
		`metaq_group_lags_left_out{shard="broker-a"} 1`,
		`metaq_group_lags_limit{shard="broker-a"} 2`,
		`metaq_group_lag_messages{group="Split",shard="broker-a",topic="T"} 3`, // it subscribes, and has no offset yet
		`metaq_log_segments{shard="broker-a"} 1`,
		`metaq_log_ring_bytes{shard="broker-a"} 1.048576e+06`,
		`metaq_connections{listener="broker"} 3`,
		`metaq_connections_closed_total{reason="idle"} 2`,
		`metaq_frames_received_total 7`,
		`metaq_start_timestamp_seconds 1.7e+09`,
		`metaq_shard_leads{shard="broker-a"} 1`,
	} {
		require.Contains(t, text, line+"\n")
	}
	require.Regexp(t, `rocketmq_rpc_latency_bucket\{.*"pull_message".*le="1"} 4\n`, text)
	require.Contains(t, text, "\ngo_goroutines ")
	require.Contains(t, text, "\nprocess_")
	requireNoLintProblems(t, text)

	e.Configure(Config{MaxLags: 5})
	text = ask(e).Body.String()
	require.Contains(t, text, `metaq_group_lag_messages{group="H",shard="broker-a",topic="T"} 2`)

	w = ask(e, func(r *http.Request) { r.Header.Set("Accept", "application/openmetrics-text; version=1.0.0") })
	require.Contains(t, w.Header().Get("Content-Type"), "openmetrics")
	require.True(t, strings.HasSuffix(w.Body.String(), "# EOF\n"))
}

func TestHistogramsAreCumulativeSeconds(t *testing.T) {
	var h stats.Histogram
	h.Observe(0)
	h.Observe(3 * time.Millisecond)
	h.Observe(time.Hour)
	buckets := inSeconds(h.Snapshot())
	require.EqualValues(t, 3, buckets.GetSampleCount())
	require.InDelta(t, 3600.003, buckets.GetSampleSum(), 1e-9)
	last := buckets.GetBucket()[len(buckets.GetBucket())-1]
	require.EqualValues(t, 2, last.GetCumulativeCount(), "an hour is above every bound")
	require.InDelta(t, 16.777216, last.GetUpperBound(), 1e-9)
}

func TestAFailedShardIsInTheMetrics(t *testing.T) {
	var broken atomic.Bool
	b := openBroker(t, errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
		if broken.Load() && op.Kind == errorfs.OpFileSyncData {
			return errorfs.ErrInjected
		}
		return nil
	})))
	defer b.Close()
	broken.Store(true)
	require.Error(t, b.Admin(tester).PutTopic(t.Context(), entry.Topic{Name: "T", ReadQueues: 1, WriteQueues: 1, Perm: 6}))
	text := ask(newExporter(b, Config{})).Body.String()
	require.Contains(t, text, `metaq_shard_failed{shard="broker-a"} 1`)
	require.Contains(t, text, `metaq_sends_accepted{shard="broker-a"} 0`)
	require.Contains(t, text, "\nmetaq_ready 0\n")
}

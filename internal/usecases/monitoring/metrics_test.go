package monitoring

import (
	"compress/gzip"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"
	otlp "go.opentelemetry.io/proto/slim/otlp/metrics/v1"
	"google.golang.org/protobuf/proto"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/delivery/pulling"
	"github.com/metaqio/metaq/internal/broker/delivery/retries"
	"github.com/metaqio/metaq/internal/broker/delivery/sending"
	"github.com/metaqio/metaq/internal/broker/observe/sample"
	"github.com/metaqio/metaq/internal/broker/state/clients"
	"github.com/metaqio/metaq/internal/broker/transfer/backups"
	"github.com/metaqio/metaq/internal/broker/transfer/importing"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/message"
)

func fill(t testing.TB, b *broker.Broker, topic string, messages int) {
	require.NoError(t, b.Admin(tester).PutTopic(t.Context(), entry.Topic{Name: topic, ReadQueues: 4, WriteQueues: 4, Perm: 6}))
	for i := range messages {
		body, properties := []byte("x"), ""
		if topic == "A" && i == 0 {
			body, properties = make([]byte, sending.LargeBody+1), "TAGS\x01a b\x02"
		}
		_, err := b.Send(t.Context(), tester, &sending.Request{Topic: []byte(topic), Body: body, Properties: []byte(properties), MaxReconsume: -1})
		require.NoError(t, err)
	}
}

// consumeOne connects a member, which consumes the first message of a topic.
func consumeOne(t testing.TB, b *broker.Broker, group, topic, language string) message.Position {
	c := &broker.Caller{Identity: broker.Identity{Protocol: admission.Classic}, Peer: deaf{}}
	require.NoError(t, b.Heartbeat(t.Context(), c, &clients.Heartbeat{
		ClientID: group, Language: language, Version: 475, Producers: []string{"P"},
		Consumers: []*clients.Consumer{{Group: group, Subscriptions: []clients.Subscription{{Topic: topic}}}},
	}))
	_, got, err := b.Pull(t.Context(), c, &pulling.Request{Group: []byte(group), Topic: []byte(topic), Max: 1, Commit: -1})
	require.NoError(t, err)
	_, err = b.Commit(t.Context(), c, &pulling.CommitRequest{Group: []byte(group), Topic: []byte(topic), Offset: 1})
	require.NoError(t, err)
	return got[0].Position
}

// fetchOne reads the first message of a topic as Kafka's consumers do.
func fetchOne(t testing.TB, b *broker.Broker, name string) {
	topic, _ := b.Topic(name)
	read := broker.QueueRead{QueueRef: broker.QueueRef{Topic: name, TopicID: topic.ID}, MaxBytes: 1}
	fetched, err := b.Fetch(t.Context(), tester, &broker.FetchRequest{MaxBytes: 1, Reads: []broker.QueueRead{read}})
	require.NoError(t, err)
	require.Len(t, fetched[0].Records, 1, "%v", fetched[0].Refusal)
}

// oneCall is a gRPC server that has served one send.
type oneCall struct{}

func (oneCall) Requests(f func(method, status string, calls int64)) { f("SendMessage", "OK", 1) }
func (oneCall) Connections() int64                                  { return 1 }

func TestEveryFamilyOfEveryShardIsBounded(t *testing.T) {
	var brokers []*broker.Broker
	for _, name := range []string{"broker-a", "broker-b"} {
		b, conf := openBroker(t, vfs.NewMem()), broker.Defaults()
		defer b.Close()
		conf.Name, brokers = name, append(brokers, b)
		b.Configure(conf)
		for i, name := range []string{"A", "B", "C"} {
			fill(t, b, name, 5-i)
			position := consumeOne(t, b, "G"+name, name, "JAVA\"\n\xff")
			require.NoError(t, b.SendBack(t.Context(), tester, &retries.Request{Group: "G" + name, Position: position}))
		}
		fetchOne(t, b, "B")
		differ(t, b, "Split")
		fill(t, b, "News", 0)
		require.NoError(t, b.Heartbeat(t.Context(), &broker.Caller{Identity: broker.Identity{Protocol: admission.Classic}, Peer: deaf{}}, &clients.Heartbeat{
			ClientID: "reader", Consumers: []*clients.Consumer{{Group: "Readers", Model: clients.Broadcasting, Subscriptions: []clients.Subscription{{Topic: "News"}}}},
		}))
	}
	e := newExporter(brokers[0], Config{MaxLags: 1, Top: 1})
	e.opts.KafkaTransactions = oneCommit{}
	e.opts.Brokers, e.opts.GRPC, e.opts.Kafka = slices.Values(brokers), oneCall{}, oneFetch{}
	e.opts.Control = brokers[0]
	e.opts.Protocols = func() []Protocol {
		return []Protocol{{Name: admission.Kafka, Closed: map[string]int64{"bad-request": 1}}}
	}
	require.NoError(t, brokers[0].Records.Write(t.Context(), importing.Imports.Put("east", importing.Import{}), backups.Table.Put(backups.Key, backups.Status{})))
	e.opts.History = func() (diskBytes, errors int64) { return 1, 0 }
	e.opts.Standby = func() []sample.Standby {
		return []sample.Standby{{Shard: "broker-a", Node: "d:10911", Region: "west", Lag: 2 * time.Second}}
	}
	e.opts.Takeover = func() sample.Takeover { return sample.Takeover{Time: time.Now(), Unsalvaged: []string{"broker-b"}} }
	e.opts.Bindings = func() []sample.Binding {
		return []sample.Binding{{Name: "busy", Copies: 900}, {Name: "stopped", Copies: 2, Problem: "its creator was removed"}}
	}
	e.opts.Capacities = brokers[0].Registry.Capacities
	text := ask(e).Body.String()
	require.Contains(t, text, `metaq_capacity_limit{limit="max-topics"} 30000`)
	require.Contains(t, text, `metaq_binding_stopped{binding="stopped"} 1`)
	require.NotContains(t, text, `binding="busy"`)
	require.Contains(t, text, `metaq_takeover_unsalvaged_shards{cluster="DefaultCluster"} 1`)
	require.Contains(t, text, `metaq_standby_lag_seconds{region="west",shard="broker-a",standby="d:10911"} 2`)
	all := text + scrapeOfAFlood(t) + scrapeOfAnArchive(t)
	for _, f := range families {
		require.Contains(t, all, "# HELP "+f.name+" ")
		require.Contains(t, all, "# TYPE "+f.name+" "+f.kind.String())
	}
	for _, shard := range []string{"broker-a", "broker-b"} {
		for _, series := range []string{
			`rocketmq_messages_in_total{cluster="DefaultCluster",is_system="false",message_type="normal",node_id="%s",node_type="broker",topic="A"} 5`,
			`rocketmq_messages_in_total{.*node_id="%s".*topic=".other."} 10`,
			`rocketmq_messages_out_total{.*group=".other.".*node_id="%s".*} 2`,
			`rocketmq_consumer_lag_messages{.*group="GA".*node_id="%s".*topic="A"} 4`,
			`rocketmq_consumer_lag_messages{.*group=".other.".*node_id="%s".*} 5`,
			`rocketmq_send_to_dlq_messages_total{.*group="GA".*node_id="%s".*} 1`,
			`rocketmq_consumer_connections{.*group=".other.".*node_id="%s".*} 4`,
			`metaq_broadcast_member_lag_messages{group="Readers",member="reader",shard="%s",topic="News"} 0`,
			`metaq_topic_fetched_messages_total{shard="%s",topic="B"} 1`,
			`metaq_topic_large_bodies_total{shard="%s",topic="A"} 1`,
			`metaq_topic_ambiguous_tags_total{shard="%s",topic="A"} 1`,
			`metaq_topic_stored_bytes{shard="%s",topic="[^"]+"} 1\d{4}`,
			`metaq_group_lag_left_out_messages{shard="%s"} 5`,
			`metaq_group_delivery_latency_seconds_count{group="GA",shard="%s"} 1`,
			`metaq_group_ack_latency_seconds_count{group=".other.",shard="%s"} 2`,
		} {
			require.True(t, regexp.MustCompile("\n"+fmt.Sprintf(series, shard)+"\n").MatchString(text), series)
		}
	}
	require.NotContains(t, text, `"GB"`)
	requireNoLintProblems(t, text)
	_, err := prometheus.Gatherers{e}.Gather()
	require.NoError(t, err, "series are unique and well formed")
}

func TestMetricsAreCompressedOnce(t *testing.T) {
	b := openBroker(t, vfs.NewMem())
	defer b.Close()
	e := newExporter(b, Config{})
	for _, accepted := range []string{"gzip", "br, gzip", "gzip;q=1, identity;q=0"} {
		w := ask(e, func(r *http.Request) { r.Header.Set("Accept-Encoding", accepted) })
		require.Equal(t, "gzip", w.Header().Get("Content-Encoding"))
		zip, err := gzip.NewReader(w.Body)
		require.NoError(t, err)
		text, err := io.ReadAll(zip)
		require.NoError(t, err)
		require.Contains(t, string(text), "\nmetaq_topics{")
	}
}

func TestTheSumOfTheOthersNeverFalls(t *testing.T) {
	var r ranking
	round := func(counts map[string]int64) map[string]int64 {
		for topic, n := range counts {
			r.see(subject{topic: topic}, n)
		}
		r.rank(1)
		shown := map[string]int64{}
		for _, x := range r.shown {
			shown[x.topic] = x.counts[0]
		}
		return shown
	}
	type m = map[string]int64
	require.Equal(t, m{"A": 10, others: 3}, round(m{"A": 10, "B": 2, "C": 1}))
	require.Equal(t, m{"B": 102, others: 104}, round(m{"A": 11, "B": 102, "C": 1}))
	require.Equal(t, m{"B": 200, others: 104}, round(m{"B": 200}))
	require.Len(t, r.all, 1)
}

func TestPushOutlastsAFailure(t *testing.T) {
	b := openBroker(t, vfs.NewMem())
	defer b.Close()
	fill(t, b, "T", 3)
	ctx, cancel := context.WithCancel(t.Context())
	bodies, ended := make(chan []byte), make(chan error, 1)
	collector := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		select {
		case bodies <- body:
		case <-ctx.Done():
		}
		w.WriteHeader(http.StatusServiceUnavailable)
	}))
	defer collector.Close()
	go func() {
		ended <- newExporter(b, Config{Top: 1}).Push(ctx, collector.URL+"/v1/metrics", "here", time.Millisecond)
	}()
	<-bodies
	body := <-bodies
	cancel()
	require.NoError(t, <-ended)
	var data otlp.MetricsData
	require.NoError(t, proto.Unmarshal(body, &data))
	got := map[string]*otlp.Metric{}
	for _, m := range data.GetResourceMetrics()[0].GetScopeMetrics()[0].GetMetrics() {
		got[m.GetName()] = m
	}
	require.InDelta(t, 3, got["rocketmq_messages_in_total"].GetSum().GetDataPoints()[0].GetAsDouble(), 0)
	require.Positive(t, got["metaq_append_duration_seconds"].GetHistogram().GetDataPoints()[0].GetCount())
}

func TestDashboardAndRulesNameMetricsAndTheirLabels(t *testing.T) {
	labels := map[string][]string{}
	for _, f := range families {
		name, own := f.name, append([]string{"instance", "job"}, f.labels...)
		if f.kind == histogram {
			name, own = name+"_bucket", append(own, "le")
		}
		labels[name] = own
		if f.rocketMQ() {
			labels[name] = append(own, "cluster", "node_id")
		} else if f.shard {
			labels[name] = append(own, "shard")
		}
	}
	metric, label := regexp.MustCompile(`\b(metaq|rocketmq)_\w+`), regexp.MustCompile(`\b(?:by|on) \(([^)]*)\)|(\w+)[=!]~?\\?"`)
	for _, file := range []string{"grafana.json", "prometheus-rules.yaml"} {
		text, err := os.ReadFile("../../../docs/monitoring/" + file)
		require.NoError(t, err)
		require.Equal(t, strings.HasSuffix(file, ".json"), json.Valid(text))
		require.Greater(t, len(metric.FindAll(text, -1)), 10)
		for line := range strings.Lines(string(text)) {
			for _, name := range metric.FindAllString(line, -1) {
				require.NotNil(t, labels[name], "%s: %s is no metric", file, name)
				for _, used := range label.FindAllStringSubmatch(line, -1) {
					require.Subset(t, labels[name], strings.Split(used[1]+used[2], ", "), line)
				}
			}
		}
	}
}

// BenchmarkMetrics scrapes 10,000 topics and 5,000 connected groups that all lag.
func BenchmarkMetrics(b *testing.B) {
	br := openBroker(b, vfs.NewMem())
	defer br.Close()
	for i := range 10_000 {
		fill(b, br, fmt.Sprint("topic-", i), 2+rand.N(20))
		if i%2 == 0 {
			consumeOne(b, br, fmt.Sprint("group-", i), fmt.Sprint("topic-", i), "JAVA")
		}
	}
	e := newExporter(br, Config{MaxLags: 1000, Top: 50})
	ask(e)
	b.Run("every-ten-seconds", func(b *testing.B) { // what the server does in the background
		for b.Loop() {
			br.Sampler.Count(b.Context())
			e.Prepare()
		}
	})
	for _, encoding := range []string{"identity", "gzip"} {
		b.Run(encoding, func(b *testing.B) {
			b.ReportAllocs()
			br.Sampler.Count(b.Context())
			e.Prepare()
			size := 0
			for b.Loop() {
				size = ask(e, func(r *http.Request) { r.Header.Set("Accept-Encoding", encoding) }).Body.Len()
			}
			b.ReportMetric(float64(size), "bytes")
		})
	}
}

type oneFetch struct{}

func (oneFetch) Connections() int64                                 { return 1 }
func (oneFetch) ReadAhead() (int64, int64)                          { return 0, 0 }
func (oneFetch) WaitingFetches() int64                              { return 0 }
func (oneFetch) ExpiredGroups() int64                               { return 0 }
func (oneFetch) Groups() (members, rebalances int64)                { return 0, 0 }
func (oneFetch) Requests(f func(request, code string, calls int64)) { f("Fetch", "0", 1) }

type oneCommit struct{}

func (oneCommit) Ended(f func(string, int64)) { f("committed", 1) }
func (oneCommit) IDs() int                    { return 1 }

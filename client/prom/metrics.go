package prom

import (
	"context"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/metaqio/metaq/client"
)

// Metrics is both a client.Observer and a prometheus.Collector. If it observes several clients, their values are summed.
type Metrics struct {
	send, handle *prometheus.HistogramVec

	mu      sync.Mutex
	clients []*client.Client
}

// latencyBuckets are the bounds of the latency histograms, from 0.5 ms to 30 s.
var latencyBuckets = prometheus.ExponentialBucketsRange(0.0005, 30, 12)

// New creates a Metrics.
func New() *Metrics {
	return &Metrics{
		send: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Name: "metaq_client_send_seconds", Help: "Time from the call to the answer of the server, with all attempts.", Buckets: latencyBuckets,
		}, []string{"topic", "result"}),
		handle: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Name: "metaq_client_handle_seconds", Help: "Time that handlers take for a message.", Buckets: latencyBuckets,
		}, []string{"group", "topic", "result"}),
	}
}

// Watch exports the counters of a client's [client.Stats] as metrics. After the client is closed, the metrics keep its last values.
func (m *Metrics) Watch(c *client.Client) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.clients = append(m.clients, c)
}

func resultLabel(err error) string {
	if err != nil {
		return "error"
	}
	return "ok"
}

// Sending implements client.Observer, and measures the duration of a send.
func (m *Metrics) Sending(_ context.Context, _ string, msg *client.Message, _ func(name, value string)) func(client.Sent, error) {
	start, topic := time.Now(), msg.Topic
	return func(_ client.Sent, err error) {
		m.send.WithLabelValues(topic, resultLabel(err)).Observe(time.Since(start).Seconds())
	}
}

// Handling implements client.Observer, and measures the duration of a handler call.
func (m *Metrics) Handling(ctx context.Context, group string, d *client.Delivery) (context.Context, func(error)) {
	start, topic := time.Now(), d.Topic
	return ctx, func(err error) {
		m.handle.WithLabelValues(group, topic, resultLabel(err)).Observe(time.Since(start).Seconds())
	}
}

// statMetric is a counter or gauge that exports one field of client.Stats.
type statMetric struct {
	desc  *prometheus.Desc
	kind  prometheus.ValueType
	value func(s *client.Stats) int64
}

func newStatMetric(name, help string, kind prometheus.ValueType, value func(s *client.Stats) int64) statMetric {
	return statMetric{prometheus.NewDesc("metaq_client_"+name, help, nil, nil), kind, value}
}

var statMetrics = []statMetric{
	newStatMetric("sent_messages_total", "Messages that a server has.", prometheus.CounterValue, func(s *client.Stats) int64 { return s.Sent }),
	newStatMetric("unsent_messages_total", "Messages that were given up.", prometheus.CounterValue, func(s *client.Stats) int64 { return s.Unsent }),
	newStatMetric("resends_total", "Attempts that were repeated.", prometheus.CounterValue, func(s *client.Stats) int64 { return s.Resent }),
	newStatMetric("in_flight_messages", "Messages under way now.", prometheus.GaugeValue, func(s *client.Stats) int64 { return s.InFlight }),
	newStatMetric("received_messages_total", "Messages that were fetched.", prometheus.CounterValue, func(s *client.Stats) int64 { return s.Received }),
	newStatMetric("consumed_messages_total", "Messages that are done.", prometheus.CounterValue, func(s *client.Stats) int64 { return s.Consumed }),
	newStatMetric("failures_total", "Times that a handler failed.", prometheus.CounterValue, func(s *client.Stats) int64 { return s.Failed }),
	newStatMetric("stuck_handlers_total", "Handlers that took too long.", prometheus.CounterValue, func(s *client.Stats) int64 { return s.Stuck }),
}

// Describe implements prometheus.Collector.
func (m *Metrics) Describe(ch chan<- *prometheus.Desc) {
	m.send.Describe(ch)
	m.handle.Describe(ch)
	for _, c := range statMetrics {
		ch <- c.desc
	}
}

// Collect implements prometheus.Collector.
func (m *Metrics) Collect(ch chan<- prometheus.Metric) {
	m.send.Collect(ch)
	m.handle.Collect(ch)
	m.mu.Lock()
	stats := make([]client.Stats, len(m.clients))
	for i, c := range m.clients {
		stats[i] = c.Stats()
	}
	m.mu.Unlock()
	for _, c := range statMetrics {
		sum := int64(0)
		for i := range stats {
			sum += c.value(&stats[i])
		}
		ch <- prometheus.MustNewConstMetric(c.desc, c.kind, float64(sum))
	}
}

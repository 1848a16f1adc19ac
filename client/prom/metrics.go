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

// buckets go from half a millisecond to half a minute.
var buckets = prometheus.ExponentialBucketsRange(0.0005, 30, 12)

// New creates a Metrics.
func New() *Metrics {
	return &Metrics{
		send: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Name: "metaq_client_send_seconds", Help: "Time from the call to the answer of the server, with all attempts.", Buckets: buckets,
		}, []string{"topic", "result"}),
		handle: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Name: "metaq_client_handle_seconds", Help: "Time that handlers take for a message.", Buckets: buckets,
		}, []string{"group", "topic", "result"}),
	}
}

// Watch adds a client's own statistics to the metrics. Their last values remain after the client is closed.
func (m *Metrics) Watch(c *client.Client) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.clients = append(m.clients, c)
}

func result(err error) string {
	if err != nil {
		return "error"
	}
	return "ok"
}

// Sending times a send.
func (m *Metrics) Sending(_ context.Context, _ string, msg *client.Message, _ func(name, value string)) func(client.Sent, error) {
	start, topic := time.Now(), msg.Topic
	return func(_ client.Sent, err error) {
		m.send.WithLabelValues(topic, result(err)).Observe(time.Since(start).Seconds())
	}
}

// Handling times a handler.
func (m *Metrics) Handling(ctx context.Context, group string, d *client.Delivery) (context.Context, func(error)) {
	start, topic := time.Now(), d.Topic
	return ctx, func(err error) {
		m.handle.WithLabelValues(group, topic, result(err)).Observe(time.Since(start).Seconds())
	}
}

// counter is one of the numbers that clients count.
type counter struct {
	desc *prometheus.Desc
	kind prometheus.ValueType
	of   func(s *client.Stats) int64
}

func count(name, help string, kind prometheus.ValueType, of func(s *client.Stats) int64) counter {
	return counter{prometheus.NewDesc("metaq_client_"+name, help, nil, nil), kind, of}
}

var counters = []counter{
	count("sent_messages_total", "Messages that a server has.", prometheus.CounterValue, func(s *client.Stats) int64 { return s.Sent }),
	count("unsent_messages_total", "Messages that were given up.", prometheus.CounterValue, func(s *client.Stats) int64 { return s.Unsent }),
	count("resends_total", "Attempts that were repeated.", prometheus.CounterValue, func(s *client.Stats) int64 { return s.Resent }),
	count("in_flight_messages", "Messages under way now.", prometheus.GaugeValue, func(s *client.Stats) int64 { return s.InFlight }),
	count("received_messages_total", "Messages that were fetched.", prometheus.CounterValue, func(s *client.Stats) int64 { return s.Received }),
	count("consumed_messages_total", "Messages that are done.", prometheus.CounterValue, func(s *client.Stats) int64 { return s.Consumed }),
	count("failures_total", "Times that a handler failed.", prometheus.CounterValue, func(s *client.Stats) int64 { return s.Failed }),
	count("stuck_handlers_total", "Handlers that took too long.", prometheus.CounterValue, func(s *client.Stats) int64 { return s.Stuck }),
}

// Describe implements prometheus.Collector.
func (m *Metrics) Describe(ch chan<- *prometheus.Desc) {
	m.send.Describe(ch)
	m.handle.Describe(ch)
	for _, c := range counters {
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
	for _, c := range counters {
		sum := int64(0)
		for i := range stats {
			sum += c.of(&stats[i])
		}
		ch <- prometheus.MustNewConstMetric(c.desc, c.kind, float64(sum))
	}
}

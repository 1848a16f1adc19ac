// Package prom provides Prometheus metrics for MetaQ clients.
//
// A [Metrics] observes every message that a client sends or handles:
//
//	m := prom.New()
//	c, err := client.New("localhost:9876", client.WithObserver(m))
//	m.Watch(c)
//	prometheus.MustRegister(m)
//
// It counts and times sends in metaq_client_send_seconds, by topic and result, and handler calls in metaq_client_handle_seconds, by group,
// topic and result. Watch adds the client's own statistics: metaq_client_…_total and metaq_client_in_flight_messages.
//
// The package serves no HTTP endpoint; the application owns the registry. It does not report consumer lag, which the server reports for all
// groups.
package prom

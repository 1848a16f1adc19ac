// Package monitoring exports a node's metrics: to Prometheus at /metrics, and by OTLP push.
//
// The counters are plain atomics in other packages (see package stats). families.go and rocketmq.go have the table of metrics, with the
// name, help text, unit and read function of each. collector.go reads all metrics for a scrape, and ranking.go limits the number of series
// for topics and groups. docs/reference/metrics.md is generated from the same table.
package monitoring

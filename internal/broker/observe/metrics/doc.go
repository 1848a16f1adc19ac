// Package metrics counts what a broker does: totals for Prometheus, and rates by topic and group for the tools of RocketMQ.
package metrics

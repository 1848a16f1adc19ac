// Package metrics counts a broker's activity. [Stats] has the totals for Prometheus, and [Meters] has the rates by topic and group that
// RocketMQ's tools ask for.
package metrics

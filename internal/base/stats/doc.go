// Package stats has the counters and latency histograms with which other packages measure their work.
//
// They are plain atomics that cost nanoseconds and depend on no metrics system, because looking up labels would be too slow for the hot
// path. Other code reads them and exports them as Prometheus metrics.
//
// [Counter] is a number that only grows. [Histogram] counts durations in buckets that double, from 1 µs to about 34 s. [Meter] computes how
// counters grew over the last minute, hour and day.
package stats

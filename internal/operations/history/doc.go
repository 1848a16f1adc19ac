// Package history keeps the last hour of rates, lags and sizes in memory, for charts.
//
// All series share one time axis of at most 64 points. When it is full, the two closest points become one that keeps their
// higher value: a young server shows every sample, an old one about one a minute, and no peak is lost.
package history

package metrics

import (
	"sync/atomic"
	"time"
)

// Timed selects one of the duration histograms that RocketMQ defines.
type Timed int

// What is timed.
const (
	SendRequest Timed = iota // from the first send of a pass to its answers
	PullRequest              // as Stats.PullTime
	TopicChange
	GroupChange
	Transaction // from the half message to the decision
	Delay       // that a message asks for
)

// scale is the buckets of a histogram, as RocketMQ has them.
type scale struct {
	unit   time.Duration
	bounds []int64 // the largest duration in each bucket but the last
}

const maxBuckets = 10

var (
	requestScale = scale{time.Millisecond, []int64{1, 3, 5, 7, 10, 100, 1000, 2000, 3000}}
	changeScale  = scale{time.Millisecond, []int64{10, 100, 1000, 3000, 5000}}
	scales       = [...]scale{
		SendRequest: requestScale, PullRequest: requestScale, TopicChange: changeScale, GroupChange: changeScale,
		Transaction: {time.Second, []int64{5, 60, 600, 3600, 43200, 86400}},
		Delay:       {time.Second, []int64{60, 600, 3600, 43200, 86400, 259200}},
	}
)

// Timings has one duration histogram for each [Timed] value. The zero value is ready, and it is safe for concurrent use.
type Timings [len(scales)]struct {
	counts [maxBuckets]atomic.Int64
	sum    atomic.Int64 // in thousandths of the unit: nanoseconds of long delays would overflow
}

// Observe counts n durations that are the same.
func (t *Timings) Observe(what Timed, d time.Duration, n int64) {
	s, i := &scales[what], 0
	for i < len(s.bounds) && d > time.Duration(s.bounds[i])*s.unit {
		i++
	}
	t[what].counts[i].Add(n)
	t[what].sum.Add(int64(max(d, 0)/(s.unit/1000)) * n)
}

// Since counts the time since start.
func (t *Timings) Since(what Timed, start time.Time) { t.Observe(what, time.Since(start), 1) }

// Read returns a histogram in its unit. The counts are per bucket, and one more than the bounds.
func (t *Timings) Read(what Timed) (counts, bounds []int64, sum float64) {
	bounds = scales[what].bounds
	for i := range len(bounds) + 1 {
		counts = append(counts, t[what].counts[i].Load())
	}
	return counts, bounds, float64(t[what].sum.Load()) / 1000
}

//go:build unix

package history

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker/observe/sample"
)

func processorTime(b *testing.B) time.Duration {
	var used syscall.Rusage
	require.NoError(b, syscall.Getrusage(syscall.RUSAGE_SELF, &used))
	return time.Duration(used.Utime.Nano() + used.Stime.Nano())
}

// BenchmarkMinute records a minute of 10,000 busy topics and 5,000 busy groups on three nodes, after a day of them.
// The share of a core is the processor time of the three together, without the network. Fifteen minutes have every kind of merge: use -benchtime 15x.
func BenchmarkMinute(b *testing.B) {
	s := &sample.Sample{At: time.Unix(1e9, 0), Topics: make([]sample.Topic, 10_000), Groups: make([]sample.Group, 5000)}
	for i := range s.Topics {
		s.Topics[i].Name = fmt.Sprintf("topic-%08x", rand.Uint32())
	}
	for i := range s.Groups {
		s.Groups[i] = sample.Group{Name: fmt.Sprintf("group-%08x", rand.Uint32()), Members: 2, Topics: []sample.Subscription{{Topic: s.Topics[i].Name}}}
	}
	vary := func() {
		for i := range s.Topics {
			t := &s.Topics[i]
			t.Stored, t.Size.Bytes, t.InRate, t.OutRate, t.InByteRate = rand.Int64N(1e8), rand.Int64N(1e10), rand.Float64(), rand.Float64(), rand.Float64()
		}
		for i := range s.Groups {
			g := &s.Groups[i]
			g.Lag, g.LagAge, g.OutRate, g.RetryRate, g.DeadLetters = 1+rand.Int64N(1e5), rand.N(time.Hour), rand.Float64(), rand.Float64(), rand.Int64N(100)
			g.Topics[0].Lag, g.Topics[0].LagAge = g.Lag, g.LagAge
		}
	}
	leader := newNodes(3)[0]
	for _, step := range slices.Concat(slices.Repeat([]time.Duration{15 * time.Minute}, 96), slices.Repeat([]time.Duration{time.Minute}, 74)) {
		vary()
		s.At = s.At.Add(step)
		leader.Add(s)
		leader.synchronize(b.Context())
	}
	before := processorTime(b)
	for b.Loop() {
		for range samplesPerPoint {
			s.At = s.At.Add(10 * time.Second)
			leader.take(s)
		}
	}
	b.ReportMetric(100*(processorTime(b)-before).Minutes()/float64(b.N), "%core")
	b.ReportMetric(float64(leader.DiskBytes())/(1<<20), "MiB-disk")
	var memory int
	for _, p := range slices.Concat(leader.History.points, leader.History.recent) {
		memory += 4 * cap(p.values)
	}
	b.ReportMetric(float64(memory)/(1<<20), "MiB-points")
	b.ReportMetric(float64(len(leader.History.indexes)), "series")
}

package history

import (
	"slices"
	"sync"
	"time"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/refusal"
	"github.com/metaqio/metaq/internal/operations/sample"
)

const (
	span      = time.Hour
	maxPoints = 64
	maxSeries = 80_000 // about 30 MB; a series that is zero throughout takes no room
)

var metrics = Metrics()

type key struct {
	metric  Metric
	subject string
}

// History is safe for concurrent use. Its zero value is empty.
type History struct {
	mu     sync.RWMutex
	times  []int64
	series map[key]*[maxPoints]float32 // zero beyond len(times)
	// A series that had no room has no past. So each that began within an hour of an overflow notes when.
	overflow int64
	since    map[key]int64
}

// Series is the values of a metric over time.
type Series struct {
	Times  []int64   `json:"times" doc:"Unix milliseconds, ascending; empty if the series is not kept"`
	Values []float32 `json:"values" doc:"The highest value since the time before"`
}

// Add records a sample. If the clock has gone back, the history begins anew.
func (h *History) Add(s *sample.Sample) {
	h.mu.Lock()
	defer h.mu.Unlock()
	now := s.At.UnixMilli()
	if len(h.times) == 0 || now < h.times[len(h.times)-1] {
		h.times, h.series, h.since, h.overflow = nil, map[key]*[maxPoints]float32{}, map[key]int64{}, 0
	}
	if old, _ := slices.BinarySearch(h.times, now-span.Milliseconds()); old > 0 {
		h.expire(old)
	} else if len(h.times) == maxPoints {
		h.mergeClosest()
	}
	h.times = append(h.times, now)
	measure(s, h.put)
}

// put sets the newest point of a series.
func (h *History) put(m Metric, subject string, value float64) {
	if value <= 0 {
		return
	}
	k, last := key{m, subject}, len(h.times)-1
	values := h.series[k]
	if values == nil {
		if len(h.series) >= maxSeries && subject != "" {
			h.overflow = h.times[last]
			return
		}
		values = new([maxPoints]float32)
		h.series[k] = values
		if h.mayLack(k) {
			h.since[k] = h.times[last]
		}
	}
	values[last] = float32(value)
}

// mayLack reports whether a series that is not stored may have been other than zero.
func (h *History) mayLack(k key) bool { return k.subject != "" && h.overflow >= h.times[0] }

// expire drops the first n points, and the series of which only zeros remain.
func (h *History) expire(n int) {
	h.times = slices.Delete(h.times, 0, n)
	for k, values := range h.series {
		clear(values[copy(values[:], values[n:]):])
		if *values == [maxPoints]float32{} {
			delete(h.series, k)
			delete(h.since, k)
		}
	}
}

// mergeClosest merges the point whose neighbours are closest into the next one.
func (h *History) mergeClosest() {
	at := 1
	for i := 2; i < maxPoints-1; i++ {
		if h.times[i+1]-h.times[i-1] < h.times[at+1]-h.times[at-1] {
			at = i
		}
	}
	h.times = slices.Delete(h.times, at, at+1)
	for _, values := range h.series {
		values[at] = max(values[at], values[at+1])
		copy(values[at+1:], values[at+2:])
		values[maxPoints-1] = 0
	}
}

// Series returns a metric of a subject to a viewer. That of an unknown subject is zero throughout.
func (h *History) Series(c *broker.Caller, m Metric, subject string) (Series, error) {
	if err := admission.Check(new(admission.State), &c.Identity, admission.View, admission.Cluster.Any(), 0); err != nil {
		return Series{}, err
	}
	if !slices.Contains(metrics, m) {
		return Series{}, refusal.New(refusal.NotFound, "there is no metric %.64q, only %v", m, metrics)
	}
	h.mu.RLock()
	defer h.mu.RUnlock()
	k := key{m, subject}
	values := h.series[k]
	if values == nil {
		if len(h.times) == 0 || h.mayLack(k) {
			return Series{}, nil
		}
		values = new([maxPoints]float32)
	}
	from, _ := slices.BinarySearch(h.times, h.since[k])
	return Series{Times: slices.Clone(h.times[from:]), Values: slices.Clone(values[from:len(h.times)])}, nil
}

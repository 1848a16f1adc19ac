package history

import (
	"cmp"
	"slices"
	"time"

	"github.com/metaqio/metaq/internal/broker/support/refusal"
)

const maxPoints = 96

var metrics = Metrics()

// Query selects a series.
type Query struct {
	Metric  Metric
	Subject string
	Range   time.Duration // back from the newest sample; 0: an hour
	Points  int           // at most; 0: 96
	// Even merges the newer values until they span as long as the older ones. Otherwise single samples follow maxima, and seem to drop.
	Even bool
}

// Series is the values of a metric over time.
type Series struct {
	Times  []int64   `json:"times" doc:"Unix milliseconds, ascending; empty if the series is not kept"`
	Values []float32 `json:"values" doc:"The highest value since the time before"`
	Starts []int64   `json:"starts" doc:"When the measurement of each value began. Nothing is known between the time before and a later start"`
	Unit   Unit      `json:"unit"`
}

// Series returns the values of a metric for a subject. The caller must have checked the right to view. An unknown subject has only zeros.
func (h *History) Series(q Query) (Series, error) {
	if !slices.Contains(metrics, q.Metric) {
		return Series{}, refusal.New(refusal.NotFound, "there is no metric %.64q, only %v", q.Metric, metrics)
	}
	if q.Range < 0 || q.Range > Retention {
		return Series{}, refusal.New(refusal.InvalidParameter, "the range is %v, and the history reaches back 24h", q.Range)
	}
	s := h.read(key{q.Metric, q.Metric.stored(q.Subject)}, cmp.Or(q.Range, time.Hour))
	s.Unit = q.Metric.Unit()
	if q.Even {
		s.even()
	}
	s.reduce(cmp.Or(q.Points, maxPoints))
	return s, nil
}

// read returns the points of a range, and single samples for the time for which there are any.
func (h *History) read(k key, reach time.Duration) Series {
	h.mu.RLock()
	defer h.mu.RUnlock()
	n := len(h.points) + len(h.recent)
	s := Series{Times: make([]int64, 0, n), Values: make([]float32, 0, n), Starts: make([]int64, 0, n)}
	if len(h.recent) == 0 {
		return s
	}
	index, known := h.indexes[k]
	if !known {
		index = -1
	}
	now := h.now()
	after := now - reach.Milliseconds()
	add := func(p *point) {
		if value := p.value(index); p.To > after && (value > 0 || !p.overflow || k.subject == "") {
			s.Times, s.Values, s.Starts = append(s.Times, p.To), append(s.Values, value), append(s.Starts, p.From)
			after = p.To
		}
	}
	for _, p := range h.points {
		if p.From < h.recent[0].From && p.To <= now {
			add(p)
		}
	}
	for _, p := range h.recent {
		add(p)
	}
	return s
}

// reduce merges the values within each of n equal periods, if there are more than n values.
func (s *Series) reduce(n int) {
	if len(s.Times) <= n {
		return
	}
	first, last := s.Times[0], s.Times[len(s.Times)-1]
	period := func(t int64) int64 { return (t - first) * int64(n) / (last - first + 1) }
	kept := 0
	for i := 1; i < len(s.Times); i++ {
		if period(s.Times[i]) != period(s.Times[kept]) {
			kept++
			s.Starts[kept], s.Values[kept] = s.Starts[i], s.Values[i]
		}
		s.Times[kept], s.Values[kept] = s.Times[i], max(s.Values[kept], s.Values[i])
	}
	s.Times, s.Values, s.Starts = s.Times[:kept+1], s.Values[:kept+1], s.Starts[:kept+1]
}

// even merges neighbouring values, from the newest back, until each spans about as long as the longest one. It merges none across a gap.
func (s *Series) even() {
	var longest int64
	for i := range s.Times {
		longest = max(longest, s.Times[i]-s.Starts[i])
	}
	kept := max(len(s.Times)-1, 0)
	for i := kept - 1; i >= 0; i-- {
		short, fits := s.Times[kept]-s.Starts[kept] < longest/2, s.Times[kept]-s.Starts[i] <= longest+longest/12
		if i > 0 && s.Starts[kept] <= s.Times[i] && (short || fits) { // the oldest value stays, so that the line keeps its length
			s.Starts[kept], s.Values[kept] = s.Starts[i], max(s.Values[kept], s.Values[i])
			continue
		}
		kept--
		s.Times[kept], s.Starts[kept], s.Values[kept] = s.Times[i], s.Starts[i], s.Values[i]
	}
	s.Times, s.Values, s.Starts = s.Times[kept:], s.Values[kept:], s.Starts[kept:]
}

package history

import (
	"slices"
	"sync"
	"time"

	"github.com/metaqio/metaq/internal/broker/observe/sample"
)

// Retention is how far the history reaches back.
const Retention = 24 * time.Hour

const (
	maxSeries       = 100_000 // a series that is zero throughout does not count
	recentSamples   = 32      // are kept one by one, beside the points made of them
	samplesPerPoint = 6
	maxUnsaved      = time.Minute // a point is made of fewer samples if they span this long
)

// resolutions say from which age points are merged, and into spans of what length.
var resolutions = [...]struct{ age, length time.Duration }{{time.Minute, time.Minute}, {time.Hour, 15 * time.Minute}}

type key struct {
	metric  Metric
	subject string
}

// point has the highest value of each series in a span. It does not change once it is complete.
type point struct {
	Span
	values   []float32 // by the index of the series; zero beyond its length
	overflow bool      // some series did not fit, so a zero may be wrong
}

func (p *point) value(index int) float32 {
	if index < 0 || index >= len(p.values) {
		return 0
	}
	return p.values[index]
}

// merge makes one point of several.
func merge(points []*point) *point {
	merged, n := &point{Span: points[0].Span}, 0
	for _, p := range points {
		n = max(n, len(p.values))
	}
	merged.values = make([]float32, n)
	for _, p := range points {
		merged.From, merged.To, merged.overflow = min(merged.From, p.From), max(merged.To, p.To), merged.overflow || p.overflow
		for i, x := range p.values {
			if x > merged.values[i] {
				merged.values[i] = x
			}
		}
	}
	return merged
}

// History has the points that are in memory. It is safe for concurrent use, and its zero value is empty.
type History struct {
	mu      sync.RWMutex
	indexes map[key]int
	keys    []key // by index; the zero key marks a free index
	free    []int
	recent  []*point // single samples, the newest last
	unsaved int      // how many of the recent samples are in no point yet
	points  []*point // by the end of their spans
}

// Add records a sample, and reports whether enough have gathered for a point.
func (h *History) Add(s *sample.Sample) (due bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	now := s.At.UnixMilli()
	p := &point{Span: Span{now - 1, now}, values: make([]float32, len(h.keys))}
	switch last := h.now(); {
	case now == last:
		return false
	case now < last || now-last > maxPause.Milliseconds(): // a point across the gap would replace those that another leader has made in it
		h.seal()
		h.recent = nil
	default:
		p.From = last
	}
	measure(s, func(m Metric, subject string, value float64) { h.put(p, key{m, subject}, float32(value)) })
	if len(h.recent) == recentSamples {
		if h.unsaved == recentSamples { // the disk is slow
			h.seal()
			h.downsample(now)
		}
		h.recent = slices.Delete(h.recent, 0, 1)
	}
	h.recent = append(h.recent, p)
	h.unsaved++
	return h.unsaved >= samplesPerPoint || now-h.recent[len(h.recent)-h.unsaved].From >= maxUnsaved.Milliseconds()
}

// maxPause is the longest time between two samples that is not a gap: twice the longest sample-interval.
const maxPause = 2 * time.Minute

// now is the time of the newest sample; 0 without one. REQUIRES: h.mu.
func (h *History) now() int64 {
	if len(h.recent) == 0 {
		return 0
	}
	return h.recent[len(h.recent)-1].To
}

// put sets a value in a point that is being made. REQUIRES: h.mu.
func (h *History) put(p *point, k key, value float32) {
	if !(value > 0) { // also NaN
		return
	}
	index, known := h.indexes[k]
	if !known {
		if len(h.indexes) >= maxSeries && k.subject != "" {
			p.overflow = true
			return
		}
		index = h.register(k)
	}
	for index >= len(p.values) {
		p.values = append(p.values, 0)
	}
	p.values[index] = value
}

// register gives a series an index. REQUIRES: h.mu.
func (h *History) register(k key) (index int) {
	if n := len(h.free); n > 0 {
		index, h.free = h.free[n-1], h.free[:n-1]
		h.keys[index] = k
	} else {
		index, h.keys = len(h.keys), append(h.keys, k)
	}
	if h.indexes == nil {
		h.indexes = map[key]int{}
	}
	h.indexes[k] = index
	return index
}

// seal combines the samples since the last point into a new point. REQUIRES: h.mu.
func (h *History) seal() {
	if h.unsaved > 0 {
		h.insert(merge(h.recent[len(h.recent)-h.unsaved:]))
		h.unsaved = 0
	}
}

// insert adds a point in place of those that it covers, unless another covers it. REQUIRES: h.mu.
func (h *History) insert(p *point) {
	if h.covered(p.Span) {
		return
	}
	h.points = slices.DeleteFunc(h.points, func(other *point) bool { return p.covers(other.Span) })
	at, _ := slices.BinarySearchFunc(h.points, p, func(a, b *point) int { return a.compare(b.Span) })
	h.points = slices.Insert(h.points, at, p)
}

// downsample merges the points that have aged, and drops those that have expired. REQUIRES: h.mu.
func (h *History) downsample(now int64) {
	for _, r := range resolutions {
		length, thinned := r.length.Milliseconds(), make([]*point, 0, len(h.points))
		for rest := h.points; len(rest) > 0; {
			period, n := rest[0].To/length, 1
			for n < len(rest) && rest[n].To/length == period {
				n++
			}
			if n > 1 && now-(period+1)*length >= r.age.Milliseconds() {
				thinned = append(thinned, merge(rest[:n]))
			} else {
				thinned = append(thinned, rest[:n]...)
			}
			rest = rest[n:]
		}
		h.points = thinned
	}
	before := len(h.points)
	if h.points = slices.DeleteFunc(h.points, func(p *point) bool { return p.expired(now) }); len(h.points) < before {
		h.releaseUnused()
	}
}

// releaseUnused frees the indexes of series that are zero in all points. REQUIRES: h.mu.
func (h *History) releaseUnused() {
	all := slices.Concat(h.recent, h.points)
	for index, k := range h.keys {
		if k != (key{}) && !slices.ContainsFunc(all, func(p *point) bool { return p.value(index) > 0 }) {
			delete(h.indexes, k)
			h.keys[index], h.free = key{}, append(h.free, index)
		}
	}
}

// checkpoint makes a point of the newest samples, and returns the time of the last one and the spans of all points.
func (h *History) checkpoint() (now int64, spans []Span) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.seal()
	for _, p := range h.points {
		spans = append(spans, p.Span)
	}
	return h.now(), spans
}

// age takes the lock and calls downsample.
func (h *History) age(now int64) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.downsample(now)
}

// reset frees all memory.
func (h *History) reset() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.indexes, h.keys, h.free, h.recent, h.unsaved, h.points = nil, nil, nil, nil, 0, nil
}

// has reports whether a point covers a span.
func (h *History) has(s Span) bool {
	h.mu.RLock()
	defer h.mu.RUnlock()
	return h.covered(s)
}

// REQUIRES: h.mu.
func (h *History) covered(s Span) bool {
	return slices.ContainsFunc(h.points, func(p *point) bool { return p.covers(s) })
}

package ui

import (
	"math"
	"slices"
	"strconv"
)

// The size of a chart in the units of its path, as in page.html. The style sheet stretches it.
const (
	chartWidth  = 240
	chartHeight = 60
)

// Chart is a line over time, on a scale from zero to its peak or a higher top.
type Chart struct {
	Label string // for those who cannot see it
	Path  string // SVG path data
}

// Plot draws values, which are not negative, at ascending times, on a scale that reaches at least top.
// It returns nil for fewer than two points in time.
func Plot(label string, times []int64, values []float32, top float32) *Chart {
	last := len(values) - 1
	if last < 1 || times[last] <= times[0] {
		return nil
	}
	peak := float64(max(slices.Max(values), top))
	y := func(i int) int64 {
		if peak <= 0 {
			return chartHeight
		}
		return int64(math.Round(chartHeight * (1 - float64(values[i])/peak)))
	}
	// One path is both line and area: its other three sides lie outside the picture.
	path := strconv.AppendInt([]byte("M-20 99V"), y(0), 10)
	for i := range values {
		if i > 0 && i < last && y(i-1) == y(i) && y(i) == y(i+1) {
			continue
		}
		path = strconv.AppendInt(append(path, 'L'), chartWidth*(times[i]-times[0])/(times[last]-times[0]), 10)
		path = strconv.AppendInt(append(path, ' '), y(i), 10)
	}
	return &Chart{Label: label, Path: string(path) + "h20V99"}
}

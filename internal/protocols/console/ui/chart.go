package ui

import (
	"math"
	"strconv"
)

// The size of a chart in the units of its paths, as in page.html. The style sheet stretches it.
const (
	chartWidth  = 240
	chartHeight = 100
)

// Chart is a line over time.
type Chart struct {
	Label      string // a description for screen readers
	Line, Area string // SVG path data
	// The labels of the axes, evenly spaced: values from the top down, and times from the left. A chart in a table has none.
	Values, Times []string
}

// Curve is a series of non-negative values at ascending times. Each value covers the period from its start; gaps without a measurement are
// not drawn.
type Curve struct {
	Starts, Times []int64
	Values        []float32
}

// Plot draws a curve from its first to its last time, on a scale from zero to top. It returns nil for fewer than two points in time.
func Plot(label string, c Curve, top float64) *Chart {
	last := len(c.Values) - 1
	if last < 1 || c.Times[last] <= c.Times[0] {
		return nil
	}
	x := func(t int64) int64 { return chartWidth * max(t-c.Times[0], 0) / (c.Times[last] - c.Times[0]) }
	y := func(i int) int64 {
		if top <= 0 {
			return chartHeight
		}
		return int64(math.Round(chartHeight * (1 - min(float64(c.Values[i])/top, 1))))
	}
	gapBefore := func(i int) bool { return i == 0 || i > last || x(c.Starts[i]) > x(c.Times[i-1])+1 }
	chart := &Chart{Label: label}
	var run []byte
	var left int64
	for i := range c.Values {
		if gapBefore(i) {
			left = x(c.Starts[i])
			run = appendPoint(run[:0], 'M', left, y(i))
		}
		ends := gapBefore(i + 1)
		if ends || y(i) != y(i+1) || i > 0 && y(i) != y(i-1) {
			run = appendPoint(run, 'L', x(c.Times[i]), y(i))
		}
		if ends {
			chart.Line += string(run)
			chart.Area += string(run) + "V" + strconv.Itoa(chartHeight) + "H" + strconv.FormatInt(left, 10) + "Z"
		}
	}
	return chart
}

func appendPoint(path []byte, command byte, x, y int64) []byte {
	return strconv.AppendInt(append(strconv.AppendInt(append(path, command), x, 10), ' '), y, 10)
}

package main

import (
	"errors"
	"fmt"
	"html"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// A chart has horizontal bars on a logarithmic axis.
type chart struct {
	title  string
	ticks  []float64 // ascending; the first and the last are the ends of the axis
	origin float64   // where the bars begin
	bars   []bar
}

type bar struct {
	label, color string
	values       sample // the bar ends at the median, and a line shows the range
}

const colorOfMetaQ, colorOfPeer = "#1f6fb2", "#c8641e"

// writeCharts draws the headline loads into a folder.
func writeCharts(dir string, records []record) (err error) {
	for name, c := range map[string]chart{"throughput.svg": throughputChart(records), "latency.svg": latencyChart(records)} {
		if len(c.bars) > 0 {
			err = errors.Join(err, os.WriteFile(filepath.Join(dir, name), []byte(c.svg()), 0o644))
		}
	}
	return err
}

func throughputChart(records []record) chart {
	c := chart{title: "MetaQ's messages per second, divided by Kafka's: right of 1, MetaQ is faster", ticks: []float64{0.25, 0.5, 1, 2, 4, 8}, origin: 1}
	for _, p := range pairs {
		ours, theirs := p.runs(records)
		ratios := ours.ratios(theirs, rate)
		if len(ratios) == 0 || p.peer != "Kafka" || !slices.ContainsFunc(loads, func(l load) bool { return l.name == p.load && l.headline() }) {
			continue
		}
		color := colorOfMetaQ
		if ratios.median() < 1 {
			color = colorOfPeer
		}
		c.bars = append(c.bars, bar{p.title, color, ratios})
	}
	return c
}

func latencyChart(records []record) chart {
	c := chart{title: "Milliseconds from producer to consumer, 1 KiB: shorter is better", ticks: []float64{0.1, 1, 10, 100, 1000}, origin: 0.1}
	for _, l := range loads {
		if l.rate == 0 {
			continue
		}
		for _, q := range []struct {
			name string
			ms   func(record) float64
		}{{"median", func(r record) float64 { return r.P50 / 1000 }}, {"p99", func(r record) float64 { return r.P99 / 1000 }}} {
			for _, t := range []struct{ target, name, color string }{
				{"metaq-async", "MetaQ", colorOfMetaQ}, {"metaq-sync", "MetaQ with sync", colorOfMetaQ}, {"kafka", "Kafka", colorOfPeer},
			} {
				if values := runsOf(records, l.name, t.target).values(q.ms); len(values) > 0 {
					c.bars = append(c.bars, bar{fmt.Sprintf("%s a second, %s: %s", thousands(float64(l.rate)), q.name, t.name), t.color, values})
				}
			}
		}
	}
	return c
}

func (c chart) svg() string {
	const width, left, right, top, row = 760, 300, 700, 60, 22
	first, last, bottom := c.ticks[0], c.ticks[len(c.ticks)-1], top+row*len(c.bars)
	x := func(v float64) float64 {
		return left + (right-left)*math.Log(min(max(v, first), last)/first)/math.Log(last/first)
	}
	var b strings.Builder
	draw := func(format string, args ...any) { fmt.Fprintf(&b, format+"\n", args...) }
	draw(`<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 %d %d" width="%[1]d" font-family="sans-serif" font-size="12">`, width, bottom+10)
	draw(`<rect width="100%%" height="100%%" fill="#fff"/><text x="10" y="22" font-size="14" font-weight="bold">%s</text>`, html.EscapeString(c.title))
	for _, tick := range c.ticks {
		draw(`<path d="M%.0f %dV%d" stroke="#ccc"/><text x="%.0[1]f" y="%[4]d" text-anchor="middle">%g</text>`, x(tick), top-4, bottom, top-10, tick)
	}
	for i, bar := range c.bars {
		y, median := top+row*i, bar.values.median()
		from, to := x(min(c.origin, median)), x(max(c.origin, median))
		draw(`<text x="10" y="%d">%s</text><text x="%d" y="%[1]d" text-anchor="end">%.2[4]f</text>`, y+14, html.EscapeString(bar.label), width-10, median)
		draw(`<rect x="%.1f" y="%d" width="%.1f" height="14" fill="%s"/>`, from, y+3, to-from, bar.color)
		if len(bar.values) > 1 {
			draw(`<path d="M%.1f %dH%.1f" stroke="#000" stroke-width="2"/>`, x(slices.Min(bar.values)), y+10, x(slices.Max(bar.values)))
		}
	}
	return b.String() + "</svg>\n"
}

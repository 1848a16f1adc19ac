package console

import (
	"slices"
	"time"

	"github.com/metaqio/metaq/internal/protocols/console/kit"
	"github.com/metaqio/metaq/internal/protocols/console/ui"
	"github.com/metaqio/metaq/internal/usecases/history"
)

const (
	rangeCookie = "metaq_range"
	trendPoints = 24 // points of a small chart in a table
)

// chartRange is a time range that the user can choose for charts.
type chartRange struct {
	name  string
	reach time.Duration
}

var (
	chartRanges = []chartRange{{"15m", 15 * time.Minute}, {"1h", time.Hour}, {"6h", 6 * time.Hour}, {"24h", history.Retention}}
	rangeTitles = map[string]kit.Phrase{"15m": "15 min", "1h": "1 h", "6h": "6 h", "24h": "24 h"}
	chartUnits  = map[history.Unit]kit.Phrase{
		history.Count: "Count", history.Messages: "Messages", history.MessagesPerSecond: "Messages per second", history.Bytes: "Bytes",
		history.BytesPerSecond: "Bytes per second", history.Seconds: "Age", history.Share: "Percent",
	}
)

// chosenRange returns the chart range from the URL, or else the range that this browser used last, or else one hour.
func (v *view) chosenRange() chartRange {
	for _, name := range []string{v.Param("range"), kit.Cookie(v.r, rangeCookie)} {
		if i := slices.IndexFunc(chartRanges, func(r chartRange) bool { return r.name == name }); i >= 0 {
			return chartRanges[i]
		}
	}
	return chartRanges[1]
}

// rangeLinks offers the ranges if the page has charts, and keeps the choice for other pages.
func (v *view) rangeLinks() (links []ui.Link) {
	if !v.charted {
		return nil
	}
	chosen := v.chosenRange()
	if v.Param("range") == chosen.name {
		v.setCookie(rangeCookie, chosen.name, 365*24*time.Hour)
	}
	for _, r := range chartRanges {
		links = append(links, ui.Link{Text: v.Named(rangeTitles, r.name), URL: v.Here("range", r.name), Current: r == chosen})
	}
	return links
}

// tile shows a current value with the chart of its metric.
func (v *view) tile(label kit.Phrase, m history.Metric, subject string, value float64, format func(float64) string) ui.Tile {
	t := ui.Tile{Label: v.T(label), Value: format(value), Span: v.T("No history yet")}
	curve, peak := v.curve(history.Query{Metric: m, Subject: subject}, value)
	if curve.Times == nil {
		return t
	}
	top := kit.AxisTop(peak, m.Unit())
	t.Span, t.Peak = v.captions(curve, peak, format)
	t.Span = v.T(chartUnits[m.Unit()]) + " · " + t.Span
	t.Chart = ui.Plot(t.Span+" "+t.Peak, curve, top)
	t.Chart.Values, t.Chart.Times = []string{format(top), format(top / 2), format(0)}, kit.TimeLabels(curve.Times[0], curve.Times[len(curve.Times)-1])
	return t
}

// trend is a value in a table, with a small chart.
func (v *view) trend(m history.Metric, subject string, value float64, format func(float64) string) ui.Cell {
	c := kit.Figure(format(value))
	curve, top := v.curve(history.Query{Metric: m, Subject: subject, Points: trendPoints}, value)
	if top > 0 { // a column of flat lines would hide those that move
		span, peak := v.captions(curve, top, format)
		if m.Unit() == history.Share {
			top = 1 // or every disk would look full
		}
		c.Chart = ui.Plot(span+" "+peak, curve, top)
	}
	return c
}

// curve returns a series in the chosen range with its highest value; nothing if it has fewer than two points.
func (v *view) curve(q history.Query, current float64) (c ui.Curve, peak float64) {
	v.charted, q.Range, q.Even = true, v.chosenRange().reach, true
	s, err := v.History.Series(q)
	if err != nil || len(s.Times) < 2 {
		return c, 0
	}
	c = ui.Curve{Starts: s.Starts, Times: s.Times, Values: s.Values}
	if s.Unit != history.MessagesPerSecond && s.Unit != history.BytesPerSecond { // a single sample of a rate would seem a drop from the maxima
		now := s.Times[len(s.Times)-1] // the current value may be newer than the last sample
		c = ui.Curve{Starts: append(s.Starts, now), Times: append(s.Times, now), Values: append(s.Values, float32(current))}
	}
	return c, float64(slices.Max(c.Values))
}

func (v *view) captions(c ui.Curve, highest float64, format func(float64) string) (span, peak string) {
	if highest > 0 {
		peak = v.T("peak %s", format(highest))
	}
	return v.T("last %s", v.Duration(float64(c.Times[len(c.Times)-1]-c.Times[0])/1000)), peak
}

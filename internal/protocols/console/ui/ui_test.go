package ui

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestNoTextBecomesMarkup(t *testing.T) {
	const x, script = `'"></textarea></title><x-evil>`, "javascript:evil()"
	link, chart := Link{Text: x, URL: script, Tone: x, Icon: x}, &Chart{x, x}
	links, table := []Link{link}, &Table{Columns: []Column{{Title: x, URL: script, Sorted: x}}, Summary: x}
	for _, c := range []Cell{{Text: x, Note: x, Chart: chart, Share: new(0.5)}, {Text: x, URL: script}, {Text: x, Tone: x}, {Text: x, Mono: true}, {Actions: links}} {
		table.Add(c)
	}
	field := Field{Label: x, Name: x, Value: x, Hint: x}
	for _, block := range []Block{
		table, &Card{Title: x, Actions: links}, Columns{Note(x), nil}, Notice{Title: x, Text: x}, Empty{x, x}, Code(x), Links(links),
		Tiles{{x, x, script, chart, x, x}}, Facts{{x, Cell{Text: x + "`" + x, Prose: true}}}, Steps{{x, x, x, x, script}},
		Form{URL: script, Fields: []Field{field, field.As("textarea"), field.As("hidden"), {Options: []Option{{x, x}}}}, Submit: link, Cancel: link},
	} {
		var html strings.Builder
		frame := &Frame{Theme: x, Cluster: x, Footer: x, Done: x, Menu: []Section{{x, links}}, Tools: links}
		require.NoError(t, Render(&html, frame, &Page{Title: x, Lead: x, Parent: link, Blocks: []Block{block}}))
		require.NotRegexp(t, `<x-evil|javascript:|'"`, html.String())
		require.Regexp(t, `id="blocks".*&lt;x-evil&gt;.*</main>`, html.String(), block.Kind())
	}
}

func TestPlot(t *testing.T) {
	require.Nil(t, Plot("", []int64{1}, []float32{1}, 0))
	require.Nil(t, Plot("", []int64{1, 1}, []float32{1, 2}, 0))
	require.Equal(t, "M-20 99V60L0 60L240 60h20V99", Plot("", []int64{1, 2, 3}, []float32{0, 0, 0}, 0).Path)
	require.Equal(t, "M-20 99V30L0 30L60 0L240 60h20V99", Plot("", []int64{0, 1, 4}, []float32{4, 8, 0}, 0).Path)
	require.Equal(t, "M-20 99V45L0 45L240 45h20V99", Plot("", []int64{0, 1}, []float32{0.25, 0.25}, 1).Path)
}

package ui

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestNoTextBecomesMarkup(t *testing.T) {
	const x, script = `'"></textarea></title><x-evil>`, "javascript:evil()"
	link, chart := Link{Text: x, URL: script, Tone: x, Icon: x}, &Chart{x, x, x, []string{x}, []string{x}}
	links, table := []Link{link}, &Table{Columns: []Column{{Title: x, URL: script, Sorted: x}}, Summary: x}
	for _, c := range []Cell{{Text: x, Note: x, Chart: chart, Share: new(0.5)}, {Text: x, URL: script}, {Text: x, Tone: x}, {Text: x, Mono: true}, {Actions: links}} {
		table.Add(c)
	}
	field := Field{Label: x, Name: x, Value: x, Hint: x}
	for _, block := range []Block{
		table, &Card{Title: x, Actions: links}, Columns{Note(x), nil}, Notice{Title: x, Text: x}, Empty{x, x}, Code(x), Links(links),
		Tiles{{x, x, script, chart, x, x}}, Facts{{x, Cell{Text: x + "`" + x, Prose: true}}}, Steps{{x, x, x, x, script, x}},
		Draw(x, []Box{{Title: x, Text: x, Hint: x, URL: script, Shape: x, Tone: x}, {}}, []Arrow{{To: 1, Tone: x}}),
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
	plot := func(top float64, starts, times []int64, values ...float32) *Chart {
		return Plot("", Curve{starts, times, values}, top)
	}
	require.Nil(t, plot(1, []int64{0}, []int64{1}, 1))
	require.Nil(t, plot(1, []int64{0, 1}, []int64{1, 1}, 1, 2))
	require.Equal(t, "M0 100L240 100", plot(0, []int64{0, 1, 2}, []int64{1, 2, 3}, 0, 0, 0).Line)
	require.Equal(t, "M0 50L0 50L60 0L240 100", plot(8, []int64{0, 1, 2}, []int64{1, 2, 5}, 4, 8, 0).Line)
	interrupted := plot(4, []int64{0, 1, 4}, []int64{1, 2, 5}, 1, 1, 2)
	require.Equal(t, "M0 75L60 75M180 50L240 50", interrupted.Line)
	require.Equal(t, "M0 75L60 75V100H0ZM180 50L240 50V100H180Z", interrupted.Area)
}

func TestHiddenCharactersAreShownAndHaveNoEffect(t *testing.T) {
	render := func(text string, blocks ...Block) string {
		var html strings.Builder
		require.NoError(t, Render(&html, &Frame{Cluster: text, Done: text}, &Page{Title: text, Lead: text, Blocks: blocks}))
		return html.String()
	}
	for _, r := range "\x01\x1b\x7f\u0085\u00ad\u061c\u200b\u200e\u200f\u2028\u202a\u202d\u202e\u2066\u2069\ufeff" {
		text, code := "a"+string(r)+"b", fmt.Sprintf("U+%04X", r)
		for _, block := range []Block{
			Note(text), Code(text), Notice{Text: text}, &Card{Title: text}, Steps{{Title: text}}, Links{{Text: text, URL: "x"}},
			Facts{{Value: Cell{Text: text, URL: "x"}}}, Facts{{Value: Cell{Text: "`" + text + "`", Prose: true}}},
		} {
			html := render(text, block)
			require.NotContains(t, html, string(r))
			require.Regexp(t, `<title>a\[`+regexp.QuoteMeta(code)+`\]b.*id="blocks".*a<mark>`+regexp.QuoteMeta(code)+`</mark>b`, html)
		}
		field := Field{Value: text}
		html := render("", Form{Fields: []Field{field, field.As("textarea"), {Options: []Option{{"v", text}}}}})
		require.Contains(t, html, `value="`+text+`"`, "a form submits what it was given")
		require.Contains(t, html, ">"+text+"</textarea><code>a<mark>"+code+"</mark>b</code>")
		require.Contains(t, html, ">a["+code+"]b</option>")
	}
	const ordinary = "杭州 שלום 👩\u200d💻\ttab\nline <mark>"
	require.Contains(t, render("", Code(ordinary)), strings.Replace(ordinary, "<mark>", "&lt;mark&gt;", 1))
	require.Less(t, len(reveal([]byte(Clip(1000, strings.Repeat("\x01", 1000))))), 1010, "marks count towards the size of a page")
}

func TestAnAddressDoesNotWrapWithinItsPort(t *testing.T) {
	require.Equal(t, [][2]string{{"", "127.56.4.117:43853, "}, {"metaq-0.metaq.sho", "p.cluster.local:10911"}},
		Cell{Text: "127.56.4.117:43853, metaq-0.metaq.shop.cluster.local:10911", Mono: true}.Addresses())
	require.Equal(t, [][2]string{{"", "a:1;"}, {"", "b:2"}}, Cell{Text: "a:1;b:2", Mono: true}.Addresses())
	require.Nil(t, Cell{Text: `{"order":4711}`, Mono: true}.Addresses())
}

func TestASmallScreenFoldsLaterCardsAndRows(t *testing.T) {
	table := func() *Table { return &Table{Columns: make([]Column, 6), Rows: make([][]Cell, 16)} }
	first, turned := table(), table()
	turned.Turned = true
	cards := []*Card{{Title: "a", Blocks: []Block{first}}, {Title: "b"}, {Title: "c"}, {Title: "d", Blocks: []Block{table()}}, {Title: "e", Blocks: []Block{turned}}}
	fold([]Block{cards[0], nil, Columns{cards[1], cards[2], cards[3]}, cards[4]}, new(Words))
	for i, c := range cards {
		require.Equal(t, i == 3, c.Fold != nil, c.Title)
	}
	require.Equal(t, 4, first.Fold.Shown)
}

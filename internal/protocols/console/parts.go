package console

import (
	"maps"
	"slices"
	"time"

	"github.com/metaqio/metaq/internal/protocols/console/ui"
)

func (v *view) page(title phrase) *ui.Page { return &ui.Page{Title: v.T(title)} }

// livePage is a page that reloads itself.
func (v *view) livePage(title, lead phrase) *ui.Page {
	return &ui.Page{Title: v.T(title), Lead: v.T(lead), Refresh: refresh}
}

func (v *view) card(title phrase, blocks ...ui.Block) *ui.Card {
	return &ui.Card{Title: v.T(title), Blocks: blocks}
}

func panel(blocks ...ui.Block) *ui.Card { return &ui.Card{Blocks: blocks} }

func (v *view) fact(label phrase, value ui.Cell) ui.Fact {
	return ui.Fact{Label: v.T(label), Value: value}
}

func (v *view) note(format phrase, args ...any) ui.Note { return ui.Note(v.T(format, args...)) }

// properties shows the first entries of a map by name, and says how many it leaves out.
func (v *view) properties(of map[string]string) (facts ui.Facts) {
	names := slices.Sorted(maps.Keys(of))
	for _, name := range head(names, pageRows) {
		facts = append(facts, ui.Fact{Label: name, Value: mono(of[name])})
	}
	if len(names) > len(facts) {
		facts = append(facts, ui.Fact{Label: "…", Value: text(v.leftOut(len(names) - len(facts)))})
	}
	return facts
}

func text(s string) ui.Cell { return ui.Cell{Text: s} }

func prose(s string) ui.Cell { return ui.Cell{Text: s, Prose: true} }

func mono(s string) ui.Cell { return ui.Cell{Text: s, Mono: true} }

func figure(s string) ui.Cell { return ui.Cell{Text: s, Number: true} }

func number[N integer](n N) ui.Cell { return figure(count(n)) }

func buttons(links ...ui.Link) ui.Cell { return ui.Cell{Actions: links} }

func (v *view) badge(tone ui.Tone, title phrase) ui.Cell {
	return ui.Cell{Text: v.T(title), Tone: tone}
}

func (v *view) yesNo(yes bool) ui.Cell {
	if yes {
		return text(v.T("Yes"))
	}
	return text(v.T("No"))
}

func (v *view) when(t time.Time) ui.Cell { return text(v.relative(t)).Noting(stamp(t)) }

func (v *view) age(millis int64) ui.Cell { return figure(v.duration(float64(millis) / 1000)) }

// named translates a value of the server by a table, and leaves one as it is that the table lacks.
func (v *view) named(names map[string]phrase, value string) string {
	if name, ok := names[value]; ok {
		return v.T(name)
	}
	return value
}

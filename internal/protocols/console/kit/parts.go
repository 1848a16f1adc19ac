package kit

import (
	"maps"
	"slices"
	"time"

	"github.com/metaqio/metaq/internal/protocols/console/ui"
)

func (k *Kit) Page(title Phrase) *ui.Page { return &ui.Page{Title: k.T(title)} }

// LivePage is a page that reloads itself.
func (k *Kit) LivePage(title, lead Phrase) *ui.Page {
	return &ui.Page{Title: k.T(title), Lead: k.T(lead), Refresh: Refresh}
}

func (k *Kit) Card(title Phrase, blocks ...ui.Block) *ui.Card {
	return &ui.Card{Title: k.T(title), Blocks: blocks}
}

func Panel(blocks ...ui.Block) *ui.Card { return &ui.Card{Blocks: blocks} }

func (k *Kit) Fact(label Phrase, value ui.Cell) ui.Fact {
	return ui.Fact{Label: k.T(label), Value: value}
}

func (k *Kit) Note(format Phrase, args ...any) ui.Note { return ui.Note(k.T(format, args...)) }

// Properties shows the first entries of a map by name, and says how many it leaves out.
func (k *Kit) Properties(of map[string]string) (facts ui.Facts) {
	for _, name := range slices.Sorted(maps.Keys(of)) {
		facts = append(facts, ui.Fact{Label: name, Value: Mono(of[name])})
	}
	return k.FirstFacts(facts)
}

// FirstFacts truncates a list of facts to what fits on a page, and adds the number of omitted facts.
func (k *Kit) FirstFacts(all ui.Facts) ui.Facts {
	if len(all) <= PageRows {
		return all
	}
	return append(all[:PageRows:PageRows], ui.Fact{Label: "…", Value: Text(k.LeftOut(len(all) - PageRows))})
}

func Text(s string) ui.Cell { return ui.Cell{Text: s} }

func Prose(s string) ui.Cell { return ui.Cell{Text: s, Prose: true} }

func Mono(s string) ui.Cell { return ui.Cell{Text: s, Mono: true} }

func Figure(s string) ui.Cell { return ui.Cell{Text: s, Number: true} }

func Number[N Integer](n N) ui.Cell { return Figure(Count(n)) }

func Buttons(links ...ui.Link) ui.Cell { return ui.Cell{Actions: links} }

func (k *Kit) Badge(tone ui.Tone, title Phrase) ui.Cell {
	return ui.Cell{Text: k.T(title), Tone: tone}
}

func (k *Kit) YesNo(yes bool) ui.Cell {
	if yes {
		return Text(k.T("Yes"))
	}
	return Text(k.T("No"))
}

func (k *Kit) When(t time.Time) ui.Cell { return Text(k.Relative(t)).WithNote(Stamp(t)) }

func (k *Kit) Age(millis int64) ui.Cell { return Figure(k.Duration(float64(millis) / 1000)) }

// Named returns the translated display name of value, or value itself if names has no entry for it.
func (k *Kit) Named(names map[string]Phrase, value string) string {
	if name, ok := names[value]; ok {
		return k.T(name)
	}
	return value
}
